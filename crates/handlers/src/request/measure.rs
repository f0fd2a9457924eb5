//! Measures requests: from their arrival until their response has been sent, or given up by the client.
//!
//! Upstream: metrics.InstrumentRouteFunc

use super::accounting::Accounting;
use super::request_log::RequestLine;
use super::unrouted;
use crate::server::{InFlightGuard, Server};
use http::header;
use http::request::Parts;
use metrics::Gauge;
use pintle_context::{MeasuredRequest, Received, SystemClient};
use pintle_flowcontrol::{RequestUsage, Wait};
use pintle_transport::{Response, UpgradedConnection};
use std::sync::Arc;

/// Request without a response.
#[derive(Debug)]
pub(super) struct Measurement {
    request: Arc<MeasuredRequest>,
    usage: Arc<RequestUsage>,
    client: Option<SystemClient>,
    /// `None` for long-running requests.
    in_flight: Option<InFlightGuard>,
    /// `None` unless requests are logged.
    log_line: Option<Box<RequestLine>>,
    accounting: Option<Accounting>,
}

impl Measurement {
    /// Starts with the arrival of the request.
    pub(super) fn begin(server: &Server, received: &Received) -> Measurement {
        let request = Arc::clone(&received.measured);
        let agent = received.head.headers.get(header::USER_AGENT);
        let in_flight = if received.deadline.is_some() {
            Some(server.monitoring.in_flight.begin(received.info.is_read(), request.arrived))
        } else {
            None
        };

        Measurement {
            request,
            usage: Arc::clone(&received.usage),
            client: agent.and_then(|agent| SystemClient::of_user_agent(agent.as_bytes())),
            in_flight,
            log_line: RequestLine::begin(received),
            accounting: None,
        }
    }

    /// Records that the request was given up at its deadline.
    pub(super) fn timed_out(&self, server: &Server, head: &Parts) {
        match self.request.endpoint.get() {
            Some(endpoint) => endpoint.terminated(504),
            None => unrouted::unrouted_endpoint_metrics(server, head).terminated(504),
        }
    }

    /// Keeps the accounting of the request until the end of the response, so that the body keeps only one
    /// value.
    pub(super) fn with_accounting(self, accounting: Accounting) -> Measurement {
        Measurement { accounting: Some(accounting), ..self }
    }

    /// Measures the response until its end.
    pub(super) fn responded(mut self, mut response: Response) -> Response {
        let code = response.status().as_u16();
        if let Some(line) = &mut self.log_line {
            line.code = Some(code);
        }

        let endpoint = self.request.endpoint.get();
        if endpoint.is_none() && self.log_line.is_none() && self.accounting.is_none() {
            return response;
        }

        let is_long_running = self.in_flight.is_none();
        let long_running =
            if is_long_running { endpoint.map(|endpoint| endpoint.long_running()) } else { None };
        if let Some(gauge) = &long_running {
            gauge.increment(1);
        }

        let upgraded = response.extensions_mut().remove::<UpgradedConnection>();
        let open = OpenResponse { measurement: self, code, has_body: upgraded.is_none(), long_running };
        if let Some(connection) = upgraded {
            connection.keep(Box::new(open));
            return response;
        }
        response.map(|body| body.counted_in(&open.measurement.usage).keeping(open))
    }
}

/// Response that is being sent. Dropping it records the request.
struct OpenResponse {
    measurement: Measurement,
    code: u16,
    /// False after an upgrade: the bytes that follow are no body.
    has_body: bool,
    long_running: Option<Gauge>,
}

impl Drop for OpenResponse {
    fn drop(&mut self) {
        let Measurement { request, usage, client, log_line, .. } = &mut self.measurement;
        let sent = if self.has_body { usage.sent.bytes() } else { 0 };
        if let Some(endpoint) = request.endpoint.get() {
            let waited = usage.waited(Wait::Webhook) + usage.waited(Wait::Queue);
            endpoint.finished(self.code, *client, request.arrived.elapsed(), waited, sent);
        }

        if let Some(gauge) = &self.long_running {
            gauge.decrement(1);
        }
        if let Some(line) = log_line {
            line.sent = Some(sent);
        }
    }
}
