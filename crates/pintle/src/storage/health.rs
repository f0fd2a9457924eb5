//! Health checks of a member over HTTP, with the paths, checks and texts of etcd 3.6: `/health`, `/livez`, `/readyz`
//! and `/version`.
//!
//! A restart repairs neither a full disk nor a lost majority, so `/livez` checks only whether this member can read.

use axum::Router;
use axum::extract::{RawQuery, State};
use axum::http::header::{ALLOW, CONTENT_TYPE, X_CONTENT_TYPE_OPTIONS};
use axum::http::{Method, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use metrics::{Counter, Gauge, counter, describe_counter, describe_gauge, gauge};
use pintle_raftstore::node::{AlarmKind, ETCD_VERSION, Node, NodeError};
use pintle_wire::etcdserverpb::RangeRequest;
use serde::Serialize;
use std::fmt::Write;
use std::sync::Arc;
use std::time::Duration;
use tonic::service::Routes;

/// Timeout of the read in `/health`.
const HEALTH_TIMEOUT: Duration = Duration::from_secs(5);
const TEXT: &str = "text/plain; charset=utf-8";

/// A check of `/livez` or `/readyz`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Check {
    /// There is no CORRUPT alarm.
    DataCorruption,
    /// This member can read its own state.
    SerializableRead,
    /// A majority confirms a read, the disk is not stalled, and the member is in Raft.
    LinearizableRead,
    /// This member votes.
    NonLearner,
}

const LIVEZ: [Check; 1] = [Check::SerializableRead];
const READYZ: [Check; 4] =
    [Check::DataCorruption, Check::SerializableRead, Check::LinearizableRead, Check::NonLearner];

/// Name and sorted label names of each metric that has labels, for the reference.
#[cfg(test)]
pub(crate) const METRIC_LABELS: &[(&str, &[&str])] = &[
    ("etcd_server_healthcheck", &["name", "type"]),
    ("etcd_server_healthchecks_total", &["name", "status", "type"]),
];

/// Gives the exporter the help texts of the metrics that count results.
pub(super) fn describe_metrics() {
    describe_counter!("etcd_server_health_success", "Requests for /health that succeeded.");
    describe_counter!("etcd_server_health_failures", "Requests for /health that failed.");
    describe_gauge!(
        "etcd_server_healthcheck",
        "Whether the last run of a check of /livez or /readyz succeeded."
    );
    describe_counter!("etcd_server_healthchecks_total", "Runs of a check of /livez or /readyz, by result.");
}

/// Adds the health checks of `node` to the gRPC services of a client URL.
pub(crate) fn beside(services: Routes, node: Node) -> Routes {
    add(services, router(node))
}

/// Adds HTTP routes to gRPC services.
pub(super) fn add(mut services: Routes, pages: Router) -> Routes {
    let router = std::mem::take(services.axum_router_mut());
    *services.axum_router_mut() = router.merge(pages);
    services
}

pub(super) fn router(node: Node) -> Router {
    let succeeded = counter!("etcd_server_health_success");
    let failed = counter!("etcd_server_health_failures");
    let health = Arc::new(Health { node: node.clone(), succeeded, failed });
    Router::new()
        .route("/health", any(Health::respond).with_state(health))
        .route("/version", any(version))
        .merge(checks("livez", &LIVEZ, &node))
        .merge(checks("readyz", &READYZ, &node))
}

/// Returns the pages `/path` for all checks, and `/path/NAME` for each.
fn checks(path: &'static str, checks: &[Check], node: &Node) -> Router {
    let all: Vec<RecordedCheck> = checks.iter().map(|check| RecordedCheck::new(path, *check)).collect();
    let single = all.iter().map(|check| (format!("/{path}/{}", check.check.name()), vec![check.clone()]));
    let pages = single.chain([(format!("/{path}"), all.clone())]);
    pages.fold(Router::new(), |router, (path, checks)| {
        let page = Arc::new(CheckPage { node: node.clone(), checks });
        router.route(&path, any(CheckPage::respond).with_state(page))
    })
}

impl Check {
    fn name(self) -> &'static str {
        match self {
            Check::DataCorruption => "data_corruption",
            Check::SerializableRead => "serializable_read",
            Check::LinearizableRead => "linearizable_read",
            Check::NonLearner => "non_learner",
        }
    }

    /// # Errors
    /// The reason why the check fails.
    async fn run(self, node: &Node) -> Result<(), String> {
        match self {
            Check::DataCorruption if node.alarms().iter().any(|alarm| alarm.kind == AlarmKind::Corrupt) => {
                Err("alarm activated: CORRUPT".to_owned())
            }
            Check::NonLearner if !node.is_voter() => Err("not supported for learner".to_owned()),
            Check::DataCorruption | Check::NonLearner => Ok(()),
            Check::SerializableRead => read(node, true).await.map_err(|error| error.to_string()),
            Check::LinearizableRead => match impairment(node) {
                Some(impairment) => Err(impairment),
                None => read(node, false).await.map_err(|error| error.to_string()),
            },
        }
    }
}

/// Why this member can't do its part in the cluster. No other member should be stopped meanwhile.
fn impairment(node: &Node) -> Option<String> {
    node.recovery_status().or_else(|| node.disk_stall().map(|stall| stall.to_string()))
}

async fn read(node: &Node, serializable: bool) -> Result<(), NodeError> {
    node.range(&probe(serializable)).await.map(drop)
}

/// Request for a single key. A range would count all its keys, whatever its limit.
fn probe(serializable: bool) -> RangeRequest {
    RangeRequest { key: vec![0].into(), keys_only: true, serializable, ..RangeRequest::default() }
}

/// A check with the metrics of its results.
#[derive(Clone, Debug)]
struct RecordedCheck {
    check: Check,
    /// 1 if the last run succeeded, otherwise 0.
    last: Gauge,
    succeeded: Counter,
    failed: Counter,
}

impl RecordedCheck {
    fn new(kind: &'static str, check: Check) -> RecordedCheck {
        let kind = ("type", kind);
        let name = ("name", check.name());
        RecordedCheck {
            check,
            last: gauge!("etcd_server_healthcheck", &[kind, name]),
            succeeded: counter!("etcd_server_healthchecks_total", &[kind, name, ("status", "success")]),
            failed: counter!("etcd_server_healthchecks_total", &[kind, name, ("status", "error")]),
        }
    }

    async fn run(&self, node: &Node) -> Result<(), String> {
        let outcome = self.check.run(node).await;
        self.last.set(f64::from(u8::from(outcome.is_ok())));
        let counter = if outcome.is_ok() { &self.succeeded } else { &self.failed };
        counter.increment(1);
        outcome
    }
}

/// A page that succeeds if all its checks do.
struct CheckPage {
    node: Node,
    checks: Vec<RecordedCheck>,
}

impl CheckPage {
    async fn respond(
        State(page): State<Arc<CheckPage>>,
        method: Method,
        RawQuery(query): RawQuery,
    ) -> Response {
        if method != Method::GET {
            return method_not_allowed();
        }

        let query = query.unwrap_or_default();
        let mut text = String::new();
        let mut is_healthy = true;
        // The page of a single check ignores `exclude`.
        let is_included = |check: &&RecordedCheck| page.checks.len() == 1 || !excludes(&query, check.check);
        for check in page.checks.iter().filter(is_included) {
            let name = check.check.name();
            let written = match check.run(&page.node).await {
                Ok(()) => writeln!(text, "[+]{name} ok"),
                Err(reason) => {
                    is_healthy = false;
                    writeln!(text, "[-]{name} failed: {reason}")
                }
            };
            written.expect("a string can be written");
        }

        if !is_healthy {
            tracing::debug!(checks = text, "health check failed");
            return plain(StatusCode::SERVICE_UNAVAILABLE, text + "\n");
        }

        let is_verbose = parameters(&query).any(|(name, _)| name == "verbose");
        plain(StatusCode::OK, if is_verbose { text + "ok\n" } else { "ok\n".to_owned() })
    }
}

/// Whether a query excludes a check. The first release had alarms in place of checks.
fn excludes(query: &str, check: Check) -> bool {
    let is_excluded = |name: &str| parameters(query).any(|parameter| parameter == ("exclude", name));
    is_excluded(check.name()) || (check == Check::DataCorruption && is_excluded("CORRUPT"))
}

/// Names and values of a query.
fn parameters(query: &str) -> impl Iterator<Item = (&str, &str)> {
    query.split('&').map(|parameter| parameter.split_once('=').unwrap_or((parameter, "")))
}

/// State of `/health`, the only check that etcd had before 3.6.
struct Health {
    node: Node,
    succeeded: Counter,
    failed: Counter,
}

/// Upstream: etcdhttp.Health
#[derive(Serialize)]
struct HealthBody {
    /// `true` or `false`, as a string.
    health: String,
    reason: String,
}

impl Health {
    async fn respond(
        State(health): State<Arc<Health>>,
        method: Method,
        RawQuery(query): RawQuery,
    ) -> Response {
        if method != Method::GET {
            return method_not_allowed();
        }

        let reason = health.failure(&query.unwrap_or_default()).await;
        let (code, counter) = match reason {
            None => (StatusCode::OK, &health.succeeded),
            Some(_) => (StatusCode::SERVICE_UNAVAILABLE, &health.failed),
        };
        counter.increment(1);

        let body = HealthBody { health: reason.is_none().to_string(), reason: reason.unwrap_or_default() };
        let text = serde_json::to_string(&body).expect("strings can be encoded");
        (code, [(CONTENT_TYPE, "application/json")], text).into_response()
    }

    /// Checks alarms except those in `exclude=`, the leader and a read. With `serializable=true`, the member needs no
    /// leader.
    async fn failure(&self, query: &str) -> Option<String> {
        let is_excluded = |name| parameters(query).any(|parameter| parameter == ("exclude", name));
        let mut alarms = self.node.alarms().into_iter().map(|alarm| match alarm.kind {
            AlarmKind::NoSpace => "NOSPACE",
            AlarmKind::Corrupt => "CORRUPT",
        });
        if let Some(alarm) = alarms.find(|alarm| !is_excluded(alarm)) {
            return Some(format!("ALARM {alarm}"));
        }

        let is_serializable = parameters(query).any(|parameter| parameter == ("serializable", "true"));
        if !is_serializable && let Some(impairment) = impairment(&self.node) {
            return Some(impairment);
        }
        if !is_serializable && !self.node.has_leader() {
            return Some("RAFT NO LEADER".to_owned());
        }

        match tokio::time::timeout(HEALTH_TIMEOUT, read(&self.node, is_serializable)).await {
            Ok(Ok(())) => None,
            Ok(Err(error)) => Some(format!("RANGE ERROR:{error}")),
            Err(_) => Some("RANGE ERROR:context deadline exceeded".to_owned()),
        }
    }
}

async fn version(method: Method) -> Response {
    if method != Method::GET {
        return method_not_allowed();
    }

    // The keys are in etcd's order, which `json!` would not keep.
    let text = r#"{"etcdserver":"VERSION","etcdcluster":"3.6.0","storage":"3.6.0"}"#
        .replace("VERSION", ETCD_VERSION);
    ([(CONTENT_TYPE, "application/json")], text).into_response()
}

fn method_not_allowed() -> Response {
    let mut response = plain(StatusCode::METHOD_NOT_ALLOWED, "Method Not Allowed\n".to_owned());
    response.headers_mut().insert(ALLOW, "GET".parse().expect("it is a valid header value"));
    response
}

fn plain(code: StatusCode, text: String) -> Response {
    (code, [(CONTENT_TYPE, TEXT), (X_CONTENT_TYPE_OPTIONS, "nosniff")], text).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_probe_reads_no_range() {
        assert!(probe(true).range_end.is_empty() && probe(false).range_end.is_empty());
    }
}
