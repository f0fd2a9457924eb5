//! Latency on a fixed schedule, without coordinated omission.
//!
//! A client waits for each response, so a stall of the server delays its next requests. That delay is part of their
//! latency. So is a stall of this program. Only the steps of its timer are not.

use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// The most that a timer with steps of a millisecond is late on a machine that has time for it.
const TIMER_DELAY_MAX: Duration = Duration::from_millis(2);

/// Timer of a client that sends one request after the other.
#[derive(Debug, Default)]
pub(crate) struct Pace {
    /// How much earlier an exact timer would have sent the last request.
    timer_delay: Duration,
}

impl Pace {
    /// Waits until the next request is `due`, and returns the time from which its latency counts. Call it right after
    /// the last response.
    pub(crate) async fn wait(&mut self, due: Instant) -> Instant {
        let exact = due.max(Instant::now() - self.timer_delay);
        sleep_until(due).await;

        self.timer_delay = exact.elapsed().min(TIMER_DELAY_MAX);
        due + self.timer_delay
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::advance;

    #[tokio::test(start_paused = true)]
    async fn latency_includes_a_stall_but_not_the_delay_of_the_timer() {
        // Between two steps of the timer.
        let mut due = Instant::now() + Duration::from_micros(300);
        let mut pace = Pace::default();

        for (response_time, latency) in [(1, 1), (35, 35), (1, 26), (1, 17), (1, 8), (1, 1)] {
            let start = pace.wait(due).await;
            advance(Duration::from_millis(response_time)).await;

            assert_eq!(start.elapsed(), Duration::from_millis(latency));
            due += Duration::from_millis(10);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn latency_includes_a_stall_of_the_client() {
        let mut pace = Pace::default();
        let due = Instant::now() + Duration::from_millis(10);
        let (start, ()) = tokio::join!(biased; pace.wait(due), advance(Duration::from_secs(2)));

        assert!(start.elapsed() > Duration::from_millis(1980), "{:?}", start.elapsed());
    }
}
