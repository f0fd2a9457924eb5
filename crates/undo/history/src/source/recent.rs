//! The history that storage has not compacted.

use super::Visitor;
use crate::authors::AuthorLog;
use crate::marks::Marks;
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt};
use pintle_archive::{Record, Timestamp, is_at_limit};
use pintle_flowcontrol::cpu::check_slice;
use pintle_meta::Status;
use pintle_resources::storage_status;
use pintle_storage::key::prefix_end;
use pintle_storage::{
    Error, KeyRange, RangeRequest, Revision, Storage, WatchRequest, WatchUpdate, read_pages,
};
use std::io;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::coop::consume_budget;
use tokio::time::timeout;

/// Silence after which a watch is asked how far it has come.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);
/// Keys in one response of storage.
const KEYS_AT_ONCE: u64 = 64;
/// The first revision.
const EMPTY_STORE: u64 = 1;

/// One storage cluster, and what an API server knows of its last revisions.
#[expect(missing_debug_implementations, reason = "it has a client of storage")]
pub struct Recent<'a> {
    /// Without the layer of encryption, so that only what is shown gets decrypted.
    pub storage: Arc<dyn Storage>,
    /// Prefix of the server's keys. Even a tenant may read it as a key, to ask whether a revision is compacted.
    pub storage_prefix: &'a str,
    /// Times of its revisions.
    pub marks: &'a Marks,
    /// Users of its writes.
    pub authors: &'a AuthorLog,
}

impl Recent<'_> {
    /// Passes the changes in a range after one revision and up to another to `visit`, oldest first.
    pub(super) async fn replay(
        &self,
        range: KeyRange,
        after: u64,
        last: u64,
        visit: Visitor<'_>,
    ) -> Result<ControlFlow<()>, Status> {
        if after >= last {
            return Ok(ControlFlow::Continue(()));
        }

        // Without notifications, only a watch of all keys shows when it has caught up.
        let watched = if self.storage.reports_progress() { range.clone() } else { KeyRange::all() };
        let request = WatchRequest::new(watched).from(Revision::new(after).next());
        let mut watch = self.storage.watch(request).await.map_err(storage_failure)?;

        let mut reached = after;
        while reached < last {
            let Ok(update) = timeout(PROGRESS_INTERVAL, watch.next()).await else {
                self.storage.request_progress().await.map_err(storage_failure)?;
                continue;
            };
            let update = update.unwrap_or(Err(Error::LeaderLost)).map_err(storage_failure)?;
            reached = update.revision().get();

            let WatchUpdate::Events(events) = update else { continue };
            for event in events {
                let is_wanted = event.revision().get() <= last && range.contains(event.key());
                if is_wanted && visit(self.with_times(Record::of_event(event, Timestamp(0)))?).is_break() {
                    return Ok(ControlFlow::Break(()));
                }
            }
            check_slice();
            consume_budget().await;
        }
        Ok(ControlFlow::Continue(()))
    }

    /// The last versions and deletions of a key, newest first. The oldest may be its version at `first`.
    pub(super) async fn versions(
        &self,
        key: &[u8],
        first: u64,
        last: u64,
        limit: usize,
    ) -> Result<Vec<Record>, Status> {
        let mut versions = Vec::from_iter(self.value(key, first).await?);
        let mut keep = |record: Record| {
            versions.insert(0, record.detached());
            while is_at_limit(&versions[..versions.len() - 1], limit) {
                versions.pop();
            }
            ControlFlow::Continue(())
        };
        let _ = self.replay(KeyRange::key(key.to_vec()), first, last, &mut keep).await?;
        Ok(versions)
    }

    /// The version of a key at a revision.
    pub(super) async fn value(&self, key: &[u8], revision: u64) -> Result<Option<Record>, Status> {
        let request = RangeRequest::new(KeyRange::key(key.to_vec())).at(Revision::new(revision));
        let response = self.storage.range(request).await.map_err(storage_failure)?;
        response.kvs.first().map(|kv| self.with_times(Record::of_value(kv, Timestamp(0)))).transpose()
    }

    /// Passes the keys below a prefix at a revision to `visit`, in order, and none before `start`.
    pub(super) async fn scan(
        &self,
        prefix: &[u8],
        start: &[u8],
        revision: u64,
        visit: Visitor<'_>,
    ) -> Result<ControlFlow<()>, Status> {
        let end = prefix_end(prefix).expect("a prefix of text has an end");
        let range = KeyRange::between(prefix.max(start).to_vec(), end);
        if range.bounds().is_none() {
            return Ok(ControlFlow::Continue(()));
        }

        let request = RangeRequest::new(range).at(Revision::new(revision)).limit(KEYS_AT_ONCE);
        let mut pages = read_pages(&*self.storage, request);
        while let Some(page) = pages.try_next().await.map_err(storage_failure)? {
            for kv in &page {
                if visit(self.with_times(Record::of_value(kv, Timestamp(0)))?).is_break() {
                    return Ok(ControlFlow::Break(()));
                }
            }
        }
        Ok(ControlFlow::Continue(()))
    }

    /// The keys below a prefix at a revision; none if it is compacted.
    pub(super) async fn keys(&self, prefix: String, revision: u64) -> Result<Vec<Bytes>, Status> {
        let request = RangeRequest::new(KeyRange::prefix(prefix)).at(Revision::new(revision)).keys_only();
        match self.storage.range(request).await {
            Ok(response) => Ok(response.kvs.into_iter().map(|kv| kv.key).collect()),
            Err(Error::Compacted { .. }) => Ok(Vec::new()),
            Err(error) => Err(storage_failure(error)),
        }
    }

    pub(super) async fn is_compacted(&self, revision: u64) -> Result<bool, Status> {
        let request =
            RangeRequest::new(KeyRange::key(self.storage_prefix.to_owned())).at(Revision::new(revision));
        match self.storage.range(request).await {
            Ok(_) => Ok(false),
            Err(Error::Compacted { .. }) => Ok(true),
            Err(error) => Err(storage_failure(error)),
        }
    }

    /// The revision up to which storage is compacted.
    pub(super) async fn oldest_revision(&self) -> Result<u64, Status> {
        if !self.is_compacted(EMPTY_STORE).await? {
            return Ok(EMPTY_STORE);
        }

        // Only the error of a watch has the exact revision.
        match self.watch_until_error(EMPTY_STORE).await {
            Err(Error::Compacted { revision }) => Ok(revision.get()),
            Err(error) => Err(storage_failure(error)),
            Ok(()) => Err(storage_failure(Error::LeaderLost)),
        }
    }

    async fn watch_until_error(&self, from: u64) -> pintle_storage::Result<()> {
        let request =
            WatchRequest::new(KeyRange::key(self.storage_prefix.to_owned())).from(Revision::new(from));
        let mut watch = self.storage.watch(request).await?;
        while watch.try_next().await?.is_some() {}
        Ok(())
    }

    fn with_times(&self, record: io::Result<Record>) -> Result<Record, Status> {
        let record = record.map_err(|error| Status::internal(error.to_string()))?;
        let (earliest, time) = self.marks.times_of(record.revision);
        Ok(Record { earliest, time, ..record })
    }
}

/// The response for an error of storage during a request for history.
pub fn storage_failure(error: Error) -> Status {
    match error {
        // The next request finds the new bounds.
        Error::Compacted { .. } => Status::too_many_requests("storage was compacted meanwhile", 1),
        other => storage_status(&other),
    }
}
