//! Clients that measure how long users wait. On a fixed schedule they write, get and list through each server, whatever
//! has become of earlier requests, and they watch their writes on each server.
//!
//! They have a history of their own, so no check of a guarantee sees them.

mod open;
mod series;

pub use series::{Gap, Operation, Series};

use crate::client::{Client, Request, Shared};
use crate::connection::Connection;
use crate::error::Error;
use crate::options::{Options, Scenario};
use parking_lot::Mutex;
use serde_json::json;
use series::Attempt;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::{AbortHandle, JoinError, JoinSet};
use tokio::time::{MissedTickBehavior, interval, sleep};

/// Shortest time between two rounds of requests.
const INTERVAL_MIN: Duration = Duration::from_millis(10);
/// Number of objects that are written through each server. With one, the writes that wait for a fault would then conflict.
const SLOTS: usize = 8;
/// Label that tells the object that is read from those that are written.
const ROLE: &str = "probe";
const READ: &str = "read";
const WRITTEN: &str = "written";

/// Running probes. Dropping it stops them.
#[derive(Debug)]
pub struct Probes {
    prober: Prober,
    task: JoinSet<Result<Infallible, Error>>,
}

impl Probes {
    /// Starts the probes on the current runtime, with one round of requests in each half of `Options::pause`. Their
    /// times count from now.
    ///
    /// # Panics
    /// If there is no server.
    pub fn start(servers: Vec<Arc<dyn Connection>>, options: Options) -> Probes {
        assert!(!servers.is_empty(), "probes need a server");
        let of_server = |server| Operation::ALL.map(|operation| Series::new(server, operation));
        let prober = Prober {
            series: Arc::new(Mutex::new((0..servers.len()).flat_map(of_server).collect())),
            interval: INTERVAL_MIN.max(options.pause / 2),
            shared: Arc::new(Shared::new(servers, options)),
        };

        let mut task = JoinSet::new();
        task.spawn(prober.clone().run());
        Probes { prober, task }
    }

    /// Ends the measurement, and returns a series for each server and operation. The probes go on until the gaps that
    /// are open now have ended, but at most for `patience`.
    ///
    /// # Errors
    /// If the probes could not create their objects.
    pub async fn finish(&mut self, patience: Duration) -> Result<Vec<Series>, Error> {
        self.prober.shared.stop();
        let rounds = self.prober.series.lock()[0].rounds().max(1);

        while !self
            .prober
            .series
            .lock()
            .iter()
            .all(|series| series.is_settled(rounds, self.prober.now(), patience))
        {
            match self.task.try_join_next() {
                Some(Ok(Err(error))) => return Err(error),
                Some(Err(error)) => std::panic::resume_unwind(error.into_panic()),
                None => sleep(INTERVAL_MIN).await,
            }
        }

        self.task.shutdown().await;
        let mut series = self.prober.series.lock().clone();
        series.iter_mut().for_each(|series| series.close(rounds, self.prober.now()));
        Ok(series)
    }

    /// Deletes the namespace of the probes.
    ///
    /// # Errors
    /// If it is left.
    pub async fn clean_up(mut self) -> Result<(), Error> {
        self.task.shutdown().await;
        self.prober.shared.stop();
        self.prober.client().delete_namespaces().await
    }
}

/// What the tasks of the probes share.
#[derive(Clone, Debug)]
struct Prober {
    shared: Arc<Shared>,
    /// By server, and then in the order of [`Operation::ALL`]. All have the same rounds.
    series: Arc<Mutex<Vec<Series>>>,
    interval: Duration,
}

impl Prober {
    fn client(&self) -> Client {
        Client::new(Arc::clone(&self.shared), Scenario::Objects, self.shared.options.seed)
    }

    fn now(&self) -> Duration {
        self.shared.history.now().elapsed
    }

    fn record(&self, server: usize, operation: Operation, round: usize, attempt: Attempt) {
        let series = &mut self.series.lock()[server * Operation::ALL.len() + operation as usize];
        assert_eq!((series.server, series.operation), (server, operation));
        series.record(round, attempt);
    }

    async fn run(self) -> Result<Infallible, Error> {
        let (collection, version) = self.create_objects().await?;
        let servers = 0..self.client().servers();
        let mut tasks: JoinSet<()> = servers
            .clone()
            .map(|server| self.clone().watch(server, collection.clone(), version.clone()))
            .collect();

        // A round that this process has missed says nothing about the cluster.
        let mut schedule = interval(self.interval);
        schedule.set_missed_tick_behavior(MissedTickBehavior::Skip);
        let mut open: BTreeMap<(usize, Operation), Vec<(usize, AbortHandle)>> = BTreeMap::new();
        let mut round = 0;
        loop {
            schedule.tick().await;
            let now = self.now();
            self.series.lock().iter_mut().for_each(|series| series.begin_round(now));

            for server in servers.clone() {
                for (operation, request) in requests(&collection, server, round) {
                    let open = open.entry((server, operation)).or_default();
                    self.make_room(server, operation, open);
                    open.push((round, tasks.spawn(self.clone().send(server, operation, round, request))));
                }
            }
            while let Some(ended) = tasks.try_join_next() {
                if let Err(Ok(panic)) = ended.map_err(JoinError::try_into_panic) {
                    std::panic::resume_unwind(panic);
                }
            }
            round += 1;
        }
    }

    /// `open` has the round and the task of each request of a series.
    fn make_room(&self, server: usize, operation: Operation, open: &mut Vec<(usize, AbortHandle)>) {
        open.retain(|(_, task)| !task.is_finished());

        if let Some(index) = open::to_withdraw(&Vec::from_iter(open.iter().map(|(round, _)| *round))) {
            let (round, task) = open.remove(index);
            task.abort();
            self.record(server, operation, round, Attempt::Withdrawn);
        }
    }

    /// Returns the path of their collection, and its resourceVersion.
    async fn create_objects(&self) -> Result<(String, String), Error> {
        let mut client = self.client();
        let collection =
            format!("/api/v1/namespaces/{}/configmaps", client.create_namespace("probes").await?);

        let written = (0..client.servers() * SLOTS).map(|slot| (format!("{WRITTEN}-{slot}"), WRITTEN));
        for (name, role) in written.chain([(READ.to_owned(), READ)]) {
            let metadata = json!({"name": name, "labels": {ROLE: role}});
            client
                .create(&collection, json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata}))
                .await?;
        }

        let list = client.require(selecting(&collection, READ), &[]).await?.response();
        Ok((collection, list["metadata"]["resourceVersion"].as_str().unwrap_or_default().to_owned()))
    }

    async fn send(self, server: usize, operation: Operation, round: usize, request: Request) {
        let call = self.client().send(request.to_server(server)).await;
        let attempt = if call.is_acknowledged() { Attempt::Served } else { Attempt::Failed };
        self.record(server, operation, round, attempt(call.ended.elapsed));
    }

    /// Resumes from the last resourceVersion, and after an error from the current state, as an informer does.
    async fn watch(self, server: usize, collection: String, mut version: String) {
        let mut client = self.client();
        loop {
            let request = selecting(&collection, WRITTEN).with_parameter("watch", "true");
            let request = request.with_parameter("resourceVersion", &version).to_server(server);
            let (call, mut events) = client.watch(request).await;
            if call.code() == Some(410) {
                version.clear();
            }

            while let Some(events) = &mut events
                && let Some(event) = events.next().await
            {
                // The Status of an error has no resourceVersion.
                let object = &event["object"];
                object["metadata"]["resourceVersion"].as_str().unwrap_or_default().clone_into(&mut version);
                if let Some(round) = object["data"]["round"].as_str().and_then(|round| round.parse().ok()) {
                    self.record(server, Operation::Event, round, Attempt::Served(self.now()));
                }
            }
            sleep(self.interval).await;
        }
    }
}

/// The requests of one round to one server. Each write has a new value, so none is acknowledged without storage.
fn requests(collection: &str, server: usize, round: usize) -> [(Operation, Request); 3] {
    let written = format!("{collection}/{WRITTEN}-{}", server * SLOTS + round % SLOTS);
    [
        (Operation::Write, Request::merge_patch(written, json!({"data": {"round": round.to_string()}}))),
        (Operation::Get, Request::get(format!("{collection}/{READ}"))),
        (Operation::List, selecting(collection, READ)),
    ]
}

fn selecting(collection: &str, role: &str) -> Request {
    Request::get(collection).with_parameter("labelSelector", &format!("{ROLE}={role}"))
}
