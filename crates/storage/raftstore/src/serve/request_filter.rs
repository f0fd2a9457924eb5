//! Filter for the requests on a listener. A web page can make a browser send HTTP/1.1 requests to any address that its
//! user can reach. So gRPC requires the properties of a gRPC client, and plain pages an allowed host name.

use super::grpc_metrics::GrpcMetrics;
use super::memory::{self, BATCH_SERVICE};
use crate::draining::Draining;
use crate::request_span::request_span;
use futures_util::future::{BoxFuture, FutureExt, ready};
use http::header::{CONTENT_TYPE, HOST, HeaderValue};
use http::{Request, Response, StatusCode, Version};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::task::{Context, Poll};
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::service::Routes;
use tracing::Instrument;

/// Content type of gRPC. It may be followed by `+` or `;` (gRPC over HTTP/2, "Requests").
const GRPC: &[u8] = b"application/grpc";
/// Maximum length of a host name in the log.
const LOGGED_MAX: usize = 256;

/// Host names for plain HTTP requests on connections without TLS, as in etcd's `--host-whitelist`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HostWhitelist(Option<Arc<BTreeSet<String>>>);

impl HostWhitelist {
    /// Allows these host names without ports. An empty list or `*` allows all.
    pub fn new(hosts: impl IntoIterator<Item = String>) -> HostWhitelist {
        let hosts: BTreeSet<String> = hosts.into_iter().collect();
        if hosts.is_empty() || hosts.contains("*") {
            return HostWhitelist(None);
        }
        HostWhitelist(Some(Arc::new(hosts)))
    }

    /// Whether requests with this authority (`host` or `host:port`) are allowed.
    fn allows(&self, authority: &str) -> bool {
        self.0.as_ref().is_none_or(|hosts| hosts.contains(host_of(authority)))
    }
}

/// Services of a listener with the filter.
#[derive(Clone)]
pub(super) struct RequestFilter {
    services: GrpcMetrics,
    /// With TLS all hosts are allowed, because the certificate contains the host name.
    hosts: HostWhitelist,
    draining: Draining,
}

impl RequestFilter {
    pub(super) fn new(mut services: Routes, hosts: HostWhitelist, draining: Draining) -> RequestFilter {
        let router = std::mem::take(services.axum_router_mut());
        // tonic's own fallback responds to every path with status 200, which health checks would accept.
        *services.axum_router_mut() = router.fallback(not_found);
        RequestFilter { services: GrpcMetrics::new(services.prepare()), hosts, draining }
    }

    /// Returns an error response for a request that is not allowed.
    fn reject<B>(&self, request: &Request<B>) -> Option<Response<Body>> {
        if is_grpc(request.version(), request.headers().get(CONTENT_TYPE)) {
            return None;
        }
        if names_method(request.uri().path()) {
            let text = "gRPC is served over HTTP/2 with the content type application/grpc only\n";
            return Some(page(StatusCode::UNSUPPORTED_MEDIA_TYPE, text.to_owned()));
        }

        // In HTTP/2 the host is part of the URI.
        let header = || request.headers().get(HOST).and_then(|host| host.to_str().ok());
        let authority = request.uri().authority().map(|authority| authority.as_str()).or_else(header);
        let authority = authority.unwrap_or_default();
        if self.hosts.allows(authority) {
            return None;
        }

        let host: String = host_of(authority).chars().take(LOGGED_MAX).collect();
        tracing::warn!(host, "HTTP request rejected to prevent DNS rebinding: its host is not allowed");
        let text = format!(
            "the host {host:?} is not allowed\nhelp: use TLS, or add the host name to --host-whitelist\n"
        );
        Some(page(StatusCode::MISDIRECTED_REQUEST, text))
    }
}

impl Service<Request<Body>> for RequestFilter {
    type Response = Response<Body>;
    type Error = <GrpcMetrics as Service<Request<Body>>>::Error;
    type Future = BoxFuture<'static, Result<Response<Body>, Self::Error>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        self.services.poll_ready(cx)
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        if let Some(response) = self.reject(&request) {
            return ready(Ok(response)).boxed();
        }

        let memory = match memory::begin_call(&mut request) {
            Ok(memory) => memory,
            Err(status) => return ready(Ok(status.into_http())).boxed(),
        };

        if request.uri().path().starts_with(BATCH_SERVICE) {
            request.extensions_mut().insert(self.draining.clone());
        }

        let span = request_span(request.uri().path(), request.headers());
        let response = self.services.call(request).instrument(span);
        let Some(memory) = memory else { return response.boxed() };

        async move {
            let response = response.await?;
            Ok(response.map(|body| memory.reply(body)))
        }
        .boxed()
    }
}

fn is_grpc(version: Version, content_type: Option<&HeaderValue>) -> bool {
    let rest = content_type.and_then(|content_type| content_type.as_bytes().strip_prefix(GRPC));
    version == Version::HTTP_2 && rest.is_some_and(|rest| matches!(rest.first(), None | Some(b'+' | b';')))
}

/// Whether a path names a gRPC method: `/package.Service/Method`. Plain pages have no dot in their first segment.
fn names_method(path: &str) -> bool {
    let path = path.trim_start_matches('/');
    path.split_once('/').is_some_and(|(service, _)| service.contains('.'))
}

/// Returns a host without its port, and an IPv6 address without brackets.
fn host_of(authority: &str) -> &str {
    if let Some(rest) = authority.strip_prefix('[') {
        return rest.split_once(']').map_or(authority, |(host, _)| host);
    }
    match authority.split_once(':') {
        Some((host, port)) if !port.contains(':') => host,
        _ => authority,
    }
}

async fn not_found(uri: http::Uri, version: Version, headers: http::HeaderMap) -> Response<Body> {
    if !is_grpc(version, headers.get(CONTENT_TYPE)) {
        return page(StatusCode::NOT_FOUND, "404 page not found\n".to_owned());
    }

    let service = uri.path().trim_start_matches('/').split('/').next().unwrap_or_default();
    tonic::Status::unimplemented(format!("unknown service {service}")).into_http()
}

fn page(status: StatusCode, text: String) -> Response<Body> {
    let mut response = Response::new(Body::new(text));
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("text/plain; charset=utf-8"));
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_grpc_clients_can_use_grpc() {
        let is_grpc = |version, content| is_grpc(version, Some(&HeaderValue::from_static(content)));
        for content in ["application/grpc", "application/grpc+proto", "application/grpc; charset=utf-8"] {
            assert!(is_grpc(Version::HTTP_2, content), "{content}");
            assert!(!is_grpc(Version::HTTP_11, content), "{content}");
        }
        for content in ["text/plain", "application/grpc-web+proto", "application/json", ""] {
            assert!(!is_grpc(Version::HTTP_2, content), "{content}");
        }
    }

    #[test]
    fn distinguishes_methods_from_pages() {
        for path in ["/etcdserverpb.KV/Put", "//etcdserverpb.KV/Put", "/grpc.health.v1.Health/Check"] {
            assert!(names_method(path), "{path}");
        }
        for path in ["/", "/health", "/metrics", "/debug/pprof.txt", "/favicon.ico"] {
            assert!(!names_method(path), "{path}");
        }
    }

    #[test]
    fn ignores_the_port_of_a_host() {
        let hosts = HostWhitelist::new(["localhost".to_owned(), "10.0.0.1".to_owned(), "::1".to_owned()]);
        for allowed in ["localhost", "localhost:2379", "10.0.0.1:2379", "[::1]:2379", "[::1]", "::1"] {
            assert!(hosts.allows(allowed), "{allowed}");
        }
        for rejected in ["", "evil.example", "evil.example:2379", "localhost.evil.example", "[::2]:2379"] {
            assert!(!hosts.allows(rejected), "{rejected}");
        }
        for all in [HostWhitelist::default(), HostWhitelist::new([]), HostWhitelist::new(["*".to_owned()])] {
            assert!(all.allows("evil.example"));
        }
    }
}
