//! One log line for each request, from `--v=3` on. It is written when the response has ended, and has the
//! names of kube-apiserver's fields.
//!
//! Upstream: httplog.WithLogging

use http::header::USER_AGENT;
use http::request::Parts;
use pintle_context::{MeasuredRequest, Received, RequestInfo};
use pintle_flowcontrol::RequestUsage;
use pintle_storage::trace::shorten;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use tracing::level_filters::LevelFilter;

/// Longer URIs are cut, in bytes.
const URI_MAX: usize = 1024;

/// Line of one request. Dropping it writes it.
#[derive(Debug)]
pub(super) struct RequestLine {
    /// Status code; `None` if the client has given up before the response.
    pub(super) code: Option<u16>,
    /// Bytes of the body.
    pub(super) sent: Option<u64>,
    head: Arc<Parts>,
    info: RequestInfo,
    audit_id: String,
    address: SocketAddr,
    measured: Arc<MeasuredRequest>,
    usage: Arc<RequestUsage>,
}

impl RequestLine {
    /// Returns `None` unless requests are logged.
    pub(super) fn begin(received: &Received) -> Option<Box<RequestLine>> {
        if LevelFilter::current() < LevelFilter::DEBUG {
            return None;
        }

        Some(Box::new(RequestLine {
            code: None,
            sent: None,
            head: Arc::clone(&received.head),
            info: received.info.clone(),
            audit_id: shorten(&received.audit_id).to_owned(),
            address: received.client.address,
            measured: Arc::clone(&received.measured),
            usage: Arc::clone(&received.usage),
        }))
    }
}

/// Logs a request that gets its response before its user is known.
pub(super) fn log_early_response(received: &Received, code: u16) {
    if let Some(mut line) = RequestLine::begin(received) {
        line.code = Some(code);
    }
}

impl Drop for RequestLine {
    fn drop(&mut self) {
        // A request that fails authentication has its early line already.
        let was_logged = self.measured.is_logged.swap(true, Ordering::Relaxed);
        if was_logged {
            return;
        }

        let agent = self.head.headers.get(USER_AGENT).map(|agent| String::from_utf8_lossy(agent.as_bytes()));
        let flow = self.usage.flow.get();

        tracing::debug!(
            verb = shorten(verb(&self.head, &self.info)),
            URI = uri(&self.head, &self.info).as_str(),
            latency = ?self.measured.arrived.elapsed(),
            userAgent = shorten(agent.as_deref().unwrap_or_default()),
            "audit-ID" = self.audit_id.as_str(),
            srcIP = %self.address,
            user = self.measured.user.get().map(String::as_str),
            apf_pl = flow.map(|flow| flow.level.as_str()),
            apf_fs = flow.map(|flow| flow.schema.as_str()),
            rejection = self.usage.rejection.get().map(|rejection| rejection.as_str()),
            resp = self.code,
            bytes = self.sent,
            cpu = ?self.usage.cpu_time(),
            "HTTP"
        );
    }
}

/// The verb as in metrics.
///
/// Upstream: metrics.NormalizedVerb
fn verb<'a>(head: &'a Parts, info: &RequestInfo) -> &'a str {
    if matches!(info.subresource.as_str(), "attach" | "exec" | "log" | "portforward" | "proxy") {
        return "CONNECT";
    }

    let content_type = head.headers.get(http::header::CONTENT_TYPE);
    let is_apply = content_type.is_some_and(|sent| sent == "application/apply-patch+yaml");
    match info.verb.as_str() {
        "list" => "LIST",
        "watch" => "WATCH",
        "patch" if is_apply => "APPLY",
        _ => head.method.as_str(),
    }
}

/// Path and query. The query of a subresource is left out: that of exec has a command line, which may be
/// secret.
fn uri(head: &Parts, info: &RequestInfo) -> String {
    let mut uri = info.path_for_logs().to_owned();
    if let Some(query) = head.uri.query()
        && info.subresource.is_empty()
        && info.verb != "proxy"
    {
        uri.push('?');
        uri.push_str(query);
    }

    uri.truncate(uri.floor_char_boundary(URI_MAX));
    uri
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_context::Query;

    fn logged(target: &str) -> String {
        let head = http::Request::get(target).body(()).unwrap().into_parts().0;
        let query = Query::parse(head.uri.query().unwrap_or_default());
        let info = RequestInfo::of(&head.method, head.uri.path(), &query).unwrap();
        format!("{} {}", verb(&head, &info), uri(&head, &info))
    }

    #[test]
    fn lines_have_selectors_but_no_commands_or_proxied_paths() {
        for (target, line) in [
            ("/version", "GET /version"),
            ("/api/v1/pods?labelSelector=a", "LIST /api/v1/pods?labelSelector=a"),
            ("/api/v1/pods?watch=1", "WATCH /api/v1/pods?watch=1"),
            ("/api/v1/namespaces/a/pods/b/exec?command=secret", "CONNECT /api/v1/namespaces/a/pods/b/exec"),
            ("/api/v1/nodes/a/proxy/secret?secret", "CONNECT /api/v1/nodes/a/proxy"),
            ("/api/v1/proxy/nodes/a/secret?secret", "GET /api/v1/proxy"),
        ] {
            assert_eq!(logged(target), line);
        }
        assert_eq!(logged(&"/a".repeat(URI_MAX)).len(), "GET ".len() + URI_MAX);
    }
}
