//! Storage leases of objects that expire. Objects that are written at about the same time share one, because
//! leases cost storage far more than keys do.

use parking_lot::Mutex;
use pintle_config::ExpiryConfig;
use pintle_storage::{LeaseId, Result, Storage};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::OnceCell;
use tokio::time::Instant;

/// Maximum number of objects on one lease: storage deletes all of them at one revision.
///
/// Upstream: etcd3.defaultLeaseMaxObjectCount
const OBJECTS_MAX: u32 = 1000;
/// The time of reuse is at most the time to live divided by this.
const REUSE_DIVISOR: u32 = 20;

/// Storage leases for writes of objects that expire. Only Events do, so all leases are of one storage
/// cluster.
#[derive(Debug)]
pub(crate) struct SharedLeases {
    ttl: Duration,
    reuse: Duration,
    current: Mutex<SharedLease>,
}

/// Lease that new objects get.
#[derive(Debug, Default)]
struct SharedLease {
    /// Set when storage has granted it. The first write requests it, and the others wait.
    id: Arc<OnceCell<LeaseId>>,
    /// When the next lease is needed; `None` for now.
    reused_until: Option<Instant>,
    objects: u32,
}

impl SharedLeases {
    /// No lease is granted until the first object needs one.
    pub(crate) fn new(config: ExpiryConfig) -> SharedLeases {
        let reuse = config.lease_reuse.min(config.ttl / REUSE_DIVISOR);
        SharedLeases { ttl: config.ttl, reuse, current: Mutex::default() }
    }

    /// Lease for one object, which lasts at least the time to live. `None` if objects don't expire.
    ///
    /// Upstream: etcd3.leaseManager.GetLease
    ///
    /// # Errors
    /// Those of storage.
    pub(crate) async fn get(&self, storage: &dyn Storage) -> Result<Option<LeaseId>> {
        if self.ttl.is_zero() {
            return Ok(None);
        }

        let cell = self.next(Instant::now());
        let grant = || async { Ok(storage.lease_grant(self.ttl + self.reuse, None).await?.id) };
        cell.get_or_try_init(grant).await.map(|id| Some(*id))
    }

    fn next(&self, now: Instant) -> Arc<OnceCell<LeaseId>> {
        let mut current = self.current.lock();
        let is_too_old = current.reused_until.is_none_or(|until| now >= until);
        if is_too_old || current.objects == OBJECTS_MAX {
            *current = SharedLease { reused_until: Some(now + self.reuse), ..SharedLease::default() };
        }

        current.objects += 1;
        Arc::clone(&current.id)
    }

    /// Gives this lease to no more objects, because storage does not know it.
    pub(crate) fn forget(&self, lease: LeaseId) {
        let mut current = self.current.lock();
        if current.id.get() == Some(&lease) {
            *current = SharedLease::default();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_storage::memory::Memory;
    use std::collections::BTreeMap;

    fn leases(ttl: u64, lease_reuse: u64) -> SharedLeases {
        let ttl = Duration::from_secs(ttl);
        let lease_reuse = Duration::from_secs(lease_reuse);
        SharedLeases::new(ExpiryConfig { ttl, lease_reuse })
    }

    #[tokio::test(start_paused = true)]
    async fn objects_share_a_lease_for_a_while() {
        // Seconds: time to live, time of reuse by the setting and in effect.
        for (ttl, setting, reuse) in [(3600, 60, 60.0), (600, 60, 30.0), (5, 60, 0.25), (3600, 0, 0.0)] {
            let storage = Memory::new();
            let leases = leases(ttl, setting);
            let reuse = Duration::from_secs_f64(reuse);

            let first = leases.get(&storage).await.unwrap().unwrap();
            if !reuse.is_zero() {
                tokio::time::advance(reuse - Duration::from_millis(1)).await;
                assert_eq!(leases.get(&storage).await.unwrap(), Some(first), "{ttl} {setting}");
                let left = storage.lease_time_to_live(first, false).await.unwrap().remaining;
                assert!(left >= Duration::from_secs(ttl), "{left:?} of {ttl} s");
                tokio::time::advance(Duration::from_millis(1)).await;
            }

            assert_ne!(leases.get(&storage).await.unwrap(), Some(first), "{ttl} {setting}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn no_lease_has_more_than_the_maximum_of_objects() {
        let storage = Memory::new();
        let leases = leases(3600, 60);
        let all = futures_util::future::join_all((0..3500).map(|_| leases.get(&storage))).await;

        let mut objects: BTreeMap<LeaseId, u32> = BTreeMap::new();
        for lease in all {
            *objects.entry(lease.unwrap().unwrap()).or_default() += 1;
        }
        assert_eq!(objects.into_values().collect::<Vec<_>>(), [1000, 1000, 1000, 500]);
    }

    #[tokio::test]
    async fn objects_without_time_to_live_get_no_lease() {
        assert_eq!(leases(0, 60).get(&Memory::new()).await, Ok(None));
    }

    #[tokio::test]
    async fn forgotten_lease_is_not_given_again() {
        let storage = Memory::new();
        let leases = leases(3600, 60);
        let first = leases.get(&storage).await.unwrap().unwrap();

        leases.forget(first);
        let second = leases.get(&storage).await.unwrap().unwrap();
        assert_ne!(second, first);

        leases.forget(first);
        assert_eq!(leases.get(&storage).await.unwrap(), Some(second));
    }
}
