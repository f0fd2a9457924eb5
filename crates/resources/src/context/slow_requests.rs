//! Log of slow requests, with the times of their stages.

use super::Stages;
use http::StatusCode;
use parking_lot::Mutex;
use pintle_storage::trace::shorten;
use std::time::Duration;
use tokio::time::Instant;

/// Time from which a request is logged, as in kube-apiserver.
const SLOW: Duration = Duration::from_millis(500);
/// Maximum number of lines in each [`PERIOD`]. When storage is slow, all requests are.
const LINES_MAX: u32 = 10;
const PERIOD: Duration = Duration::from_secs(1);

static LIMIT: Mutex<Option<Limit>> = Mutex::new(None);

/// Limit of lines in the current period.
#[derive(Debug)]
struct Limit {
    period: Instant,
    lines: u32,
    /// Requests that were not logged since the last line.
    omitted: u64,
}

impl Limit {
    /// Counts a line. Returns the number of lines omitted before it, or `None` if this one is omitted, too.
    fn take(&mut self, now: Instant) -> Option<u64> {
        if now.duration_since(self.period) >= PERIOD {
            (self.period, self.lines) = (now, 0);
        }
        if self.lines == LINES_MAX {
            self.omitted += 1;
            return None;
        }
        self.lines += 1;
        Some(std::mem::take(&mut self.omitted))
    }
}

/// Logs a request whose response took `time`, if that is slow.
///
/// Upstream: trace.Trace.LogIfLong
pub(super) fn log(
    head: &http::request::Parts,
    audit_id: &str,
    status: StatusCode,
    time: Duration,
    stages: &Stages,
) {
    if time < SLOW {
        return;
    }
    let now = Instant::now();
    let taken = LIMIT.lock().get_or_insert(Limit { period: now, lines: 0, omitted: 0 }).take(now);
    if let Some(omitted) = taken {
        tracing::info!(
            audit_id = shorten(audit_id),
            method = %head.method,
            path = shorten(head.uri.path()),
            status = status.as_u16(),
            milliseconds = u64::try_from(time.as_millis()).unwrap_or(u64::MAX),
            %stages,
            omitted_slow_requests = omitted,
            "slow request"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn lines_are_limited_and_omitted_ones_counted() {
        let now = Instant::now();
        let mut limit = Limit { period: now, lines: 0, omitted: 0 };
        assert!((0..LINES_MAX).all(|_| limit.take(now) == Some(0)));
        assert_eq!((limit.take(now), limit.take(now)), (None, None));
        assert_eq!(limit.take(now + PERIOD), Some(2));
        assert_eq!(limit.take(now + PERIOD), Some(0));
    }
}
