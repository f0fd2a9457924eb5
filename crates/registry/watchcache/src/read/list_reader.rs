//! Incremental reads of a list at one revision. A reader keeps a position and a small batch of objects, however long
//! the list is and however slowly it is read.
//!
//! ```text
//!   cached objects at the revision -- dropped from the ring buffer --> storage, in batches at the same revision
//! ```

use std::collections::VecDeque;
use std::iter::FusedIterator;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use pintle_storage::{FIRST_PAGE_KEYS, KeyRange, RangeRequest, Revision, key};
use tokio::task::coop::{consume_budget, has_budget_remaining};
use tokio::task::yield_now;
use tokio::time::Instant;

use super::list::ListRequest;
use super::view::ResourceView;
use crate::conversion::{ConversionQueue, Converter};
use crate::entry::{Entry, Unreadable};
use crate::error::{Error, Result};
use crate::filter::{Filter, passes};
use crate::freshness::Freshness;
use crate::resource::{RevocableSnapshot, Snapshot, starting_at, undecryptable};

/// Number of objects in a batch from the cache.
const CACHE_BATCH: usize = 64;

/// Rounds in which a filter fills one batch from the cache. In each, it sees as many objects as the batch has room for.
const FILTER_ROUNDS: usize = 2;

/// Most keys in the first batch from storage, if the resource is cached.
const FIRST_BATCH: u64 = 500;

/// Bytes of objects that a page keeps while its end is searched. Further objects are read a second time.
const PAGE_BYTES: usize = 1 << 20;

/// Selected objects of a key range at one revision, in key order.
#[derive(Clone)]
pub struct ListReader {
    view: ResourceView,
    revision: Revision,
    /// All keys of the list.
    range: KeyRange,
    /// Number of objects that have been returned.
    returned: u64,
    filter: Option<Arc<dyn Filter>>,
    /// Gets the objects that `filter` has selected. Boxed, because few lists have it.
    conversion: Option<Box<Conversion>>,
    /// Objects that have been read, but not returned.
    batch: VecDeque<Arc<Entry>>,
    /// Whether the filter has selected the objects of the batch already.
    is_filtered: bool,
    /// Keys after the batch; `None` if it is the last one.
    rest: Option<KeyRange>,
    source: Source,
}

/// The last stage of a list whose objects a webhook converts.
#[derive(Clone)]
struct Conversion {
    queue: ConversionQueue,
    /// Selects among the converted objects.
    filter: Option<Arc<dyn Filter>>,
    /// Most objects that are read ahead.
    ahead_max: u64,
}

/// Source of the next batch.
#[derive(Clone, Debug)]
enum Source {
    Cache(Arc<RevocableSnapshot>),
    Storage {
        /// Most keys in the next batch.
        batch: u64,
        /// Number of objects in the range after the last batch.
        beyond: u64,
    },
}

/// One page of a list.
#[derive(Debug)]
pub struct Page {
    /// Objects of the page.
    pub objects: ListReader,
    /// Continuation of the list; `None` on the last page.
    pub next: Option<NextPage>,
}

/// Continuation of a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NextPage {
    /// Key of the last object in the page.
    pub after: Vec<u8>,
    /// Number of objects after the page; `None` if a filter selects among them.
    pub remaining: Option<u64>,
}

impl ResourceView {
    /// Starts to read the objects of a range that `filter` selects; `None` selects all. It must also
    /// select by the field of the request.
    ///
    /// # Errors
    /// Those of [`get`](Self::get). A value that cannot be decrypted fails the list, at the latest when it is read.
    pub async fn read_list(
        &self,
        request: &ListRequest,
        filter: Option<Arc<dyn Filter>>,
    ) -> Result<ListReader> {
        let cached = self.readable_list(request, filter.as_deref()).await?;
        self.read_from(cached, request, filter).await
    }

    /// Like [`read_list`](Self::read_list), but the objects are converted, and then selected by `after_conversion`.
    ///
    /// # Errors
    /// Those of [`read_list`](Self::read_list).
    pub async fn read_converted_list(
        &self,
        request: &ListRequest,
        filter: Option<Arc<dyn Filter>>,
        converter: Arc<dyn Converter>,
        after_conversion: Option<Arc<dyn Filter>>,
    ) -> Result<ListReader> {
        // The cached list stays also without a limit, because all objects are converted as one page, and then read again.
        let cached = self.readable_list(request, filter.as_deref()).await?;
        let mut reader = self.open_reader(cached, request, filter).await?;

        let queue = ConversionQueue::new(converter);
        reader.conversion =
            Some(Box::new(Conversion { queue, filter: after_conversion, ahead_max: u64::MAX }));
        Ok(reader)
    }

    async fn readable_list(
        &self,
        request: &ListRequest,
        filter: Option<&dyn Filter>,
    ) -> Result<Option<Snapshot>> {
        self.read_cache_for(request, filter).await?.map(Snapshot::check_readable).transpose()
    }

    /// Starts to read from a cached list, or from storage if there is none.
    pub(super) async fn read_from(
        &self,
        cached: Option<Snapshot>,
        request: &ListRequest,
        filter: Option<Arc<dyn Filter>>,
    ) -> Result<ListReader> {
        let mut reader = self.open_reader(cached, request, filter).await?;
        // With a limit the cached list stays, because it decides whether another page follows.
        if reader.rest.is_none() && request.limit == 0 {
            reader.release();
        }
        Ok(reader)
    }

    async fn open_reader(
        &self,
        cached: Option<Snapshot>,
        request: &ListRequest,
        filter: Option<Arc<dyn Filter>>,
    ) -> Result<ListReader> {
        let new_reader = |revision, source| ListReader {
            view: self.clone(),
            revision,
            range: request.range.clone(),
            returned: 0,
            filter,
            conversion: None,
            batch: VecDeque::new(),
            is_filtered: false,
            rest: Some(request.range.clone()),
            source,
        };

        if let Some(cached) = cached {
            let mut reader =
                new_reader(cached.revision(), Source::Cache(Arc::new(RevocableSnapshot::new(cached))));
            // Without the filter, which may need a permit that only the reader of the objects has.
            reader.fill_from_cache(None);

            if reader.rest.is_some() {
                reader.make_revocable();
            }
            return Ok(reader);
        }

        let batch_max = self.first_batch();
        let batch = if request.limit > 0 { request.limit.min(batch_max) } else { batch_max };
        let mut reader = new_reader(Revision::ZERO, Source::Storage { batch, beyond: 0 });

        // Only reads that the cache should have served are limited.
        let _permit = if self.is_cached() { Some(self.storage_permit().await?) } else { None };
        Box::pin(reader.fill_from_storage(batch, request.freshness)).await?;
        Ok(reader)
    }

    /// Most keys in the first batch from storage. Of a resource that is not cached, a few hundred objects may be more
    /// than fits into memory.
    fn first_batch(&self) -> u64 {
        let keys = if self.is_cached() { FIRST_BATCH } else { FIRST_PAGE_KEYS };
        keys.min(self.context.page_size)
    }
}

impl ListReader {
    /// Revision of the list.
    pub fn revision(&self) -> Revision {
        self.revision
    }

    /// The next selected object; `None` at the end. Yields to other tasks, also while no object is selected.
    ///
    /// # Errors
    /// [`Expired`](crate::Error::Expired) if the revision is compacted before the end,
    /// [`Undecryptable`](crate::Error::Undecryptable), [`Damaged`](crate::Error::Damaged), and those of storage and of the converter.
    pub async fn next(&mut self) -> Result<Option<Arc<Entry>>> {
        let next = self.next_with_unreadable().await?;
        match next.as_ref().and_then(|entry| undecryptable(entry)) {
            Some(error) => Err(error),
            None => Ok(next),
        }
    }

    /// Like [`next`](Self::next), but includes objects that cannot be decrypted, whatever the filter.
    async fn next_with_unreadable(&mut self) -> Result<Option<Arc<Entry>>> {
        let next = match self.conversion {
            // Boxed, because this future is a part of that of each object.
            Some(_) => Box::pin(self.next_converted()).await?,
            None => self.next_stored().await?,
        };
        self.returned += u64::from(next.is_some());
        Ok(next)
    }

    async fn next_stored(&mut self) -> Result<Option<Arc<Entry>>> {
        loop {
            consume_budget().await;
            match self.batch.pop_front() {
                Some(entry) if self.is_selected(&entry)? => return Ok(Some(entry)),
                Some(_) => {}
                None if self.rest.is_none() => return Ok(None),
                None => self.fill().await?,
            }
        }
    }

    async fn next_converted(&mut self) -> Result<Option<Arc<Entry>>> {
        loop {
            consume_budget().await;
            if self.conversion().queue.len() == 0 {
                while self.conversion().wants_more()
                    && let Some(entry) = self.next_stored().await?
                {
                    self.conversion().queue.push(entry);
                }
            }

            let Conversion { queue, filter, .. } = self.conversion();
            let converted = queue.pop().await.map_err(|status| Error::Conversion(Box::new(status)))?;
            match (converted, filter.as_deref()) {
                (Some(entry), Some(filter)) if !selects(filter, &entry)? => {}
                (converted, _) => return Ok(converted),
            }
        }
    }

    fn conversion(&mut self) -> &mut Conversion {
        self.conversion.as_mut().expect("only a list with a converter converts")
    }

    /// Number of objects that have been read, but not returned.
    fn read_ahead(&self) -> usize {
        self.batch.len() + self.conversion.as_ref().map_or(0, |conversion| conversion.queue.len())
    }

    fn has_filter(&self) -> bool {
        self.filter.is_some()
            || self.conversion.as_ref().is_some_and(|conversion| conversion.filter.is_some())
    }

    /// Whether an object of the batch belongs to the list.
    fn is_selected(&self, entry: &Entry) -> Result<bool> {
        match self.filter.as_deref() {
            Some(filter) if !self.is_filtered => selects(filter, entry),
            _ => Ok(true),
        }
    }

    /// The remaining objects, including those that cannot be decrypted.
    pub(super) fn into_stream(self) -> BoxStream<'static, Result<Arc<Entry>>> {
        let objects = stream::try_unfold(self, |mut reader| async move {
            Ok(reader.next_with_unreadable().await?.map(|entry| (entry, reader)))
        });
        objects.boxed()
    }

    /// Reads the next `limit` selected objects as a page.
    ///
    /// # Errors
    /// Those of [`next`](Self::next).
    pub async fn page(mut self, limit: u64) -> Result<Page> {
        assert_eq!(self.returned, 0, "a page begins with the first object of its reader");
        if let Some(conversion) = &mut self.conversion
            && conversion.filter.is_none()
        {
            conversion.ahead_max = limit;
        }
        let mut objects =
            ListReader { batch: VecDeque::new(), is_filtered: true, rest: None, ..self.clone() };

        // The end of the page is found first, so that the continuation is known before any object is sent.
        let mut kept_bytes = 0;
        let mut length = 0;
        let mut last = None;
        while length < limit {
            let Some(entry) = self.next().await? else { break };
            length += 1;
            if kept_bytes < PAGE_BYTES {
                kept_bytes += entry.size();
                objects.batch.push_back(Arc::clone(&entry));
            }
            last = Some(entry);
        }

        // The objects that did not fit into `PAGE_BYTES` are read again when the page is consumed.
        match objects.batch.back().zip(last.as_ref()) {
            Some((last_kept, last)) if !Arc::ptr_eq(last_kept, last) => {
                objects.rest =
                    Some(KeyRange::between(key::successor(last_kept.key()), key::successor(last.key())));
                objects.make_revocable();
            }
            _ => objects.release(),
        }

        let next = match last {
            Some(last) if length == limit => self.next_page(last.key()).await?,
            _ => None,
        };
        Ok(Page { objects, next })
    }

    /// Continuation after `last`, the last object that was read.
    async fn next_page(&mut self, last: &[u8]) -> Result<Option<NextPage>> {
        if self.read_ahead() == 0 && self.rest.is_some() {
            self.fill().await?;
        }
        if !self.has_any_after(last) {
            return Ok(None);
        }

        let remaining = if self.has_filter() { None } else { Some(self.count_after(last).await?) };
        Ok(Some(NextPage { after: last.to_vec(), remaining }))
    }

    /// Whether another page follows. As in kube-apiserver, any further object leads to one, even if it is not
    /// selected.
    fn has_any_after(&self, last: &[u8]) -> bool {
        if let Source::Cache(list) = &self.source
            && let Some(list) = list.get()
        {
            return list.has_any_after(last);
        }
        self.read_ahead() > 0 || self.rest.is_some()
    }

    /// Number of objects after `last`, the last one that was read without a filter. It is kept for the next page.
    async fn count_after(&self, last: &[u8]) -> Result<u64> {
        let batch = self.read_ahead() as u64;
        let Some(rest) = &self.rest else { return Ok(batch) };
        let list = match &self.source {
            Source::Cache(list) => list.get(),
            Source::Storage { beyond, .. } => return Ok(batch + beyond),
        };

        let Some(list) = list else {
            let request = RangeRequest::new(rest.clone()).count_only();
            return Ok(batch + self.view.read(request, Freshness::Exact(self.revision)).await?.count);
        };

        let counts = &self.view.resource.range_counts;
        let total = counts.take(self.revision, &self.range).unwrap_or_else(|| list.count());
        let remaining = total.saturating_sub(self.returned);
        counts.insert(self.revision, starting_at(&self.range, key::successor(last)), remaining);
        Ok(remaining)
    }

    /// Reads the next batch.
    async fn fill(&mut self) -> Result<()> {
        let filter = self.filter.clone();
        if self.fill_from_cache(filter.as_deref()) {
            // Objects that the filter has rejected do not count against the budget of the task.
            if self.is_filtered && self.rest.is_some() && self.batch.len() < CACHE_BATCH {
                yield_now().await;
            }
            return Ok(());
        }

        // Boxed, because this future is a part of that of each object.
        Box::pin(self.continue_from_storage()).await
    }

    /// Reads the next objects that `filter` selects. Returns false if the list is not, or no longer, cached.
    fn fill_from_cache(&mut self, filter: Option<&dyn Filter>) -> bool {
        let Some(rest) = &self.rest else { return true };
        let Source::Cache(list) = &self.source else { return false };
        let Some(list) = list.get() else { return false };

        let Ok((selected, next)) = select_batch(list.within(rest).fuse(), filter) else {
            // The list fails only when its reader reaches the damaged object, which may be on a later page.
            return self.fill_from_cache(None);
        };

        // In a loop of its own, so that the cache misses of the entries overlap.
        for entry in &selected {
            entry.prefetch();
        }
        self.batch.extend(selected.into_iter().cloned());

        self.is_filtered = filter.is_some();
        self.rest = next.map(|next| starting_at(rest, Bytes::copy_from_slice(next.key())));
        true
    }

    async fn continue_from_storage(&mut self) -> Result<()> {
        let batch = match self.source {
            Source::Cache(_) => self.view.first_batch(),
            Source::Storage { batch, .. } => batch,
        };

        let view = self.view.clone();
        // No timeout: the client has received a part of the list already.
        let _permit = if view.is_cached() { view.context.storage_lists.acquire().await.ok() } else { None };
        self.fill_from_storage(batch, Freshness::Exact(self.revision)).await
    }

    async fn fill_from_storage(&mut self, limit: u64, freshness: Freshness) -> Result<()> {
        let Some(rest) = &self.rest else { return Ok(()) };
        let request = RangeRequest::new(rest.clone()).limit(limit);
        let started = Instant::now();
        let response = self.view.read(request, freshness).await;
        self.view.observe_list(started);

        let response = response?;
        self.revision = freshness.revision_of_read(response.revision);
        self.rest = response.rest_of(rest);

        let beyond = response.count.saturating_sub(response.kvs.len() as u64);
        let batch = response.next_page_keys().min(self.view.context.page_size);
        self.source = Source::Storage { batch, beyond };

        self.batch = response.kvs.into_iter().map(|kv| self.view.transient_entry(kv)).collect();
        self.is_filtered = false;
        Ok(())
    }

    /// Allows the cached list to be dropped when the ring buffer no longer covers its revision.
    fn make_revocable(&self) {
        if let Source::Cache(list) = &self.source {
            self.view.resource.revoke_when_expired(self.revision, list);
        }
    }

    /// Drops the cached list. No object is read from it any more.
    fn release(&mut self) {
        self.source = Source::Storage { batch: self.view.first_batch(), beyond: 0 };
    }
}

impl Conversion {
    fn wants_more(&self) -> bool {
        !self.queue.is_full() && (self.queue.len() as u64) < self.ahead_max
    }
}

fn selects(filter: &dyn Filter, entry: &Entry) -> Result<bool> {
    passes(filter, entry).map_err(|_| filter.explain_unreadable(entry))
}

/// Some objects that a filter selects, and the first object that it has not seen.
type Batch<'a> = (Vec<&'a Arc<Entry>>, Option<&'a Arc<Entry>>);

fn select_batch<'a>(
    mut entries: impl FusedIterator<Item = &'a Arc<Entry>>,
    filter: Option<&dyn Filter>,
) -> std::result::Result<Batch<'a>, Unreadable> {
    let mut selected = Vec::with_capacity(CACHE_BATCH);
    let Some(filter) = filter else {
        selected.extend(entries.by_ref().take(CACHE_BATCH));
        return Ok((selected, entries.next()));
    };

    let mut candidates = Vec::with_capacity(CACHE_BATCH);
    for _ in 0..FILTER_ROUNDS {
        candidates.clear();
        candidates.extend(entries.by_ref().take(CACHE_BATCH - selected.len()));
        if filter.reads_labels() {
            for entry in &candidates {
                entry.prefetch_labels();
            }
        }

        let mut unseen = candidates.iter().copied();
        while let Some(entry) = unseen.next() {
            if passes(filter, entry)? {
                selected.push(entry);
            }
            // A filter that takes long spends the budget of the task.
            if !has_budget_remaining() {
                return Ok((selected, unseen.chain(entries).next()));
            }
        }
    }
    Ok((selected, entries.next()))
}

impl std::fmt::Debug for ListReader {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ListReader").field("revision", &self.revision).finish_non_exhaustive()
    }
}
