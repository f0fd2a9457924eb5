//! Chaos test of the whole control plane: API servers on a storage cluster, as real processes with TLS.
//!
//! ```text
//! rounds    workload of pintle-guarantees --> each API server --> storage cluster
//! probes    one write after the other     -->      '--> relay (first server only) --^
//! faults    of API servers; those of storage come from the nemesis
//! steps     of an upgrade or a rotation of keys, with faults between them
//! restore   between two rounds, with clients and checks of its own
//! ```
#![expect(clippy::disallowed_types, reason = "the test must not depend on Pintle's own document type")]
#![expect(clippy::disallowed_methods, reason = "`json!` calls `serde_json::to_value`")]

mod api;
mod args;
mod compaction;
mod encryption;
mod faults;
mod full_disks;
mod heartbeats;
mod markers;
mod plane;
mod report;
mod restore;
mod rounds;
mod second_storage;
mod servers;
mod steps;
mod upgrade;
mod webhook;

pub(crate) use args::Args;

use crate::environment::isolate;
use std::process::ExitCode;

/// Runs the test, and prints its report.
pub(crate) fn main(args: &Args) -> ExitCode {
    isolate::run(args.plain, async |skip_reason| rounds::run(args, skip_reason).await)
}
