//! The tests with real kubelets.

use crate::failure::Failure;
use crate::verify::Gate;
use crate::{Outcome, program};
use std::fs::File;

/// Fails with [`Failure::Missing`] if this machine can't run nodes.
pub(crate) fn check_machine() -> Outcome {
    // Only cgroup v1 has this file, and only root may write to it.
    match File::options().write(true).open("/sys/fs/cgroup/memory/tasks") {
        Ok(_) => Ok(()),
        Err(_) => Err(Failure::Missing("root and cgroup v1, for `cargo cluster`".to_owned())),
    }
}

/// Runs the scenarios that `cargo cluster` has by default.
pub(super) fn run(gate: &Gate) -> Outcome {
    check_machine()?;
    program::run(&mut gate.built("pintle-cluster", "")?)
}
