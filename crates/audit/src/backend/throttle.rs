//! Rate limit of batches.

use pintle_config::AuditThrottle;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Token bucket.
///
/// Upstream: flowcontrol.NewTokenBucketRateLimiter
#[derive(Debug)]
pub(super) struct Throttle {
    limit: AuditThrottle,
    tokens: f64,
    counted: Instant,
}

impl Throttle {
    pub(super) fn new(limit: AuditThrottle) -> Throttle {
        Throttle { limit, tokens: f64::from(limit.burst), counted: Instant::now() }
    }

    /// Waits until the next batch may be sent.
    pub(super) async fn wait(&mut self) {
        self.refill();
        if self.tokens < 1.0 {
            sleep(Duration::from_secs_f64((1.0 - self.tokens) / self.limit.qps)).await;
            self.refill();
        }

        self.tokens = (self.tokens - 1.0).max(0.0);
    }

    fn refill(&mut self) {
        let now = Instant::now();
        let added = now.duration_since(self.counted).as_secs_f64() * self.limit.qps;
        self.tokens = (self.tokens + added).min(f64::from(self.limit.burst));
        self.counted = now;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn rate_is_limited_after_a_burst() {
        let mut throttle = Throttle::new(AuditThrottle { qps: 10.0, burst: 3 });
        let begun = Instant::now();

        for _ in 0..3 {
            throttle.wait().await;
        }
        assert_eq!(begun.elapsed(), Duration::ZERO);

        for _ in 0..10 {
            throttle.wait().await;
        }
        assert!((950..1050).contains(&begun.elapsed().as_millis()), "{:?}", begun.elapsed());
    }
}
