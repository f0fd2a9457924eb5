//! Metric of requests by audit level.
//!
//! Upstream: audit.ObservePolicyLevel

use super::policy::Level;
use metrics::{Counter, counter};
use std::sync::LazyLock;

/// In the order of [`Level`].
static TOTALS: LazyLock<[Counter; 4]> = LazyLock::new(|| {
    let names = ["None", "Metadata", "Request", "RequestResponse"];
    names.map(|level| counter!("apiserver_audit_level_total", "level" => level))
});

/// Counts a request whose events have this level.
pub(super) fn count_level(level: Level) {
    TOTALS[level as usize].increment(1);
}
