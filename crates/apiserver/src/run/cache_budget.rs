//! Fits the caches whose values can be made again into the memory budget.
//!
//! The budget is what the process leaves of its memory limit, so every cache reduces it. These caches may hold as
//! much as is left: they and the requests each get half of what the stored objects don't need.

use pintle_handlers::Server;
use std::sync::Arc;
use std::time::Duration;

const INTERVAL: Duration = Duration::from_secs(1);

/// Runs until it is dropped.
pub(super) async fn run(server: Arc<Server>) {
    loop {
        server.storage.cache.caches().set_total_limit(server.flows.memory.capacity());
        tokio::time::sleep(INTERVAL).await;
    }
}
