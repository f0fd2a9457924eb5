//! Timers of the periodic tasks. They all count from the start of the member, so that an idle member wakes up once for
//! all of them.

use super::Inner;
use std::time::Duration;
use tokio::time::{Instant, sleep_until, timeout_at};

impl Inner {
    /// Waits for the next multiple of `period`.
    pub(super) async fn next_tick(&self, period: Duration) {
        sleep_until(self.next_multiple(period)).await;
    }

    /// Waits as [`next_tick`](Self::next_tick) does for `busy` if an entry after `applied` has arrived. Otherwise it
    /// waits for such an entry, but at most for the next multiple of `idle`.
    pub(super) async fn next_tick_or_entry(&self, applied: u64, busy: Duration, idle: Duration) {
        let earliest = self.next_multiple(busy);

        if self.consensus.progress().last <= applied {
            // The caller checks its state again in any case, so the result does not matter.
            let _ = timeout_at(self.next_multiple(idle), self.consensus.wait_applied(applied + 1)).await;
        }
        sleep_until(earliest).await;
    }

    /// Time of the next multiple of `period`.
    pub(super) fn next_multiple(&self, period: Duration) -> Instant {
        pintle_retry::multiple_after(self.started, Instant::now(), period)
    }
}
