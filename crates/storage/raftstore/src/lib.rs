//! The storage backend: a replicated key-value store with etcd's API.
//!
//! ```text
//! etcd_api | embedded   requests of clients          peers     connections between members
//! node                  one member                   backup    snapshots in files, restore
//! raft                  consensus
//! store                 applies committed entries    watch     events
//! state_machine         keys, leases, transactions   snapshots
//! key_index | records   versions in memory, values on disk
//! log                   durable log entries
//! ```
//!
//! Values are opaque bytes here: this crate knows nothing of objects, JSON or HTTP.

pub mod backup;
mod call_memory;
mod call_metrics;
mod compression;
mod counted_body;
mod counters;
pub mod crash_point;
pub mod disk;
mod draining;
mod early_formats;
pub mod embedded;
pub mod etcd_api;
mod etcd_snapshot;
#[cfg(feature = "simulation")]
pub mod executor;
#[cfg(not(feature = "simulation"))]
#[allow(dead_code, unreachable_pub, unused_imports, reason = "only the simulation uses its public items")]
mod executor;
pub mod files;
mod histograms;
pub mod key_index;
pub mod log;
pub mod node;
pub mod peers;
pub mod raft;
mod records;
mod request_span;
pub mod serve;
pub mod snapshots;
pub mod state_machine;
pub mod store;
pub mod watch;

pub use histograms::HISTOGRAMS;
