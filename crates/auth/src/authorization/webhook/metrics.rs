//! Metrics of the match conditions of authorization webhooks.
//!
//! Upstream: cel.matcherMetrics

use metrics::{counter, histogram};
use std::time::Duration;

/// Records that the conditions of a webhook were evaluated for a request.
pub(super) fn record_match_conditions(
    webhook: &str,
    duration: Duration,
    is_excluded: bool,
    has_failed: bool,
) {
    let labels = [("type", "Webhook".to_owned()), ("name", webhook.to_owned())];
    histogram!("apiserver_authorization_match_condition_evaluation_seconds", &labels).record(duration);

    if is_excluded {
        counter!("apiserver_authorization_match_condition_exclusions_total", &labels).increment(1);
    }
    if has_failed {
        counter!("apiserver_authorization_match_condition_evaluation_errors_total", &labels).increment(1);
    }
}
