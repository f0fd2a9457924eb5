//! Span of a request, which the spans of all its stages belong to, and the log line of a slow request.
//!
//! The span begins when the request arrives. Whether it is sampled is decided when its user is known.
//!
//! Upstream: filters.WithTracing

use super::Stages;
use crate::{MeasuredRequest, Received, RequestInfo};
use http::StatusCode;
use http::header::USER_AGENT;
use parking_lot::Mutex;
use pintle_flowcontrol::{RequestUsage, Wait};
use pintle_identity::{MASTERS, User};
use pintle_storage::trace::{self, Caller, REQUEST, STAGE, Sampling, shorten};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::Instant;
use tracing::Span;
use tracing::field::Empty;

/// Group of monitoring systems. Together with `system:masters`, it decides about sampling.
const MONITORING: &str = "system:monitoring";

/// Time from which a request is logged, as in kube-apiserver.
const SLOW: Duration = Duration::from_millis(500);
/// Maximum number of lines in each [`PERIOD`]. When storage is slow, all requests are.
const LINES_MAX: u32 = 10;
const PERIOD: Duration = Duration::from_secs(1);

/// Trace of one request.
#[derive(Debug)]
pub struct RequestTrace {
    /// Shared with the request, whose stages add their times.
    pub stages: Arc<Stages>,
    /// None unless the request is sampled.
    span: Span,
    /// Set until the user is known, if the request may be sampled.
    undecided: Option<Undecided>,
    started: Instant,
    is_long_running: bool,
    slow_log: SlowRequestLog,
}

#[derive(Debug)]
struct Undecided {
    sampling: Sampling,
    request: Span,
    authentication: Span,
}

impl Undecided {
    /// `None` if the request can't be sampled.
    fn new(received: &Received) -> Option<Undecided> {
        let sampling = Sampling::new(&received.head.headers)?;
        let request = request_span(received);
        let authentication = tracing::info_span!(target: REQUEST, parent: None, "authentication");

        if request.is_disabled() { None } else { Some(Undecided { sampling, request, authentication }) }
    }
}

impl RequestTrace {
    /// Starts the trace of a request that is not authenticated yet.
    pub fn start(received: &Received) -> RequestTrace {
        let undecided = Undecided::new(received);
        RequestTrace {
            stages: Arc::clone(&received.stages),
            span: Span::none(),
            undecided,
            started: received.measured.arrived,
            is_long_running: received.deadline.is_none(),
            slow_log: SlowRequestLog::new(received),
        }
    }

    /// Decides whether the request is sampled, now that its user is known.
    pub fn authenticated(&mut self, headers: &http::HeaderMap, user: &User) {
        self.slow_log.authenticated(user);

        let Some(Undecided { sampling, request, authentication }) = self.undecided.take() else { return };
        let is_trusted = user.is_in(MASTERS) || user.is_in(MONITORING);
        let caller = if is_trusted { Caller::Trusted } else { Caller::Untrusted };
        self.span = sampling.connect(request, headers, caller);
        trace::nest(authentication, &self.span);
    }

    /// Span of the request; none unless it is sampled.
    pub fn span(&self) -> Span {
        self.span.clone()
    }

    /// Records the status code of the response, and logs the request if it was slow.
    pub fn responded(
        &self,
        head: &http::request::Parts,
        audit_id: &str,
        status: http::StatusCode,
        recent: &crate::RecentRequests,
    ) {
        self.span.record("http.response.status_code", status.as_u16());
        if status.is_server_error() {
            self.span.record("otel.status_code", "error");
        }

        if !self.is_long_running {
            self.slow_log.responded(status);
            recent.record(head, audit_id, status, self.started, &self.stages);
        }
    }
}

impl Drop for RequestTrace {
    fn drop(&mut self) {
        // Requests without a user are not exported, as upstream.
        if let Some(Undecided { request, authentication, .. }) = self.undecided.take() {
            trace::discard(request);
            trace::discard(authentication);
        }
    }
}

/// The query is left out: that of exec has the arguments of a command, which may be secret.
fn request_span(received: &Received) -> Span {
    let head = &received.head;
    let info = &received.info;
    let agent = head.headers.get(http::header::USER_AGENT).and_then(|agent| agent.to_str().ok());

    tracing::info_span!(
        target: REQUEST,
        parent: None,
        "request",
        otel.name = format!("{}{}", head.method, route(info)),
        otel.kind = "server",
        otel.status_code = Empty,
        http.request.method = head.method.as_str(),
        http.target = shorten(info.path_for_logs()),
        http.response.status_code = Empty,
        network.protocol.version = ?head.version,
        user_agent.original = shorten(agent.unwrap_or_default()),
        "audit-id" = shorten(&received.audit_id),
    )
}

/// Span of the handler of a resource; none for other requests.
///
/// Upstream: handlers.traceFields
pub fn handler_span(received: &Received) -> Span {
    let info = &received.info;
    if !info.is_resource {
        return Span::none();
    }

    let name = match info.verb.as_str() {
        "get" => "Get",
        "list" => "List",
        "watch" => "Watch",
        "create" => "Create",
        "update" => "Update",
        "patch" => "Patch",
        "delete" | "deletecollection" => "Delete",
        _ => return Span::none(),
    };

    tracing::info_span!(
        target: STAGE,
        "handler",
        otel.name = name,
        "audit-id" = shorten(&received.audit_id),
        client = %received.client.address.ip(),
        "api-group" = info.group.as_str(),
        "api-version" = info.version.as_str(),
        name = shorten(&info.name),
        subresource = info.subresource.as_str(),
        namespace = shorten(&info.namespace),
        resource = info.resource.as_str(),
        url = shorten(info.path_for_logs()),
        verb = info.verb.as_str(),
    )
}

/// ` /api/v1/namespaces/{:namespace}/pods/{:name}`; "" for paths that are no resources.
///
/// Upstream: filters.getSpanNameFromRequestInfo
fn route(info: &RequestInfo) -> String {
    if !info.is_resource {
        return String::new();
    }

    let segment = |text: &str| if text.is_empty() { String::new() } else { format!("/{text}") };
    let group = segment(&info.group);
    let namespace = if info.namespace.is_empty() { "" } else { "/namespaces/{:namespace}" };
    let name = if info.name.is_empty() { "" } else { "/{:name}" };
    let subresource = segment(&info.subresource);

    let RequestInfo { prefix, version, resource, .. } = info;
    let route = format!(" /{prefix}{group}/{version}{namespace}/{resource}{name}{subresource}");
    shorten(&route).to_owned()
}

static LIMIT: Mutex<Option<Limit>> = Mutex::new(None);

/// Rate limit of the log, shared by all servers of the process.
#[derive(Debug)]
struct Limit {
    period_start: Instant,
    lines: u32,
    /// Requests that were not logged since the last line.
    omitted: u64,
}

impl Limit {
    /// Counts a line. Returns the number of lines omitted before it, or `None` if this one is omitted, too.
    fn take(&mut self, now: Instant) -> Option<u64> {
        if now.duration_since(self.period_start) >= PERIOD {
            self.period_start = now;
            self.lines = 0;
        }

        if self.lines == LINES_MAX {
            self.omitted += 1;
            return None;
        }
        self.lines += 1;
        Some(std::mem::take(&mut self.omitted))
    }
}

/// Logs a request if it is slow: when its response begins, or when it is dropped because its client has given
/// up.
///
/// Upstream: trace.Trace.LogIfLong
#[derive(Debug)]
struct SlowRequestLog {
    head: Arc<http::request::Parts>,
    audit_id: String,
    address: SocketAddr,
    measured: Arc<MeasuredRequest>,
    usage: Arc<RequestUsage>,
    stages: Arc<Stages>,
    /// Set for a request that is not long-running, until it has a response.
    is_pending: AtomicBool,
}

impl SlowRequestLog {
    fn new(received: &Received) -> SlowRequestLog {
        SlowRequestLog {
            head: Arc::clone(&received.head),
            audit_id: shorten(&received.audit_id).to_owned(),
            address: received.client.address,
            measured: Arc::clone(&received.measured),
            usage: Arc::clone(&received.usage),
            stages: Arc::clone(&received.stages),
            is_pending: AtomicBool::new(received.deadline.is_some()),
        }
    }

    fn authenticated(&self, user: &User) {
        self.measured.user.get_or_init(|| shorten(&user.name).to_owned());
    }

    fn responded(&self, status: StatusCode) {
        self.finish(Some(status));
    }

    fn finish(&self, status: Option<StatusCode>) {
        if !self.is_pending.swap(false, Ordering::Relaxed) {
            return;
        }

        let now = Instant::now();
        let time = now.duration_since(self.measured.arrived);
        if time < SLOW {
            return;
        }

        let first = Limit { period_start: now, lines: 0, omitted: 0 };
        let taken = LIMIT.lock().get_or_insert(first).take(now);
        if let Some(omitted) = taken {
            self.log(status, time, omitted);
        }
    }

    fn log(&self, status: Option<StatusCode>, time: Duration, omitted: u64) {
        let agent = self.head.headers.get(USER_AGENT).map(|agent| String::from_utf8_lossy(agent.as_bytes()));
        let slowest_webhook = self.usage.slowest_webhook.name();

        tracing::info!(
            audit_id = self.audit_id.as_str(),
            method = %self.head.method,
            path = shorten(self.head.uri.path()),
            status = status.map(|status| status.as_u16()),
            milliseconds = milliseconds(time),
            user = self.measured.user.get().map(String::as_str),
            user_agent = agent.as_deref().map(shorten),
            address = %self.address,
            slowest_stage = slowest_stage(&self.stages, time),
            slowest_webhook = slowest_webhook.as_deref(),
            queue_milliseconds = milliseconds(self.usage.waited(Wait::Queue)),
            webhook_milliseconds = milliseconds(self.usage.waited(Wait::Webhook)),
            stages = %self.stages,
            omitted_slow_requests = omitted,
            "slow request"
        );
    }
}

impl Drop for SlowRequestLog {
    fn drop(&mut self) {
        self.finish(None);
    }
}

/// Name of the stage that took longest, or `other` if more of the request's time was outside of all stages.
fn slowest_stage(stages: &Stages, request_time: Duration) -> &'static str {
    let times = stages.times();
    let in_stages: Duration = times.iter().map(|(_, _, time)| *time).sum();
    let outside = request_time.saturating_sub(in_stages);

    match times.into_iter().max_by_key(|(_, _, time)| *time) {
        Some((name, _, time)) if time >= outside => name,
        _ => "other",
    }
}

fn milliseconds(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Query;
    use http::Method;

    fn info(path: &str) -> RequestInfo {
        RequestInfo::of(&Method::GET, path, &Query::default()).unwrap()
    }

    #[test]
    fn span_names_have_no_names_of_objects() {
        for (path, name) in [
            ("/api/v1/namespaces/a/pods/b", " /api/v1/namespaces/{:namespace}/pods/{:name}"),
            ("/apis/apps/v1/deployments", " /apis/apps/v1/deployments"),
            ("/api/v1/nodes/n/status", " /api/v1/nodes/{:name}/status"),
            ("/version", ""),
        ] {
            assert_eq!(route(&info(path)), name);
        }
    }

    #[test]
    fn paths_of_proxied_servers_are_left_out() {
        let proxied = info("/api/v1/namespaces/a/services/b/proxy/reset/secret");
        assert_eq!(proxied.path_for_logs(), "/api/v1/namespaces/a/services/b/proxy");
        assert_eq!(info("/api/v1/namespaces/proxy/pods").path_for_logs(), "/api/v1/namespaces/proxy/pods");
    }

    #[tokio::test(start_paused = true)]
    async fn lines_are_limited_and_omitted_ones_counted() {
        let now = Instant::now();
        let mut limit = Limit { period_start: now, lines: 0, omitted: 0 };

        assert!((0..LINES_MAX).all(|_| limit.take(now) == Some(0)));
        assert_eq!((limit.take(now), limit.take(now)), (None, None));
        assert_eq!(limit.take(now + PERIOD), Some(2));
        assert_eq!(limit.take(now + PERIOD), Some(0));
    }

    #[tokio::test(start_paused = true)]
    async fn no_stage_is_blamed_for_time_outside_of_stages() {
        let stages = Stages::default();
        stages.run("authentication", tokio::time::advance(Duration::from_millis(1))).await;
        stages.run("storage", tokio::time::advance(Duration::from_millis(400))).await;

        assert_eq!(slowest_stage(&stages, Duration::from_millis(600)), "storage");
        assert_eq!(slowest_stage(&stages, Duration::from_millis(2400)), "other");
    }
}
