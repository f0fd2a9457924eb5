//! The record of all requests, responses and watch events. The checks see nothing else, unless the caller
//! can read the history of storage.

use crate::options::{Options, Scenario};
use bytes::Bytes;
use parking_lot::Mutex;
use serde_json::Value;
use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;
use tokio::time::Instant;

/// Number of recent events whose bytes are shared among the watches that deliver them.
const SHARED_LINES: usize = 4096;

/// Position of a call in [`Recording::calls`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CallId(pub usize);

/// A point in time. No two are equal, so their order is what happened before what.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Moment {
    /// Number of earlier moments.
    pub order: u64,
    /// Time since the start of the workload.
    pub elapsed: Duration,
}

/// A request with its outcome.
#[derive(Clone, Debug)]
pub struct Call {
    /// Its position.
    pub id: CallId,
    /// The scenario that sent it.
    pub scenario: Scenario,
    /// Index of the connection.
    pub server: usize,
    /// HTTP method.
    pub method: http::Method,
    /// Path and query.
    pub target: String,
    /// Body of the request, as JSON.
    pub body: Bytes,
    /// Just before it was sent.
    pub begun: Moment,
    /// Just after the response, or when the client gave up. For a watch, the response is its head.
    pub ended: Moment,
    /// What the client has learnt.
    pub outcome: Outcome,
}

impl Call {
    /// Status code, if there was a response.
    pub fn code(&self) -> Option<u16> {
        match self.outcome {
            Outcome::Response { code, .. } => Some(code),
            Outcome::NotSent(_) | Outcome::NoResponse(_) => None,
        }
    }

    /// Whether it asks to store something: it is no GET, no review, no dry run and no empty patch.
    pub fn is_write(&self) -> bool {
        self.method != http::Method::GET
            && !self.path().ends_with("reviews")
            && self.parameter("dryRun").is_none()
            && !self.is_empty_patch()
    }

    /// Whether it is a patch that changes nothing, and so reads the object as a get does.
    pub(crate) fn is_empty_patch(&self) -> bool {
        self.method == http::Method::PATCH && self.body == "{}"
    }

    /// Time from its start to its end.
    pub fn latency(&self) -> Duration {
        self.ended.elapsed.saturating_sub(self.begun.elapsed)
    }

    /// Whether it got a 2xx.
    pub fn is_acknowledged(&self) -> bool {
        matches!(self.code(), Some(200..300))
    }

    /// Whether a write may or may not be applied: no response, or a 5xx.
    pub fn is_unknown(&self) -> bool {
        matches!(self.outcome, Outcome::NoResponse(_) | Outcome::Response { code: 500.., .. })
    }

    /// The parsed body of the request; `Null` if there is none.
    pub fn request(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or_default()
    }

    /// The parsed body of the response; `Null` if there is none, or if it is not JSON.
    pub fn response(&self) -> Value {
        serde_json::from_slice(self.response_bytes()).unwrap_or_default()
    }

    /// The body of the response; empty if there is none.
    pub fn response_bytes(&self) -> &[u8] {
        match &self.outcome {
            Outcome::Response { body, .. } => body,
            Outcome::NotSent(_) | Outcome::NoResponse(_) => &[],
        }
    }

    /// The target without its query.
    pub fn path(&self) -> &str {
        self.target.split_once('?').map_or(&self.target, |(path, _)| path)
    }

    /// The decoded value of a query parameter.
    pub fn parameter(&self, name: &str) -> Option<String> {
        let (_, query) = self.target.split_once('?')?;
        let (_, value) = form_urlencoded::parse(query.as_bytes()).find(|(key, _)| key == name)?;

        Some(value.into_owned())
    }
}

/// Outcome of a request.
#[derive(Clone, Debug)]
pub enum Outcome {
    /// A whole response. With a code of 500 or more, a write may still be applied.
    Response {
        /// HTTP status code.
        code: u16,
        /// The body as JSON, without `managedFields` and padding; empty for a watch that has started.
        body: Bytes,
    },
    /// The server has not received the request.
    NotSent(String),
    /// A write may be applied, also later.
    NoResponse(String),
}

impl fmt::Display for Outcome {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Outcome::Response { code, .. } => write!(formatter, "status {code}"),
            Outcome::NotSent(reason) => write!(formatter, "not sent: {reason}"),
            Outcome::NoResponse(reason) => write!(formatter, "no response: {reason}"),
        }
    }
}

/// A watch that has started.
#[derive(Clone, Debug)]
pub struct Watch {
    /// Its request.
    pub call: CallId,
    /// Its events, including bookmarks and errors.
    pub events: Vec<Event>,
    /// How it ended.
    pub end: WatchEnd,
}

/// An event of a watch.
#[derive(Clone, Debug)]
pub struct Event {
    /// When the client read it.
    pub received: Moment,
    /// The JSON of the event, with `type` and `object`, without `managedFields` and padding.
    pub line: Bytes,
}

/// End of a watch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WatchEnd {
    /// The client closed it.
    Closed,
    /// The server ended the response.
    Ended,
    /// The connection failed.
    Failed(String),
}

/// Everything that a workload has observed.
#[derive(Clone, Debug)]
pub struct Recording {
    /// Settings of the workload.
    pub options: Options,
    /// All requests, in the order in which they began.
    pub calls: Vec<Call>,
    /// All watches, in the order in which they started.
    pub watches: Vec<Watch>,
}

impl Recording {
    /// The calls of one scenario, in the order in which they began.
    pub fn calls_of(&self, scenario: Scenario) -> impl Iterator<Item = &Call> {
        self.calls.iter().filter(move |call| call.scenario == scenario)
    }

    /// The watches of one scenario, each with its request.
    pub fn watches_of(&self, scenario: Scenario) -> impl Iterator<Item = (&Call, &Watch)> {
        let watches = self.watches.iter().map(|watch| (&self.calls[watch.call.0], watch));

        watches.filter(move |(call, _)| call.scenario == scenario)
    }
}

/// What storage has held during a workload, read without an API server.
#[derive(Clone, Debug, Default)]
pub struct StorageHistory {
    /// All changes since the start of the workload, in the order of their revisions.
    pub changes: Vec<StoredChange>,
    /// Revision of storage after the end of the workload.
    pub revision: u64,
    /// Highest revision for which a compaction was requested; 0 without one.
    pub compacted: u64,
}

/// One write to an object in storage.
#[derive(Clone, Debug)]
pub struct StoredChange {
    /// Revision of the write, which is the resourceVersion of the object.
    pub revision: u64,
    /// Plural name of the resource, such as `pods`.
    pub resource: String,
    /// Name of the object.
    pub name: String,
    /// The object as JSON, without a resourceVersion; `None` for a deletion.
    pub object: Option<Value>,
}

/// The record of a running workload.
#[derive(Debug)]
pub struct History {
    start: Instant,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    moments: u64,
    calls: Vec<Call>,
    /// Calls without an outcome: they are in flight, or their client was stopped.
    open_calls: BTreeSet<CallId>,
    watches: Vec<Watch>,
    recent_lines: BTreeSet<Bytes>,
    last_acknowledged_write: Option<Duration>,
}

impl State {
    fn next_moment(&mut self, start: Instant) -> Moment {
        self.moments += 1;

        Moment { order: self.moments, elapsed: start.elapsed() }
    }

    fn share(&mut self, line: Bytes) -> Bytes {
        if let Some(shared) = self.recent_lines.get(&line) {
            return shared.clone();
        }

        if self.recent_lines.len() == SHARED_LINES {
            self.recent_lines.clear();
        }
        self.recent_lines.insert(line.clone());
        line
    }
}

impl History {
    pub(crate) fn new() -> History {
        History { start: Instant::now(), state: Mutex::default() }
    }

    /// The current moment.
    pub fn now(&self) -> Moment {
        self.state.lock().next_moment(self.start)
    }

    /// Number of requests so far.
    pub fn requests(&self) -> usize {
        self.state.lock().calls.len()
    }

    /// Time at which the latest acknowledged write was sent, if there is one.
    pub fn last_acknowledged_write(&self) -> Option<Duration> {
        self.state.lock().last_acknowledged_write
    }

    /// Records a request before it is sent, so that it is known even if its client is stopped.
    pub(crate) fn begin(
        &self,
        scenario: Scenario,
        server: usize,
        method: http::Method,
        target: String,
        body: Bytes,
    ) -> CallId {
        let mut state = self.state.lock();
        let id = CallId(state.calls.len());
        let begun = state.next_moment(self.start);
        let outcome = Outcome::NoResponse("the client was stopped".to_owned());

        state.calls.push(Call { id, scenario, server, method, target, body, begun, ended: begun, outcome });
        state.open_calls.insert(id);
        id
    }

    pub(crate) fn end(&self, id: CallId, outcome: Outcome) -> Call {
        let mut state = self.state.lock();
        let ended = state.next_moment(self.start);
        state.open_calls.remove(&id);

        let call = &mut state.calls[id.0];
        call.ended = ended;
        call.outcome = outcome;
        let call = call.clone();

        if call.is_write() && call.is_acknowledged() {
            state.last_acknowledged_write = state.last_acknowledged_write.max(Some(call.begun.elapsed));
        }
        call
    }

    /// Returns the index of the new watch.
    pub(crate) fn begin_watch(&self, call: CallId) -> usize {
        let mut state = self.state.lock();
        state.watches.push(Watch { call, events: Vec::new(), end: WatchEnd::Closed });

        state.watches.len() - 1
    }

    pub(crate) fn add_event(&self, watch: usize, line: Bytes) {
        let mut state = self.state.lock();
        let received = state.next_moment(self.start);
        let line = state.share(line);

        state.watches[watch].events.push(Event { received, line });
    }

    pub(crate) fn end_watch(&self, watch: usize, end: WatchEnd) {
        self.state.lock().watches[watch].end = end;
    }

    /// A copy of the record, which shares the bodies. Open calls end now, without a response.
    pub(crate) fn recording(&self, options: Options) -> Recording {
        let mut state = self.state.lock();
        let mut calls = state.calls.clone();

        for id in state.open_calls.clone() {
            calls[id.0].ended = state.next_moment(self.start);
        }
        Recording { options, calls, watches: state.watches.clone() }
    }
}
