//! Deterministic simulation of a cluster and its clients in one thread and with virtual time, driven by a seed. The
//! nodes run the production code, including the format of the log; only disks, network and clocks are simulated.
//! `kubernetes` adds API servers to that cluster.
//!
//! Sockets, processes and sled are not simulated; the chaos tests cover them.

mod agreement;
mod checks;
mod clients;
mod disk;
mod faults;
mod host;
mod kubernetes;
mod network;
mod observations;
mod operator;
mod panics;
mod random;
mod simulation;
mod trace;
mod watchers;

pub use host::is_repeatable;
pub use kubernetes::{ApiSeed, is_api_repeatable, run_in_this_process, simulate_api};
pub use simulation::{Outcome, simulate};
