//! `/metrics` and `/metrics/slis` in Prometheus' text format.
//!
//! As on kube-apiserver, the second path has the results of health checks, and DELETE sets all counters to 0.
//! Other formats are not served: clients that prefer OpenMetrics get the text format, too.

use crate::server::Server;
use http::Method;
use pintle_auth::Authorized;
use pintle_meta::Status;
use pintle_transport::{Response, response};
use std::sync::Arc;

const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8; escaping=underscores";
/// Prefix of the metrics at `/metrics/slis`, which are not at `/metrics`.
const HEALTH_CHECKS: &str = "kubernetes_healthcheck";

pub(super) const SLIS_PATH: &str = "/metrics/slis";

/// Responds to both paths.
pub(super) async fn respond(server: Arc<Server>, request: Authorized) -> Result<Response, Status> {
    if request.received.head.method == Method::DELETE {
        server.monitoring.exporter.reset();
        return Ok(response::text(200, "metrics reset\n"));
    }

    let is_health = request.received.info.path == SLIS_PATH;
    let _one_at_a_time = server.monitoring.scraping.lock().await;
    let text = server.monitoring.exporter.render(|name| name.starts_with(HEALTH_CHECKS) == is_health);
    Ok(response::bytes(200, CONTENT_TYPE, text))
}
