//! The chaos tests: of storage alone, and of the control plane in each of its modes.

use crate::Outcome;
use crate::failure::Failure;
use crate::program::{self, cargo};
use pintle_skip::path_in_variable;
use pintle_skip::releases::{PREVIOUS_RELEASE, RELEASES, find, unpack};
use std::fs::File;
use std::hash::{BuildHasher, RandomState};
use std::path::{Path, PathBuf};
use std::process::Command;

/// Flags of the short test of the control plane. There is only time for one line in each run.
const SHORT_MODES: [&[&str]; 4] =
    [&["--apiservers=2"], &["--apiservers=2"], &["--apiservers=2", "--encryption"], &["--embedded"]];

/// Runs the programs that are built, for a few faults.
pub(crate) fn run_briefly() -> Outcome {
    let chaos = program::built("pintle-chaos")?;
    let short = ["--minutes", "0.25"];
    let mode = SHORT_MODES[RandomState::new().hash_one(()) as usize % SHORT_MODES.len()];

    program::run(Command::new(&chaos).args(short))?;
    // A debug build needs several rounds to create the objects for an index of labels.
    program::run(Command::new(&chaos).args(["control-plane", "--objects=100"]).args(mode).args(short))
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
    program::run(command.arg(earlier_program(PREVIOUS_RELEASE)?))
}

fn control_plane(server: &Path, minutes: &str) -> Command {
    let mut command = cargo(&["chaos", "control-plane", "--minutes", minutes, "--binary"]);
    command.arg(server);
    command
}

/// The program of a release, from where the tests take it.
fn earlier_program(release: &str) -> Result<PathBuf, Failure> {
    let provided = path_in_variable(RELEASES);
    let is_provided = provided.is_some();
    let releases = match provided {
        Some(directory) => directory,
        None => program::built("../releases")?,
    };

    if !is_provided && find(&releases, release).is_none() {
        // In a long run, these tests build the programs.
        let mut test = cargo(&["tests", "--test", "operations", "storage::upgrade"]);
        program::run(test.env("PINTLE_LONG_TESTS", "1"))?;
    }
    let Some(found) = find(&releases, release) else {
        let missing = releases.join(release).join("pintle");
        return Err(Failure::Missing(format!("{}; set {RELEASES}, or fetch its commit", missing.display())));
    };

    let unpacked = program::built(&format!("pintle-{release}"))?;
    unpack(&found, &unpacked).map_err(|error| Failure::file(&found, error))?;
    Ok(unpacked)
}
