//! Deterministic simulation of a cluster and its clients in one thread and with virtual time, driven by a seed. The
//! members run the production code, including the format of the log; only disks, network and clocks are simulated.
//! `kubernetes` adds API servers to that cluster. In a [`World`], a test decides what happens, in place of the seed.
//!
//! Sockets, processes and sled are not simulated; the chaos tests cover them.
//!
//! Further limits:
//! - Clusters with two versions are not simulated.
//! - A slow or hung disk delays a task before it writes; no thread blocks. Starts and reads are not delayed.
//! - After a power loss, directory entries that were not synced are always lost, never kept.
//!
//! A check is tested by planting the error that it must find, such as a log that is not synced, or a
//! linearizable read that asks no quorum. These errors need other tests:
//! - Chaos tests find an unchecked loss of quorum (`reconfigure`), a second bootstrap (`unmount`), and an
//!   outdated peer URL (`move`).
//! - `tests/scripted` finds an unchecked loss of quorum and a second bootstrap, too.
//! - `crates/storage/raftstore/tests` finds a log whose end is not written again when it is opened, a snapshot that
//!   counts before it is installed, and a full disk that is mistaken for a damaged state.

// An optimized build proves again that the request futures of the API server are `Send`, which exceeds the default limit.
#![recursion_limit = "256"]

mod agreement;
mod clients;
mod damage;
mod disk_contents;
mod faults;
mod host;
mod kubernetes;
mod network;
mod operator;
mod panics;
mod simulation;
mod trace;
mod users;
mod watchers;

use pintle_chaos::{checks, observations, random};

pub use damage::{Damage, Target};
pub use host::is_repeatable;
pub use kubernetes::{
    ApiSeed, Soak, SoakOutcome, is_api_repeatable, run_in_this_process, simulate_api, soak,
};
pub use network::{Address, url};
pub use simulation::{
    Call, Case, Layout, Member, Outcome, Verdict, World, WorldBuilder, simulate, simulate_mishaps,
    simulate_with_users, sweep_case,
};
