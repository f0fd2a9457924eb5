//! Bounds the age of the index. A storage watch can stall or fall behind while storage responds to reads, and
//! a deleted binding would grant for as long as that lasts.

use super::{CATCH_UP_TIMEOUT, Rbac};
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// Longest time for which an index counts as fresh. It allows for a few failed checks, such as during an
/// election.
const MAX_AGE: Duration = Duration::from_secs(20);
/// Number of times that a check waits for the watch cache, for a few seconds each.
const WAITS: usize = 5;

impl Rbac {
    /// Waits until the index has caught up with storage, and notes the time. A failure changes nothing.
    pub async fn check_freshness(&self) {
        let begun = Instant::now();
        let view = self.0.resources[0].view();
        let Ok(Ok(revision)) = timeout(CATCH_UP_TIMEOUT, view.current_revision()).await else { return };

        // The watch cache comes first. Informers that wait for it in vain build the index again, on a server
        // that is overloaded already.
        for _ in 0..WAITS {
            if view.wait_for_revision(revision).await.is_err() {
                continue;
            }
            if self.reach(revision).await.is_ok() {
                *self.0.complete_at.lock() = begun;
            }
            return;
        }
    }

    /// Whether the index is known to have every write that is more than 20 seconds old.
    /// [`check_freshness`](Self::check_freshness) has to run regularly.
    pub fn is_fresh(&self) -> bool {
        self.0.complete_at.lock().elapsed() <= MAX_AGE
    }
}
