//! Log of slow requests, with their clients and the times of their stages.

use super::Stages;
use crate::{MeasuredRequest, Received};
use http::StatusCode;
use http::header::USER_AGENT;
use parking_lot::Mutex;
use pintle_flowcontrol::{RequestUsage, Wait};
use pintle_identity::User;
use pintle_storage::trace::shorten;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// Time from which a request is logged, as in kube-apiserver.
const SLOW: Duration = Duration::from_millis(500);
/// Maximum number of lines in each [`PERIOD`]. When storage is slow, all requests are.
const LINES_MAX: u32 = 10;
const PERIOD: Duration = Duration::from_secs(1);

static LIMIT: Mutex<Option<Limit>> = Mutex::new(None);

/// Rate limit of the log, shared by all servers of the process.
#[derive(Debug)]
struct Limit {
    period_start: Instant,
    lines: u32,
    /// Requests that were not logged since the last line.
    omitted: u64,
}

impl Limit {
    /// Counts a line. Returns the number of lines omitted before it, or `None` if this one is omitted, too.
    fn take(&mut self, now: Instant) -> Option<u64> {
        if now.duration_since(self.period_start) >= PERIOD {
            self.period_start = now;
            self.lines = 0;
        }

        if self.lines == LINES_MAX {
            self.omitted += 1;
            return None;
        }
        self.lines += 1;
        Some(std::mem::take(&mut self.omitted))
    }
}

/// Logs a request if it is slow: when its response begins, or when it is dropped because its client has given
/// up.
///
/// Upstream: trace.Trace.LogIfLong
#[derive(Debug)]
pub(super) struct SlowRequestLog {
    head: Arc<http::request::Parts>,
    audit_id: String,
    address: SocketAddr,
    measured: Arc<MeasuredRequest>,
    usage: Arc<RequestUsage>,
    stages: Arc<Stages>,
    /// Set for a request that is not long-running, until it has a response.
    is_pending: AtomicBool,
}

impl SlowRequestLog {
    pub(super) fn new(received: &Received) -> SlowRequestLog {
        SlowRequestLog {
            head: Arc::clone(&received.head),
            audit_id: shorten(&received.audit_id).to_owned(),
            address: received.client.address,
            measured: Arc::clone(&received.measured),
            usage: Arc::clone(&received.usage),
            stages: Arc::clone(&received.stages),
            is_pending: AtomicBool::new(received.deadline.is_some()),
        }
    }

    pub(super) fn authenticated(&self, user: &User) {
        self.measured.user.get_or_init(|| shorten(&user.name).to_owned());
    }

    pub(super) fn responded(&self, status: StatusCode) {
        self.finish(Some(status));
    }

    fn finish(&self, status: Option<StatusCode>) {
        if !self.is_pending.swap(false, Ordering::Relaxed) {
            return;
        }

        let now = Instant::now();
        let time = now.duration_since(self.measured.arrived);
        if time < SLOW {
            return;
        }

        let first = Limit { period_start: now, lines: 0, omitted: 0 };
        let taken = LIMIT.lock().get_or_insert(first).take(now);
        if let Some(omitted) = taken {
            self.log(status, time, omitted);
        }
    }

    fn log(&self, status: Option<StatusCode>, time: Duration, omitted: u64) {
        let agent = self.head.headers.get(USER_AGENT).map(|agent| String::from_utf8_lossy(agent.as_bytes()));
        let slowest_webhook = self.usage.slowest_webhook.name();

        tracing::info!(
            audit_id = self.audit_id.as_str(),
            method = %self.head.method,
            path = shorten(self.head.uri.path()),
            status = status.map(|status| status.as_u16()),
            milliseconds = milliseconds(time),
            user = self.measured.user.get().map(String::as_str),
            user_agent = agent.as_deref().map(shorten),
            address = %self.address,
            slowest_stage = slowest_stage(&self.stages, time),
            slowest_webhook = slowest_webhook.as_deref(),
            queue_milliseconds = milliseconds(self.usage.waited(Wait::Queue)),
            webhook_milliseconds = milliseconds(self.usage.waited(Wait::Webhook)),
            stages = %self.stages,
            omitted_slow_requests = omitted,
            "slow request"
        );
    }
}

impl Drop for SlowRequestLog {
    fn drop(&mut self) {
        self.finish(None);
    }
}

/// Name of the stage that took longest, or `other` if more of the request's time was outside of all stages.
fn slowest_stage(stages: &Stages, request_time: Duration) -> &'static str {
    let times = stages.times();
    let in_stages: Duration = times.iter().map(|(_, _, time)| *time).sum();
    let outside = request_time.saturating_sub(in_stages);

    match times.into_iter().max_by_key(|(_, _, time)| *time) {
        Some((name, _, time)) if time >= outside => name,
        _ => "other",
    }
}

fn milliseconds(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn lines_are_limited_and_omitted_ones_counted() {
        let now = Instant::now();
        let mut limit = Limit { period_start: now, lines: 0, omitted: 0 };

        assert!((0..LINES_MAX).all(|_| limit.take(now) == Some(0)));
        assert_eq!((limit.take(now), limit.take(now)), (None, None));
        assert_eq!(limit.take(now + PERIOD), Some(2));
        assert_eq!(limit.take(now + PERIOD), Some(0));
    }

    #[tokio::test(start_paused = true)]
    async fn no_stage_is_blamed_for_time_outside_of_stages() {
        let stages = Stages::default();
        stages.run("authentication", tokio::time::advance(Duration::from_millis(1))).await;
        stages.run("storage", tokio::time::advance(Duration::from_millis(400))).await;

        assert_eq!(slowest_stage(&stages, Duration::from_millis(600)), "storage");
        assert_eq!(slowest_stage(&stages, Duration::from_millis(2400)), "other");
    }
}
