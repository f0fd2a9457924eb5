//! Durations of the stages before the handler, which kube-apiserver calls filters.
//!
//! Upstream: filterlatency.TrackCompleted

use metrics::{Histogram, histogram};
use std::sync::OnceLock;
use tokio::time::Instant;

/// Label `filter`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "they are the values of the label")]
pub enum Filter {
    Authentication,
    Audit,
    Impersonation,
    ConstrainedImpersonation,
    PriorityAndFairness,
    Authorization,
}

/// In the order of [`Filter`]. A series is created when it is first used.
static DURATIONS: [OnceLock<Histogram>; 6] = [const { OnceLock::new() }; 6];

impl Filter {
    /// Records that a request has passed this filter. Returns the time, at which the next one starts.
    pub fn passed(self, started: Instant) -> Instant {
        let new = || histogram!("apiserver_request_filter_duration_seconds", "filter" => self.text());
        let now = Instant::now();
        DURATIONS[self as usize].get_or_init(new).record(now - started);
        now
    }

    fn text(self) -> &'static str {
        match self {
            Filter::Authentication => "authentication",
            Filter::Audit => "audit",
            Filter::Impersonation => "impersonation",
            Filter::ConstrainedImpersonation => "constrainedimpersonation",
            Filter::PriorityAndFairness => "priorityandfairness",
            Filter::Authorization => "authorization",
        }
    }
}
