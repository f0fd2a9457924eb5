//! The kubelets of a cluster with up to a million Pods. They do less than real ones, so that one machine can play them all.

mod population;
mod watcher;

pub(crate) use population::Population;

use super::actor::{Actor, Role};
use super::kubelet::Kubelet;
use super::objectives::Recorder;
use super::reserve_files;
use crate::failure::Failure;
use crate::progress::{for_each, wait_for_count};
use parking_lot::Mutex;
use pintle_transport::ApiEndpoint;
use population::{CONCURRENT_WRITES, app_of, node_name};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::{OnceCell, Semaphore};
use tokio::task::JoinSet;
use tokio::time::Instant;
use watcher::{Position, Subject, Watcher, Watchers};

const NODES_PER_CONNECTION: usize = 10;
/// Kubelets renew their Leases every five minutes instead of every ten seconds.
const SLOWDOWN: u32 = 30;
/// Number of watches that are opened at once.
const CONCURRENT_OPENS: usize = 256;
/// Time without any event after which the missing ones count as lost.
const SILENCE_MAX: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
const LIFETIME: Duration = Duration::from_secs(86_400);

pub(crate) struct LargeCluster {
    population: Population,
    operator: Actor,
    watchers: Arc<Watchers>,
    /// The number of events that each watcher is owed so far.
    changes: u32,
    _tasks: JoinSet<()>,
}

impl LargeCluster {
    pub(crate) const SIMPLIFICATIONS: &str = "Ten nodes share a connection, and renew their Leases every five minutes. A quarter of the Pods have a full status.";

    /// Spreads the kubelets over two API servers, and opens their watches at the resourceVersion `since`.
    pub(crate) async fn start(
        population: Population,
        endpoints: &[ApiEndpoint],
        since: &str,
    ) -> Result<LargeCluster, Failure> {
        let nodes = population.nodes();
        let recorder = Arc::new(Recorder::new());
        let connect =
            async |number: usize| Actor::connect(endpoints, number, Role::Operator, &recorder).await;
        let count = nodes.div_ceil(NODES_PER_CONNECTION);
        reserve_files(count)?;
        // A server closes a connection that stays idle, so each is opened by its first kubelet.
        let connections: Vec<_> = (0..count).map(|_| OnceCell::new()).collect();

        let watchers =
            Arc::new(Watchers { events: AtomicU64::new(0), resuming: Semaphore::new(CONCURRENT_OPENS) });
        let tasks = Mutex::new(JoinSet::new());
        let start_kubelet = async |node: usize| {
            let number = node / NODES_PER_CONNECTION;
            let connection = connections[number].get_or_try_init(|| connect(number)).await?;
            let actor = Arc::new(connection.with_role(Role::Kubelet(node_name(node)))?);
            let kubelet = Kubelet::register(Arc::clone(&actor), node_name(node)).await?;
            let phase = node as f64 / nodes as f64;
            tasks.lock().spawn(async move {
                kubelet.report_regularly(phase, SLOWDOWN, Instant::now() + LIFETIME).await
            });

            let config_maps =
                (node..population.pods).step_by(nodes).map(|pod| Subject::ConfigMap(app_of(pod)));
            for subject in config_maps.chain([Subject::Pods(node)]) {
                let position = Position { subject, version: since.to_owned(), change: 0 };
                let watcher = Watcher { actor: Arc::clone(&actor), all: Arc::clone(&watchers), position };
                let body = watcher.open().await?;
                tasks.lock().spawn(watcher.run(body));
            }
            Ok(())
        };
        for_each(nodes, CONCURRENT_OPENS, "kubelets", start_kubelet).await?;

        let operator = connect(1).await?;
        Ok(LargeCluster { population, operator, watchers, changes: 0, _tasks: tasks.into_inner() })
    }

    /// Call this before the first API server is killed.
    pub(crate) fn expect_kill(&self) {
        self.operator.recorder.killed.get_or_init(Instant::now);
    }

    /// Changes each watched object once, and waits until all watchers have the events.
    pub(crate) async fn deliver(&mut self) -> Result<(), Failure> {
        self.changes += 1;
        let config_maps = (0..self.population.apps()).map(Subject::ConfigMap);
        let subjects: Vec<_> = config_maps.chain((0..self.population.nodes()).map(Subject::Pods)).collect();
        let write = async |number: usize| {
            self.operator.send_unrecorded(&subjects[number].change(self.changes)).await.map(drop)
        };
        for_each(subjects.len(), CONCURRENT_WRITES, "changes", write).await?;
        self.wait_for_events().await
    }

    /// The number of events that have arrived in the right order.
    pub(crate) fn events(&self) -> u64 {
        self.watchers.events.load(Ordering::Relaxed)
    }

    /// No watcher counts a change twice, so the sum is only reached if each one has all of its events.
    async fn wait_for_events(&self) -> Result<(), Failure> {
        let expected = self.population.watches() as u64 * u64::from(self.changes);
        let count = async || {
            self.operator.recorder.check()?;
            Ok(self.events())
        };
        wait_for_count(expected, "events", POLL_INTERVAL, SILENCE_MAX, count).await
    }
}
