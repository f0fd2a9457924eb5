//! The client of a scenario: it sends requests, and records each with its outcome.

mod cleanup;
mod padding;
pub(crate) mod protobuf;
mod request;
mod response;
#[cfg(test)]
mod tests;

pub(crate) use cleanup::{CRDS, DOMAIN};
pub(crate) use padding::padding;
pub(crate) use request::{ONLY_METADATA, Request};
pub(crate) use response::Events;

use crate::connection::{Body, Connection, SendError};
use crate::error::Error;
use crate::history::{Call, CallId, History, Outcome};
use crate::options::{Options, Scenario};
use bytes::Bytes;
use cleanup::Created;
use parking_lot::Mutex;
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// Mean pause before a request is repeated.
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// Number of rejections that [`Client::require`] takes for final. A server that starts rejects requests until
/// it has read RBAC.
const MAX_REJECTIONS: usize = 50;

/// Time after a failed request in which no rejection is final. A server that loses its storage while it starts
/// rejects requests for as long as that fault lasts.
const RECOVERY: Duration = Duration::from_secs(60);

/// What all clients of a workload share.
#[derive(Debug)]
pub(crate) struct Shared {
    pub(crate) options: Options,
    pub(crate) history: Arc<History>,
    servers: Vec<Arc<dyn Connection>>,
    /// End of the time to settle; set when the load is to stop.
    deadline: Mutex<Option<Instant>>,
    created: Mutex<Created>,
    /// When a request last got no response, or a 5xx.
    last_failure: Mutex<Option<Instant>>,
}

impl Shared {
    pub(crate) fn new(servers: Vec<Arc<dyn Connection>>, options: Options) -> Shared {
        Shared {
            options,
            history: Arc::new(History::new()),
            servers,
            deadline: Mutex::default(),
            created: Mutex::default(),
            last_failure: Mutex::default(),
        }
    }

    /// Tells the load to stop, starts the time to settle, and returns its end.
    pub(crate) fn stop(&self) -> Instant {
        *self.deadline.lock().insert(Instant::now() + self.options.settle_timeout)
    }
}

/// One sequential client of a scenario.
#[derive(Debug)]
pub(crate) struct Client {
    pub(crate) random: StdRng,
    scenario: Scenario,
    shared: Arc<Shared>,
}

impl Client {
    pub(crate) fn new(shared: Arc<Shared>, scenario: Scenario, seed: u64) -> Client {
        Client { random: StdRng::seed_from_u64(seed), scenario, shared }
    }

    /// Another client of the same scenario, with random numbers of its own.
    pub(crate) fn fork(&mut self) -> Client {
        Client::new(self.shared.clone(), self.scenario, self.random.random())
    }

    pub(crate) fn options(&self) -> &Options {
        &self.shared.options
    }

    /// Number of connections.
    pub(crate) fn servers(&self) -> usize {
        self.shared.servers.len()
    }

    /// Waits for a random time around `Options::pause`. Returns false once the load is to stop.
    pub(crate) async fn pause(&mut self) -> bool {
        self.sleep_around(self.options().pause).await;

        !self.is_stopping()
    }

    /// Waits before a request is repeated.
    pub(crate) async fn back_off(&mut self) {
        self.sleep_around(RETRY_PAUSE).await;
    }

    async fn sleep_around(&mut self, mean: Duration) {
        // Simulated time stands still while a client loops without a pause.
        let pause = mean.mul_f64(self.random.random_range(0.0..2.0)).max(Duration::from_millis(1));

        sleep(pause).await;
    }

    /// Whether the stop of the load was requested.
    pub(crate) fn is_stopping(&self) -> bool {
        self.shared.deadline.lock().is_some()
    }

    /// Whether `settle_timeout` has passed since the stop of the load was requested.
    pub(crate) fn is_out_of_time(&self) -> bool {
        self.shared.deadline.lock().is_some_and(|deadline| Instant::now() >= deadline)
    }

    /// Sends the request once, and returns its record.
    pub(crate) async fn send(&mut self, request: Request) -> Call {
        let (id, sending) = self.begin(&request);
        let exchange = async {
            match sending.await {
                Ok(response) => response::read(response).await,
                Err(outcome) => outcome,
            }
        };

        let outcome = timeout(self.options().request_timeout, exchange).await;
        let call = self.shared.history.end(id, outcome.unwrap_or_else(|_| timed_out()));

        if call.code().is_none_or(|code| code >= 500) {
            *self.shared.last_failure.lock() = Some(Instant::now());
        }
        call
    }

    /// Sends a request with `watch=true` once. Returns its record, and its events if it has started.
    pub(crate) async fn watch(&mut self, request: Request) -> (Call, Option<Events>) {
        let (id, sending) = self.begin(&request);
        let exchange = async {
            let response = sending.await?;
            if response.status() == http::StatusCode::OK {
                Ok(response)
            } else {
                Err(response::read(response).await)
            }
        };

        let history = &self.shared.history;
        match timeout(self.options().request_timeout, exchange).await.unwrap_or_else(|_| Err(timed_out())) {
            Ok(response) => {
                let call = history.end(id, Outcome::Response { code: 200, body: Bytes::new() });
                (call, Some(Events::new(history.clone(), history.begin_watch(id), response)))
            }
            Err(outcome) => (history.end(id, outcome), None),
        }
    }

    /// Records the request, and returns the future that sends it.
    fn begin(
        &mut self,
        request: &Request,
    ) -> (CallId, impl Future<Output = Result<http::Response<Body>, Outcome>> + use<>) {
        let servers = self.servers();
        let server = request.server.unwrap_or_else(|| self.random.random_range(0..servers));
        let connection = self.shared.servers[server].clone();
        let body = request.recorded_body();
        let encoded = request.to_http().map_err(|error| Outcome::NotSent(error.to_string()));

        // The cleanup lists each noted collection again and again, and some have thousands of objects.
        if self.scenario.may_add_finalizers() {
            self.shared.created.lock().note(request);
        }
        let id = self.shared.history.begin(
            self.scenario,
            server,
            request.method.clone(),
            request.target.clone(),
            body,
        );

        let sending = async move {
            connection.send(encoded?).await.map_err(|error| match error {
                SendError::NotSent(reason) => Outcome::NotSent(reason),
                SendError::NoResponse(reason) => Outcome::NoResponse(reason),
            })
        };
        (id, sending)
    }

    /// Repeats a harmless request until it gets a response other than 429 and 5xx. Fails `settle_timeout`
    /// after the stop of the load was requested.
    pub(crate) async fn insist(&mut self, request: Request) -> Result<Call, Error> {
        loop {
            let call = self.send(request.clone()).await;
            if call.code().is_some_and(|code| code < 500 && code != 429) {
                return Ok(call);
            }

            if self.is_out_of_time() {
                let outcome = &call.outcome;
                return Err(Error::Timeout(format!(
                    "{} {} (last outcome: {outcome})",
                    call.method, call.target
                )));
            }
            self.back_off().await;
        }
    }

    /// Like [`insist`](Client::insist), but only a 2xx or one of the `expected` codes is a success.
    pub(crate) async fn require(&mut self, request: Request, expected: &[u16]) -> Result<Call, Error> {
        let mut rejections = 0;

        loop {
            let call = self.insist(request.clone()).await?;
            if call.is_acknowledged() || call.code().is_some_and(|code| expected.contains(&code)) {
                return Ok(call);
            }

            let is_recovering = self.shared.last_failure.lock().is_some_and(|at| at.elapsed() < RECOVERY);
            rejections += usize::from(!is_recovering);

            let may_pass = matches!(call.code(), Some(401 | 403 | 404));
            if !may_pass || rejections == MAX_REJECTIONS || self.is_out_of_time() {
                return Err(Error::rejected(&call));
            }
            self.back_off().await;
        }
    }

    /// Creates an object in a namespace of the workload through all faults; `AlreadyExists` is a success.
    pub(crate) async fn create(&mut self, collection: &str, object: Value) -> Result<(), Error> {
        let request = Request::create(collection, object);

        loop {
            let call = self.require(request.clone(), &[409]).await?;
            // The other 409 is a conflict on the status of a quota.
            if call.is_acknowledged() || call.response()["reason"] == "AlreadyExists" {
                return Ok(());
            }

            if self.is_out_of_time() {
                return Err(Error::rejected(&call));
            }
            self.back_off().await;
        }
    }
}

fn timed_out() -> Outcome {
    Outcome::NoResponse("timed out".to_owned())
}
