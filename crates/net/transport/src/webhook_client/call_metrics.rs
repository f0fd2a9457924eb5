//! Metrics of the calls of one webhook client. Their series last as long as a client for the host has a handle.
//!
//! Upstream: rest.Request.request, which records all requests of a client

use super::WebhookError;
use bytes::Bytes;
use http::{StatusCode, Uri};
use metrics::{Counter, Histogram, counter, histogram};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::time::Duration;

/// Handles, each from its first use.
#[derive(Debug)]
pub(super) struct CallMetrics {
    host: String,
    /// By the code of the response; `None` if there was none.
    totals: Mutex<BTreeMap<Option<StatusCode>, Counter>>,
    durations: OnceLock<Histogram>,
}

impl CallMetrics {
    pub(super) fn new(url: &Uri) -> CallMetrics {
        let host = url.authority().map(ToString::to_string).unwrap_or_default();
        CallMetrics { host, totals: Mutex::default(), durations: OnceLock::new() }
    }

    /// `result` is `None` if the call was cancelled.
    pub(super) fn record(&self, result: Option<&Result<Bytes, WebhookError>>, duration: Duration) {
        let code = result.and_then(|result| match result {
            Ok(_) | Err(WebhookError::Invalid(_) | WebhookError::TooLarge { .. }) => Some(StatusCode::OK),
            Err(WebhookError::Rejected { code, .. }) => Some(*code),
            Err(WebhookError::Unreachable { .. } | WebhookError::TimedOut { .. }) => None,
        });

        self.totals.lock().entry(code).or_insert_with(|| self.new_total(code)).increment(1);
        self.durations.get_or_init(|| self.new_durations()).record(duration);
    }

    fn new_total(&self, code: Option<StatusCode>) -> Counter {
        let code = code.as_ref().map_or("<error>", StatusCode::as_str).to_owned();
        counter!("rest_client_requests_total", "code" => code, "method" => "POST", "host" => self.host.clone())
    }

    fn new_durations(&self) -> Histogram {
        histogram!("rest_client_request_duration_seconds", "verb" => "POST", "host" => self.host.clone())
    }
}
