//! The soak tests: `pintle-load soak` on real processes, and the simulation with virtual time.

use crate::Outcome;
use crate::program::{self, cargo};
use crate::verify::Gate;
use std::path::Path;

/// It judges only counts, which follow from the rounds whatever the speed of the machine.
/// Resident memory, the disk and times are too noisy for so short a run.
pub(super) fn of_processes(gate: &Gate) -> Outcome {
    let mut load =
        gate.built("pintle-load", "soak --rounds=48 --rate=1.5 --judge=descriptors,tasks,series")?;
    // Counts have no cycle. Failed requests are repeated, and one that keeps failing still ends the run.
    load.args(["--cycle-seconds=0", "--allow-errors"]);
    program::run(load.arg("--pintle").arg(program::server()?))
}

/// A fixed virtual time, in which storage is compacted seven times. This run also judges memory.
pub(super) fn simulated(gate: &Gate) -> Outcome {
    program::run(&mut gate.built("pintle-simulation", "--soak=0.6 --members=1 --seed=1 --minutes=60")?)
}

/// Uses the optimized build at `server`. The simulation ends after 30 days or `minutes`.
pub(crate) fn run_long(server: &Path, minutes: u16) -> Outcome {
    // A third is the warm-up. In it, caches fill for ten minutes, and sled's file for an hour.
    let real_minutes = minutes.max(40).to_string();
    let mut load = cargo(&["load", "soak", "--rate=10", "--minutes", &real_minutes, "--pintle"]);
    load.arg(server).arg("--plot").arg(server.with_file_name("soak.html"));
    if minutes <= 180 {
        load.arg("--judge=memory,written,descriptors,tasks,series,latency");
    }

    // The kernel counts no bytes that are written to a file system in memory.
    program::run(load.env("TMPDIR", server.with_file_name("")))?;

    program::run(&mut cargo(&["simulate", "--soak=720", "--minutes", &minutes.to_string()]))
}
