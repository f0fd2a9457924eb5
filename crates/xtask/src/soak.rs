//! The soak tests: `pintle-load soak` on real processes.

use crate::Outcome;
use crate::program::{self, cargo};
use std::path::Path;
use std::process::Command;

/// Judges only counts, which follow from the rounds whatever the speed of the machine: a slower one takes longer.
/// Resident memory, the disk and times are too noisy for so short a run.
pub(crate) fn run_briefly() -> Outcome {
    let mut load = Command::new(program::built("pintle-load")?);
    load.args(["soak", "--rounds=48", "--rate=1.5", "--judge=descriptors,tasks,series"]);
    program::run(load.arg("--pintle").arg(program::server()?))
}

/// Judges everything, with the release build at `server`.
pub(crate) fn run_long(server: &Path, minutes: &str) -> Outcome {
    let mut load = cargo(&["load", "soak", "--minutes", minutes, "--pintle"]);
    load.arg(server).arg("--plot").arg(server.with_file_name("soak.html"));

    // The kernel counts no bytes that are written to a file system in memory.
    program::run(load.env("TMPDIR", server.with_file_name("")))
}
