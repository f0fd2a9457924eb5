//! Request pipeline. [`process`] has the order of the stages. All but flow control consume the output of the
//! previous one, so none of them can be left out.
//!
//! ```text
//! receive > authenticate > impersonate > flow control > authorize > route
//!
//! route -+-> read   (get, list, watch: from the watch cache)
//!        +-> write  (decode, compute, mutate, validate, admit, commit)
//!        +-> discovery, openapi, health, version
//! ```
//! [`respond_to`] is around them: it opens the audit record once the user is known, and turns every outcome
//! into a response. After flow control, every request but a plain read moves to a request thread, where it may compute
//! for as long as it needs.

mod browser_headers;
mod faults;
mod flow_control;
mod guard;
mod login;
mod measure;
mod memory_wait;
mod open_request;
pub(crate) mod read;
pub(crate) mod receive;
mod request_log;
pub(crate) mod respond;
mod retry_after;
pub(crate) mod route;
mod termination;
mod traced;
pub(crate) mod write;

use crate::server::Server;
use browser_headers::BrowserHeaders;
use guard::{Outcome, guard};
use http::HeaderValue;
use http::header::CONTENT_LENGTH;
use login::{PendingLogin, authenticate};
use memory_wait::route_with_memory;
use open_request::OpenRequest;
use pintle_audit::NotStored;
use pintle_auth::{Acting, Authenticated, Unauthenticated, Unauthorized, authorize, impersonate};
use pintle_config::Gate;
use pintle_context::{Filter, Received, Warnings, handler_span};
use pintle_flowcontrol::memory::RequestMemory;
use pintle_flowcontrol::priority::Permit;
use pintle_meta::Status;
use pintle_retry::is_line_due;
use pintle_transport::{ClientConnection, Handler, Incoming, Response, response};
use receive::Rejected;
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
            if is_options_of_server(&request) {
                return options_of_server();
            }

            let is_head = request.method() == http::Method::HEAD;
            let browser_headers = BrowserHeaders::for_request(&server.config.serving, request.headers());

            let mut response = respond_to(server, request, client).await;
            browser_headers.write(response.headers_mut());
            if is_head { response::without_body(response) } else { response }
        }
    }
}

/// `OPTIONS *`, which some load balancers send as their health check.
fn is_options_of_server(request: &http::Request<Incoming>) -> bool {
    let target = request.uri().path_and_query();
    request.method() == http::Method::OPTIONS && target.is_some_and(|target| target.as_str() == "*")
}

/// Go's server sends it before any filter of kube-apiserver, so it needs no user and is not audited.
///
/// Upstream: http.globalOptionsHandler
fn options_of_server() -> Response {
    let mut response = response::empty(200);
    response.headers_mut().insert(CONTENT_LENGTH, HeaderValue::from_static("0"));
    response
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
        Err(Rejected::Invalid(invalid)) => return Box::pin(reject(&server, *invalid, &warnings)).await,
    };

    if let Some(response) = early_response(&server, &received) {
        request_log::log_early_response(&received, response.status().as_u16());
        return respond::finish(response, &received.audit_id, &warnings);
    }

    let mut open = OpenRequest::begin(&server, &received, warnings);
    // Stages wait for their turns inside of the guards, so that the deadline also ends that wait.
    let cpu = server.flows.cpu.request(&received.usage, &received.client.cpu);

    // Authentication comes before all expensive work, so that unauthenticated requests stay cheap.
    let login = PendingLogin::new(&server.access.audit, received);
    let identified = {
        // Futures of stages are large: they are pinned, because each function that takes one would copy it.
        let work = pin!(authenticate(&server, login.request(), &open.warnings));
        let work = pin!(cpu.run(work));
        guard(open.deadline, open.trace.stages.run_in("authentication", Span::none(), work)).await
    };
    let mut received = login.finish();

    // The audit record is outside of the guarded work, so that it has an event for each outcome of that.
    let outcome = match identified {
        Outcome::Completed(Ok(identified)) => {
            let identified_at = Filter::Authentication.passed(received.measured.arrived);
            let mut authenticated = identified.with_request(received);
            open.authenticated(&authenticated.user);
            open.record = server.access.audit.open(&mut authenticated.received, Some(&authenticated.user));

            // The heartbeats of a round share all later work, also the write of their first audit events.
            flow_control::hold_heartbeat(&server, &authenticated.received, &authenticated.user).await;

            if let Some(outcome) = audit_failure(&mut open).await {
                outcome
            } else if open.is_late() {
                // The guard polls its work before its timer, and one poll can submit a write.
                Outcome::TimedOut
            } else {
                Filter::Audit.passed(identified_at + open.usage.held.get().copied().unwrap_or_default());
                let work = pin!(process(Arc::clone(&server), authenticated, Arc::clone(&open.warnings)));
                let work = pin!(open.usage.scope(work));
                let work = pin!(cpu.run(work));
                guard(open.deadline, work.instrument(open.trace.span())).await
            }
        }
        Outcome::Completed(Err(status)) => {
            Filter::Authentication.passed(received.measured.arrived);
            let response =
                Box::pin(reject(&server, Unauthenticated { received, status }, &open.warnings)).await;
            return open.unauthenticated(&server, response);
        }
        Outcome::Panicked(message) => {
            open.record = server.access.audit.open(&mut received, None);
            Outcome::Panicked(message)
        }
        Outcome::TimedOut => {
            open.record = server.access.audit.open(&mut received, None);
            Outcome::TimedOut
        }
    };

    let response = open.response_for(outcome).await;
    let response = open.record_response(&server, response).await;
    open.finish(&server, response)
}

/// Response that needs no user: a rejection while the server stops, or that to a CORS preflight request.
fn early_response(server: &Server, received: &Received) -> Option<Response> {
    if let Some(response) = retry_after::rejection(server, received) {
        return Some(response);
    }
    if browser_headers::is_preflight(&server.config.serving, &received.head) {
        return Some(response::empty(204));
    }
    None
}

/// Emits the first audit event. Returns the outcome if the request must not go on without it.
async fn audit_failure(open: &mut OpenRequest) -> Option<Outcome<Result<Response, Status>>> {
    match open.record.as_mut()?.request_received().await {
        Ok(()) => None,
        Err(NotStored::DeadlineExceeded) => Some(Outcome::TimedOut),
        Err(error @ NotStored::Failed) => {
            if is_line_due!(()) {
                tracing::error!(audit_id = %open.audit_id, "audit event could not be stored; responding with 500");
            }
            metrics::counter!("apiserver_audit_requests_rejected_total").increment(1);

            let response = respond::internal_error(&open.head.uri, &error.to_string());
            Some(Outcome::Completed(Ok(response)))
        }
    }
}

/// Responds to a request that failed before its user was known.
async fn reject(server: &Server, failed: Unauthenticated, warnings: &Warnings) -> Response {
    let Unauthenticated { mut received, status } = failed;
    let mut response = respond::status(&received.head, status);
    request_log::log_early_response(&received, response.status().as_u16());

    if let Some(record) = server.access.audit.open(&mut received, None) {
        record.rejected(&mut response).await;
    }
    respond::finish(response, &received.audit_id, warnings)
}

async fn process(
    server: Arc<Server>,
    authenticated: Authenticated,
    warnings: Arc<Warnings>,
) -> Result<Response, Status> {
    traced::authenticated(&server, &authenticated).await;

    let started = Instant::now();
    let acting = {
        let stages = Arc::clone(&authenticated.received.stages);
        let work = pin!(impersonate(
            &server.access.authorization,
            &server.access.impersonation_modes,
            server.config.feature_gates,
            authenticated
        ));
        stages.run("impersonation", work).await?
    };
    let is_constrained = server.config.feature_gates.is_enabled(Gate::ConstrainedImpersonation);
    let filter = if is_constrained { Filter::ConstrainedImpersonation } else { Filter::Impersonation };
    let started = filter.passed(started);

    // Before authorization, which may be expensive or call a webhook. The permit lasts until the response
    // begins.
    let Ok(permit) = flow_control::admit(&server, &acting.received, &acting.user).await else {
        return Ok(flow_control::too_many_requests());
    };
    if server.flows.priority.has_levels() {
        Filter::PriorityAndFairness.passed(started);
    }

    let threads = &server.flows.threads;
    let usage = Arc::clone(&acting.received.usage);
    let needs_thread = threads.are_available() && !route::is_plain_read(&server, &acting.received);

    match usage.flow.get() {
        Some(flow) if needs_thread => {
            let work = usage.scope(Box::pin(handle(Arc::clone(&server), acting, warnings, permit)));
            threads.spawn(flow, &usage, work.in_current_span()).await
        }
        _ => {
            server.flows.cpu.enter_flow(&usage).await;
            handle(server, acting, warnings, permit).await
        }
    }
}

/// The stages after flow control. They own the permit, so that a long poll keeps its seat after its client has gone.
async fn handle(
    server: Arc<Server>,
    acting: Acting,
    warnings: Arc<Warnings>,
    _permit: Permit,
) -> Result<Response, Status> {
    // Such a poll also keeps its objects, so they stay in the memory budget.
    let _memory = acting.received.body.memory().map(RequestMemory::begin_task);
    let head = Arc::clone(&acting.received.head);
    let stages = Arc::clone(&acting.received.stages);

    let started = Instant::now();
    // Before routing, so that a forbidden request does not reveal what exists.
    let authorized = {
        let work = pin!(authorize(&server.access.authorization, acting));
        stages.run("authorization", work).await
    };

    match authorized {
        Ok(authorized) => {
            Filter::Authorization.passed(started);
            let span = handler_span(&authorized.received);
            pin!(route_with_memory(server, authorized, warnings)).instrument(span).await
        }
        Err(Unauthorized::Status(status)) => {
            stages.mark_forbidden();
            Err(status)
        }
        Err(Unauthorized::Error(error)) => {
            if is_line_due!(()) {
                tracing::warn!(%error, path = head.uri.path(), "authorization failed; responding with 500");
            }
            Ok(respond::internal_error(&head.uri, &error))
        }
    }
}
