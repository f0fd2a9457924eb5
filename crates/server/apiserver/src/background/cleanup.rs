//! Keeps the memory of a server level: drops from its caches what is of no more use.

use pintle_handlers::Server;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Interval between two passes. A value that is not read leaves its cache after five.
const INTERVAL: Duration = Duration::from_secs(120);
/// Delay after a change of the served resources. One pass does for a burst of changes, and most requests for
/// the old resources have ended.
const CHANGE_DELAY: Duration = Duration::from_secs(1);

/// Runs until it is dropped.
pub(super) async fn drop_unused_values(server: Arc<Server>) {
    loop {
        sleep(INTERVAL).await;
        server.storage.cache.caches().drop_unused();
    }
}

/// Drops what was kept for CRDs that have changed or were deleted. It also does so at each interval, because a
/// slow request can add some of it again. Runs until it is dropped.
pub(super) async fn forget_replaced_resources(server: Arc<Server>) {
    let mut changes = server.served_changes();
    loop {
        let _has_changed = timeout(INTERVAL, changes.changed()).await;
        sleep(CHANGE_DELAY).await;

        let served = server.served();
        server.access.admission.forget_replaced(&served);
        server.apis.conversions.forget_replaced(&served);
        server.apis.openapi.forget_replaced(served.documents());
        server.storage.cache.remove_unused_prefixes(|prefix| is_of_deleted_crd(&server, prefix));
    }
}

/// It reads the served resources itself: a resource that was added a moment ago must keep its history.
fn is_of_deleted_crd(server: &Server, prefix: &str) -> bool {
    let Some((group, plural)) = prefix.split_once('/') else { return false };
    let served = server.served();

    group.contains('.') && served.has_loaded_crds() && !served.is_served(group, plural)
}
