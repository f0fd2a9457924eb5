//! A request between its arrival and its response. Whatever the outcome of its stages, it gets a response
//! here, and metrics, logs, traces and accounts learn of it.

use super::guard::Outcome;
use super::measure::{Accounting, Measurement};
use super::termination::Termination;
use super::traced::TracedRequest;
use super::{flow_control, respond};
use crate::server::Server;
use http::request::Parts;
use pintle_audit::AuditRecord;
use pintle_config::Gate;
use pintle_context::{Received, RequestTrace, Warnings};
use pintle_flowcontrol::RequestUsage;
use pintle_identity::User;
use pintle_meta::Status;
use pintle_transport::{LongRunning, Response, response};
use std::sync::Arc;
use tokio::time::Instant;

/// What the response needs of a request that the stages have consumed, and the observers of that request.
pub(super) struct OpenRequest {
    pub(super) head: Arc<Parts>,
    pub(super) audit_id: String,
    pub(super) deadline: Option<Instant>,
    pub(super) usage: Arc<RequestUsage>,
    pub(super) warnings: Arc<Warnings>,
    /// `None` until the user is known, and if the request is not audited. If the client disconnects, dropping
    /// it emits the last event.
    pub(super) record: Option<Box<AuditRecord>>,
    traced: TracedRequest,
    pub(super) trace: RequestTrace,
    /// Before the measurement, so that it is dropped first: it may tell the measurement its endpoint.
    termination: Termination,
    measurement: Measurement,
    accounting: Accounting,
}

impl OpenRequest {
    pub(super) fn begin(server: &Arc<Server>, received: &Received, warnings: Arc<Warnings>) -> OpenRequest {
        OpenRequest {
            head: Arc::clone(&received.head),
            audit_id: received.audit_id.clone(),
            deadline: received.deadline,
            usage: Arc::clone(&received.usage),
            record: None,
            accounting: Accounting::begin(server, received),
            termination: Termination::begin(server, received),
            measurement: Measurement::begin(server, received),
            trace: RequestTrace::start(received),
            traced: TracedRequest::begin(server, received, &warnings),
            warnings,
        }
    }

    pub(super) fn authenticated(&mut self, user: &User) {
        self.accounting.authenticated(&user.name);
        self.trace.authenticated(&self.head.headers, user);
    }

    /// Ends a request whose authentication has failed. As in kube-apiserver, the metrics of requests leave it
    /// out.
    pub(super) fn unauthenticated(mut self, server: &Server, response: Response) -> Response {
        self.termination.responded();
        self.end_traces(server, &response);
        self.accounting.responded(response)
    }

    /// Response for an outcome of the stages.
    pub(super) async fn response_for(&mut self, outcome: Outcome<Result<Response, Status>>) -> Response {
        match outcome {
            Outcome::Completed(Ok(response)) => response,
            // A stage has noticed the deadline before the timer has.
            Outcome::Completed(Err(status)) if matches!(status.code, 500 | 504) && self.is_late() => {
                self.timed_out()
            }
            Outcome::Completed(Err(status)) => respond::status(&self.head, status),
            Outcome::Panicked(message) => self.panicked(&message).await,
            Outcome::TimedOut => self.timed_out(),
        }
    }

    /// Ends the traces and the audit record with the head of the response.
    pub(super) async fn record_response(&mut self, server: &Server, mut response: Response) -> Response {
        self.end_traces(server, &response);
        if self.deadline.is_none() {
            response.extensions_mut().insert(LongRunning);
        }

        match self.record.take() {
            Some(record) => record.responded(response).await,
            None => response,
        }
    }

    /// Completes a response. It is measured until its body has been sent.
    pub(super) fn finish(mut self, server: &Server, mut response: Response) -> Response {
        self.termination.responded();
        if server.config.feature_gates.is_enabled(Gate::APIResponseCompression) {
            response = respond::compressed(&self.head.headers, response);
        }

        // After compression, which is a part of the work.
        let is_long_running = self.deadline.is_none();
        response = respond::scheduled(&server.flows.cpu, &self.usage, is_long_running, response);

        response = respond::finish(response, &self.audit_id, &self.warnings);
        response = flow_control::finish(server, &self.head, &self.usage, response);

        let accounting = self.accounting.responding(&response);
        self.measurement.with_accounting(accounting).responded(response)
    }

    pub(super) fn is_late(&self) -> bool {
        self.deadline.is_some_and(|deadline| Instant::now() >= deadline)
    }

    fn timed_out(&mut self) -> Response {
        self.termination.timed_out();
        respond::timed_out()
    }

    async fn panicked(&mut self, message: &str) -> Response {
        let path = self.head.uri.path();
        tracing::error!(audit_id = %self.audit_id, path, "request panicked; responding with 500");
        if let Some(record) = self.record.take() {
            record.panicked(message).await;
        }

        response::text(500, "This request caused apiserver to panic. Look in the logs for details.\n")
    }

    fn end_traces(&mut self, server: &Server, response: &Response) {
        self.traced.responded(&self.audit_id, response);
        self.trace.responded(
            &self.head,
            &self.audit_id,
            response.status(),
            &server.monitoring.recent_requests,
        );
    }
}
