//! The random simulations and the model checker, with debug builds. Each failure prints the command that replays it.

use crate::verify::Gate;
use crate::{Outcome, program};

fn simulate(gate: &Gate, flags: &str) -> Outcome {
    program::run(&mut gate.built("pintle-simulation", &format!("--threads=2 {flags}"))?)
}

pub(super) fn model(gate: &Gate) -> Outcome {
    program::run(&mut gate.built("pintle-model", "")?)
}

pub(super) fn faults(gate: &Gate) -> Outcome {
    simulate(gate, &format!("--seed={} --seeds=4", gate.seed()))
}

/// Four times each kind of damage in each kind of file. The seed is fixed, so that a fault that these cases find is
/// found each time.
pub(super) fn damage(gate: &Gate) -> Outcome {
    simulate(gate, "--damage=196 --seed=3000")
}

/// Each mishap in each size of cluster. The seed is fixed for the same reason.
pub(super) fn mishaps(gate: &Gate) -> Outcome {
    simulate(gate, "--mishaps --seed=0 --seeds=55")
}

/// Without time, the run takes only the seeds that it needs to observe each guarantee. On one thread, those are
/// the same each time.
pub(super) fn api_servers(gate: &Gate) -> Outcome {
    let flags = format!("--api-servers=2 --fault-seconds=4 --seed={} --minutes=0 --threads=1", gate.seed());
    program::run(&mut gate.built("pintle-simulation", &flags)?)
}
