//! What the metrics and log lines of a request need to know of it.

use super::EndpointMetrics;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use tokio::time::Instant;

/// Arrival of a request, and the metrics that count it. The request's stages and its response share this.
#[derive(Debug)]
pub struct MeasuredRequest {
    /// When it arrived.
    pub arrived: Instant,
    /// Set by routing. Requests that are rejected before, or that no endpoint serves, are not counted.
    pub endpoint: OnceLock<Arc<EndpointMetrics>>,
    /// Name of the user who sent it. Set by authentication.
    pub user: OnceLock<String>,
    /// Whether it has its line in the log of requests.
    pub is_logged: AtomicBool,
}

impl MeasuredRequest {
    /// A request that arrives now.
    pub fn new() -> MeasuredRequest {
        MeasuredRequest {
            arrived: Instant::now(),
            endpoint: OnceLock::new(),
            user: OnceLock::new(),
            is_logged: AtomicBool::new(false),
        }
    }
}

impl Default for MeasuredRequest {
    fn default() -> MeasuredRequest {
        MeasuredRequest::new()
    }
}
