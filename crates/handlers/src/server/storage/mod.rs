//! Storage as one server sees it.

mod history;
mod key_checks;
mod shared_leases;

pub use history::History;
pub use key_checks::KeyCheck;

use key_checks::KeyChecks;
use parking_lot::RwLock;
use pintle_config::ExpiryConfig;
use pintle_encryption::Encryption;
use pintle_storage::{ClusterIndex, StorageClusters};
use pintle_watchcache::WatchCache;
use shared_leases::SharedLeases;
use std::sync::Arc;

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
        }
    }

    /// Results of the last health check of a storage cluster.
    pub fn health(&self, cluster: ClusterIndex) -> StorageHealth {
        self.health[cluster.get()].read().clone()
    }

    /// Sets the results of the last health check of a storage cluster.
    pub fn set_health(&self, cluster: ClusterIndex, health: StorageHealth) {
        *self.health[cluster.get()].write() = health;
    }
}
