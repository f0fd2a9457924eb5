//! Reads the history that storage has not compacted.

use super::{Source, Visitor};
use futures_util::{StreamExt, TryStreamExt};
use pintle_archive::{Record, Timestamp};
use pintle_flowcontrol::cpu::check_slice;
use pintle_meta::Status;
use pintle_resources::storage_status;
use pintle_storage::key::prefix_end;
use pintle_storage::{
    Error, KeyRange, RangeRequest, Revision, Storage, WatchRequest, WatchUpdate, read_pages,
};
use std::io;
use std::time::Duration;
use tokio::task::coop::consume_budget;
use tokio::time::timeout;

/// Silence after which a watch is asked how far it has come.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);
/// Keys in one response of storage.
const KEYS_AT_ONCE: u64 = 64;
/// A key for the requests that only ask whether a revision is compacted.
const ANY_KEY: &str = "/";

impl Source<'_> {
    /// Passes the changes in a range after a revision to `visit`, oldest first.
    pub(super) async fn replay(&self, range: KeyRange, after: u64, visit: Visitor<'_>) -> Result<(), Status> {
        if after >= self.current() {
            return Ok(());
        }

        // Without notifications, only a watch of all keys shows when it has caught up.
        let watched = if self.storage.reports_progress() { range.clone() } else { KeyRange::all() };
        let request = WatchRequest::new(watched).from(Revision::new(after).next());
        let mut watch = self.storage.watch(request).await.map_err(storage_failure)?;

        let mut reached = after;
        while reached < self.current() {
            let Ok(update) = timeout(PROGRESS_INTERVAL, watch.next()).await else {
                self.storage.request_progress().await.map_err(storage_failure)?;
                continue;
            };
            let update = update.unwrap_or(Err(Error::LeaderLost)).map_err(storage_failure)?;
            reached = update.revision().get();

            let WatchUpdate::Events(events) = update else { continue };
            for event in events {
                let is_wanted = event.revision().get() <= self.current() && range.contains(event.key());
                if is_wanted && visit(self.with_times(Record::of_event(event, Timestamp(0)))?).is_break() {
                    return Ok(());
                }
            }
            check_slice();
            consume_budget().await;
        }
        Ok(())
    }

    /// The version of a key at a revision.
    pub(super) async fn stored_value(&self, key: &[u8], revision: u64) -> Result<Option<Record>, Status> {
        let request = RangeRequest::new(KeyRange::key(key.to_vec())).at(Revision::new(revision));
        let response = self.storage.range(request).await.map_err(storage_failure)?;
        response.kvs.first().map(|kv| self.with_times(Record::of_value(kv, Timestamp(0)))).transpose()
    }

    /// Passes the keys below a prefix at a revision to `visit`, in order, and none before `start`. Returns whether
    /// it wants more.
    pub(super) async fn scan(
        &self,
        prefix: &[u8],
        start: &[u8],
        revision: u64,
        visit: Visitor<'_>,
    ) -> Result<bool, Status> {
        let end = prefix_end(prefix).expect("a prefix of text has an end");
        let range = KeyRange::between(prefix.max(start).to_vec(), end);
        if range.bounds().is_none() {
            return Ok(true);
        }

        let request = RangeRequest::new(range).at(Revision::new(revision)).limit(KEYS_AT_ONCE);
        let mut pages = read_pages(&*self.storage, request);
        while let Some(page) = pages.try_next().await.map_err(storage_failure)? {
            for kv in &page {
                if visit(self.with_times(Record::of_value(kv, Timestamp(0)))?).is_break() {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    fn with_times(&self, record: io::Result<Record>) -> Result<Record, Status> {
        let record = record.map_err(|error| Status::internal(error.to_string()))?;
        let (earliest, time) = self.server.storage.history.times_of(self.cluster, record.revision);
        Ok(Record { earliest, time, ..record })
    }
}

pub(super) async fn is_compacted(storage: &dyn Storage, revision: u64) -> Result<bool, Status> {
    match storage.range(RangeRequest::new(KeyRange::key(ANY_KEY)).at(Revision::new(revision))).await {
        Ok(_) => Ok(false),
        Err(Error::Compacted { .. }) => Ok(true),
        Err(error) => Err(storage_failure(error)),
    }
}

/// `wanted`, or the revision up to which storage is compacted if that is later.
pub(super) async fn oldest_revision(storage: &dyn Storage, wanted: u64) -> Result<u64, Status> {
    if !is_compacted(storage, wanted).await? {
        return Ok(wanted);
    }

    // Only the error of a watch has the exact revision.
    match watch_until_error(storage, wanted).await {
        Err(Error::Compacted { revision }) => Ok(revision.get()),
        Err(error) => Err(storage_failure(error)),
        Ok(()) => Err(storage_failure(Error::LeaderLost)),
    }
}

async fn watch_until_error(storage: &dyn Storage, from: u64) -> pintle_storage::Result<()> {
    let mut watch =
        storage.watch(WatchRequest::new(KeyRange::key(ANY_KEY)).from(Revision::new(from))).await?;
    while watch.try_next().await?.is_some() {}
    Ok(())
}

pub(in super::super) fn storage_failure(error: Error) -> Status {
    match error {
        // The next request finds the new bounds.
        Error::Compacted { .. } => Status::too_many_requests("storage was compacted meanwhile", 1),
        other => storage_status(&other),
    }
}
