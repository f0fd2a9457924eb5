//! Bounds the age of the index. A storage watch can stall or fall behind while storage responds to reads, and a deleted
//! binding would grant for as long as that lasts.

use super::Rbac;
use std::time::Duration;
use tokio::time::Instant;

/// Longest time for which an index counts as fresh. It allows for a few failed checks, such as during an election.
const MAX_AGE: Duration = Duration::from_secs(20);

impl Rbac {
    /// Waits until the index has caught up with storage, and notes the time. A failure changes nothing.
    pub async fn check_freshness(&self) {
        let begun = Instant::now();

        if self.latest().await.is_ok() {
            *self.0.complete_at.lock() = begun;
        }
    }

    /// Whether the index is known to have every write that is more than 20 seconds old.
    /// [`check_freshness`](Self::check_freshness) has to run regularly.
    pub fn is_fresh(&self) -> bool {
        self.0.complete_at.lock().elapsed() <= MAX_AGE
    }
}
