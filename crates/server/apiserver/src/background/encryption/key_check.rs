//! Keeps a starting server unready while it lacks a key of the stored values, so that a rollout stops at the
//! first such server. If the watch cache has all resources but Events, and could decrypt them, nothing is read.

use super::retry::prefixes;
use futures_util::future::join_all;
use pintle_encryption::MissingKey;
use pintle_handlers::{KeyCheck, Server};
use pintle_meta::GroupResource;
use pintle_resources::ResourceEndpoint;
use pintle_retry::{Backoff, Outage};
use pintle_storage::{ClusterIndex, ClusterRevision, Revision, is_custom_prefix};
use pintle_watchcache::{Error, Freshness};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Delays between checks. A reload or a KMS plugin may bring the key, or its values may be deleted.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(3));

/// A check reads all encrypted values, so the next one waits at least this many times its duration.
const PAUSE_FACTOR: u32 = 4;

/// Time that a further cluster has to respond at the start, before the server becomes ready without its check. It is
/// also the interval at which an outage is noticed later.
const OUTAGE_TIMEOUT: Duration = Duration::from_secs(3);

/// Sets the checks to pending at once. The returned task ends when all have passed.
pub(super) fn start(server: Arc<Server>) -> impl Future<Output = ()> + Send {
    let all = &server.storage.clusters;
    let clusters: Vec<ClusterIndex> = all.indexes().filter(|cluster| all.is_used(*cluster)).collect();
    for cluster in &clusters {
        server.storage.key_checks.set(*cluster, KeyCheck::Pending);
    }

    async move {
        join_all(clusters.into_iter().map(|cluster| run(&server, cluster))).await;
    }
}

async fn run(server: &Server, cluster: ClusterIndex) {
    // No rollout waits for `pintle dev --from`, and its user may not have the keys.
    if server.config.copy.is_some() {
        return server.storage.key_checks.set(cluster, KeyCheck::Passed);
    }

    // The copy of a cluster that is replaced never becomes ready, and its revisions mean nothing afterwards.
    let checking = server.storage.cache.restart_on_reload(|| check_until_passed(server, cluster));

    tokio::select! {
        biased;
        () = checking => {}
        never = postpone_during_outage(server, cluster), if cluster != ClusterIndex::MAIN => match never {},
    }
    server.storage.key_checks.set(cluster, KeyCheck::Passed);
}

/// A further cluster that is down must not keep the server from serving the resources of the others.
async fn postpone_during_outage(server: &Server, cluster: ClusterIndex) -> Infallible {
    loop {
        sleep(OUTAGE_TIMEOUT).await;

        let is_pending = matches!(server.storage.key_checks.get(cluster), KeyCheck::Pending);
        if is_pending && server.storage.health(cluster).readiness.is_err() {
            server.storage.key_checks.set(cluster, KeyCheck::Postponed);
        }
    }
}

async fn check_until_passed(server: &Server, cluster: ClusterIndex) {
    server.storage.cache.cluster(cluster).wait_ready().await;

    let mut first_revision = None;
    let mut backoff = BACKOFF;
    let mut outage = Outage::default();
    loop {
        let started = Instant::now();
        match check(server, cluster, &mut first_revision).await {
            Ok(missing) => {
                let Some(error) = missing.first() else { break };
                if outage.begin() {
                    tracing::error!(
                        %cluster, %error,
                        "encryption key is missing; the server is not ready until it has the key, or its values are deleted"
                    );
                }
                server.storage.key_checks.set(cluster, KeyCheck::Failed(missing));
            }
            // The health check of storage logs an outage.
            Err(error) => tracing::debug!(%cluster, %error, "check of the encryption keys failed; retrying"),
        }

        sleep(backoff.next_delay().max(started.elapsed() * PAUSE_FACTOR)).await;
    }
}

/// The keys that keep the server unready. `first_revision` is that of the cluster at the first call.
async fn check(
    server: &Server,
    cluster: ClusterIndex,
    first_revision: &mut Option<Revision>,
) -> Result<Vec<MissingKey>, Error> {
    let has_met_undecryptable = server.storage.encryption.has_met_undecryptable();
    if !has_met_undecryptable && server.config.uncached_prefixes.is_empty() {
        return Ok(Vec::new());
    }

    let revision = match *first_revision {
        Some(revision) => revision,
        None => *first_revision.insert(server.storage.clusters.get(cluster).revision().await?),
    };

    let mut missing = Vec::new();
    for key in server.storage.encryption.missing_keys(cluster, revision).await? {
        if is_needed(server, cluster, &key.resource).await {
            missing.push(key);
        }
    }

    if has_met_undecryptable && missing.is_empty() {
        load_recovered(server, cluster, revision).await?;
    }
    Ok(missing)
}

/// Brings the values of a key that has just come back into the watch cache.
async fn load_recovered(server: &Server, cluster: ClusterIndex, revision: Revision) -> Result<(), Error> {
    // First, because they add resources.
    let crds = server.apis.crds.cached().view();
    if crds.cluster() == cluster {
        crds.reload_undecryptable().await?;

        // With a damaged CRD the sync is never complete, so its timeout is no failure.
        let synced =
            server.apis.crds.synced_revision().wait_for(crds, ClusterRevision::new(cluster, revision)).await;
        if let Err(status) = synced {
            tracing::debug!(%status, "not all CRDs are synced after the check of the encryption keys");
        }
    }

    for prefix in prefixes(server) {
        let view = server.storage.cache.resource(&prefix);
        if view.cluster() == cluster {
            view.reload_undecryptable().await?;
        }
    }
    Ok(())
}

/// False for Events, which expire, and for values that no client can read or delete: those without a CRD, and
/// those left behind in another cluster.
async fn is_needed(server: &Server, cluster: ClusterIndex, resource: &GroupResource) -> bool {
    let served = server.served();
    let endpoint = served.preferred(&resource.group, &resource.resource);
    if let Some(prefix) = endpoint.as_ref().and_then(ResourceEndpoint::storage_prefix) {
        let view = server.storage.cache.resource(prefix);
        return view.cluster() == cluster
            && (view.is_cached() || is_custom_prefix(prefix))
            && served.is_served(&resource.group, &resource.resource);
    }

    // Its CRD may not be synced yet, or be unreadable itself.
    let crds = server.apis.crds.cached();
    let found = crds.view().get(&crds.key("", &resource.to_string()), Freshness::Any).await;
    let has_no_crd = found.is_ok_and(|found| found.entry.is_none());

    let overridden = server.storage.clusters.index_of(&format!("{}/{}", resource.group, resource.resource));
    [ClusterIndex::MAIN, overridden].contains(&cluster) && !has_no_crd
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;
    use pintle_handlers::test_server;
    use pintle_storage::StorageClusters;
    use pintle_storage::memory::Memory;
    use tokio_util::sync::CancellationToken;
    use tokio_util::task::TaskTracker;

    #[tokio::test(start_paused = true)]
    async fn check_passes_if_a_cluster_is_replaced_before_it_is_loaded() {
        let clusters = StorageClusters::from(Arc::new(Memory::new()));
        let clusters = clusters.with_override(Arc::new(Memory::new()), &["events"]);
        let second = clusters.index_of("events");
        let server = test_server(clusters, &TaskTracker::new(), CancellationToken::new());

        let mut checks = Box::pin(start(Arc::clone(&server)));
        assert!(checks.as_mut().now_or_never().is_none());
        server.storage.cache.reload(second);

        tokio::time::timeout(Duration::from_secs(60), checks).await.unwrap();
        assert!(server.storage.key_checks.get(second).has_passed());
    }
}
