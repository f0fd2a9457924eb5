//! The [records](pintle_catalog::storage_keys::placement_keys) of the custom resources that are not in the main storage cluster.

use crate::storage_errors::cache_status;
use crate::synced_revision::SyncedRevision;
use pintle_catalog::storage_keys::placement_keys::RECORDS;
use pintle_meta::Status;
use pintle_watchcache::{CachedView, Error as CacheError, Freshness, Placement, WatchCache};
use std::sync::Arc;

/// The records in the watch cache, and how far the placements of this server are synced with them.
#[derive(Debug)]
pub struct Placements {
    records: CachedView,
    synced_revision: SyncedRevision,
}

impl Placements {
    /// The records of `cache`.
    pub fn new(cache: &WatchCache) -> Placements {
        let records =
            cache.resource(RECORDS).cached().expect("the records are no custom resource, so they are cached");
        Placements { records, synced_revision: SyncedRevision::default() }
    }

    /// The stored records. The name of each is the prefix of its resource.
    pub fn records(&self) -> &CachedView {
        &self.records
    }

    /// Revision up to which the placements of the watch cache include all changes of records.
    pub fn synced_revision(&self) -> &SyncedRevision {
        &self.synced_revision
    }

    /// Checks that the record of a custom resource still says `placement`.
    ///
    /// # Errors
    /// 503 if it does not, or if the resource is unreachable; errors of storage.
    pub async fn check(
        &self,
        prefix: &str,
        placement: &Placement,
        freshness: Freshness,
    ) -> Result<(), Status> {
        let expected = match placement {
            Placement::Default => None,
            Placement::Override(fence) => Some(&fence.key),
            Placement::Unreachable(reason) => {
                return Err(cache_status(CacheError::Unreachable(Arc::clone(reason))));
            }
        };

        let key = self.records.key(None, prefix);
        let found = self.records.get(&key, freshness).await.map_err(cache_status)?;
        if found.entry.as_ref().and_then(|record| record.value().ok()) == expected {
            return Ok(());
        }

        let text = "the storage cluster of the custom resource has changed; please try again";
        Err(Status::service_unavailable(text).retry_after(1))
    }
}
