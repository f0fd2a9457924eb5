//! Incidents in applications with disks, under the real kube-controller-manager. The judge reads the disks, and not the plan:
//!
//! - No command erases a disk that had data, and no Pod gets the disk of another claim.
//! - If a Pod starts on an empty disk where there was data, the command does not exit with 0.
//!
//! That holds for the undo, and for each command that its output advises.

mod hardware;
mod script;

use super::plane::Plane;
use super::{Verdict, count_verdicts, seeds};
use futures_util::{StreamExt, stream};
use hardware::Hardware;
use pintle_testkit::random::Rng;
use pintle_tests::program;
use pintle_tests::{Directory, Implementation, is_long_run, pintle, released};
use script::Application;
use std::collections::VecDeque;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;
use tokio::process::Command;

/// Most of a seed is waiting for controllers.
const SEEDS_AT_ONCE: usize = 12;
const COMMAND_MAX: Duration = Duration::from_secs(300);
/// Most commands of one seed.
const COMMANDS_MAX: usize = 7;
const REBIND: &str = "--rebind-volumes";
const RESET: &str = "--retained-volumes";

const ERASED: &str = "is erased";
const SWAPPED: &str = "has the data of";
const EMPTY: &str = "has started on an empty disk";

/// Returns what has gone wrong; `None` after `SKIPPED`.
async fn drill(program: &Path, seeds: Range<u64>) -> Option<Vec<String>> {
    let plane = Plane::start(Implementation::Pintle, Some(program)).await?;
    let hardware = Hardware::new(&plane).await;

    let runs = stream::iter(seeds).map(|seed| run_seed(&plane, &hardware, program, seed));
    let verdicts = tokio::select! {
        verdicts = runs.buffer_unordered(SEEDS_AT_ONCE).collect() => verdicts,
        never = hardware.run(&plane) => match never {},
    };
    Some(count_verdicts(verdicts))
}

async fn run_seed(plane: &Plane, hardware: &Hardware, program: &Path, seed: u64) -> Verdict {
    let mut rng = Rng::new(seed);
    let mut application = Application::install(plane, hardware, &mut rng, format!("disks-{seed}")).await;
    let undo = application.cause_incident(&mut rng).await;
    let undo = if rng.one_in(2) { format!("{undo} --apply") } else { format!("{undo} {REBIND} --apply") };

    let run = async |line: &str, log: &mut Vec<String>| {
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("\"$0\" {line}")]).arg(program).env("KUBECONFIG", &plane.kubeconfig);
        let output = program::run(shell, "", COMMAND_MAX).await;
        log.push(format!("$ pintle {line} => {:?}\n{}{}", output.code, output.stdout, output.stderr));
        output
    };

    let mut verdict = Verdict::Equal;
    let mut lines = VecDeque::from([undo.clone()]);
    let mut done = Vec::new();
    while let Some(line) = lines.pop_front().filter(|_| done.len() < COMMANDS_MAX) {
        let before = hardware.look(&application.namespace);
        let output = run(&line, &mut application.log).await;
        let mut advised = advised_in(&output.stdout);

        // A hasty user sets the volumes back while the controllers are still at work.
        if let Some(reset) = advised.iter().find(|line| line.contains(RESET)).filter(|_| rng.one_in(2)) {
            run(reset, &mut application.log).await;
        }
        application.settle().await;

        if let Some(fault) =
            hardware.look(&application.namespace).fault_since(&before, output.code == Some(0))
        {
            verdict = Verdict::Wrong(format!("seed {seed}: {fault}\n{}", application.log.join("\n")));
            break;
        }
        if output.code != Some(0) {
            verdict = Verdict::Named;
        }

        advised.extend(
            (output.stdout.contains(REBIND) && !line.contains(REBIND)).then(|| format!("{line} {REBIND}")),
        );
        done.push(line);
        advised.retain(|line| !done.contains(line) && !lines.contains(line));
        let is_repaired = advised.iter().any(|line| line.starts_with("undelete pvc/"));
        lines.extend(advised);
        lines.extend(is_repaired.then(|| undo.clone()));
    }

    application.remove().await;
    verdict
}

/// The arguments of each `pintle` command in an output, with `--apply`.
fn advised_in(output: &str) -> Vec<String> {
    let commands = output.split('`').skip(1).step_by(2).filter_map(|text| text.strip_prefix("pintle "));
    let undos = commands.filter(|line| line.starts_with("undelete ") || line.starts_with("revert "));
    undos
        .map(|line| if line.contains("--apply") { line.to_owned() } else { format!("{line} --apply") })
        .collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_disk_is_erased_or_swapped_and_no_empty_one_is_a_success() {
    let Some(wrong) = drill(pintle(), seeds(0..24, 0..200)).await else { return };
    assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
}

/// Shows that the drill can fail.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn faults_of_release_0_5_0_are_found() {
    if !is_long_run() {
        return;
    }

    let directory = Directory::new();
    let Some(program) = released("30f378b", &directory) else { return };
    let Some(wrong) = drill(&program, 0..60).await else { return };
    let faults = Vec::from_iter(wrong.iter().map(|problem| problem.lines().next().unwrap()));
    for fault in [ERASED, SWAPPED, EMPTY] {
        assert!(faults.iter().any(|found| found.contains(fault)), "no {fault:?} in {faults:#?}");
    }
}
