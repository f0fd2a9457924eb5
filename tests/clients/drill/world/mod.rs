//! Incidents in a world that does not hold still: GitOps and an operator create deleted objects again, another team gets the
//! name of a namespace, Flux and Terraform make Helm releases, history has gaps, and the user's clock is wrong.
//!
//! Each seed has its own API server, so every write in the cluster has a known author.
//!
//! ```text
//! script, release   make the objects and the incident, with plain requests
//! journal           records each change, and its author
//! responder         runs a command, and then every command and flag that the output advises
//! invocation, goal  derive from a command line and the journal what the command may and must do
//! judge             compares that with the writes, the rows and the exit status
//! ```

mod cluster;
mod goal;
mod invocation;
mod journal;
mod judge;
mod release;
mod responder;
mod script;

use super::{Verdict, count_verdicts, seeds, twins};
use cluster::World;
use futures_util::{StreamExt, stream};
use pintle_testkit::random::Rng;
use pintle_tests::{Directory, Kubectl, is_long_run, pintle, program, released, skip};
use responder::Responder;
use script::{Setting, THEMES, Theme};
use std::ops::Range;
use std::path::Path;
use tokio::runtime::Handle;
use tokio::task::spawn_blocking;

/// Most of a seed is waiting: for the deletion of a namespace, and for an undo to read its objects back. But each seed
/// starts a server, and many starts at once starve the other tests.
const SEEDS_AT_ONCE: usize = 9;

/// Returns what has gone wrong; `None` after `SKIPPED`.
async fn drill(program: &Path, seeds: Range<u64>) -> Option<Vec<String>> {
    if !Kubectl::is_installed().await || !twins::has_helm().await {
        return None;
    }
    if !program::exists("faketime") {
        skip("install faketime");
        return None;
    }

    let runs = stream::iter(seeds).map(async |seed| {
        let program = program.to_owned();
        // The start of a server blocks its thread.
        let run = spawn_blocking(move || Handle::current().block_on(run_seed(&program, seed)));
        run.await.unwrap_or_else(|panic| Verdict::Wrong(format!("seed {seed}: {panic}")))
    });
    Some(count_verdicts(runs.buffer_unordered(SEEDS_AT_ONCE).collect().await))
}

async fn run_seed(program: &Path, seed: u64) -> Verdict {
    let mut rng = Rng::new(seed);
    let setting = Setting::choose(seed, &mut rng);
    let mut world = World::start(program, &setting).await;
    let mut incident = script::play(&mut world, &mut rng, &setting).await;
    if setting.theme == Theme::OtherCluster {
        let lost = std::mem::replace(&mut world, World::start(program, &setting).await);
        script::take_over(&mut world, &lost, &mut rng, &mut incident).await;
    }

    match Responder::new(&mut world, &incident).respond(&mut rng).await {
        Ok(verdict) => verdict,
        Err(fault) => Verdict::Wrong(format!("seed {seed}: {fault}\n{setting:?}\n{}", world.log.join("\n"))),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_write_is_wrong_and_every_difference_is_named() {
    let Some(wrong) = drill(pintle(), seeds(0..2 * THEMES.len() as u64, 0..200)).await else { return };
    assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
}

/// Shows that the drill can fail.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn faults_of_release_0_4_0_are_found() {
    if !is_long_run() {
        return;
    }

    let directory = Directory::new();
    let Some(program) = released("dd422fa", &directory) else { return };
    let Some(wrong) = drill(&program, seeds(0..36, 0..36)).await else { return };
    for fault in [judge::IN_OTHER_NAMESPACE, judge::DESPITE_GAP, judge::NOT_NAMED] {
        assert!(
            wrong.iter().any(|problem| problem.lines().next().unwrap().contains(fault)),
            "no {fault:?} in {}",
            wrong.join("\n\n")
        );
    }
}
