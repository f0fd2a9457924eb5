//! Measures requests: from their arrival until their response has been sent, or given up by the client.
//!
//! Upstream: metrics.InstrumentRouteFunc

use crate::server::Server;
use http::header;
use metrics::Gauge;
use pintle_config::{EndpointMetrics, InFlightGuard, SystemClient};
use pintle_resources::{MeasuredRequest, Received};
use pintle_transport::{BodyObserver, Response, UpgradedConnection, observed};
use std::sync::Arc;

/// Request without a response.
#[derive(Debug)]
pub(super) struct Measurement {
    request: Arc<MeasuredRequest>,
    client: Option<SystemClient>,
    /// `None` for long-running requests.
    in_flight: Option<InFlightGuard>,
}

impl Measurement {
    /// Starts with the arrival of the request.
    pub(super) fn begin(server: &Server, received: &Received) -> Measurement {
        let request = Arc::clone(&received.measured);
        let agent = received.head.headers.get(header::USER_AGENT);
        let is_short = received.deadline.is_some();
        let in_flight =
            is_short.then(|| server.metrics.in_flight.begin(received.info.is_read(), request.arrived));
        Measurement {
            request,
            client: agent.and_then(|agent| SystemClient::of_user_agent(agent.as_bytes())),
            in_flight,
        }
    }

    /// Records that the request was given up at its deadline.
    pub(super) fn timed_out(&self) {
        if let Some(endpoint) = self.request.endpoint.get() {
            endpoint.terminated(504);
        }
    }

    /// Measures the response until its end.
    pub(super) fn responded(self, mut response: Response) -> Response {
        let Some(endpoint) = self.request.endpoint.get() else { return response };
        let long_running = self.in_flight.is_none().then(|| endpoint.long_running());
        if let Some(gauge) = &long_running {
            gauge.increment(1);
        }
        let open = OpenResponse {
            endpoint: Arc::clone(endpoint),
            code: response.status().as_u16(),
            sent: 0,
            long_running,
            request: self,
        };
        if let Some(connection) = response.extensions_mut().remove::<UpgradedConnection>() {
            connection.keep(Box::new(open));
            return response;
        }
        response.map(|body| observed(body, open))
    }
}

/// Response that is being sent. Dropping it records the request.
struct OpenResponse {
    request: Measurement,
    endpoint: Arc<EndpointMetrics>,
    code: u16,
    /// Bytes of the body.
    sent: u64,
    long_running: Option<Gauge>,
}

impl Drop for OpenResponse {
    fn drop(&mut self) {
        let duration = self.request.request.arrived.elapsed();
        self.endpoint.finished(self.code, self.request.client, duration, self.sent);
        if let Some(gauge) = &self.long_running {
            gauge.decrement(1);
        }
    }
}

impl BodyObserver for OpenResponse {
    fn sending(&mut self, bytes: usize) {
        self.sent += bytes as u64;
    }
}
