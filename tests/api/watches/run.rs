//! One run: clients at work while API servers are replaced, then the checks.

use super::client::{Client, World};
use super::fleet::{Fleet, Loss};
use super::guarantees::{self, Bounds, Fault};
use super::interest::{Interest, NAMESPACES};
use super::record::{End, Frame, ListResult, Listed, Since, Written};
use super::recorder::Recorder;
use super::watcher::{self, Watched};
use super::{lister, writer};
use pintle_tests::pintle;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{Rng, SeedableRng};
use serde_json::json;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

const WRITERS: usize = 4;
const LISTERS: usize = 2;
/// Maximum number of faults to print; the first ones are the most useful.
const FAULTS_PRINTED: usize = 10;
/// Number of revisions that compactions keep.
const REVISIONS_KEPT: u64 = 100;

/// Parameters of a run.
#[derive(Debug)]
pub(crate) struct Scenario {
    pub(crate) losses: &'static [Loss],
    pub(crate) compacts: bool,
    /// Minimum number of writes. Writers continue until each server was replaced once.
    pub(crate) operations: usize,
    /// Number of storage members.
    pub(crate) members: usize,
    /// Program of an earlier release, which all servers run at first.
    pub(crate) upgrades_from: Option<PathBuf>,
}

/// Result of a run, with the servers that still run.
#[derive(Debug)]
pub(crate) struct Outcome {
    pub(crate) fleet: Fleet,
    pub(crate) summary: Summary,
}

#[derive(Debug, Default)]
#[allow(dead_code, reason = "printed")]
pub(crate) struct Summary {
    pub(crate) losses: usize,
    pub(crate) changes: usize,
    pub(crate) acknowledged: usize,
    pub(crate) watches: usize,
    pub(crate) resumed: usize,
    pub(crate) events: usize,
    pub(crate) bookmarks: usize,
    pub(crate) cut: usize,
    pub(crate) gone: usize,
    pub(crate) lists: usize,
    pub(crate) lists_gone: usize,
}

/// Runs the clients, then checks their records.
pub(crate) async fn run(scenario: &Scenario) -> Outcome {
    let seed: u64 =
        std::env::var("PINTLE_SEED").map_or_else(|_| rand::rng().random(), |text| text.parse().unwrap());
    println!("PINTLE_SEED={seed} {scenario:?}");
    let program = scenario.upgrades_from.as_deref().unwrap_or_else(|| pintle());
    let mut fleet = Fleet::start(program, scenario.members).await;
    let recorder = Recorder::start(fleet.plan.storage()).await;
    let world = fleet.world(!scenario.losses.contains(&Loss::Killed));
    create_namespaces(&world).await;

    let (end, goal) = watch::channel(None);
    let mut watchers = JoinSet::new();
    for (index, interest) in Interest::all().into_iter().enumerate() {
        let seed = seed.wrapping_add(100 + index as u64);
        watchers.spawn(watcher::watch(Arc::clone(&world), interest, seed, goal.clone()));
    }

    let all_replaced = CancellationToken::new();
    // While their cache lags behind storage, API servers of the first release return the first page as the
    // whole list.
    let pages = if scenario.upgrades_from.is_some() { all_replaced.clone() } else { cancelled() };
    let mut listers = JoinSet::new();
    for index in 0..LISTERS {
        let seed = seed.wrapping_add(200 + index as u64);
        listers.spawn(lister::list(Arc::clone(&world), seed, goal.clone(), pages.clone()));
    }

    let mut writers = JoinSet::new();
    for index in 0..WRITERS {
        let least = scenario.operations / WRITERS;
        writers.spawn(writer::write(Arc::clone(&world), index, seed, least, all_replaced.clone()));
    }

    if scenario.upgrades_from.is_some() {
        world.storage_restarts.store(true, Ordering::SeqCst);
        fleet.upgrade_storage().await;
        world.storage_restarts.store(false, Ordering::SeqCst);
    }
    let disruption = replace_servers(scenario, &mut fleet, &recorder, seed, writers, &all_replaced).await;
    end.send(Some(recorder.catch_up().await)).unwrap();
    let watched = watchers.join_all().await;
    let lists = listers.join_all().await;

    let bounds = Bounds { newest: recorder.catch_up().await, compacted: disruption.compacted };
    let lists = lists.into_iter().flatten().collect();
    let summary = check(&world, &recorder, bounds, &disruption, &watched, lists);
    Outcome { fleet, summary }
}

fn cancelled() -> CancellationToken {
    let token = CancellationToken::new();
    token.cancel();
    token
}

#[derive(Debug, Default)]
struct Disruption {
    written: Vec<Written>,
    losses: usize,
    compacted: u64,
}

/// Replaces API servers one after the other until all writers are done and each server was replaced.
async fn replace_servers(
    scenario: &Scenario,
    fleet: &mut Fleet,
    recorder: &Recorder,
    seed: u64,
    mut writers: JoinSet<Vec<Written>>,
    all_replaced: &CancellationToken,
) -> Disruption {
    let mut rng = StdRng::seed_from_u64(seed);
    let mut disruption = Disruption::default();
    while !writers.is_empty() || disruption.losses < fleet.apiserver_count() {
        sleep(Duration::from_millis(rng.random_range(0..500))).await;
        let index = disruption.losses % fleet.apiserver_count();
        let loss = *scenario.losses.choose(&mut rng).unwrap();
        fleet.replace(index, loss, rng.random(), rng.random()).await;
        disruption.losses += 1;
        if disruption.losses == fleet.apiserver_count() {
            all_replaced.cancel();
        }

        let until = recorder.reached().saturating_sub(REVISIONS_KEPT);
        if scenario.compacts && until > disruption.compacted {
            disruption.compacted = until;
            recorder.compact(until).await;
        }
        while let Some(written) = writers.try_join_next() {
            disruption.written.extend(written.unwrap());
        }
    }
    disruption
}

fn check(
    world: &World,
    recorder: &Recorder,
    bounds: Bounds,
    disruption: &Disruption,
    watched: &[Watched],
    mut lists: Vec<Listed>,
) -> Summary {
    lists.extend(watched.iter().flat_map(|watched| watched.lists.clone()));
    let mut faults: Vec<Fault> = std::mem::take(&mut *world.faults.lock());
    let mut summary =
        Summary { losses: disruption.losses, acknowledged: disruption.written.len(), ..Summary::default() };

    for resource in super::interest::Resource::ALL {
        let history = recorder.history(resource);
        summary.changes += history.len();
        for sessions in watched.iter().map(|watched| &watched.sessions) {
            faults.extend(guarantees::resumed(sessions).err());
            for session in sessions.iter().filter(|session| session.interest.resource == resource) {
                if let Err(fault) = guarantees::session(&history, session, bounds) {
                    faults.push(format!("{:?} {:?}: {fault}", session.interest, session.since));
                }
            }
        }
        for list in lists.iter().filter(|list| list.interest.resource == resource) {
            if let Err(fault) = guarantees::list(&history, list, bounds) {
                faults.push(format!("{:?} {:?}: {fault}", list.interest, list.requested));
            }
        }
        let written = disruption.written.iter().filter(|written| written.resource == resource);
        faults.extend(written.filter_map(|written| guarantees::written(&history, written).err()));
    }

    let sessions = || watched.iter().flat_map(|watched| &watched.sessions);
    let frames = || sessions().flat_map(|session| &session.frames);
    let ended = |end| sessions().filter(|session| session.end == end).count();
    summary.watches = sessions().count();
    summary.resumed = sessions().filter(|session| session.since != Since::Initial).count();
    summary.events = frames().filter(|frame| matches!(frame, Frame::Event(_))).count();
    summary.bookmarks = frames().count() - summary.events;
    summary.cut = ended(End::Cut);
    summary.gone = ended(End::Gone);
    summary.lists = lists.len();
    summary.lists_gone = lists.iter().filter(|list| matches!(list.response, ListResult::Gone(_))).count();
    println!("{summary:#?}");

    let count = faults.len();
    let first = faults.iter().take(FAULTS_PRINTED).map(String::as_str).collect::<Vec<_>>();
    assert!(faults.is_empty(), "{count} faults:\n{}", first.join("\n"));
    // Watches were interrupted, and there were events for them.
    assert!(summary.resumed > watched.len() && summary.events > summary.changes, "{summary:?}");
    assert!(summary.lists > 0 && summary.acknowledged > 0 && summary.bookmarks > 0, "{summary:?}");
    summary
}

async fn create_namespaces(world: &Arc<World>) {
    let mut client = Client::new(world);
    for name in NAMESPACES {
        let body = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}});
        let (status, _) = client.send("POST", "/api/v1/namespaces", &body.to_string()).await.unwrap();
        assert_eq!(status, 201);
    }
}
