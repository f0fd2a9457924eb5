//! The clients of the scenario.
//!
//! They work in rounds, each with new names. That bounds the history of a name, and a write with an unknown
//! outcome, which may be applied at any later time, excuses nothing in later rounds.

mod lists;
mod watchers;
mod writes;

use super::draft::Draft;
use super::object::{COLORS, Object, Requirement, Selector, round_of};
use crate::client::{Client, Request};
use crate::workload::Error;
use futures_util::future::{join_all, try_join_all};
use parking_lot::Mutex;
use rand::Rng;
use std::collections::BTreeMap;
use watchers::Watcher;

/// Number of requests for single objects in a round.
const ROUND_LENGTH: u64 = 250;

/// Number of names in a round, apart from generated ones.
const NAMES: u64 = 4;

/// Least number of writers. Each stays with one server, so that a server that hangs can't hold up all of
/// them.
const MIN_WRITERS: usize = 3;

/// Number of requests that race for one object.
const RACERS: usize = 3;

/// Number of watchers without a selector, and of those with one.
const WATCHERS: usize = 2;

/// What the clients share.
#[derive(Debug)]
struct Pool {
    /// Path of the ConfigMaps.
    collection: String,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    drafts: u64,
    /// The latest response for each name of this round, as the source of preconditions.
    objects: BTreeMap<String, Object>,
    newest_version: u64,
}

pub(in crate::scenarios) async fn run(mut client: Client) -> Result<(), Error> {
    let namespace = client.create_namespace("objects").await?;
    let collection = format!("/api/v1/namespaces/{namespace}/configmaps");
    let pool = &Pool { collection, state: Mutex::default() };

    // A cluster that rejects the objects is an error now, and not a run without evidence.
    let draft = pool.draft(pool.random_name(&mut client), COLORS[0]);
    client.require(draft.create().with_parameter("dryRun", "All"), &[]).await?;

    let servers = client.servers();
    let writers =
        (0..servers.max(MIN_WRITERS)).map(|index| writes::write(client.fork(), pool, index % servers));
    let writers = join_all(writers);
    let racers = writes::race((0..RACERS).map(|_| client.fork()).collect(), pool);
    let sweeper = writes::sweep(client.fork(), pool);
    let lister = lists::list_at_random(client.fork(), pool);
    let mut watchers: Vec<Watcher<'_>> =
        (0..2 * WATCHERS).map(|index| Watcher::new(client.fork(), pool, index >= WATCHERS)).collect();

    let watching = join_all(watchers.iter_mut().map(Watcher::watch));
    tokio::join!(writers, racers, sweeper, lister, watching);

    try_join_all(watchers.iter_mut().map(Watcher::catch_up)).await?;
    client.require(Request::get(&pool.collection), &[]).await?;
    Ok(())
}

impl Pool {
    fn round(&self) -> u64 {
        self.state.lock().drafts / ROUND_LENGTH
    }

    fn random_name(&self, client: &mut Client) -> String {
        format!("round{}-{}", self.round(), client.random.random_range(0..NAMES))
    }

    /// A selector with at least one requirement.
    fn random_selector(&self, client: &mut Client) -> Selector {
        let color = random_color(client).to_owned();
        let name = self.random_name(client);

        match client.random.random_range(0..6) {
            0 | 1 => Selector { color: Some(Requirement::Is(color)), name: None },
            2 => Selector { color: Some(Requirement::IsNot(color)), name: None },
            3 => Selector { color: None, name: Some(Requirement::Is(name)) },
            4 => Selector { color: None, name: Some(Requirement::IsNot(name)) },
            _ => Selector { color: Some(Requirement::Is(color)), name: Some(Requirement::IsNot(name)) },
        }
    }

    /// The content of one write, with a new token.
    fn draft(&self, name: String, color: &'static str) -> Draft<'_> {
        let mut state = self.state.lock();
        state.drafts += 1;

        Draft { collection: &self.collection, name, color, token: format!("w{}", state.drafts) }
    }

    fn last_seen(&self, name: &str) -> Option<Object> {
        self.state.lock().objects.get(name).cloned()
    }

    fn remember(&self, object: Object) {
        let round = self.round();
        let mut state = self.state.lock();

        state.newest_version = state.newest_version.max(object.version);
        state.objects.insert(object.name.clone(), object);
        state.objects.retain(|name, _| round_of(name) == Some(round));
    }

    fn forget(&self, name: &str) {
        self.state.lock().objects.remove(name);
    }
}

fn random_color(client: &mut Client) -> &'static str {
    COLORS[client.random.random_range(0..COLORS.len())]
}
