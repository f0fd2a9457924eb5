//! Results of health checks, which `/metrics/slis` shows.
//!
//! Upstream: slis.ObserveHealthcheck

use metrics::{counter, gauge};

/// Records the run of a check. `path` is `healthz`, `livez` or `readyz`.
pub(crate) fn record_health_check(name: &str, path: &'static str, passed: bool) {
    let status = if passed { "success" } else { "error" };
    let value = if passed { 1 } else { 0 };

    gauge!("kubernetes_healthcheck", "name" => name.to_owned(), "type" => path).set(value);
    counter!("kubernetes_healthchecks_total", "name" => name.to_owned(), "type" => path, "status" => status)
        .increment(1);
}
