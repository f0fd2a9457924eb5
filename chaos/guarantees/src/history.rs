//! The record of all requests, responses and watch events. The checks see nothing else.

use crate::scenarios::Scenario;
use crate::workload::Options;
use bytes::Bytes;
use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::Instant;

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
    /// Body of the request.
    pub body: Bytes,
    /// Just before it was sent.
    pub begun: Moment,
    /// Just after the response, or when the client gave up. For a watch, the response is its head.
    pub ended: Moment,
    /// What the client has learnt.
    pub outcome: Outcome,
}

/// Outcome of a request.
#[derive(Clone, Debug)]
pub enum Outcome {
    /// A whole response. With a code of 500 or more, a write may still be applied.
    Response {
        /// HTTP status code.
        code: u16,
        /// The body; empty for a watch that has started.
        body: Bytes,
    },
    /// The server has not received the request.
    NotSent(String),
    /// A write may be applied, also later.
    NoResponse(String),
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
    /// The JSON of the event, with `type` and `object`.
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
    watches: Vec<Watch>,
}

impl History {
    /// The current moment.
    pub fn now(&self) -> Moment {
        let mut state = self.state.lock();
        state.moments += 1;

        Moment { order: state.moments, elapsed: self.start.elapsed() }
    }

    /// Number of requests so far.
    pub fn requests(&self) -> usize {
        self.state.lock().calls.len()
    }

    /// Time at which the latest acknowledged write was sent, if there is one.
    pub fn last_acknowledged_write(&self) -> Option<Duration> {
        let state = self.state.lock();
        let is_acknowledged = |call: &&Call| matches!(call.outcome, Outcome::Response { code: 200..300, .. });
        let mut writes = state.calls.iter().rev().filter(|call| call.method != http::Method::GET);

        writes.find(is_acknowledged).map(|call| call.begun.elapsed)
    }
}
