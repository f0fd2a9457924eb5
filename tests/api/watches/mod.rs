//! Guarantees of watches and lists, checked from outside: writers, watchers and listers run behind a load
//! balancer while API servers are stopped and killed and the history is compacted. Then all responses are
//! compared with the history in storage.
//!
//! `PINTLE_SEED` sets the random seed, `PINTLE_WATCH_OPERATIONS` the total number of writes.
#![allow(clippy::print_stdout, reason = "tests print a summary")]

mod client;
mod compression;
mod fleet;
mod guarantees;
mod history;
mod interest;
mod lister;
mod record;
mod recorder;
mod run;
mod single;
mod watcher;
mod writer;

use crate::watches::client::Client;
use crate::watches::fleet::Loss;
use crate::watches::interest::{Interest, Resource};
use crate::watches::record::{End, Since};
use crate::watches::run::{Scenario, run};
use pintle_tests::{Directory, released};
use tokio::sync::watch;

/// Rolling upgrade: no request fails, servers end every watch gracefully, and no watch returns 410.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rolling_upgrade_interrupts_no_request() {
    let outcome = run(&scenario(&[Loss::Stopped])).await;
    assert!(outcome.summary.cut == 0 && outcome.summary.gone == 0, "{:?}", outcome.summary);
}

/// Rolling upgrade from the first release: three storage members, then the API servers. No event is lost, and
/// no request fails while API servers are replaced.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cluster_is_upgraded_under_load() {
    let directory = Directory::new();
    let Some(program) = released("82dc5ff", &directory) else { return };
    let scenario = Scenario { members: 3, upgrades_from: Some(program), ..scenario(&[Loss::Stopped]) };
    let outcome = run(&scenario).await;
    assert!(outcome.summary.cut == 0 && outcome.summary.gone == 0, "{:?}", outcome.summary);
}

/// API servers are killed and stopped during compactions: clients resume on another one, or get 410.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn watches_resume_or_return_410_after_api_servers_are_killed() {
    let mut outcome = run(&Scenario { compacts: true, ..scenario(&[Loss::Killed, Loss::Stopped]) }).await;

    // A server that starts after a compaction has no earlier history, and returns 410.
    outcome.fleet.replace(0, Loss::Killed, true, true).await;
    let world = outcome.fleet.only(0);
    let (_, goal) = watch::channel(None);
    for resource in Resource::ALL {
        let interest = Interest::new(resource);
        let session =
            watcher::watch_once(&mut Client::new(&world), &interest, Since::Revision(1), 3, &goal).await;
        assert!(session.end == End::Gone && session.frames.is_empty(), "{session:?}");
    }
    assert!(world.faults.lock().is_empty(), "{:?}", world.faults.lock());
}

fn scenario(losses: &'static [Loss]) -> Scenario {
    let default = if pintle_skip::is_long_run() { 1_500 } else { 400 };
    let operations = std::env::var("PINTLE_WATCH_OPERATIONS").map_or(default, |text| text.parse().unwrap());
    Scenario { losses, compacts: false, operations, members: 1, upgrades_from: None }
}
