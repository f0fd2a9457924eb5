//! Fits the caches whose values can be made again, and the watch history, into the memory budget.
//!
//! The budget is what the process leaves of its memory limit, so every cache reduces it. These caches may hold as
//! much as is left: they and the requests each get half of what the stored objects don't need.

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
        server.storage.cache.caches().set_total_limit(budget);
        if server.config.watch_history_bytes.is_none() {
            server.storage.cache.fit_history(budget / HISTORY_SHARE).await;
        }

        next_tick(INTERVAL).await;
    }
}
