//! Request pipeline. [`process`] has the order of the stages: each consumes the output of the previous one, so none can
//! be left out.
//!
//! ```text
//! receive > authenticate > impersonate > flow control > authorize > route
//!
//! route -+-> read   (get, list, watch: from the watch cache)
//!        +-> write  (decode, compute, mutate, validate, admit, commit)
//!        +-> discovery, openapi, health, version
//! ```
//! [`respond_to`] is around them: it opens the audit record once the user is known, and turns every outcome
//! into a response.

mod accounting;
mod browser_headers;
mod flow_control;
mod measure;
pub(crate) mod read;
pub(crate) mod receive;
mod request_log;
pub(crate) mod respond;
mod retry_after;
pub(crate) mod route;
mod traced;
pub(crate) mod write;

use crate::server::Server;
use browser_headers::BrowserHeaders;
use futures_util::FutureExt;
use measure::Measurement;
use pintle_audit::Audit;
use pintle_auth::{Authenticated, Identified, Unauthenticated, Unauthorized, authorize, impersonate};
use pintle_config::{ANONYMOUS, Gate, UNAUTHENTICATED};
use pintle_meta::Status;
use pintle_resources::{Received, RequestTrace, Warnings, handler_span};
use pintle_transport::{ClientConnection, Handler, Incoming, LongRunning, Response, response};
use receive::Rejected;
use std::any::Any;
use std::panic::AssertUnwindSafe;
use std::pin::pin;
use std::sync::Arc;
use tokio::time::Instant;
use tracing::{Instrument, Span};

/// Handles the requests of client connections.
#[derive(Clone, Debug)]
pub struct RequestHandler(pub Arc<Server>);

impl Handler for RequestHandler {
    /// Errors become a Status, a panic becomes 500, a timeout becomes 504.
    fn respond(
        &self,
        request: http::Request<Incoming>,
        client: ClientConnection,
    ) -> impl Future<Output = Response> + Send + 'static {
        let server = Arc::clone(&self.0);
        async move {
            let is_head = request.method() == http::Method::HEAD;
            let browser_headers = BrowserHeaders::for_request(&server.config.serving, request.headers());

            let mut response = respond_to(server, request, client).await;
            browser_headers.write(response.headers_mut());
            if is_head { response::without_body(response) } else { response }
        }
    }
}

impl AsRef<pintle_flowcontrol::cpu::CpuScheduler> for RequestHandler {
    fn as_ref(&self) -> &pintle_flowcontrol::cpu::CpuScheduler {
        &self.0.cpu
    }
}

async fn respond_to(
    server: Arc<Server>,
    request: http::Request<Incoming>,
    client: ClientConnection,
) -> Response {
    let warnings = Arc::new(Warnings::default());
    let received = match receive::receive(&server, request, client) {
        Ok(received) => received,
        Err(Rejected::Unroutable { audit_id, response }) => {
            return respond::finish(*response, &audit_id, &warnings);
        }
        Err(Rejected::Invalid(invalid)) => return reject(&server, *invalid, &warnings).await,
    };
    if let Some(response) = retry_after::rejection(&server, &received) {
        request_log::log_early_response(&received, response.status().as_u16());
        return respond::finish(response, &received.audit_id, &warnings);
    }
    if browser_headers::is_preflight(&server.config.serving, &received.head) {
        request_log::log_early_response(&received, 204);
        return respond::finish(response::empty(204), &received.audit_id, &warnings);
    }
    let mut accounting = accounting::Accounting::begin(&server, &received);
    let measurement = Measurement::begin(&server, &received);
    let usage = Arc::clone(&received.usage);
    let (head, audit_id, deadline) =
        (Arc::clone(&received.head), received.audit_id.clone(), received.deadline);
    let mut trace = RequestTrace::start(&received);
    let mut traced = traced::TracedRequest::begin(&server, &received, &warnings);
    // The record is outside of the guarded work, so that it has an event for each outcome of that. If the client
    // disconnects, it is dropped with this future, and emits its last event.
    let mut record;
    // Stages wait for their turns inside of the guards, so that the deadline also ends that wait.
    let cpu = server.cpu.request(&received.usage, &received.client.cpu);
    // Authentication comes before all expensive work, so that unauthenticated requests stay cheap.
    let login = PendingLogin { audit: &server.audit, received: Some(received) };
    let identified = {
        // Futures of stages are large: they are pinned, because each function that takes one would copy it.
        let work = pin!(authenticate(&server, login.request(), &warnings));
        let work = pin!(cpu.run(work));
        guard(deadline, trace.stages.run_in("authentication", Span::none(), work)).await
    };
    let mut received = login.finish();
    let outcome = match identified {
        Outcome::Completed(Ok(identified)) => {
            let mut authenticated = identified.with_request(received);
            accounting.authenticated(&authenticated.user.name);
            trace.authenticated(&head.headers, &authenticated.user);
            record = server.audit.open(&mut authenticated.received, Some(&authenticated.user));
            if let Some(record) = &mut record
                && !record.request_received().await
            {
                tracing::error!(%audit_id, "audit event could not be stored; responding with 500");
                metrics::counter!("apiserver_audit_requests_rejected_total").increment(1);
                Outcome::Completed(Ok(respond::internal_error(&head.uri, "failed to store audit event")))
            } else {
                let processed = pin!(process(Arc::clone(&server), authenticated, Arc::clone(&warnings)));
                let processed = pin!(usage.scope(processed));
                let processed = pin!(cpu.run(processed));
                guard(deadline, processed.instrument(trace.span())).await
            }
        }
        Outcome::Completed(Err(status)) => {
            let response = reject(&server, Unauthenticated { received, status }, &warnings).await;
            let response = accounting.responded(response);
            traced.responded(&response);
            trace.responded(&head, &audit_id, response.status(), &server.recent_requests);
            return response;
        }
        Outcome::Panicked(message) => {
            record = server.audit.open(&mut received, None);
            Outcome::Panicked(message)
        }
        Outcome::TimedOut => {
            record = server.audit.open(&mut received, None);
            Outcome::TimedOut
        }
    };
    let is_late = || deadline.is_some_and(|deadline| Instant::now() >= deadline);
    let outcome = match outcome {
        // A stage has noticed the deadline before the timer has.
        Outcome::Completed(Err(status)) if status.code == 504 && is_late() => Outcome::TimedOut,
        outcome => outcome,
    };
    // Before the audit record gets the status: a large response may still be rejected.
    let outcome = match outcome {
        Outcome::Completed(Ok(response)) => {
            Outcome::Completed(receive::reserve_for_response(&head, response))
        }
        outcome => outcome,
    };

    let mut response = match outcome {
        Outcome::Completed(Ok(response)) => response,
        Outcome::Completed(Err(status)) => respond::status(&head, status),
        Outcome::Panicked(message) => {
            tracing::error!(%audit_id, path = head.uri.path(), "request panicked; responding with 500");
            if let Some(record) = record.take() {
                record.panicked(&message).await;
            }
            let text = "This request caused apiserver to panic. Look in the logs for details.\n";
            response::text(500, text)
        }
        Outcome::TimedOut => {
            measurement.timed_out();
            respond::timed_out()
        }
    };
    traced.responded(&response);
    trace.responded(&head, &audit_id, response.status(), &server.recent_requests);
    if deadline.is_none() {
        response.extensions_mut().insert(LongRunning);
    }
    if let Some(record) = record {
        response = record.responded(response).await;
    }
    if server.config.feature_gates.is_enabled(Gate::APIResponseCompression) {
        response = respond::compressed(&head.headers, response);
    }
    // After compression, which is a part of the work.
    response = response.map(|body| respond::scheduled(&server.cpu, cpu.usage(), deadline.is_none(), body));
    let response = respond::finish(response, &audit_id, &warnings);
    let response = flow_control::finish(&server, &head, &usage, response);
    let measurement = measurement.with_accounting(accounting.responding(&response));
    measurement.responded(response)
}

/// Responds to a request that failed before its user was known.
async fn reject(server: &Server, failed: Unauthenticated, warnings: &Warnings) -> Response {
    let Unauthenticated { mut received, status } = failed;
    let mut response = respond::status(&received.head, status);
    request_log::log_early_response(&received, response.status().as_u16());
    if let Some(record) = server.audit.open(&mut received, None) {
        record.rejected(&mut response).await;
    }
    respond::finish(response, &received.audit_id, warnings)
}

/// Request during its authentication, when it has no audit record yet. If its client disconnects, it is
/// dropped, and audited without a user.
struct PendingLogin<'a> {
    audit: &'a Audit,
    /// `None` after [`finish`](Self::finish).
    received: Option<Box<Received>>,
}

impl PendingLogin<'_> {
    fn request(&self) -> &Received {
        self.received.as_ref().expect("only `finish` takes the request")
    }

    fn finish(mut self) -> Box<Received> {
        self.received.take().expect("only `finish` takes the request")
    }
}

impl Drop for PendingLogin<'_> {
    fn drop(&mut self) {
        if let Some(received) = &mut self.received {
            drop(self.audit.open(received, None));
        }
    }
}

async fn authenticate(
    server: &Server,
    received: &Received,
    warnings: &Warnings,
) -> Result<Identified, Status> {
    let identified = pintle_auth::authenticate(
        &server.authentication,
        server.sources,
        server.config.feature_gates,
        received,
        warnings,
    )
    .await;
    // CVE-2023-44487: over HTTP/2, unauthenticated clients could cause much work at little cost. They get one request
    // for each connection.
    let is_mitigated = server.config.feature_gates.is_enabled(Gate::UnauthenticatedHTTP2DOSMitigation);
    if is_mitigated && received.head.version == http::Version::HTTP_2 && is_unauthenticated(&identified) {
        received.client.goaway.cancel();
    }
    identified
}

async fn process(
    server: Arc<Server>,
    authenticated: Authenticated,
    warnings: Arc<Warnings>,
) -> Result<Response, Status> {
    traced::authenticated(&server, &authenticated).await;
    // Authorization comes before routing, so that a forbidden request does not reveal what exists.
    let head = Arc::clone(&authenticated.received.head);
    let stages = Arc::clone(&authenticated.received.stages);
    let acting = {
        let work = pin!(impersonate(
            &server.authorization,
            &server.impersonation_modes,
            server.config.feature_gates,
            authenticated
        ));
        stages.run("impersonation", work).await?
    };
    // Before authorization, which may be expensive or call a webhook. The permit lasts until the response begins.
    let Ok(_permit) = flow_control::admit(&server, &acting.received, &acting.user).await else {
        return Ok(flow_control::too_many_requests());
    };
    let authorized = {
        server.cpu.enter_flow(&acting.received.usage).await;
        let work = pin!(authorize(&server.authorization, acting));
        stages.run("authorization", work).await
    };
    match authorized {
        Ok(authorized) => {
            let span = handler_span(&authorized.received);
            pin!(route::route(server, authorized, warnings)).instrument(span).await
        }
        Err(Unauthorized::Status(status)) => Err(status),
        Err(Unauthorized::Error(error)) => {
            tracing::warn!(%error, path = head.uri.path(), "authorization failed; responding with 500");
            Ok(respond::internal_error(&head.uri, &error))
        }
    }
}

/// Whether the request is anonymous, or its authentication failed.
fn is_unauthenticated(identified: &Result<Identified, Status>) -> bool {
    let Ok(identified) = identified else { return true };
    identified.user().name == ANONYMOUS || identified.user().is_in(UNAUTHENTICATED)
}

/// Outcome of the work on a request.
#[derive(Debug, PartialEq)]
enum Outcome<T> {
    /// It returned this.
    Completed(T),
    /// It panicked with this message. Other requests are not affected.
    Panicked(String),
    /// It was dropped at the deadline.
    TimedOut,
}

/// Runs the work on a request until `deadline`, and catches a panic.
async fn guard<T>(deadline: Option<Instant>, work: impl Future<Output = T>) -> Outcome<T> {
    let work = AssertUnwindSafe(work).catch_unwind();
    let done = match deadline {
        Some(deadline) => match tokio::time::timeout_at(deadline, work).await {
            Ok(done) => done,
            Err(_elapsed) => return Outcome::TimedOut,
        },
        None => work.await,
    };
    done.map_or_else(|panic| Outcome::Panicked(message(&*panic)), Outcome::Completed)
}

/// Message of a panic.
fn message(panic: &(dyn Any + Send)) -> String {
    let text =
        panic.downcast_ref::<&str>().copied().or_else(|| panic.downcast_ref::<String>().map(String::as_str));
    text.unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[tokio::test(start_paused = true)]
    async fn guard_catches_panics_and_stops_at_the_deadline() {
        let soon = Some(Instant::now() + Duration::from_secs(1));
        assert_eq!(guard(soon, async { 7 }).await, Outcome::Completed(7));
        assert_eq!(
            guard(None, async { panic!("on purpose") }).await,
            Outcome::<()>::Panicked("on purpose".to_owned())
        );
        assert_eq!(guard(soon, std::future::pending::<()>()).await, Outcome::TimedOut);
    }
}
