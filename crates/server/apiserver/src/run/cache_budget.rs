//! Fits the caches whose values can be made again, and the watch history, into the memory budget.
//!
//! The budget is what the process leaves of its memory limit, so every cache reduces it. Caches and requests share
//! the *room* that the stored objects leave. The caches may take half of what the requests leave of that. So they give way
//! to requests, but keep a quarter of the room: a flood of one client must not cost all others their cached values.

use pintle_handlers::Server;
use pintle_retry::next_tick;
use std::sync::Arc;
use std::time::Duration;

const INTERVAL: Duration = Duration::from_secs(1);

/// Recent watch history may take this fraction (1/n) of the budget.
const HISTORY_SHARE: usize = 4;

/// Runs until it is dropped.
pub(super) async fn run(server: Arc<Server>) {
    loop {
        let budget = server.flows.memory.capacity();
        let caches = server.storage.cache.caches();
        caches.set_limit(cache_limit(budget + caches.bytes(), server.flows.memory.used()));
        if server.config.watch_history_bytes.is_none() {
            server.storage.cache.fit_history(budget / HISTORY_SHARE).await;
        }

        next_tick(INTERVAL).await;
    }
}

fn cache_limit(room: usize, used_by_requests: usize) -> usize {
    (room.saturating_sub(used_by_requests) / 2).max(room / 4)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn caches_give_way_to_requests_down_to_a_quarter() {
        assert_eq!([0, 200, 500, 2000].map(|used| cache_limit(1000, used)), [500, 400, 250, 250]);
    }
}
