//! Prometheus metrics of a member, served on the client URLs and on `--listen-metrics-urls`; and those of an
//! archiver.

use super::health;
use crate::logging;
use crate::telemetry;
use axum::Router;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use flate2::Compression;
use flate2::write::GzEncoder;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, pending, try_join_all};
use metrics::Label;
use pintle_command::failure::{Failure, failed};
use pintle_raftstore::node::{self, Node};
use pintle_raftstore::serve::bind_port;
use pintle_socket::{Callers, Counted, OpenConnections, lookup_host};
use pintle_telemetry::ScrapeHook;
use std::io::{self, Write};
use std::net::SocketAddr;
use tokio::net::{TcpListener, TcpStream};
use tonic::service::Routes;

/// Start of the names of the metrics that describe tenants.
const TENANT_METRICS: &str = "pintle_storage_tenant_";

/// Metrics whose labels are IDs of members.
const MEMBER_METRICS: [&str; 3] =
    ["pintle_storage_corrupt", "etcd_network_known_peers", "etcd_network_active_peers"];

/// Exports the metrics of a member, until the result is dropped.
pub(crate) fn export(node: &Node) -> ScrapeHook {
    let exporter = telemetry::exporter();
    describe();

    let node = node.clone();
    exporter.before_scrape(move || {
        node.observe();
        forget_removed_members(&node);
        forget_removed_tenants(&node);
    })
}

fn forget_removed_tenants(node: &Node) {
    let rights = node.rights();
    let is_tenant = |label: &Label| rights.state().tenants.iter().any(|tenant| tenant.name == label.value());
    telemetry::exporter()
        .retain(|key| !key.name().starts_with(TENANT_METRICS) || key.labels().any(is_tenant));
}

/// Alerts count the members by these series, and a corrupt member that was replaced must end its alert.
fn forget_removed_members(node: &Node) {
    // The local list is read without waiting.
    let Some(Ok(members)) = node.members(false).now_or_never() else { return };
    let ids: Vec<String> = members.iter().map(|member| format!("{:x}", member.id)).collect();

    let is_member = |label: &Label| ids.iter().any(|id| id == label.value());
    telemetry::exporter().retain(|key| !MEMBER_METRICS.contains(&key.name()) || key.labels().all(is_member));
}

/// Gives the exporter the types and help texts of a member's metrics.
pub(crate) fn describe() {
    node::describe();
    health::describe_metrics();
}

/// Listens on one of `all` metrics URLs, which must be http://.
///
/// # Errors
/// If the scheme is another one, or the address can't be bound.
pub(super) async fn bind(url: &str, all: &[String]) -> Result<MetricsListener, Failure> {
    let failure = |error: io::Error| failed(format!("{url}: {error}"));
    let authority = address(url)?.rsplit_once(':');
    let authority =
        authority.and_then(|(host, port)| Some((host.trim_matches(['[', ']']), port.parse().ok()?)));
    let (host, port) = authority.ok_or_else(|| failed(format!("{url}: expected a host and a port")))?;

    let mut listening = Err(io::ErrorKind::AddrNotAvailable.into());
    for address in lookup_host(host, port).await.map_err(failure)? {
        listening = listening.or_else(|_: io::Error| bind_port(address, all)?.listen());
    }
    Ok(MetricsListener {
        tcp: listening.map_err(failure)?,
        callers: Callers::MembersOrProbes(OpenConnections::default()),
    })
}

/// A port for metrics and health checks without TLS.
pub(super) struct MetricsListener {
    tcp: TcpListener,
    callers: Callers,
}

impl axum::serve::Listener for MetricsListener {
    type Io = Counted<TcpStream>;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Self::Io, SocketAddr) {
        let (stream, address) = pintle_socket::accept(&self.tcp, &self.callers).await;
        (self.callers.count(stream), address)
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.tcp.local_addr()
    }
}

/// Host and port of a URL of `--listen-metrics-urls`.
///
/// # Errors
/// If its scheme is not `http`.
pub(super) fn address(url: &str) -> Result<&str, Failure> {
    let address = url.strip_prefix("http://").map(|address| address.trim_end_matches('/'));
    address.ok_or_else(|| {
        failed(format!(
            "--listen-metrics-urls: {url}: expected http://, or https:// for a member with --cert-file"
        ))
    })
}

/// Adds /metrics and the health checks to the gRPC services of a client URL. Every tenant can read these pages, so
/// they leave out the metrics of tenants.
pub(super) fn beside(services: Routes, node: Node) -> Routes {
    let page = get(|headers| metrics(headers, |name| !name.starts_with(TENANT_METRICS)));
    health::add(services, health::router(node).route("/metrics", page))
}

/// The pages of a metrics URL with TLS.
pub(super) fn secure_pages(node: Node) -> Routes {
    health::add(Routes::default(), routes(node))
}

/// Serves metrics and health checks.
///
/// # Errors
/// Error of the listener.
pub(super) async fn serve(listener: MetricsListener, node: Node) -> Result<(), Failure> {
    axum::serve(listener, routes(node)).await.map_err(failed)
}

/// Starts the log and the metrics of `pintle ctl archive run`. The future serves the metrics, until that fails.
pub(crate) fn start_for_archiver(urls: Vec<String>) -> BoxFuture<'static, Failure> {
    logging::start_at(false, tracing::Level::INFO, None);
    telemetry::exporter();

    Box::pin(async move {
        let _certificates = telemetry::watch_certificates();
        match try_join_all(urls.iter().map(|url| serve_only_metrics(url, &urls))).await {
            Ok(_) => pending().await,
            Err(failure) => failure,
        }
    })
}

async fn serve_only_metrics(url: &str, all: &[String]) -> Result<(), Failure> {
    let listener = bind(url, all).await?;
    axum::serve(listener, Router::new().route("/metrics", get(|headers| metrics(headers, |_| true))))
        .await
        .map_err(failed)
}

fn routes(node: Node) -> Router {
    Router::new().route("/metrics", get(|headers| metrics(headers, |_| true))).merge(health::router(node))
}

async fn metrics(headers: HeaderMap, is_selected: fn(&str) -> bool) -> Response {
    // Some gauges are measured on the disk.
    let rendering = tokio::task::spawn_blocking(move || page(&headers, is_selected));
    match rendering.await.map_err(io::Error::other).flatten() {
        Ok(page) => page,
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()).into_response(),
    }
}

/// Renders the selected metrics, compressed if the request accepts that. Blocks.
fn page(request: &HeaderMap, is_selected: fn(&str) -> bool) -> io::Result<Response> {
    let text = telemetry::exporter().render(is_selected);
    let headers = [
        (header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8"),
        (header::VARY, "Accept-Encoding"),
    ];

    let accepted = request.get(header::ACCEPT_ENCODING).and_then(|value| value.to_str().ok());
    if !accepted.is_some_and(|accepted| accepted.split(',').any(|coding| coding.trim() == "gzip")) {
        return Ok((headers, text).into_response());
    }

    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(text.as_bytes())?;
    Ok((headers, [(header::CONTENT_ENCODING, "gzip")], encoder.finish()?).into_response())
}
