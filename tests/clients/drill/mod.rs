//! The drill of `pintle undelete` and `pintle revert`. There is no other program to compare them with, so the right
//! answer is the state of the cluster before the incident.
//!
//! Each seed generates an application in its own namespace, and lets the real kube-controller-manager and an operator
//! settle. It records the state, causes an incident, undoes it, and lets them settle again. Every difference must then
//! be named by the output, and the exit status must be 0 only if the output names none.
//!
//! `PINTLE_DRILL_SEEDS=17..18` repeats one seed.

mod application;
mod disks;
mod incident;
mod plane;
mod releases;
mod state;
mod twins;
mod world;

use application::Application;
use futures_util::{StreamExt, stream};
use incident::Incident;
use pintle_testkit::random::Rng;
use pintle_tests::{Directory, Implementation, is_long_run, pintle, released};
use plane::Plane;
use state::State;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Most of a seed is waiting for controllers, so several run at once.
const SEEDS_AT_ONCE: usize = 6;
/// Time for the controllers after an undo. Only a seed that fails waits this long.
const SETTLING_MAX: Duration = Duration::from_secs(120);
/// Number of looks in a row that must find the cluster right, and the pause between them.
const LOOKS: usize = 3;
const LOOK_INTERVAL: Duration = Duration::from_millis(500);

enum Verdict {
    /// The state is the former one, and the command has said so.
    Equal,
    /// The output has named each difference.
    Named,
    Wrong(String),
}

fn seeds(short: Range<u64>, long: Range<u64>) -> Range<u64> {
    let Ok(chosen) = std::env::var("PINTLE_DRILL_SEEDS") else {
        return if is_long_run() { long } else { short };
    };
    let (first, end) = chosen.split_once("..").expect("PINTLE_DRILL_SEEDS has the form FIRST..END");
    first.parse().unwrap()..end.parse().unwrap()
}

/// Returns what has gone wrong.
async fn drill(plane: &Plane, program: &Path, seeds: Range<u64>, settling_max: Duration) -> Vec<String> {
    let runs = stream::iter(seeds).map(|seed| run_seed(plane, program, seed, settling_max));
    let verdicts: Vec<Verdict> = tokio::select! {
        verdicts = runs.buffer_unordered(SEEDS_AT_ONCE).collect() => verdicts,
        never = plane.play_kubelet() => match never {},
    };
    count_verdicts(verdicts)
}

/// Prints the counts, and returns what has gone wrong.
#[allow(clippy::print_stdout, reason = "the counts are the result of a long run")]
fn count_verdicts(verdicts: Vec<Verdict>) -> Vec<String> {
    let mut wrong = Vec::new();
    let mut equal = 0;
    let mut named = 0;
    for verdict in verdicts {
        match verdict {
            Verdict::Equal => equal += 1,
            Verdict::Named => named += 1,
            Verdict::Wrong(problem) => wrong.push(problem),
        }
    }
    println!("{equal} seeds had no difference, {named} only named ones, and {} were wrong", wrong.len());
    wrong
}

async fn run_seed(plane: &Plane, program: &Path, seed: u64, settling_max: Duration) -> Verdict {
    let mut rng = Rng::new(seed);
    let mut api = plane.connect().await;
    let application = Application::install(plane, &mut api, &mut rng, format!("seed-{seed}")).await;
    let before = State::read(&mut api, &application.namespace).await;

    let incident = Incident::cause(&mut api, &mut rng, &application, program == pintle()).await;
    let undo = incident.undo(plane, program, &mut rng).await;
    let named: Vec<&str> = undo.stdout.lines().filter(|row| names_difference(row)).collect();
    // On kube-apiserver, a slow operator may run a Task again after the command has read it back. Its row warns of that.
    let warns = |row: &str| row.contains(" Task ") && row.contains("stores its status only after the create");
    let announced: Vec<&str> =
        undo.stdout.lines().filter(|row| names_difference(row) || warns(row)).collect();

    let deadline = Instant::now() + settling_max;
    let mut right_looks = 0;
    let mut differences = Vec::new();
    while right_looks < LOOKS {
        sleep(LOOK_INTERVAL).await;
        differences = before.differences(&State::read(&mut api, &application.namespace).await);
        let unnamed: Vec<_> =
            differences.iter().filter(|difference| !difference.is_named_in(&announced)).collect();

        right_looks = if unnamed.is_empty() { right_looks + 1 } else { 0 };
        if !unnamed.is_empty() && Instant::now() > deadline {
            return Verdict::Wrong(format!(
                "seed {seed}, {incident:?}: not named: {unnamed:#?}\n{}{}",
                undo.stdout, undo.stderr
            ));
        }
    }

    // kube-apiserver can't store a status with the create, so the operator may be faster.
    let is_avoidable =
        |row: &&str| plane.archive_flags.is_empty() || !row.contains("may have repeated finished work");
    let is_false_alarm = !incident.may_lose_something && named.iter().any(is_avoidable);
    if (undo.code == Some(0)) != named.is_empty() || is_false_alarm {
        return Verdict::Wrong(format!(
            "seed {seed}, {incident:?}: exit {:?}:\n{}{}",
            undo.code, undo.stdout, undo.stderr
        ));
    }

    application.upgrade_release(plane).await;
    application.remove(&mut api).await;
    if differences.is_empty() && named.is_empty() { Verdict::Equal } else { Verdict::Named }
}

fn names_difference(row: &str) -> bool {
    row.starts_with("differs") || row.starts_with("failed")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_difference_is_named_on_pintle() {
    let Some(plane) = Plane::start(Implementation::Pintle, None).await else { return };
    releases::come_back_whole(&plane).await;
    let wrong = drill(&plane, pintle(), seeds(0..6, 0..300), SETTLING_MAX).await;
    assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_difference_is_named_on_kube_apiserver() {
    let Some(plane) = Plane::start(Implementation::Stock, None).await else { return };
    releases::come_back_whole(&plane).await;
    let wrong = drill(&plane, pintle(), seeds(1000..1004, 1000..1100), SETTLING_MAX).await;
    assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
}

/// Shows that the drill can fail.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn faults_of_release_0_2_0_are_found() {
    if !is_long_run() {
        return;
    }

    let directory = Directory::new();
    let Some(program) = released("77a1644", &directory) else { return };
    let Some(plane) = Plane::start(Implementation::Pintle, Some(&program)).await else { return };
    let wrong = drill(&plane, &program, seeds(0..12, 0..12), Duration::from_secs(20)).await;
    assert!(wrong.iter().any(|problem| problem.contains("not named")), "{wrong:#?}");
}
