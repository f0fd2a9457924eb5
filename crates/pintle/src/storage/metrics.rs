//! Prometheus metrics of a member, served on the client URLs and on `--listen-metrics-urls`; and those of an
//! archiver.

use super::health;
use crate::logging;
use crate::telemetry;
use axum::Router;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, pending, try_join_all};
use metrics::Label;
use pintle_command::failure::{Failure, failed};
use pintle_raftstore::node::{self, Node};
use pintle_telemetry::ScrapeHook;
use tokio::net::TcpListener;
use tonic::service::Routes;

/// Exports the metrics of a member, until the result is dropped.
pub(crate) fn export(node: &Node) -> ScrapeHook {
    let exporter = telemetry::exporter();
    describe();

    let node = node.clone();
    exporter.before_scrape(move || {
        node.observe();
        forget_removed_members(&node);
    })
}

/// Alerts count the members by these series, and a corrupt member that was replaced must end its alert.
fn forget_removed_members(node: &Node) {
    // The local list is read without waiting.
    let Some(Ok(members)) = node.members(false).now_or_never() else { return };
    let ids: Vec<String> = members.iter().map(|member| format!("{:x}", member.id)).collect();

    let is_member = |label: &Label| ids.iter().any(|id| id == label.value());
    telemetry::exporter().retain(|key| key.name() != "pintle_storage_corrupt" || key.labels().any(is_member));
}

/// Gives the exporter the types and help texts of a member's metrics.
pub(crate) fn describe() {
    node::describe();
    health::describe_metrics();
}

/// Listens on a metrics URL, which must be http://.
///
/// # Errors
/// If the scheme is another one, or the address can't be bound.
pub(super) async fn bind(url: &str) -> Result<TcpListener, Failure> {
    TcpListener::bind(address(url)?).await.map_err(|error| failed(format!("{url}: {error}")))
}

/// Host and port of a URL of `--listen-metrics-urls`.
///
/// # Errors
/// If its scheme is not `http`.
pub(super) fn address(url: &str) -> Result<&str, Failure> {
    let address = url.strip_prefix("http://").map(|address| address.trim_end_matches('/'));
    address.ok_or_else(|| failed(format!("--listen-metrics-urls: {url}: only http:// is served")))
}

/// Adds /metrics and the health checks to the gRPC services of a client URL.
pub(super) fn beside(services: Routes, node: Node) -> Routes {
    health::add(services, routes(node))
}

/// Serves metrics and health checks.
///
/// # Errors
/// Error of the listener.
pub(super) async fn serve(listener: TcpListener, node: Node) -> Result<(), Failure> {
    axum::serve(listener, routes(node)).await.map_err(failed)
}

/// Starts the log and the metrics of `pintle ctl archive run`. The future serves the metrics, until that fails.
pub(crate) fn start_for_archiver(urls: Vec<String>) -> BoxFuture<'static, Failure> {
    logging::start_at(false, tracing::Level::INFO, None);
    telemetry::exporter();

    Box::pin(async move {
        match try_join_all(urls.into_iter().map(serve_only_metrics)).await {
            Ok(_) => pending().await,
            Err(failure) => failure,
        }
    })
}

async fn serve_only_metrics(url: String) -> Result<(), Failure> {
    let listener = bind(&url).await?;
    axum::serve(listener, Router::new().route("/metrics", get(metrics))).await.map_err(failed)
}

fn routes(node: Node) -> Router {
    Router::new().route("/metrics", get(metrics)).merge(health::router(node))
}

async fn metrics() -> Response {
    // Some gauges are measured on the disk.
    let rendering = tokio::task::spawn_blocking(|| telemetry::exporter().render(|_| true));
    let text = match rendering.await {
        Ok(text) => text,
        Err(error) => return (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()).into_response(),
    };
    ([(header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], text).into_response()
}
