//! Builds recordings for the tests of the checks.

use crate::client::Request;
use crate::history::{Call, CallId, Moment, Outcome, Recording};
use crate::options::{Options, Scenario};
use crate::violation::Guarantee;
use serde_json::{Value, json};
use std::time::Duration;

/// A recording of one sequential client.
pub(crate) struct Recorder {
    pub(crate) recording: Recording,
    scenario: Scenario,
    now: Moment,
}

impl Recorder {
    pub(crate) fn new(scenario: Scenario) -> Recorder {
        let options = Options::new(0, "test".to_owned());
        let recording = Recording { options, calls: Vec::new(), watches: Vec::new() };

        Recorder { recording, scenario, now: Moment { order: 0, elapsed: Duration::ZERO } }
    }

    pub(crate) fn sleep(&mut self, seconds: u64) {
        self.now.elapsed += Duration::from_secs(seconds);
    }

    pub(crate) fn respond(&mut self, request: Request, code: u16, body: Value) -> CallId {
        self.record(request, Outcome::Response { code, body: body.to_string().into() })
    }

    pub(crate) fn list(&mut self, request: Request, items: &[Value]) -> CallId {
        self.respond(request, 200, json!({"items": items}))
    }

    /// A request with an unknown outcome.
    pub(crate) fn lose(&mut self, request: Request) -> CallId {
        self.record(request, Outcome::NoResponse("timed out".to_owned()))
    }

    /// The guarantee and the proof of each violation.
    pub(crate) fn violations(&self) -> Vec<(Guarantee, Vec<CallId>)> {
        let violations = self.scenario.check(&self.recording);

        violations.into_iter().map(|violation| (violation.guarantee, violation.calls)).collect()
    }

    fn record(&mut self, request: Request, outcome: Outcome) -> CallId {
        let id = CallId(self.recording.calls.len());
        let call = Call {
            id,
            scenario: self.scenario,
            server: request.server.unwrap_or_default(),
            method: request.method,
            target: request.target,
            body: request.body.unwrap_or_default().to_string().into(),
            begun: self.tick(),
            ended: self.tick(),
            outcome,
        };

        self.recording.calls.push(call);
        id
    }

    fn tick(&mut self) -> Moment {
        self.now.order += 1;
        self.now.elapsed += Duration::from_millis(1);
        self.now
    }
}
