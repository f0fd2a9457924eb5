//! Runs the scenarios, and checks what they have recorded.

use crate::client::{Client, Shared};
use crate::connection::Connection;
use crate::history::{Call, History, Recording, StorageHistory};
use crate::scenarios::{Kind, Scenario};
use crate::violation::Violation;
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

/// Number of violations of one guarantee that [`check`] returns.
const MAX_VIOLATIONS: usize = 100;

/// Settings of a workload.
#[derive(Clone, Debug)]
pub struct Options {
    /// Seed of all random choices.
    pub seed: u64,
    /// Start of the name of each namespace that the workload creates, and of the group of its CRD. It writes
    /// nothing else.
    pub prefix: String,
    /// The scenarios to run.
    pub scenarios: Vec<Scenario>,
    /// Mean pause of each client between two requests.
    pub pause: Duration,
    /// Time after which a client gives up a request.
    pub request_timeout: Duration,
    /// Time within which a deleted RoleBinding must stop granting on a server that is ready. The default is
    /// Pintle's bound.
    pub revocation_bound: Duration,
    /// Whether Leases are in another storage cluster than quotas. A server then enforces a new quota on them
    /// only when its watch cache has it.
    pub has_separate_leases: bool,
    /// Number of ConfigMaps, of Pods and of custom resources that seldom change, beside the few busy ones. Pintle
    /// indexes labels only in ranges of more than 128 objects.
    pub resting_objects: usize,
    /// Size of the largest of these objects, in bytes. With 0, all are small.
    pub max_object_bytes: usize,
    /// Time for which neither a compaction nor the limit of a watch cache drops a change. A 410 within it is a
    /// violation. Set it only if each connection leads to one server, and to less than the minute after which
    /// Pintle gives up a stalled storage watch.
    pub watch_history: Option<Duration>,
    /// Whether objects may be stored again without a change, as during the rotation of an encryption key.
    pub has_rewrites: bool,
    /// Whether the scenarios of objects use a second namespace, and keep a watch open for each way in which Pintle
    /// looks up or filters objects. Some watches cover all namespaces, so the cluster must not have the objects of
    /// another workload. Only [`check_against_storage`] checks the clients that ask for nothing but metadata.
    pub has_all_selectors: bool,
    /// Time that [`Workload::finish`] and [`Workload::clean_up`] each wait for the cluster.
    pub settle_timeout: Duration,
}

impl Options {
    /// A [`max_object_bytes`](Options::max_object_bytes) with which objects take each of Pintle's paths for large
    /// values.
    pub const LARGE_OBJECT_BYTES: usize = 320 << 10;

    /// A [`watch_history`](Options::watch_history) that servers with default flags keep, if this is their only load.
    pub const WATCH_HISTORY: Duration = Duration::from_secs(20);

    /// Default settings, with all scenarios.
    pub fn new(seed: u64, prefix: String) -> Options {
        Options {
            seed,
            prefix,
            scenarios: Scenario::ALL.to_vec(),
            pause: Duration::from_millis(100),
            request_timeout: Duration::from_secs(5),
            revocation_bound: Duration::from_secs(20),
            has_separate_leases: false,
            resting_objects: 0,
            max_object_bytes: 0,
            watch_history: None,
            has_rewrites: false,
            has_all_selectors: false,
            settle_timeout: Duration::from_secs(120),
        }
    }

    /// Name of the CRD of [`Scenario::CustomResources`].
    pub fn crd_name(&self) -> String {
        format!("{}.{}", Kind::Custom.plural(), self.crd_group())
    }

    pub(crate) fn crd_group(&self) -> String {
        format!("{}.chaos.pintle.dev", self.prefix)
    }

    /// The scenarios to run, each once.
    pub(crate) fn selected(&self) -> impl Iterator<Item = Scenario> {
        Scenario::ALL.into_iter().filter(|scenario| self.scenarios.contains(scenario))
    }
}

/// Reason why a workload could not do its work. It says nothing about the guarantees.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The server rejected a request that the workload needs.
    #[error("{request} was rejected with status {code}: {message}")]
    Rejected {
        /// Method and target.
        request: String,
        /// HTTP status code.
        code: u16,
        /// Message of the server.
        message: String,
    },
    /// The cluster did not respond or settle in time.
    #[error("timed out waiting for {0}")]
    Timeout(String),
    /// The cluster lacks something that a scenario needs.
    #[error("{0}")]
    Unsupported(String),
}

impl Error {
    /// The error for a response that the workload can't go on with.
    pub(crate) fn rejected(call: &Call) -> Error {
        let message = match call.response()["message"].as_str() {
            Some(message) => message.to_owned(),
            None => String::from_utf8_lossy(call.response_bytes()).chars().take(200).collect(),
        };
        let request = format!("{} {}", call.method, call.target);

        Error::Rejected { request, code: call.code().unwrap_or_default(), message }
    }
}

/// Running clients. Dropping it stops them.
#[derive(Debug)]
pub struct Workload {
    shared: Arc<Shared>,
    tasks: JoinSet<(Scenario, Result<(), Error>)>,
    /// Scenarios whose task has not been joined.
    running: Vec<Scenario>,
    failed: CancellationToken,
}

impl Workload {
    /// Starts the clients on the current runtime. They create their namespaces first, also during faults.
    ///
    /// # Panics
    /// If there is no server.
    pub fn start(servers: Vec<Arc<dyn Connection>>, options: Options) -> Workload {
        assert!(!servers.is_empty(), "a workload needs a server");
        let mut seeds = StdRng::seed_from_u64(options.seed);
        let shared = Arc::new(Shared::new(servers, options));
        let failed = CancellationToken::new();
        let mut tasks = JoinSet::new();
        let mut running = Vec::new();

        for scenario in Scenario::ALL {
            // Drawn for all, so that the choices of a scenario don't depend on which others run.
            let seed = seeds.random();
            if !shared.options.scenarios.contains(&scenario) {
                continue;
            }

            let client = Client::new(shared.clone(), scenario, seed);
            let failure = failed.clone().drop_guard();
            running.push(scenario);
            tasks.spawn(async move {
                let result = scenario.run(client).await;
                if result.is_ok() {
                    failure.disarm();
                }
                (scenario, result)
            });
        }
        Workload { shared, tasks, running, failed }
    }

    /// The record so far.
    pub fn history(&self) -> &Arc<History> {
        &self.shared.history
    }

    /// Completes when a scenario has given up. [`finish`](Workload::finish) then returns the reason.
    pub async fn failed(&self) {
        self.failed.cancelled().await;
    }

    /// Stops the load, lets each scenario read its final state, and returns the recording. Call it after the
    /// last fault.
    ///
    /// The errors name the scenarios that could not run or settle. The recording can be checked in spite of
    /// them.
    pub async fn finish(&mut self) -> (Recording, Vec<Error>) {
        // A scenario that is out of time knows best what it was waiting for, so it may end its last request.
        let deadline = self.shared.stop() + 2 * self.shared.options.request_timeout;
        let mut errors = Vec::new();

        while let Ok(Some(joined)) = tokio::time::timeout_at(deadline, self.tasks.join_next()).await {
            match joined {
                Ok((scenario, result)) => {
                    self.running.retain(|running| *running != scenario);
                    errors.extend(result.err());
                }
                Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
                // The runtime is shutting down. The scenario is reported below.
                Err(_) => {}
            }
        }

        self.tasks.shutdown().await;
        for scenario in self.running.drain(..) {
            errors.push(Error::Timeout(format!("the end of the scenario {}", scenario.name())));
        }
        (self.shared.history.recording(self.shared.options.clone()), errors)
    }

    /// Deletes everything that the workload has created, and nothing else. It needs a namespace controller.
    ///
    /// # Errors
    /// If something is left; the error names it.
    pub async fn clean_up(mut self) -> Result<(), Error> {
        self.tasks.shutdown().await;
        self.shared.stop();

        let mut client = Client::new(self.shared.clone(), Scenario::Namespaces, self.shared.options.seed);
        let mut crd_client = client.fork();

        // Both wait for the deletion of many objects, and an error of one must not stop the other.
        let (namespaces, crds) = tokio::join!(client.delete_namespaces(), crd_client.delete_crds());
        namespaces.and(crds)
    }
}

/// Compares a recording with the guarantees. One fault can cause many violations, so it returns at most 100
/// of each.
pub fn check(recording: &Recording) -> Vec<Violation> {
    first_violations(recording.options.selected().flat_map(|scenario| scenario.check(recording)).collect())
}

/// Compares the lists, watches and objects in a recording with what storage has held. Unlike [`check`], it knows
/// the outcome of every write, and so the one correct response to each list and watch. It returns at most 100
/// violations of each guarantee.
pub fn check_against_storage(recording: &Recording, storage: &StorageHistory) -> Vec<Violation> {
    let scenarios = recording.options.selected();

    first_violations(
        scenarios.flat_map(|scenario| scenario.check_against_storage(recording, storage)).collect(),
    )
}

fn first_violations(mut violations: Vec<Violation>) -> Vec<Violation> {
    violations.sort_by_key(|violation| (violation.guarantee, violation.calls.iter().max().copied()));

    let by_guarantee = violations.chunk_by(|earlier, later| earlier.guarantee == later.guarantee);
    by_guarantee.flat_map(|violations| violations.iter().take(MAX_VIOLATIONS)).cloned().collect()
}
