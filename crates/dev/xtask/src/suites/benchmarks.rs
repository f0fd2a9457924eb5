//! The suites that run benchmarks, with debug builds.

use crate::Outcome;
use crate::failure::Failure;
use crate::file::read_text;
use crate::program::{self, exists};
use crate::verify::Gate;
use std::path::Path;
use std::process::Command;

/// The rows whose instructions are counted, with their usual counts on x86-64.
const BASELINE: &str = "benches/instructions.txt";

/// Runs each benchmark just long enough to show that it works.
pub(super) fn run_briefly(gate: &Gate) -> Outcome {
    let server = program::server()?;

    let flags = "compare --scale=0.001 --rounds=1 --clients=2 --watchers=2 --pods=3";
    program::run(gate.built("pintle-load", flags)?.arg(&server))?;

    let flags = "compare --scale=0.001 --rounds=1 --clients=1 --watchers=2 --members=3 --apiservers=2 \
        --rate=100 --rows=two-resources,cluster,failover --nodes=2 --pods-per-node=1 \
        --pod-rate=1 --seconds=1";
    program::run(gate.built("pintle-load", flags)?.arg(&server))?;

    let flags = "equal-load --nodes=4 --pods-per-node=1 --pod-rate=0.5 --warm-up=0 --seconds=2 --runs=1 \
        --apiserver-flag=--batch-node-heartbeats=false";
    program::run(gate.built("pintle-load", flags)?.arg(&server))?;

    program::run(gate.built("pintle-load", "large --pods=100")?.arg(&server))?;

    let flags = "--rows=put-1,get-1 --seconds=1 --repeats=1 --only=pintle";
    program::run(&mut gate.built("storage-bench", flags)?)
}

/// Runs the load in which the real scheduler and controller manager replace the Pods of one Deployment.
pub(super) fn roll_out_briefly(gate: &Gate) -> Outcome {
    let Some(programs) = gate.variable("KUBERNETES_SERVER_BIN") else {
        let remedy =
            "kube-scheduler and kube-controller-manager (set KUBERNETES_SERVER_BIN to their directory)";
        return Err(Failure::Missing(remedy.to_owned()));
    };

    let flags = "equal-load --nodes=4 --pods-per-node=1 --warm-up=0 --seconds=2 --runs=1";
    program::run(gate.built("pintle-load", flags)?.arg("--rollouts").arg(programs).arg(program::server()?))
}

/// Fails if a row has become more expensive. Unlike times, instructions depend little on the machine and its load.
///
/// With `record`, it writes the new baseline instead.
pub(crate) fn instructions(record: bool) -> Outcome {
    if !cfg!(target_arch = "x86_64") {
        println!("SKIPPED: the counts in {BASELINE} are for x86-64");
        return Ok(());
    }
    if !exists("valgrind", "--version") {
        return Err(Failure::Missing("valgrind (Debian: apt-get install valgrind)".to_owned()));
    }

    let baseline = read_text(Path::new(BASELINE))?;
    let lines = baseline.lines().filter(|line| !line.starts_with('#'));
    let rows: Vec<&str> = lines.filter_map(|line| line.split_whitespace().next()).collect();

    // A single client makes the batches of storage the same in each run.
    let flags = "compare --instructions --scale=0.0002 --rounds=1 --clients=1 --watchers=96 --pods=20";
    let mut compare = Command::new(program::built("pintle-load")?);
    compare.args(flags.split(' '));
    compare.args(record.then_some("--record"));
    program::run(compare.args(["--baseline", BASELINE, "--rows", &rows.join(",")]).arg(program::server()?))
}
