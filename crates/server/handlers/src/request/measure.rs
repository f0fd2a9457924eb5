//! Measures requests: from their arrival until their response has been sent, or given up by the client.
//!
//! Upstream: metrics.InstrumentRouteFunc
//!
//! A request that has not reached its route, such as one that is rejected or times out, is measured too.

use super::request_log::RequestLine;
use super::termination::GIVEN_UP;
use crate::server::{InFlightGuard, Server};
use http::header::{self, USER_AGENT};
use http::request::Parts;
use http::{HeaderMap, HeaderName, StatusCode};
use http_body::Body as _;
use metrics::Gauge;
use pintle_context::{
    DryRun, EndpointLabels, EndpointMetrics, MeasuredRequest, Query, Received, RequestInfo, Scope, VerbLabel,
    header_text,
};
use pintle_flowcontrol::RequestUsage;
use pintle_flowcontrol::accounts::{Key, Meter};
use pintle_resources::ResourceEndpoint;
use pintle_transport::{LongTarget, Response, UpgradedConnection};
use std::borrow::Cow;
use std::sync::Arc;

/// One request. Dropping it records the request: with the body of its response, or earlier if the client has gone.
#[derive(Debug)]
pub(super) struct Measurement {
    request: Arc<MeasuredRequest>,
    usage: Arc<RequestUsage>,
    /// `None` for long-running requests.
    in_flight: Option<InFlightGuard>,
    /// `None` unless requests are logged.
    log_line: Option<Box<RequestLine>>,
    accounting: Option<Accounting>,
    /// `None` until the response begins.
    response: Option<OpenResponse>,
}

/// Response that is being sent.
#[derive(Debug)]
struct OpenResponse {
    code: u16,
    /// False after an upgrade: the bytes that follow are no body.
    has_body: bool,
    long_running: Option<Gauge>,
}

impl Measurement {
    /// Starts with the arrival of the request.
    pub(super) fn begin(server: &Server, received: &Received) -> Measurement {
        let request = Arc::clone(&received.measured);
        let in_flight = if received.deadline.is_some() {
            Some(server.monitoring.in_flight.begin(received.info.is_read(), request.arrived))
        } else {
            None
        };

        Measurement {
            request,
            usage: Arc::clone(&received.usage),
            in_flight,
            log_line: RequestLine::begin(received),
            accounting: None,
            response: None,
        }
    }

    /// Keeps the accounting of the request until the end of the response, so that the body keeps only one
    /// value.
    pub(super) fn with_accounting(mut self, accounting: Accounting) -> Measurement {
        self.accounting = Some(accounting);
        self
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
        self.response = Some(OpenResponse { code, has_body: upgraded.is_none(), long_running });
        if let Some(connection) = upgraded {
            connection.keep(Box::new(self));
            return response;
        }
        response.map(|body| body.counted_in(&self.usage).keeping(self))
    }
}

impl Drop for Measurement {
    fn drop(&mut self) {
        let (code, sent) = match &self.response {
            Some(response) => (response.code, if response.has_body { self.usage.sent.bytes() } else { 0 }),
            None => (GIVEN_UP, 0),
        };
        if let Some(endpoint) = self.request.endpoint.get() {
            let outside_of_sli = self.usage.time_outside_of_sli();
            endpoint.finished(code, self.request.arrived.elapsed(), outside_of_sli, sent);
        }

        let Some(response) = &self.response else { return };
        if let Some(gauge) = &response.long_running {
            gauge.decrement(1);
        }
        if let Some(line) = &mut self.log_line {
            line.sent = Some(sent);
        }
    }
}

/// Parses a request again. Few are rejected or dumped, so none keeps a copy of its `RequestInfo` for that.
pub(super) fn request_info(head: &Parts) -> Option<RequestInfo> {
    let path = head.extensions.get::<LongTarget>().map_or(head.uri.path(), |target| target.parts().0);
    RequestInfo::of(&head.method, path, head.extensions.get::<Query>()?).ok()
}

/// Metrics of the endpoint that would have served a request. Unknown resources count like the paths that are
/// none, so that clients can't create series.
pub(super) fn unrouted_endpoint_metrics(server: &Server, head: &Parts) -> Arc<EndpointMetrics> {
    resource_metrics(server, head)
        .unwrap_or_else(|| server.monitoring.requests.path("", VerbLabel::of_method(&head.method)))
}

/// `None` unless the request is for a resource that is served here.
pub(super) fn resource_metrics(server: &Server, head: &Parts) -> Option<Arc<EndpointMetrics>> {
    let info = request_info(head)?;
    let served = server.served();
    let (resource, version) = served.resource(&info.group, &info.version, &info.resource)?;

    let mut endpoint = ResourceEndpoint::new(Arc::clone(resource), version);
    if !info.subresource.is_empty() {
        endpoint = endpoint.with_subresource(&info.subresource)?;
    }
    Some(endpoint.metrics(&server.monitoring.requests, labels(head, &info)))
}

/// Upstream: metrics.RecordDroppedRequest
fn labels(head: &Parts, info: &RequestInfo) -> EndpointLabels {
    let content_type = head.headers.get(header::CONTENT_TYPE);
    let verb = match info.verb.as_str() {
        "list" => VerbLabel::List,
        "watch" => VerbLabel::Watch,
        "patch" if content_type.is_some_and(|ty| ty == "application/apply-patch+yaml") => VerbLabel::Apply,
        _ => VerbLabel::of_method(&head.method),
    };

    let scope = if info.parts.len() > 1 || info.verb == "create" {
        Scope::Object
    } else if info.namespace.is_empty() {
        Scope::Cluster
    } else {
        Scope::Namespace
    };

    let dry_run = head.extensions.get::<Query>().map_or(DryRun::No, |query| DryRun::of(query.all("dryRun")));
    EndpointLabels { verb, scope, dry_run }
}

const IMPERSONATE_USER: HeaderName = HeaderName::from_static("impersonate-user");

/// Number of bytes of a header that are read. A key keeps fewer.
const HEADER_MAX: usize = 256;

/// Size of a body, in bytes, above which its request is counted while it is sent: its client may never read
/// it.
const SHORT_BODY_MAX: u64 = 16 << 10;

/// Accounting of one request. Dropping it charges the request to the account of its user, user agent, verb and
/// resource, for `/debug/top`. No name of an object or namespace gets into an account.
#[derive(Debug)]
pub(super) struct Accounting(Meter);

impl Accounting {
    pub(super) fn begin(server: &Server, received: &Received) -> Accounting {
        let key = key(&received.head.headers, &received.info);
        Accounting(server.flows.accounts.meter(key, &received.usage))
    }

    pub(super) fn authenticated(&mut self, user: &str) {
        self.0.authenticated(user);
    }

    /// Takes note of the response. Its body has to count its bytes, and keep the result.
    pub(super) fn responding(mut self, response: &Response) -> Accounting {
        if matches!(response.status(), StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) {
            self.0.usage().sent.mark_denial();
        }

        let is_upgrade = response.extensions().get::<UpgradedConnection>().is_some();
        let is_short = response.body().size_hint().upper().is_some_and(|size| size <= SHORT_BODY_MAX);
        if is_upgrade || !is_short {
            self.0.start_stream();
        }
        self
    }

    /// Goes on until the end of a response that is not measured.
    pub(super) fn responded(self, response: Response) -> Response {
        let accounting = self.responding(&response);
        response.map(|body| body.counted_in(accounting.0.usage()).keeping(accounting))
    }
}

/// An impersonated user is a part of the user agent. As the user, it would let one client spread its cost
/// over any number of accounts.
fn key(headers: &HeaderMap, info: &RequestInfo) -> Key {
    let agent = header(headers, &USER_AGENT);
    let impersonated = header(headers, &IMPERSONATE_USER);
    let agent: &[&str] =
        if impersonated.is_empty() { &[&agent] } else { &["as ", &impersonated, ": ", &agent] };

    if !info.is_resource {
        let first_segment = info.path.split('/').nth(1).unwrap_or_default();
        return Key::new(agent, &info.verb, &["/", first_segment]);
    }

    let dot = if info.group.is_empty() { "" } else { "." };
    // In `secrets//NAME` and `//secrets/NAME`, the subresource is the name of an object.
    let is_shifted = info.parts.iter().take(2).any(|part| part.is_empty());
    let subresource = if is_shifted { "" } else { info.subresource.as_str() };
    let slash = if subresource.is_empty() { "" } else { "/" };
    Key::new(agent, &info.verb, &[&info.resource, dot, &info.group, slash, subresource])
}

fn header<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Cow<'a, str> {
    let bytes = headers.get(name).map(|value| value.as_bytes()).unwrap_or_default();
    header_text(&bytes[..bytes.len().min(HEADER_MAX)])
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_context::Query;

    #[test]
    fn key_has_no_name_behind_an_empty_segment() {
        let key_of = |path: &str| {
            key(&HeaderMap::new(), &RequestInfo::of(&http::Method::GET, path, &Query::default()).unwrap())
        };
        assert_eq!(key_of("/api/v1/nodes//a"), key_of("/api/v1/nodes"));
        assert_ne!(key_of("/api/v1/nodes/a/status"), key_of("/api/v1/nodes/a"));
    }
}
