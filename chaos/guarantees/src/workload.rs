//! Runs the scenarios, and checks what they have recorded.

use crate::connection::Connection;
use crate::history::{History, Recording};
use crate::scenarios::Scenario;
use crate::violation::Violation;
use std::sync::Arc;
use std::time::Duration;

/// Settings of a workload.
#[derive(Clone, Debug)]
pub struct Options {
    /// Seed of all random choices.
    pub seed: u64,
    /// Start of the name of each namespace that the workload creates. It writes nothing outside of them.
    pub prefix: String,
    /// The scenarios to run.
    pub scenarios: Vec<Scenario>,
    /// Mean pause of each client between two requests.
    pub pause: Duration,
    /// Time after which a client gives up a request.
    pub request_timeout: Duration,
    /// Time within which a deleted RoleBinding must stop granting on a server that is ready.
    pub revocation_bound: Duration,
    /// Time that [`Workload::finish`] and [`Workload::clean_up`] each wait for the cluster.
    pub settle_timeout: Duration,
}

impl Options {
    /// Default settings, with all scenarios.
    pub fn new(seed: u64, prefix: String) -> Options {
        Options {
            seed,
            prefix,
            scenarios: Scenario::ALL.to_vec(),
            pause: Duration::from_millis(100),
            request_timeout: Duration::from_secs(5),
            revocation_bound: Duration::from_secs(30),
            settle_timeout: Duration::from_secs(120),
        }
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
}

/// Running clients. Dropping it stops them.
#[derive(Debug)]
pub struct Workload {
    history: Arc<History>,
}

impl Workload {
    /// Starts the clients on the current runtime. They create their namespaces first, also during faults.
    pub fn start(_servers: Vec<Arc<dyn Connection>>, _options: Options) -> Workload {
        panic!("SKELETON")
    }

    /// The record so far.
    pub fn history(&self) -> &Arc<History> {
        &self.history
    }

    /// Completes when a scenario has given up. [`finish`](Workload::finish) then returns the reason.
    pub async fn failed(&self) {
        panic!("SKELETON")
    }

    /// Stops the load, lets each scenario read its final state, and returns the recording. Call it after the last fault.
    ///
    /// The errors name the scenarios that could not run or settle. The recording can be checked in spite of them.
    pub async fn finish(&mut self) -> (Recording, Vec<Error>) {
        panic!("SKELETON")
    }

    /// Deletes everything that the workload has created, and nothing else.
    ///
    /// # Errors
    /// If something is left; the error names it.
    pub async fn clean_up(self) -> Result<(), Error> {
        panic!("SKELETON")
    }
}

/// Compares a recording with the guarantees.
pub fn check(_recording: &Recording) -> Vec<Violation> {
    panic!("SKELETON")
}
