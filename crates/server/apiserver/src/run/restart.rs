//! Restart of the API server whenever its `guard` ends it, above all after one of its storage clusters was restored or
//! replaced. The watch cache and all that is built on it (roles, admission, CRDs, watches) rely on revisions that only
//! increase, so none of it is kept. If the cluster has only Events and Leases, just its part of the watch cache is reloaded.
//!
//! Afterwards, watches from an earlier resourceVersion, or from one that storage has not reached, fail
//! with 410. A client that returns only after storage has passed its resourceVersion is not noticed;
//! `--bump-revision` prevents that.

use super::connection_source::ConnectionSource;
use super::guard::{Ending, SeenData};
use super::{GatesOfVersion, StartError, VersionError, start_and_serve};
use futures_util::future::join_all;
use pintle_catalog::storage_keys::SHORT_LIVED;
use pintle_config::Config;
use pintle_handlers::ShutdownSignals;
use pintle_storage::{ClusterIndex, StorageClusters, Switchable};
use pintle_telemetry::Exporter;
use pintle_transport::ShutdownPhases;
use pintle_watchcache::WatchCache;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

/// Prefixes of resources of which authentication, authorization and admission keep no views or revisions.
///
/// Custom resources are not among them. Their placements rest on fences that the new storage may lack, so a reloaded
/// copy would respond with 404 for lost objects until the fences are read again. A start reads those first.
const RELOADABLE_PREFIXES: [&str; 2] = SHORT_LIVED;

/// Time for open requests before a restart. It is short, because the port is closed meanwhile.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

/// Metrics whose labels depend on the Kubernetes version.
const METRICS_OF_A_VERSION: [&str; 2] = ["kubernetes_build_info", "kubernetes_feature_enabled"];

/// How one server learns of replaced storage, and asks for its restart.
#[derive(Clone)]
pub(super) struct Replacements {
    /// Clusters that need no restart.
    reloadable: Vec<(ClusterIndex, Arc<Switchable>)>,
    /// Cancelled when the restart begins.
    restarting: CancellationToken,
    /// What the earlier servers of this process have seen.
    pub(super) seen: Arc<SeenData>,
    /// Takes the reason for the end of this server.
    pub(super) ending: mpsc::Sender<Ending>,
}

impl Replacements {
    /// Reloads each reloadable cluster whenever it is replaced.
    pub(super) async fn reload_clusters(self, cache: Arc<WatchCache>) {
        let mut reloads = Vec::new();
        for (cluster, storage) in &self.reloadable {
            reloads.push(reload_when_replaced(&cache, *cluster, storage));
        }
        join_all(reloads).await;
    }

    /// Waits until a restart can't wait for open connections any longer, and closes them.
    pub(super) async fn cut_drain_short(&self, phases: &ShutdownPhases) {
        self.restarting.cancelled().await;
        phases.drain.cancelled().await;
        tokio::time::sleep(DRAIN_TIMEOUT).await;

        phases.close_port.cancel();
        phases.close.cancel();
    }
}

async fn reload_when_replaced(cache: &WatchCache, cluster: ClusterIndex, storage: &Switchable) {
    loop {
        let successor = storage.current().replaced().await;

        // In this order, so that no revision of the new storage makes the old copy look current.
        cache.reload(cluster);
        storage.switch_to(successor);
        tracing::warn!(%cluster, "reloading the resources of the restored or replaced storage cluster");
    }
}

/// Runs one server after the other, until `stopping.begun` is cancelled. `ready` is called for the first that
/// is ready.
pub(super) async fn serve_with_restarts(
    mut config: Config,
    mut storage: StorageClusters,
    exporter: Exporter,
    source: ConnectionSource<'_>,
    gates_of: &GatesOfVersion<'_>,
    ready: Box<dyn FnOnce(SocketAddr) + '_>,
    stopping: ShutdownSignals,
) -> Result<(), StartError> {
    let mut reloadable = Vec::new();
    for cluster in storage.indexes() {
        if storage.has_only(cluster, &RELOADABLE_PREFIXES) {
            reloadable.push((cluster, storage.make_switchable(cluster)));
        }
    }

    let mut ready = Some(ready);
    let seen = Arc::new(SeenData::default());
    loop {
        let (ending, mut endings) = mpsc::channel(1);
        let replacements = Replacements {
            reloadable: reloadable.clone(),
            restarting: CancellationToken::new(),
            seen: Arc::clone(&seen),
            ending,
        };
        let signals = ShutdownSignals {
            announced: stopping.announced.child_token(),
            begun: stopping.begun.child_token(),
        };
        let report_ready = Box::new(|address| {
            if let Some(ready) = ready.take() {
                ready(address);
            }
        });

        let mut serving = Box::pin(start_and_serve(
            config.clone(),
            storage.clone(),
            exporter.clone(),
            source,
            report_ready,
            signals.clone(),
            &replacements,
        ));

        let ending = tokio::select! {
            served = &mut serving => {
                served?;
                return Ok(());
            }
            Some(ending) = endings.recv() => ending,
        };

        let mut failure = None;
        match ending {
            Ending::Replaced(successor) => {
                tracing::warn!("restarting the API server on the restored or replaced storage");
                storage = successor;
            }
            Ending::DataIsBack => {
                tracing::warn!("restarting the API server, because it has found its objects")
            }
            Ending::OtherVersion(version) => {
                tracing::info!(%version, "restarting the API server as the Kubernetes version that storage records");
                match gates_of(version) {
                    Ok(gates) => config.feature_gates = gates,
                    Err(errors) => failure = Some(VersionError::InvalidFlags { version, errors }),
                }
                exporter.retain(|key| !METRICS_OF_A_VERSION.contains(&key.name()));
            }
            Ending::NoVersion(error) => failure = Some(error),
        }

        replacements.restarting.cancel();
        signals.begun.cancel();
        // With port 0 in the settings, clients know the port that was chosen.
        config.bind_address = serving.await?;
        if let Some(error) = failure {
            return Err(error.into());
        }
        if stopping.announced.is_cancelled() || stopping.begun.is_cancelled() {
            return Ok(());
        }
    }
}
