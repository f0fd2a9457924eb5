//! Keeps a server from serving storage that is not what it seems.
//!
//! ```text
//! places     is each built-in resource in the cluster that the flags name?     at the start, and then at an interval
//! version    which Kubernetes version does the data have?                      at the start
//! founding   has replaced storage come back with data, or as a new cluster?    after a replacement, or a deletion of all keys
//! ```
//! The outcomes are the server's `DataChecks`, and `storage` makes all other code obey them. A refusal ends with a restart,
//! so nothing survives that a controller has concluded from the wrong data.

mod founding;
mod places;
mod storage;
mod version;

pub(super) use storage::CheckedStorage;
pub use version::VersionError;

use founding::Founding;
use futures_util::future::select_all;
use parking_lot::Mutex;
use pintle_handlers::{DataCheck, Server};
use pintle_meta::KubernetesVersion;
use pintle_retry::next_tick;
use pintle_storage::{ClusterIndex, KeyRange, KeyValue, RangeRequest, Result, Storage, StorageClusters};
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// Delay after an attempt without a response. It is short, because the client of storage has already waited.
const RETRY_DELAY: Duration = Duration::from_millis(100);
/// Time by which the last check may delay a shutdown.
const LAST_CHECK_TIMEOUT: Duration = Duration::from_secs(1);

/// Why a server has to end.
pub(super) enum Ending {
    /// Storage was restored or replaced. These are the clients for the next start.
    Replaced(StorageClusters),
    /// The objects are in their places again.
    DataIsBack,
    /// The server has no setting, and the cluster has this version.
    OtherVersion(KubernetesVersion),
    /// The server has no setting, and can't start without one.
    NoVersion(VersionError),
}

/// What the servers of a process have seen of their cluster. It outlives their restarts.
#[derive(Default)]
pub(super) struct SeenData(Mutex<Option<Founding>>);

/// The checks of one server.
pub(super) struct Guard {
    pub(super) server: Arc<Server>,
    /// The clients of storage without any layer, so that they work during a refusal.
    pub(super) clusters: StorageClusters,
    pub(super) seen: Arc<SeenData>,
}

impl Guard {
    /// Runs the checks until the server has to end, and sends the reason.
    pub(super) async fn report_ending(self: Arc<Self>, endings: mpsc::Sender<Ending>) {
        // Without a receiver, the whole server has been dropped.
        let _has_ended = endings.send(self.run().await).await.is_err();
    }

    async fn run(&self) -> Ending {
        let successor = tokio::select! {
            ending = self.check_data() => match ending {
                Ending::Replaced(same) => same,
                ending => return ending,
            },
            successor = self.clusters.replaced() => successor,
        };

        let known = self.seen.0.lock().clone();
        Ending::Replaced(match known {
            Some(known) => founding::wait_for_data(&self.server, &known, successor).await,
            None => successor,
        })
    }

    /// Records the places of the last objects, which the next start may look for in another cluster.
    pub(super) async fn finish(&self) {
        let checks = &self.server.storage.data_checks;
        for cluster in self.clusters.indexes().filter(|cluster| *cluster != ClusterIndex::MAIN) {
            let is_in_use = checks.refusal().is_none() && checks.get(cluster) == DataCheck::Passed;
            if is_in_use
                && !matches!(timeout(LAST_CHECK_TIMEOUT, self.check_places(cluster)).await, Ok(Ok(_)))
            {
                tracing::warn!(%cluster, "last check of the places of resources failed; the next start repeats it");
            }
        }
    }

    async fn check_data(&self) -> Ending {
        // A copy has all objects in its own storage, and the records are those of the original.
        if self.server.config.copy.is_some() {
            for cluster in self.clusters.indexes() {
                self.server.storage.data_checks.set(cluster, DataCheck::Passed);
            }
            return pending().await;
        }

        if let Err(ending) = self.check_version().await {
            let reason = "the cluster has another Kubernetes version than this server";
            self.server.storage.data_checks.set(ClusterIndex::MAIN, DataCheck::Refused(reason.into()));
            return ending;
        }

        let watching =
            select_all(self.clusters.indexes().map(|cluster| Box::pin(self.watch_places(cluster))));
        tokio::select! {
            biased;
            _ = watching => Ending::DataIsBack,
            () = founding::remember(&self.server, &self.clusters, &self.seen) => Ending::Replaced(self.clusters.clone()),
        }
    }

    async fn check_version(&self) -> std::result::Result<(), Ending> {
        let cluster_version = loop {
            match version::of_cluster(&self.server, &self.clusters).await {
                Ok(found) => break found,
                Err(error) => {
                    self.server.storage.data_checks.set(ClusterIndex::MAIN, DataCheck::Unreachable(error));
                    sleep(RETRY_DELAY).await;
                }
            }
        };

        let config = &self.server.config;
        match cluster_version {
            _ if config.membership.has_version_setting => Ok(()),
            Ok(version) if version == config.feature_gates.version() => Ok(()),
            Ok(version) => Err(Ending::OtherVersion(version)),
            Err(error) => Err(Ending::NoVersion(error)),
        }
    }

    /// Checks a cluster at each interval, because other servers may have other flags. Returns when a refusal has ended.
    async fn watch_places(&self, cluster: ClusterIndex) {
        let checks = &self.server.storage.data_checks;
        loop {
            match (self.check_places(cluster).await, checks.get(cluster)) {
                (Ok(None), DataCheck::Refused(_)) => return,
                (Ok(None), _) => {
                    checks.set(cluster, DataCheck::Passed);
                }
                (Ok(Some(hidden)), _) => refuse(&self.server, cluster, &hidden.to_string()),
                // An outage changes no outcome.
                (Err(_), DataCheck::Passed | DataCheck::Refused(_)) => {}
                (Err(error), DataCheck::Pending | DataCheck::Unreachable(_)) => {
                    checks.set(cluster, DataCheck::Unreachable(error));
                    sleep(RETRY_DELAY).await;
                    continue;
                }
            }
            next_tick(CHECK_INTERVAL).await;
        }
    }

    async fn check_places(&self, cluster: ClusterIndex) -> Result<Option<places::HiddenObjects>> {
        places::check(&self.clusters, &self.server.config.storage_prefix, cluster).await
    }
}

/// Stops all reads of objects and all writes, and logs each reason once.
fn refuse(server: &Server, cluster: ClusterIndex, reason: &str) {
    let refused = DataCheck::Refused(reason.into());
    if server.storage.data_checks.set(cluster, refused.clone()) != refused {
        tracing::error!("responding with 503: {reason}");
    }
}

async fn read_key(storage: &dyn Storage, key: String) -> Result<Option<KeyValue>> {
    Ok(storage.range(RangeRequest::new(KeyRange::key(key))).await?.kvs.into_iter().next())
}

/// The value of a key that was read without the layer of encryption.
fn value_of(kv: &KeyValue) -> &bytes::Bytes {
    kv.bytes().expect("only the layer of encryption withholds values")
}
