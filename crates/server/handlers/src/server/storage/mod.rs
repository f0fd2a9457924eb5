//! Storage as one server sees it.

mod data_checks;
mod history;
mod old_values;
mod shared_leases;

pub use data_checks::{DataCheck, DataChecks};
pub use history::History;

use parking_lot::RwLock;
use pintle_catalog::storage_keys::place_keys::PLACES;
use pintle_catalog::storage_keys::placement_keys::{FENCES, RECORDS};
use pintle_catalog::storage_keys::{AUTHORS, MASTER_LEASES, PEER_LEASES, RANGES, REVOCATIONS, VERSION};
use pintle_config::ExpiryConfig;
use pintle_encryption::{Encryption, MissingKey};
use pintle_storage::{ClusterIndex, StorageClusters};
use pintle_watchcache::WatchCache;
use shared_leases::SharedLeases;
use std::sync::Arc;
use tokio::sync::watch;

/// Keys that API servers keep for themselves: their addresses, allocated node ports and ClusterIPs, the
/// places of resources, the users of writes, revocation lists, and the Kubernetes version.
pub const SERVER_PREFIXES: [&str; 9] =
    [MASTER_LEASES, PEER_LEASES, RANGES, RECORDS, FENCES, PLACES, AUTHORS, REVOCATIONS, VERSION];

/// The storage clusters, with their watch cache, encryption and health.
pub struct ServerStorage {
    /// Target of all writes. Reads go to `cache`.
    pub clusters: StorageClusters,
    /// Watch cache of all storage clusters.
    pub cache: Arc<WatchCache>,
    /// Encryption at rest. `clusters` applies it already.
    pub encryption: Arc<Encryption>,
    /// Whether `encryption` had the keys of the stored values at the start.
    pub key_checks: KeyChecks,
    /// Whether the clusters have the expected data. `clusters` obeys them already.
    pub data_checks: Arc<DataChecks>,
    /// What the requests for history share.
    pub history: History,
    /// Storage leases of objects that expire.
    pub(crate) shared_leases: SharedLeases,
    /// In the order of `clusters`.
    health: Vec<RwLock<StorageHealth>>,
}

/// Results of a storage health check. Errors have the reason.
#[derive(Clone, Debug)]
pub struct StorageHealth {
    /// Whether storage responded within `storage_health_timeout`.
    pub health: Result<(), String>,
    /// Whether storage responded within `storage_ready_timeout`.
    pub readiness: Result<(), String>,
}

/// Before the first check.
impl Default for StorageHealth {
    fn default() -> StorageHealth {
        let unknown = || Err("etcd client connection not yet established".to_owned());
        StorageHealth { health: unknown(), readiness: unknown() }
    }
}

impl ServerStorage {
    /// `encryption` must have wrapped `clusters`, and `cache` must watch them.
    pub fn new(
        clusters: StorageClusters,
        cache: Arc<WatchCache>,
        encryption: Arc<Encryption>,
        data_checks: Arc<DataChecks>,
        expiry: ExpiryConfig,
    ) -> ServerStorage {
        ServerStorage {
            key_checks: KeyChecks::new(&clusters),
            history: History::new(&clusters),
            shared_leases: SharedLeases::new(expiry),
            health: clusters.indexes().map(|_| RwLock::default()).collect(),
            clusters,
            cache,
            encryption,
            data_checks,
        }
    }

    /// Results of the last health check of a storage cluster. A refusal counts for the main one, which no probe excludes.
    pub fn health(&self, cluster: ClusterIndex) -> StorageHealth {
        if cluster == ClusterIndex::MAIN
            && let Some(reason) = self.data_checks.refusal()
        {
            return StorageHealth { health: Err(reason.to_string()), readiness: Err(reason.to_string()) };
        }
        self.health[cluster.get()].read().clone()
    }

    /// Sets the results of the last health check of a storage cluster.
    pub fn set_health(&self, cluster: ClusterIndex, health: StorageHealth) {
        *self.health[cluster.get()].write() = health;
    }
}

/// State of the check of one storage cluster.
#[derive(Clone, Debug)]
pub enum KeyCheck {
    /// The values have not been read yet.
    Pending,
    /// The same, for a further cluster that was down at the start. The server is ready without it, and stays so while
    /// it reads the values: otherwise the return of the cluster could make all servers unready at once.
    Postponed,
    /// These keys are missing. The check is repeated.
    Failed(Vec<MissingKey>),
    /// All values can be decrypted, except for damaged ones.
    Passed,
}

impl KeyCheck {
    /// Whether it is [`KeyCheck::Passed`].
    pub fn has_passed(&self) -> bool {
        matches!(self, KeyCheck::Passed)
    }

    /// Outcome for a health check. An error has the reason.
    fn readiness(&self) -> Result<(), String> {
        match self {
            KeyCheck::Pending => Err("the encryption keys are not checked yet".to_owned()),
            KeyCheck::Failed(missing) => Err(missing.first().map(ToString::to_string).unwrap_or_default()),
            KeyCheck::Postponed | KeyCheck::Passed => Ok(()),
        }
    }
}

/// Whether the server has the encryption keys of what is stored. A check that has passed never runs again: a value that
/// is written later must not make all servers unready at once.
///
/// The checks of all storage clusters. As with start hooks, the task that runs one sets it to pending before
/// the first request.
#[derive(Debug)]
pub struct KeyChecks(Vec<watch::Sender<KeyCheck>>);

impl KeyChecks {
    fn new(storage: &StorageClusters) -> KeyChecks {
        KeyChecks(storage.indexes().map(|_| watch::Sender::new(KeyCheck::Passed)).collect())
    }

    /// State of the check of a cluster.
    pub fn get(&self, cluster: ClusterIndex) -> KeyCheck {
        self.0[cluster.get()].borrow().clone()
    }

    /// Sets the state of the check of a cluster.
    pub fn set(&self, cluster: ClusterIndex, check: KeyCheck) {
        self.0[cluster.get()].send_replace(check);
    }

    /// Outcome of all checks for a health check.
    ///
    /// # Errors
    /// Why the server lacks a key of some cluster, or may do so.
    pub fn readiness(&self) -> Result<(), String> {
        self.0.iter().try_for_each(|check| check.borrow().readiness())
    }

    /// Whether a key is known to be missing in any cluster.
    pub fn has_failure(&self) -> bool {
        self.0.iter().any(|check| matches!(*check.borrow(), KeyCheck::Failed(_)))
    }

    /// Waits until the check of a cluster meets a condition.
    pub async fn wait_for(&self, cluster: ClusterIndex, condition: impl FnMut(&KeyCheck) -> bool) {
        self.0[cluster.get()].subscribe().wait_for(condition).await.expect("`self` has the sender");
    }
}
