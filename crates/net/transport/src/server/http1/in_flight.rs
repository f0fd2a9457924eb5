//! Open requests of one connection, each from its headers to the last byte of its response.

use super::excess_headers::ExcessHeaders;
use crate::server::{LongRunning, Response};
use http::StatusCode;
use parking_lot::Mutex;
use std::sync::Arc;
use tokio_util::task::task_tracker::TaskTrackerToken;

/// Counters of the requests of one connection.
#[derive(Clone, Debug)]
pub(super) struct InFlightRequests(Arc<Mutex<Counts>>);

#[derive(Debug)]
struct Counts {
    begun: usize,
    open: usize,
    /// Open requests that are [`LongRunning`].
    long_running: usize,
    /// Requests so far whose bodies may be partly unread.
    unread: usize,
    /// Content-Length of the last request, if it has a body.
    body_length: Option<u64>,
    /// Those of the request whose head hyper is parsing.
    excess_headers: ExcessHeaders,
    /// Whether data of a [`LongRunning`] response may be unsent.
    may_pause: bool,
    /// Whether the connection was upgraded (101). No timeouts apply then.
    is_upgraded: bool,
}

/// Open request; it ends when this is dropped.
#[derive(Debug)]
pub(super) struct OpenRequest {
    connection: InFlightRequests,
    is_long_running: bool,
    /// Delays the shutdown of the server. `None` once the request is known to be long-running.
    delays_shutdown: Option<TaskTrackerToken>,
}

impl InFlightRequests {
    /// Creates the counters of a new connection.
    pub(super) fn new() -> InFlightRequests {
        let counts = Counts {
            begun: 0,
            open: 0,
            long_running: 0,
            unread: 0,
            body_length: None,
            excess_headers: ExcessHeaders::default(),
            may_pause: false,
            is_upgraded: false,
        };
        InFlightRequests(Arc::new(Mutex::new(counts)))
    }

    /// Records a new request. The shutdown of the server waits for `delays_shutdown`.
    pub(super) fn begin(&self, has_body: bool, delays_shutdown: Option<TaskTrackerToken>) -> OpenRequest {
        let mut counts = self.0.lock();
        counts.begun += 1;
        if has_body {
            counts.unread += 1;
        }
        counts.body_length = None;
        counts.open += 1;

        OpenRequest { connection: self.clone(), is_long_running: false, delays_shutdown }
    }

    /// Returns the number of requests so far.
    pub(super) fn begun(&self) -> usize {
        self.0.lock().begun
    }

    /// Records the Content-Length of the last request.
    pub(super) fn set_body_length(&self, length: u64) {
        self.0.lock().body_length = Some(length);
    }

    /// Returns the Content-Length of the last request, if it has a body.
    pub(super) fn body_length(&self) -> Option<u64> {
        self.0.lock().body_length
    }

    /// Keeps the headers of the next request that hyper has not got.
    pub(super) fn set_excess_headers(&self, headers: ExcessHeaders) {
        self.0.lock().excess_headers = headers;
    }

    /// Returns those of the request that has just begun.
    pub(super) fn take_excess_headers(&self) -> ExcessHeaders {
        std::mem::take(&mut self.0.lock().excess_headers)
    }

    /// Records that the body of a request has been read completely.
    pub(super) fn has_read_body(&self) {
        self.0.lock().unread -= 1;
    }

    /// Returns whether no request is open and no body is unread.
    pub(super) fn is_between(&self) -> bool {
        let counts = self.0.lock();
        counts.open == 0 && counts.unread == 0 && !counts.is_upgraded
    }

    /// Returns whether any request is open.
    pub(super) fn any(&self) -> bool {
        let counts = self.0.lock();
        counts.open > 0 || counts.is_upgraded
    }

    /// Returns whether the connection was upgraded to another protocol.
    pub(super) fn is_upgraded(&self) -> bool {
        self.0.lock().is_upgraded
    }

    /// Returns whether the client may stop reading without a timeout.
    pub(super) fn may_pause(&self) -> bool {
        let counts = self.0.lock();
        counts.may_pause || counts.is_upgraded
    }

    /// Records that all written data is sent.
    pub(super) fn sent(&self) {
        let mut counts = self.0.lock();
        counts.may_pause = counts.long_running > 0;
    }
}

impl OpenRequest {
    /// Wraps a response, so that the request ends with its body.
    pub(super) fn track_response(mut self, response: Response) -> Response {
        {
            let mut counts = self.connection.0.lock();
            if response.status() == StatusCode::SWITCHING_PROTOCOLS {
                counts.is_upgraded = true;
                self.delays_shutdown = None;
            } else if response.extensions().get::<LongRunning>().is_some() {
                self.is_long_running = true;
                self.delays_shutdown = None;
                counts.long_running += 1;
                counts.may_pause = true;
            }
        }

        response.map(|body| body.keeping(self))
    }
}

impl Drop for OpenRequest {
    fn drop(&mut self) {
        let mut counts = self.connection.0.lock();
        counts.open -= 1;
        if self.is_long_running {
            counts.long_running -= 1;
        }
    }
}
