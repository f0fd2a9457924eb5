//! What `pintle-load` and the storage benchmark share. `pintle-launcher` starts their servers.

pub mod usage;

// The allocator of the server. It also leaves more CPU time to a server that shares the machine with its clients.
#[cfg(all(unix, feature = "jemalloc"))]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// Apply configuration of the Pod `web` in JSON: about 2 KB, and 4 KB with defaults and managed fields.
pub const POD_CONFIG: &str = include_str!("pod.json").trim_ascii_end();
