//! Warns of keys that only history needs, after the start and after each reload. A file may drop such a key, because it
//! may have leaked. So no reload waits for this check.

use pintle_handlers::Server;
use pintle_retry::next_tick;
use std::time::Duration;

/// Interval at which reloads are noticed.
const INTERVAL: Duration = Duration::from_secs(1);

/// Runs until the future is dropped.
pub(super) async fn run(server: &Server) {
    server.storage.cache.wait_ready().await;
    let mut checked = None;
    loop {
        let hash = Some(server.storage.encryption.config_hash());
        if checked != hash {
            // Boxed, so that the loops of an idle server stay small.
            Box::pin(server.warn_of_keys_in_history()).await;
            checked = hash;
        }
        next_tick(INTERVAL).await;
    }
}
