//! Reads from storage: for ranges that are not cached, past revisions that were dropped from the cache, and while the
//! cache is not fresh enough.

use std::sync::Arc;

use futures_util::StreamExt;
use pintle_storage::{Error as StorageError, KeyRange, KeyValue, RangeRequest, RangeResponse, Revision};
use tokio::time::Instant;

use super::get::GetResponse;
use super::list::{CachedView, ListRequest};
use super::view::ResourceView;
use crate::entry::Entry;
use crate::error::{Error, Result};
use crate::freshness::Freshness;
use crate::observer::StorageList;
use crate::resource::Snapshot;

impl ResourceView {
    pub(super) async fn get_from_storage(&self, key: &[u8], freshness: Freshness) -> Result<GetResponse> {
        let range = KeyRange::key(key.to_vec());
        let response = self.read(RangeRequest::new(range), freshness).await?;

        let revision = freshness.revision_of_read(response.revision);
        let entry = response.kvs.into_iter().next().map(|kv| self.transient_entry(kv));
        Ok(GetResponse { revision, entry })
    }

    pub(super) async fn read(&self, request: RangeRequest, freshness: Freshness) -> Result<RangeResponse> {
        let (request, requested) = match freshness {
            Freshness::Any => (request.serializable(), Revision::ZERO),
            Freshness::Exact(revision) => (request.at(revision), revision),
            Freshness::NotOlderThan(revision) => (request, revision),
            Freshness::Latest => (request, Revision::ZERO),
        };

        match self.context.storage.range(request).await {
            Ok(response) if response.revision >= requested => Ok(response),
            Ok(response) => Err(Error::TooLargeRevision { requested, current: response.revision }),
            Err(error) => Err(self.convert_storage_error(error, requested)),
        }
    }

    /// Reports a reader's list from storage that has just ended.
    pub(super) fn observe_list(&self, started: Instant) {
        self.context.observe(&self.resource.prefix, StorageList::Read(started.elapsed()));
    }

    fn convert_storage_error(&self, error: StorageError, requested: Revision) -> Error {
        match error {
            StorageError::Compacted { revision } => Error::Expired { oldest: revision },
            StorageError::FutureRevision => {
                Error::TooLargeRevision { requested, current: self.reflector.synced.get() }
            }
            error => error.into(),
        }
    }

    pub(super) fn transient_entry(&self, kv: KeyValue) -> Arc<Entry> {
        Entry::transient(kv, self.resource.prefix.len())
    }
}

impl CachedView {
    /// Lists with one scan where storage offers it, otherwise in pages at the revision of the first one.
    pub(super) async fn list_from_storage(&self, request: &ListRequest) -> Result<Snapshot> {
        if let Some(scanned) = self.scan_storage(request).await? {
            return Ok(scanned);
        }

        let mut freshness = request.freshness;
        let mut range = request.range.clone();
        let mut entries = Vec::new();
        loop {
            let page = RangeRequest::new(range.clone()).limit(self.context.page_size);
            let response = self.read(page, freshness).await?;

            // All further pages are read at the revision of the first, so that the list is one snapshot.
            let revision = freshness.revision_of_read(response.revision);
            freshness = Freshness::Exact(revision);

            let rest = response.rest_of(&range);
            entries.extend(response.kvs.into_iter().map(|kv| self.transient_entry(kv)));

            match rest {
                Some(rest) => range = rest,
                None => return Ok(Snapshot::of_read(revision, request.range.clone(), entries)),
            }
        }
    }

    async fn scan_storage(&self, request: &ListRequest) -> Result<Option<Snapshot>> {
        let revision = match request.freshness {
            Freshness::Exact(revision) => revision,
            Freshness::Latest => self.context.current_revision.revision().await?,
            Freshness::Any | Freshness::NotOlderThan(_) => return Ok(None),
        };

        let convert_error = |error| self.convert_storage_error(error, revision);
        let scan = self.context.storage.scan(request.range.clone(), revision).await.map_err(convert_error)?;
        let Some(mut scan) = scan else { return Ok(None) };

        let mut entries = Vec::new();
        while let Some(part) = scan.next().await {
            entries.extend(part.map_err(convert_error)?.into_iter().map(|kv| self.transient_entry(kv)));
        }

        // A scan returns keys in any order.
        entries.sort_unstable_by(|left, right| left.key().cmp(right.key()));
        Ok(Some(Snapshot::of_read(revision, request.range.clone(), entries)))
    }
}
