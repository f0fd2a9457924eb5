//! Keeps the memory of a server level: drops from its caches what is of no more use.

use pintle_handlers::Server;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// Interval between two passes. A value that is not read leaves its cache after five.
const INTERVAL: Duration = Duration::from_secs(120);

/// Runs until it is dropped.
pub(super) async fn drop_unused_values(server: Arc<Server>) {
    loop {
        sleep(INTERVAL).await;
        server.cache.caches().drop_unused().await;
    }
}
