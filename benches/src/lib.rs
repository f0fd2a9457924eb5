//! What `pintle-load`, the storage benchmark and the benchmarks of functions share. It has no client.
#![allow(clippy::print_stderr, reason = "commands print to the terminal")]

mod member;
mod process;
pub mod usage;

pub use member::Member;
pub use process::Process;

/// Apply configuration of the Pod `web` in JSON: about 2 KB, and 4 KB with defaults and managed fields.
pub const POD_CONFIG: &str = include_str!("pod.json").trim_ascii_end();
