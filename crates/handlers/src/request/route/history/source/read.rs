//! Reads that combine the archive and the history that storage has not compacted.

use super::{Source, Visitor, archive_failure, period_of, spans_of};
use crate::request::route::history::coverage::Point;
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt};
use pintle_archive::{Moment, Reader, Record, Span, Timestamp, is_at_limit};
use pintle_flowcontrol::cpu::check_slice;
use pintle_meta::Status;
use pintle_resources::storage_status;
use pintle_storage::key::prefix_end;
use pintle_storage::{
    Error, KeyRange, RangeRequest, Revision, Storage, WatchRequest, WatchUpdate, read_pages,
};
use std::collections::BTreeSet;
use std::io;
use std::ops::ControlFlow;
use std::time::Duration;
use tokio::task::coop::consume_budget;
use tokio::time::timeout;

/// By how much the clocks of two archivers may differ.
const CLOCK_SKEW_MAX: Duration = Duration::from_secs(10);

impl Source<'_> {
    /// The last versions and deletions of a key, newest first, until they are [at the limit](is_at_limit).
    pub(in super::super) async fn versions(&self, key: &[u8], limit: usize) -> Result<Vec<Record>, Status> {
        let mut start = self.stored.first;
        let mut versions = Vec::from_iter(self.stored_value(key, start.revision).await?);

        let mut keep = |record: Record| {
            versions.insert(0, record.detached());
            while is_at_limit(&versions[..versions.len() - 1], limit) {
                versions.pop();
            }
            ControlFlow::Continue(())
        };
        self.replay(KeyRange::key(key.to_vec()), start.revision, &mut keep).await?;

        let Some(reader) = &self.reader else { return Ok(versions) };
        for span in spans_of(reader).iter().rev() {
            if is_at_limit(&versions, limit) {
                break;
            }

            let wanted = limit - versions.len() + usize::from(existed_at(&versions, start));
            let older = reader.versions(span, key, wanted).await.map_err(archive_failure)?;
            append_older(&mut versions, start, older);
            start = period_of(span).first;
        }

        versions.truncate(limit);
        Ok(versions)
    }

    /// Passes the changes after a known revision to `visit`, oldest first, up to the end of its period.
    pub(in super::super) async fn changes(&self, after: u64, visit: Visitor<'_>) -> Result<(), Status> {
        let prefix = self.server.config.storage_prefix.as_bytes();
        let mut reached = after;

        if let Some((reader, span, moment)) = self.archived(after).await? {
            let mut flow = ControlFlow::Continue(());
            let mut visit_later = |record: Record| {
                if record.revision > after {
                    flow = visit(record);
                }
                flow
            };

            let since = moment.position.time.minus(CLOCK_SKEW_MAX);
            let read = reader.changes(span, &[prefix], since, Timestamp(i64::MAX), &mut visit_later).await;
            read.map_err(archive_failure)?;
            if flow.is_break() {
                return Ok(());
            }
            reached = span.last.revision;
        }

        if reached < self.stored.first.revision {
            return Ok(());
        }
        self.replay(KeyRange::prefix(prefix.to_vec()), reached, visit).await
    }

    /// Passes each of the keys that existed at a known revision to `visit`.
    pub(in super::super) async fn values(
        &self,
        keys: BTreeSet<Bytes>,
        revision: u64,
        visit: &mut (dyn FnMut(Record) + Send),
    ) -> Result<(), Status> {
        if let Some((reader, span, moment)) = self.only_archived(revision).await? {
            return reader.values(span, moment.position, keys, visit).await.map_err(archive_failure);
        }

        for key in keys {
            if let Some(record) = self.stored_value(&key, revision).await? {
                visit(record);
            }
        }
        Ok(())
    }

    /// The version of a key at a known revision.
    pub(in super::super) async fn value(&self, key: &[u8], revision: u64) -> Result<Option<Record>, Status> {
        let keys = BTreeSet::from([Bytes::copy_from_slice(key)]);
        let mut found = None;
        let mut keep = |record: Record| found = Some(record);

        self.values(keys, revision, &mut keep).await?;
        Ok(found)
    }

    /// Passes the keys that existed at a known revision to `visit`, in no order: at least those from `start` on that
    /// are below the `prefixes`, and maybe all others. `visit` breaks at a key if it wants no higher one.
    pub(in super::super) async fn state(
        &self,
        prefixes: &BTreeSet<String>,
        start: &[u8],
        revision: u64,
        visit: Visitor<'_>,
    ) -> Result<(), Status> {
        let Some((reader, _, moment)) = self.only_archived(revision).await? else {
            for prefix in prefixes {
                if !self.scan(prefix.as_bytes(), start, revision, &mut *visit).await? {
                    break;
                }
            }
            return Ok(());
        };

        let mut visit_all = |record: Record| -> io::Result<()> {
            check_slice();
            // Lower keys may follow.
            let _ = visit(record);
            Ok(())
        };
        let mut ignore_progress = |_: u64, _: u64| {};

        let all = [self.server.config.storage_prefix.as_bytes()];
        let read = reader.state(&moment, &all, &mut visit_all, &mut ignore_progress).await;
        for damage in read.map_err(archive_failure)? {
            tracing::warn!(%damage, "a snapshot of the archive is damaged; an earlier one was read");
        }
        Ok(())
    }

    /// The keys below a prefix at a revision. None if it is compacted, because [`state`](Self::state) then reads all.
    pub(in super::super) async fn stored_keys(
        &self,
        prefix: String,
        revision: u64,
    ) -> Result<Vec<Bytes>, Status> {
        let request = RangeRequest::new(KeyRange::prefix(prefix)).at(Revision::new(revision)).keys_only();
        match self.storage.range(request).await {
            Ok(response) => Ok(response.kvs.into_iter().map(|kv| kv.key).collect()),
            Err(pintle_storage::Error::Compacted { .. }) => Ok(Vec::new()),
            Err(error) => Err(storage_failure(error)),
        }
    }

    /// Storage is preferred, because it has an index of all keys.
    async fn only_archived(&self, revision: u64) -> Result<Option<(&Reader, &Span, Moment)>, Status> {
        if is_compacted(&*self.storage, revision).await? { self.archived(revision).await } else { Ok(None) }
    }
}

/// Whether the oldest of the versions is the one with which their period began.
fn existed_at(versions: &[Record], start: Point) -> bool {
    versions.last().is_some_and(|oldest| oldest.revision <= start.revision)
}

/// Continues versions that are complete back to `start` with those of the period before.
fn append_older(versions: &mut Vec<Record>, start: Point, older: Vec<Record>) {
    let Some(newest) = older.first() else { return };

    if versions.last().is_some_and(|oldest| oldest.revision == newest.revision) {
        // The earlier period knows its time.
        versions.pop();
    } else if !existed_at(versions, start) && !newest.is_deletion() {
        // It was deleted in the gap.
        let key = newest.key.clone();
        versions.push(Record { key, revision: start.revision, time: start.time, ..Record::default() });
    }
    versions.extend(older);
}

/// Silence after which a watch is asked how far it has come.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);
/// Keys in one response of storage.
const KEYS_AT_ONCE: u64 = 64;
/// A key for the requests that only ask whether a revision is compacted.
const ANY_KEY: &str = "/";

impl Source<'_> {
    /// Passes the changes in a range after a revision to `visit`, oldest first.
    async fn replay(&self, range: KeyRange, after: u64, visit: Visitor<'_>) -> Result<(), Status> {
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
    async fn stored_value(&self, key: &[u8], revision: u64) -> Result<Option<Record>, Status> {
        let request = RangeRequest::new(KeyRange::key(key.to_vec())).at(Revision::new(revision));
        let response = self.storage.range(request).await.map_err(storage_failure)?;
        response.kvs.first().map(|kv| self.with_times(Record::of_value(kv, Timestamp(0)))).transpose()
    }

    /// Passes the keys below a prefix at a revision to `visit`, in order, and none before `start`. Returns whether
    /// it wants more.
    async fn scan(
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

async fn is_compacted(storage: &dyn Storage, revision: u64) -> Result<bool, Status> {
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

#[cfg(test)]
mod tests {
    use super::*;

    /// Negative revisions are deletions. The later period begins at 20.
    fn joined(later: &[i64], older: &[i64]) -> Vec<i64> {
        let record = |revision: &i64| Record {
            revision: revision.unsigned_abs(),
            version: u64::from(*revision > 0),
            ..Record::default()
        };
        let mut versions: Vec<Record> = later.iter().map(record).collect();
        let start = Point { revision: 20, time: Timestamp(0) };
        append_older(&mut versions, start, older.iter().map(record).collect());

        let sign = |record: &Record| if record.is_deletion() { -1 } else { 1 };
        versions.iter().map(|record| sign(record) * record.revision as i64).collect()
    }

    #[test]
    fn versions_of_two_periods_are_joined() {
        assert_eq!(joined(&[25, 7], &[7, 3]), [25, 7, 3]);
        assert_eq!(joined(&[25, 15], &[7]), [25, 15, 7]);
        assert_eq!(joined(&[25], &[7]), [25, -20, 7]);
        assert_eq!(joined(&[], &[-8, 7]), [-8, 7]);
    }
}
