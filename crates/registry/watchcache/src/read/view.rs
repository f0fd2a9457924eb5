//! Access of readers to one resource. A read waits until the cache is as fresh as it requires (upstream:
//! `waitUntilFreshAndBlock`). Statistics of what the cache holds neither wait nor read storage.

use crate::cache::{Placement, ResourceStats};
use crate::context::CacheContext;
use crate::entry::{Entry, IndexedField};
use crate::error::{Error, Result};
use crate::freshness::Freshness;
use crate::reflector::{Reflector, ReflectorStatus};
use crate::resource::{ResourceCache, Snapshot};
use pintle_flowcontrol::RequestUsage;
use pintle_storage::{ClusterIndex, ClusterRevision, KeyRange, Revision, Storage};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// One resource of the cache. Cheap to clone.
#[derive(Clone, Debug)]
pub struct ResourceView {
    pub(super) context: Arc<CacheContext>,
    pub(super) reflector: Arc<Reflector>,
    pub(super) resource: Arc<ResourceCache>,
    placement: Placement,
}

impl ResourceView {
    pub(crate) fn new(
        context: Arc<CacheContext>,
        reflector: Arc<Reflector>,
        resource: Arc<ResourceCache>,
        placement: Placement,
    ) -> ResourceView {
        ResourceView { context, reflector, resource, placement }
    }

    /// Placement of the resource when this view was made. The view does not follow later ones.
    pub fn placement(&self) -> &Placement {
        &self.placement
    }

    /// Checks that [`storage`](Self::storage) has the objects. All reads of the view do so themselves.
    ///
    /// # Errors
    /// [`Unreachable`](Error::Unreachable).
    pub fn check_reachable(&self) -> Result<()> {
        match &self.placement {
            Placement::Unreachable(reason) => Err(Error::Unreachable(Arc::clone(reason))),
            Placement::Default | Placement::Override(_) => Ok(()),
        }
    }

    /// Index of the storage cluster that has the resource. All revisions of the view are those of that
    /// cluster.
    pub fn cluster(&self) -> ClusterIndex {
        self.context.cluster
    }

    /// The storage cluster that has the resource.
    pub fn storage(&self) -> &dyn Storage {
        &*self.context.storage
    }

    /// Freshness of a read that must not be older than an earlier read, of any resource, at `revision`.
    pub fn freshness_after(&self, revision: ClusterRevision) -> Freshness {
        revision.in_cluster(self.cluster()).map_or(Freshness::Latest, Freshness::NotOlderThan)
    }

    /// A revision of this resource's cluster that is not older than `revision`: the same one, or the current
    /// one.
    ///
    /// # Errors
    /// [`Storage`](Error::Storage).
    pub async fn revision_after(&self, revision: ClusterRevision) -> Result<Revision> {
        match revision.in_cluster(self.cluster()) {
            Some(revision) => Ok(revision),
            None => self.current_revision().await,
        }
    }

    /// Key of an object. Cluster-scoped objects have no namespace.
    pub fn key(&self, namespace: Option<&str>, name: &str) -> Vec<u8> {
        let prefix = &self.resource.prefix[..];
        match namespace {
            Some(namespace) => [prefix, namespace.as_bytes(), b"/", name.as_bytes()].concat(),
            None => [prefix, name.as_bytes()].concat(),
        }
    }

    /// Keys of a namespace, or of all namespaces.
    pub fn range(&self, namespace: Option<&str>) -> KeyRange {
        KeyRange::prefix(match namespace {
            Some(_) => self.key(namespace, ""),
            None => self.resource.prefix.to_vec(),
        })
    }

    /// Whether objects are cached. If not, gets and lists read storage.
    pub fn is_cached(&self) -> bool {
        self.reflector.cached
    }

    /// Revision at which the cache last changed the objects of the resource; zero before they are loaded. What was
    /// computed from a later list is current as long as this stays the same.
    pub fn last_change(&self) -> Revision {
        self.resource.read(|state| state.applied)
    }

    /// Revision of the last event for watchers, or one up to which they have no events to come. Unlike
    /// [`last_change`](Self::last_change), it does not change if a key is created and deleted in one revision.
    pub fn last_event(&self) -> Revision {
        self.resource.read(|state| {
            let newest = state.ring.newest_first(state.applied, Revision::ZERO).next();
            newest.map_or(state.ring.floor().min(state.applied), |change| change.revision)
        })
    }

    /// Revision of the newest event that the cache keeps; `None` if no object has changed since they were loaded.
    pub fn newest_kept_event(&self) -> Option<Revision> {
        self.resource.read(|state| {
            state.ring.newest_first(state.applied, Revision::ZERO).next().map(|change| change.revision)
        })
    }

    /// Sizes and counts for metrics.
    pub fn stats(&self) -> ResourceStats {
        self.resource.stats()
    }

    /// Number of open watches.
    pub fn watchers(&self) -> usize {
        self.resource.read(|state| state.watchers.count())
    }

    /// Indexed fields of the resource.
    pub fn fields(&self) -> Arc<[IndexedField]> {
        self.resource.read(|state| Arc::clone(state.map.fields()))
    }

    /// Replaces the indexed fields, while the resource is still served. If they are different, its watches end with
    /// [`Stopped`](crate::EndReason::Stopped). Its history stays.
    pub async fn index_by(&self, fields: Vec<IndexedField>) {
        self.resource.index_by(fields.into()).await;
    }

    /// Number of different values that the cached objects have in a field; `None` if it is not indexed.
    pub fn distinct_values(&self, field: &str) -> Option<usize> {
        self.resource.read(|state| state.map.distinct_values(field))
    }

    /// A revision at or above that of every write acknowledged before the call.
    ///
    /// # Errors
    /// [`Storage`](Error::Storage).
    pub async fn current_revision(&self) -> Result<Revision> {
        match self.context.storage.revision_now() {
            Some(revision) => Ok(revision),
            // Boxed, because this future is a part of every request.
            None => Box::pin(self.revision_of_storage()).await,
        }
    }

    /// Requests share one call, which runs in no request's task. So each of them notes its own wait.
    async fn revision_of_storage(&self) -> Result<Revision> {
        let usage = RequestUsage::current();
        let _waiting = usage.as_ref().map(|usage| usage.storage.begin());
        Ok(self.context.current_revision.revision().await?)
    }

    /// Waits until the cache has loaded the resource, and has every change up to `revision`.
    ///
    /// # Errors
    /// [`NotReady`](Error::NotReady) or [`TooLargeRevision`](Error::TooLargeRevision) after
    /// [`Timing::read_timeout`](crate::Timing::read_timeout).
    pub async fn wait_for_revision(&self, revision: Revision) -> Result<()> {
        self.check_reachable()?;
        if self.has_reached(revision) {
            return Ok(());
        }

        // Boxed, because this future is a part of every write.
        Box::pin(async {
            let deadline = self.deadline();
            self.wait_until_loaded(deadline).await?;
            self.wait_until_synced(revision, deadline).await
        })
        .await
    }

    /// Whether the cached objects can be read at once.
    pub(super) fn is_fresh_enough(&self, freshness: Freshness) -> bool {
        if !self.reflector.cached {
            return false;
        }

        match freshness {
            Freshness::Any => self.has_reached(Revision::ZERO),
            Freshness::NotOlderThan(revision) => self.has_reached(revision),
            Freshness::Exact(_) | Freshness::Latest => false,
        }
    }

    /// Whether all values are loaded, with every change up to `revision`.
    fn has_reached(&self, revision: Revision) -> bool {
        self.reflector.synced.get() >= revision && !self.is_loading() && self.resource.is_all_loaded()
    }

    /// Waits until the cache has loaded all values of this resource.
    pub(super) async fn wait_until_loaded(&self, deadline: Instant) -> Result<()> {
        let mut status = self.reflector.status();
        let mut all_loaded = self.resource.all_loaded();

        if *status.borrow() == ReflectorStatus::Loading {
            let loaded = status.wait_for(|status| *status != ReflectorStatus::Loading);
            timeout_at(deadline, loaded).await.map_err(|_| Error::NotReady)?.map_err(|_| Error::NotReady)?;
        }

        if !*all_loaded.borrow() {
            let loaded = all_loaded.wait_for(|all_loaded| *all_loaded);
            timeout_at(deadline, loaded).await.map_err(|_| Error::NotReady)?.map_err(|_| Error::NotReady)?;
        }
        Ok(())
    }

    /// Whether the initial list is being read.
    pub(super) fn is_loading(&self) -> bool {
        self.reflector.is_loading()
    }

    /// Waits until the cache has reached the revision of a request.
    pub(super) async fn wait_until_synced(&self, revision: Revision, deadline: Instant) -> Result<()> {
        if self.reflector.synced.wait_for(revision, deadline).await {
            return Ok(());
        }
        Err(Error::TooLargeRevision { requested: revision, current: self.reflector.synced.get() })
    }

    /// Waits until the cache has reached `revision`, which is the current one of storage. Returns false if it does not
    /// within `timeout`; then storage must be read.
    pub(super) async fn wait_until_consistent(&self, revision: Revision, timeout: Duration) -> bool {
        if self.has_reached(revision) {
            return true;
        }

        // A read of storage costs less than the write that would advance the cache.
        if !self.reflector.sees_all_revisions() {
            return false;
        }

        let deadline = Instant::now() + timeout;
        let reached = async {
            if timeout_at(deadline, self.context.request_progress_to(revision)).await.is_err() {
                return false;
            }

            self.reflector.synced.wait_for(revision, deadline).await
                && self.wait_until_loaded(deadline).await.is_ok()
        };
        Box::pin(reached).await
    }

    pub(super) fn deadline(&self) -> Instant {
        Instant::now() + self.context.timing.read_timeout
    }

    /// The objects that are cached now, also those that can't be decrypted.
    pub fn cached_objects(&self) -> Snapshot {
        let (map, applied) = self.resource.read(|state| (state.map.clone(), state.applied));
        Snapshot::of_map(applied, self.range(None), None, map)
    }

    /// The object of each change of the last `window`, newest first, as far as the ring buffer reaches. No
    /// lock is held between two items.
    pub fn recent_changes(&self, window: Duration) -> impl Iterator<Item = Arc<Entry>> + Send + use<> {
        let resource = Arc::clone(&self.resource);
        let now = Instant::now();
        let end = resource.read(|state| state.ring.next());

        (0..end).rev().map_while(move |seq| {
            resource.read(|state| {
                let change = state.ring.get(seq)?;
                let is_recent = now.saturating_duration_since(change.received) <= window;
                if is_recent { Some(Arc::clone(change.either())) } else { None }
            })
        })
    }
}
