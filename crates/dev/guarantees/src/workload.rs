//! Runs the scenarios, and checks what they have recorded.

use crate::client::{Client, Shared};
use crate::connection::Connection;
use crate::error::Error;
use crate::history::{History, Recording, StorageHistory};
use crate::options::{Options, Scenario};
use crate::violation::Violation;
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use std::sync::Arc;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

/// Number of violations of one guarantee that [`check`] returns.
const MAX_VIOLATIONS: usize = 100;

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
