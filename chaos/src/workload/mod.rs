//! The clients of the storage test: which of the library's clients run, on which members, and how they end.

mod connection;
mod outages;
mod throttle;

pub(crate) use connection::is_full;
pub(crate) use outages::Outages;

use crate::args::Args;
use crate::cluster::{Cluster, HEAL_TIMEOUT};
use crate::failure::Failure;
use crate::nemesis::within;
use connection::Connection;
use pintle_chaos::checks::FinalState;
use pintle_chaos::clients::{Client, Operation, Pace, Transport, Watcher};
use pintle_chaos::keys::{ALL, KeySpace, QUIET, SINGLE};
use pintle_chaos::observations::Watched;
use pintle_chaos::random::Random;
use pintle_chaos::records::Records;
use pintle_storage::{Revision, Storage};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

/// Operations of the clients that show whether the cluster makes progress. None waits for seconds by itself.
/// Compactions are rare, so that thousands of revisions exist in between.
const WRITER: [(Operation, u64); 3] =
    [(Operation::SingleKey, 1400), (Operation::Together, 100), (Operation::Compact, 1)];
const READER: [(Operation, u64); 1] = [(Operation::Read, 1)];
const HOLDER: [(Operation, u64); 2] = [(Operation::Lease, 3), (Operation::Nested, 1)];
/// Number of clients that hold leases.
const HOLDERS: usize = 4;
/// Maximum delay between two operations of a client, in milliseconds; denser histories can't be checked.
const PAUSE_MAX: u64 = 30;

/// A watch that keeps up, and stays connected.
const STEADY: Pace = Pace {
    transports: &[Transport::Storage],
    companions: &[QUIET],
    progress_interval: 50..150,
    delay: 0,
    disconnects: false,
};
/// A watch behind the throttle. Its events may be late but must be correct, and it must not slow down other clients.
const THROTTLED: Pace = Pace { transports: &[Transport::Grpc], progress_interval: 2000..4000, ..STEADY };

/// Timeout for abandoned leases to expire, and for the watches to deliver that, once the cluster is healthy.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Running clients.
pub(crate) struct Workload {
    pub(crate) records: Arc<Records>,
    outages: Arc<Outages>,
    /// Revision at their start, at which there were no keys.
    pub(crate) first_revision: u64,
    keys: KeySpace,
    random: Random,
    /// Origin of the clients' clock.
    started: Instant,
    clients: JoinSet<()>,
    watchers: JoinSet<()>,
}

impl Workload {
    pub(crate) async fn start(
        args: &Args,
        seed: u64,
        cluster: &Cluster,
        outages: &Arc<Outages>,
    ) -> Result<Workload, Failure> {
        let mut workload = Workload {
            records: Arc::default(),
            outages: Arc::clone(outages),
            first_revision: cluster.client()?.revision().await.map_err(Failure::Ended)?.get(),
            keys: KeySpace { keys: args.keys, has_padding: true },
            // The nemesis begins with the seed itself.
            random: Random::new(!seed),
            started: Instant::now(),
            clients: JoinSet::new(),
            watchers: JoinSet::new(),
        };
        workload.start_watchers(cluster)?;

        // Half of the writers use all members, and the others one member each, so that each member gets requests.
        let members = cluster.len();
        let writers = (0..args.clients).map(|index| (&WRITER[..], index / 2, index % 2 == 1));
        let readers = (0..members).map(|index| (&READER[..], index, true));
        let holders = (0..HOLDERS).map(|index| (&HOLDER[..], index, false));
        for (operations, index, is_pinned) in writers.chain(readers).chain(holders) {
            let connection = workload.connect(cluster, index % members, is_pinned)?;
            let client = workload.client(connection);
            workload.clients.spawn(client.work(operations));
        }
        Ok(workload)
    }

    /// The first watch uses all members. Each member has one more complete watch, and two throttled ones.
    fn start_watchers(&mut self, cluster: &Cluster) -> Result<(), Failure> {
        let first = self.first_revision;
        self.watch(self.connect(cluster, 0, false)?, Watched::new(ALL, first).complete(), STEADY);

        for index in 0..cluster.len() {
            for (watch, pace) in [
                (Watched::new(ALL, first).complete().with_prev(), Pace { disconnects: true, ..STEADY }),
                (Watched::new(SINGLE, first), THROTTLED),
                (Watched::new(ALL, first).with_prev(), THROTTLED),
            ] {
                self.watch(self.connect(cluster, index, true)?, watch, pace);
            }
        }
        Ok(())
    }

    fn watch(&mut self, connection: Connection, watch: Watched, pace: Pace) {
        self.watchers.spawn(Watcher::new(connection, self.random.fork(), &self.records, watch, pace).work());
    }

    fn connect(&self, cluster: &Cluster, index: usize, is_pinned: bool) -> Result<Connection, Failure> {
        Connection::new(cluster, index, is_pinned, self.started, &self.outages)
    }

    fn client(&mut self, members: Connection) -> Client<Connection> {
        let number = self.clients.len() as u32;
        let records = Arc::clone(&self.records);
        Client { number, members, random: self.random.fork(), records, keys: self.keys, pause: PAUSE_MAX }
    }

    /// Stops the clients of a healthy cluster. Returns its state when all leases have expired and the complete watches
    /// have all events, or after a timeout; the checks then tell what is missing.
    pub(crate) async fn finish(
        &mut self,
        cluster: &Cluster,
        compacted_by_faults: Revision,
    ) -> Result<FinalState, Failure> {
        self.records.stop();
        std::mem::take(&mut self.clients).join_all().await;
        let compacted = self.records.compacted.load(Ordering::Relaxed).max(compacted_by_faults.get());

        // This write is after each compaction, so the members can be compared at the last revision.
        let last = self.client(self.connect(cluster, 0, false)?);
        if !within(HEAL_TIMEOUT, async || last.probe(()).await).await {
            return Err(cluster.unhealthy("the cluster accepts no write after the last fault".to_owned()));
        }

        let storage = cluster.client()?;
        let deadline = Instant::now() + SETTLE_TIMEOUT;
        let is_settled =
            |end: &FinalState| !end.has_leased_keys() && self.records.delivered() == end.revision;
        let end = loop {
            let is_late = Instant::now() > deadline;
            match FinalState::read(&*storage, compacted).await {
                Ok(end) if is_late || is_settled(&end) => break end,
                Err(error) if is_late || !error.may_retry() => return Err(Failure::Ended(error)),
                Ok(_) | Err(_) => sleep(POLL_INTERVAL).await,
            }
        };

        self.watchers.shutdown().await;
        Ok(end)
    }
}
