//! List of a key range. The second list that selects by a label builds its index.

use super::view::ResourceView;
use crate::error::{Error, Result};
use crate::filter::{Filter, LabelHint};
use crate::freshness::Freshness;
use crate::observer::{ReadWait, StorageObserver};
use crate::resource::{EntryMap, IndexLookup, Snapshot, undo};
use pintle_meta::Str;
use pintle_storage::{KeyRange, RangeRequest, Revision};
use std::ops::Deref;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::sync::SemaphorePermit;
use tokio::time::{Instant, timeout_at};

/// Request to list objects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListRequest {
    /// Keys to list, all of this resource. A following page starts at the [successor](pintle_storage::key::successor)
    /// of the previous page's last key.
    pub range: KeyRange,
    /// Required freshness.
    pub freshness: Freshness,
    /// Only objects with this value in the field of this name. Ignored if the field is not indexed.
    pub field: Option<(Str, Str)>,
    /// Number of objects that the caller needs, 0 for all. It only keeps a [reader](ResourceView::read_list) from
    /// reading far more from storage.
    pub limit: u64,
}

impl ListRequest {
    /// Lists all objects in `range`.
    pub fn new(range: KeyRange, freshness: Freshness) -> ListRequest {
        ListRequest { range, freshness, field: None, limit: 0 }
    }

    /// Allows the list to end after this many objects.
    #[must_use]
    pub fn limit(mut self, limit: u64) -> ListRequest {
        self.limit = limit;
        self
    }

    /// Allows the list to leave out objects with another value in an indexed field.
    #[must_use]
    pub fn field(mut self, field: Option<(Str, Str)>) -> ListRequest {
        self.field = field;
        self
    }

    fn snapshot_of(&self, revision: Revision, map: EntryMap) -> Snapshot {
        let lookup = self.field.as_ref().and_then(|(name, value)| {
            let index = map.fields().iter().position(|field| field.name == *name)?;
            Some(IndexLookup::Field(index, vec![value.clone()]))
        });
        Snapshot::of_map(revision, self.range.clone(), lookup, map)
    }
}

/// View of a resource whose objects are cached, and so fit into memory. Only this type returns a whole list at once. Any
/// other resource is read in batches, with [`ResourceView::read_list`]. Cheap to clone.
#[derive(Clone, Debug)]
pub struct CachedView(ResourceView);

impl Deref for CachedView {
    type Target = ResourceView;

    fn deref(&self) -> &ResourceView {
        &self.0
    }
}

impl CachedView {
    /// Lists the objects of a range at one revision. They are read from storage if the cache is not fresh enough.
    ///
    /// # Errors
    /// Those of [`ResourceView::get`]. A value that cannot be decrypted fails the list.
    pub async fn list(&self, request: ListRequest) -> Result<Snapshot> {
        self.check_reachable()?;
        if self.is_fresh_enough(request.freshness) {
            return self.list_cached(&request).check_readable();
        }
        // Boxed, because this future is a part of every write.
        Box::pin(self.snapshot(&request)).await?.check_readable()
    }

    /// Like [`list`](Self::list), but includes values that cannot be decrypted.
    ///
    /// # Errors
    /// The others of [`list`](Self::list).
    pub async fn snapshot(&self, request: &ListRequest) -> Result<Snapshot> {
        if let Some(snapshot) = self.read_cache(request, None).await? {
            return Ok(snapshot);
        }

        let _permit = self.storage_permit().await?;
        let started = Instant::now();
        let listed = self.list_from_storage(request).await;
        self.observe_list(started);
        listed
    }
}

/// Number of objects in a range.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Count {
    /// The number, with the objects that cannot be decrypted.
    pub objects: u64,
    /// Revision at which they were counted.
    pub revision: Revision,
}

impl ResourceView {
    /// The view that can list all objects at once; `None` if they are not cached.
    pub fn cached(&self) -> Option<CachedView> {
        if self.is_cached() { Some(CachedView(self.clone())) } else { None }
    }

    /// Counts the objects of a range without reading them.
    ///
    /// # Errors
    /// Those of [`CachedView::snapshot`].
    pub async fn count(&self, range: KeyRange, freshness: Freshness) -> Result<Count> {
        if let Some(cached) = self.read_cache(&ListRequest::new(range.clone(), freshness), None).await? {
            return Ok(Count { objects: cached.count(), revision: cached.revision() });
        }

        let response = self.read(RangeRequest::new(range).count_only(), freshness).await?;
        Ok(Count { objects: response.count, revision: freshness.revision_of_read(response.revision) })
    }

    /// Like [`read_cache`](Self::read_cache), for a reader that applies `filter`.
    pub(super) async fn read_cache_for(
        &self,
        request: &ListRequest,
        filter: Option<&dyn Filter>,
    ) -> Result<Option<Snapshot>> {
        let hint = filter.and_then(Filter::label_hint);
        if let Some(hint) = &hint
            && request.field.is_none()
        {
            // Before the snapshot is taken, because a snapshot has the index as it was then.
            self.index_labels(hint, &request.range).await;
        }

        let cached = self.read_cache(request, self.context.observer.as_deref()).await?;
        Ok(cached.map(|cached| cached.for_filter(filter, hint.as_ref())))
    }

    /// Lists from the cache. Returns `None` if it is not fresh enough, and storage must be read. `observer` gets the
    /// wait for a revision. The server's lookups for other requests have none, because kube-apiserver makes them in
    /// informers.
    async fn read_cache(
        &self,
        request: &ListRequest,
        observer: Option<&dyn StorageObserver>,
    ) -> Result<Option<Snapshot>> {
        self.check_reachable()?;
        let begin_wait = || observer.map(|observer| ReadWait::begin(observer, &self.resource.prefix));

        match request.freshness {
            _ if !self.reflector.cached => Ok(None),
            freshness if self.is_fresh_enough(freshness) => {
                if freshness != Freshness::Any
                    && let Some(observer) = observer
                {
                    observer.observe_wait(&self.resource.prefix, Duration::ZERO);
                }
                Ok(Some(self.list_cached(request)))
            }
            Freshness::Any => {
                self.wait_until_loaded(self.deadline()).await?;
                Ok(Some(self.list_cached(request)))
            }
            Freshness::NotOlderThan(revision) => {
                self.wait_for_list(revision, begin_wait()).await?;
                Ok(Some(self.list_cached(request)))
            }
            // The cache may still have this revision, but then a continue token would never expire.
            // Upstream: cacher.watchCache.Compact
            Freshness::Exact(revision) if self.context.is_compacted(revision) => Ok(None),
            Freshness::Exact(revision) => {
                self.wait_for_list(revision, begin_wait()).await?;
                Ok(self.list_cached_at(request, revision))
            }
            Freshness::Latest => {
                let revision = self.current_revision().await?;
                let wait = begin_wait();
                let is_consistent =
                    self.wait_until_consistent(revision, self.context.timing.read_timeout).await;
                drop(wait);
                if is_consistent {
                    return Ok(Some(self.list_cached(request)));
                }

                // A full list from storage would repeat the initial list that is still running.
                if request.limit == 0 && self.is_loading() {
                    return Err(Error::NotReady);
                }
                Ok(None)
            }
        }
    }

    fn list_cached(&self, request: &ListRequest) -> Snapshot {
        // Read before the lock is taken: then the map contains every change up to this revision.
        let synced = self.reflector.synced.get();
        let (map, applied) = self.resource.read(|state| (state.map.clone(), state.applied));
        request.snapshot_of(synced.max(applied), map)
    }

    async fn wait_for_list(&self, revision: Revision, _wait: Option<ReadWait<'_>>) -> Result<()> {
        let deadline = self.deadline();
        self.wait_until_loaded(deadline).await?;
        self.wait_until_synced(revision, deadline).await
    }

    fn list_cached_at(&self, request: &ListRequest, revision: Revision) -> Option<Snapshot> {
        // The changes are undone in a clone of the map, after the lock is released.
        let (mut map, changes) = self.resource.read(|state| state.at(revision))?;
        undo(&mut map, &changes);
        Some(request.snapshot_of(revision, map))
    }

    /// Waits for a permit to list from storage. Their number is limited, because the cache exists to keep this load
    /// from storage.
    pub(super) async fn storage_permit(&self) -> Result<SemaphorePermit<'_>> {
        match timeout_at(self.deadline(), self.context.storage_lists.acquire()).await {
            Ok(Ok(permit)) => Ok(permit),
            Ok(Err(_)) | Err(_) => Err(Error::NotReady),
        }
    }
}

/// Most objects in a range that is read without an index.
const SCANNED_MAX: usize = 128;

/// Bytes of objects that are indexed at a time, while no change can be published.
const STEP_BYTES: usize = 512 << 10;

impl ResourceView {
    /// Indexes the labels of `hint`, unless `range` is small. Concurrent callers share the work, and the next one
    /// continues that of a caller that was cancelled.
    async fn index_labels(&self, hint: &LabelHint, range: &KeyRange) {
        let lookup = self.resource.label_lookups.fetch_add(1, Ordering::Relaxed);
        let is_needed = self.resource.read(|state| {
            state.map.note_label_lookup(hint, lookup) && state.map.range(range).nth(SCANNED_MAX).is_some()
        });

        // Each step holds the lock of the resource. Changes are published in between.
        while is_needed && self.resource.index_labels(hint, lookup, STEP_BYTES) {
            tokio::task::yield_now().await;
        }
    }
}
