//! API servers as members of a cluster: endpoints of the Service `kubernetes`, identity leases, and Events
//! that expire.

mod cluster;
mod endpoints;
mod events;
mod identity;
mod pod;

use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Time limit for a condition that the cluster reaches by itself.
const LIMIT: Duration = Duration::from_secs(180);

/// Polls until `state` returns `expected`.
async fn until<T, F>(expected: T, mut state: impl FnMut() -> F)
where
    T: PartialEq + std::fmt::Debug,
    F: Future<Output = T>,
{
    let begun = Instant::now();
    loop {
        let now = state().await;
        if now == expected {
            return;
        }
        assert!(begun.elapsed() < LIMIT, "expected {expected:?}, but found {now:?}");
        sleep(Duration::from_millis(100)).await;
    }
}
