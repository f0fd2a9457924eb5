//! Creates the ServiceAccount `default` in every namespace, and recreates it after a deletion. For clusters without a
//! controller manager, which does this otherwise. Pods are rejected without it.

use crate::metrics::WorkQueue;
use crate::request::write;
use crate::server::Server;
use pintle_meta::Status;
use pintle_watchcache::{
    Delivery, EventKind, Freshness, Result as CacheResult, Start, WatchRequest, WatchScope,
};
use std::sync::Arc;
use std::time::Duration;

/// Name of the ServiceAccount.
const NAME: &str = "default";
/// Wait after a failure of the watch cache or storage.
const RETRY: Duration = Duration::from_secs(1);

/// Watches namespaces and ServiceAccounts, and restarts the watches when they end.
pub(super) async fn run(server: Arc<Server>) {
    let queue = WorkQueue::new("serviceaccount");
    loop {
        server.cache.wait_ready().await;
        if let Err(error) = follow(&server, &queue).await {
            tracing::debug!(%error, "watch of namespaces or ServiceAccounts failed; restarting it");
        }
        tokio::time::sleep(RETRY).await;
    }
}

/// Runs until a watch ends or storage fails. The next call begins with all namespaces again.
async fn follow(server: &Arc<Server>, queue: &WorkQueue) -> CacheResult<()> {
    let all = WatchRequest::new(Start::InitialThenLive(Freshness::Any));
    let mut namespaces = server.cache.resource("namespaces").watch(all).await?;
    let named = WatchScope::default().named(NAME);
    let later = WatchRequest::new(Start::Live(Freshness::Any)).scope(named);
    let mut accounts = server.cache.resource("serviceaccounts").watch(later).await?;
    loop {
        let (delivery, wanted) = tokio::select! {
            delivery = namespaces.next() => (delivery, EventKind::Added),
            delivery = accounts.next() => (delivery, EventKind::Deleted),
        };
        let event = match delivery {
            Delivery::Event(event) if event.kind == wanted => event,
            Delivery::Event(_) | Delivery::InitialEventsEnd(_) => continue,
            Delivery::Ended(_) => return Ok(()),
        };
        let namespace = if wanted == EventKind::Added { event.entry.name() } else { event.entry.namespace() };
        if let Err(status) = queue.run(make(server, namespace)).await {
            queue.retry();
            tracing::debug!(namespace, %status, "default ServiceAccount creation failed");
            if status.code >= 500 {
                return Ok(());
            }
        }
    }
}

async fn make(server: &Arc<Server>, namespace: &str) -> Result<(), Status> {
    let Some(target) = server.served().preferred("", "serviceaccounts") else { return Ok(()) };
    let account = write::loopback::named(namespace, NAME);
    // When a server starts, most namespaces have the ServiceAccount already.
    if write::loopback::get_cached(server, &target, &account).await?.is_some() {
        return Ok(());
    }
    match write::loopback::create(server, &target, account).await {
        Err(status) if status.code != 409 => Err(status),
        _ => Ok(()),
    }
}
