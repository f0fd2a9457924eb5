//! Counts requests that end before their handler has responded: at their deadline, or because their client has
//! gone. Clients of a server that hangs give up first, so most failures of an outage end here.
//!
//! Upstream: filters.WithTimeoutForNonLongRunningRequests

use super::measure::{resource_metrics, unrouted_endpoint_metrics};
use crate::server::Server;
use http::request::Parts;
use pintle_context::{MeasuredRequest, Received};
use pintle_flowcontrol::{Rejection, RequestUsage};
use std::sync::Arc;

/// Code in the metrics of a request that is given up, by the server or by its client.
pub(super) const GIVEN_UP: u16 = 504;

/// Counts its request as abandoned if it is dropped before there is a response.
pub(super) struct Termination(Option<Unfinished>);

struct Unfinished {
    server: Arc<Server>,
    head: Arc<Parts>,
    request: Arc<MeasuredRequest>,
    usage: Arc<RequestUsage>,
    is_long_running: bool,
}

impl Termination {
    pub(super) fn begin(server: &Arc<Server>, received: &Received) -> Termination {
        Termination(Some(Unfinished {
            server: Arc::clone(server),
            head: Arc::clone(&received.head),
            request: Arc::clone(&received.measured),
            usage: Arc::clone(&received.usage),
            is_long_running: received.deadline.is_none(),
        }))
    }

    /// Records that the request has reached its deadline.
    pub(super) fn timed_out(&mut self) {
        if let Some(unfinished) = self.0.take() {
            unfinished.give_up();
        }
    }

    /// Ends the guard of a request that has a response.
    pub(super) fn responded(&mut self) {
        self.0 = None;
    }
}

impl Drop for Termination {
    fn drop(&mut self) {
        let Some(unfinished) = self.0.take() else { return };

        // As in kube-apiserver, a request that leaves a queue counts as rejected, and as terminated twice.
        if unfinished.usage.rejection.get() == Some(&Rejection::Cancelled) {
            let metrics = unrouted_endpoint_metrics(&unfinished.server, &unfinished.head);
            metrics.add_responses(429, 1);
            metrics.terminated(429);
            unfinished.count_termination();
        } else {
            unfinished.give_up();
        }
    }
}

impl Unfinished {
    /// Under overload a request may end before it is routed. It gets its endpoint here, so that its measurement
    /// counts it. One without a user gets none: its failure must not use up the error budget.
    fn give_up(&self) {
        if self.request.endpoint.get().is_none()
            && self.request.user.get().is_some()
            && let Some(metrics) = resource_metrics(&self.server, &self.head)
        {
            self.request.endpoint.get_or_init(|| metrics);
        }
        self.count_termination();
    }

    fn count_termination(&self) {
        if self.is_long_running {
            return;
        }

        match self.request.endpoint.get() {
            Some(endpoint) => endpoint.terminated(GIVEN_UP),
            None => unrouted_endpoint_metrics(&self.server, &self.head).terminated(GIVEN_UP),
        }
    }
}
