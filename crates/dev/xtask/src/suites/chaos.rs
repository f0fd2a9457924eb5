//! The chaos tests: of storage alone, and of the control plane in each of its modes.

use crate::failure::Failure;
use crate::program::{self, cargo};
use crate::verify::Gate;
use crate::{Outcome, releases};
use pintle_skip::releases::PREVIOUS_RELEASE;
use std::fs::File;
use std::path::Path;
use std::process::Command;

/// Modes of the short test of the control plane. There is only time for one, which the seed chooses.
const SHORT_MODES: [&str; 4] =
    ["--apiservers=2", "--apiservers=2", "--apiservers=2 --encryption", "--embedded"];

/// A few faults of storage.
pub(super) fn storage(gate: &Gate) -> Outcome {
    program::run(&mut gate.built("pintle-chaos", &format!("--seed={} --faults=5", gate.seed()))?)
}

/// A few faults of a control plane.
pub(super) fn control_plane_briefly(gate: &Gate) -> Outcome {
    // The remainder of the seed has chosen this suite.
    let mode = SHORT_MODES[(gate.seed() >> 16) as usize % SHORT_MODES.len()];
    // A debug build needs several rounds to create the objects for an index of labels.
    let flags = format!("control-plane --seed={} --objects=100 --faults=2 {mode}", gate.seed());
    program::run(&mut gate.built("pintle-chaos", &flags)?)
}

/// Runs the modes that need nothing but the optimized build at `server`, each for `minutes`.
pub(crate) fn run_long(server: &Path, minutes: &str) -> Outcome {
    program::run(cargo(&["chaos", "--minutes", minutes, "--binary"]).arg(server))?;
    program::run(control_plane(server, minutes).arg("--heartbeats"))?;
    program::run(control_plane(server, minutes).args(["--embedded", "--encryption"]))
}

/// The same for disks that fill.
pub(crate) fn run_with_small_disks(server: &Path, minutes: &str) -> Outcome {
    if File::options().write(true).open("/dev/loop-control").is_err() {
        return Err(Failure::Missing("root and loop devices, for --small-disks".to_owned()));
    }

    program::run(control_plane(server, minutes).args(["--small-disks", "--encryption"]))?;
    program::run(control_plane(server, minutes).args(["--small-disks", "--embedded"]))
}

/// The same for an upgrade from the previous release, and the way back.
pub(crate) fn run_with_upgrade(server: &Path, minutes: &str) -> Outcome {
    let mut command = control_plane(server, minutes);
    command.args(["--max-cluster-version=3", "--upgrade-from"]);
    program::run(command.arg(releases::program(PREVIOUS_RELEASE)?))
}

fn control_plane(server: &Path, minutes: &str) -> Command {
    let mut command = cargo(&["chaos", "control-plane", "--minutes", minutes, "--binary"]);
    command.arg(server);
    command
}
