//! Reads that combine the archive and the history that storage has not compacted.

use super::clocks::times_in;
use super::{Source, Visitor, archive_failure, period_of};
use crate::coverage::Point;
use bytes::Bytes;
use pintle_archive::{Record, Scan, ScanEnd, Selection, Timestamp, is_at_limit};
use pintle_flowcontrol::cpu::check_slice;
use pintle_meta::Status;
use pintle_storage::KeyRange;
use std::collections::BTreeSet;
use std::io;
use std::ops::ControlFlow;
use std::time::Duration;
use tokio::time::Instant;

/// Time after which a page ends, however few changes it has found. So no request runs into its timeout.
const PAGE_TIME: Duration = Duration::from_secs(2);
/// Number of segments that a page fetches at once.
const READ_AHEAD: usize = 16;

impl Source<'_> {
    /// The last versions and deletions of a key, newest first, until they are [at the limit](is_at_limit).
    pub(crate) async fn versions(&self, key: &[u8], limit: usize) -> Result<Vec<Record>, Status> {
        let mut versions = Vec::new();
        // Where the versions so far begin.
        let mut start: Option<Point> = None;

        while !is_at_limit(&versions, limit) {
            let repeats_oldest = start.is_some_and(|start| existed_at(&versions, start));
            let wanted = limit - versions.len() + usize::from(repeats_oldest);
            let last = start.map_or(u64::MAX, |start| start.revision);
            let Some((first, older)) = self.versions_until(key, last, wanted).await? else { break };

            match start {
                Some(start) => append_older(&mut versions, start, older),
                None => versions = older,
            }
            start = Some(first);
        }

        versions.truncate(limit);
        Ok(versions)
    }

    /// The versions up to a revision from one piece or from storage, and the point from which they are complete.
    async fn versions_until(
        &self,
        key: &[u8],
        last: u64,
        limit: usize,
    ) -> Result<Option<(Point, Vec<Record>)>, Status> {
        let piece = self.pieces.iter().rfind(|piece| piece.after < last);
        if let Some((recent, oldest)) = &self.recent {
            let revision = oldest.revision.max(piece.map_or(0, |piece| piece.last));
            if revision < last {
                let first = Point { revision, time: recent.marks.times_of(revision).1 };
                return Ok(Some((
                    first,
                    recent.versions(key, revision, last.min(self.current()), limit).await?,
                )));
            }
        }

        let Some(piece) = piece else { return Ok(None) };
        let versions =
            piece.reader.versions(piece.span(), key, piece.after..=last.min(piece.last), limit).await;
        let versions = versions.map_err(archive_failure)?;

        // The search has gone back beyond the piece: to the version at its start, or else through the whole span.
        let mut first = period_of(piece.span()).first;
        if let Some(oldest) = versions.last()
            && first.revision < oldest.revision
            && oldest.revision <= piece.after
        {
            first = Point { revision: oldest.revision, time: oldest.time };
        }
        Ok(Some((first, versions)))
    }

    /// Passes the selected changes after a known revision to `visit`, oldest first. `last` is in the same period.
    pub(crate) async fn changes(
        &self,
        selection: Selection<'_>,
        after: u64,
        last: u64,
        visit: Visitor<'_>,
    ) -> Result<ScanEnd, Status> {
        let deadline = Instant::now() + PAGE_TIME;
        let mut reached = after;

        while reached < last {
            let (end, ended) = if let Some(piece) = self.piece_after(reached) {
                let end = last.min(piece.last);
                let pauses = |_| Instant::now() > deadline;
                let scan =
                    Scan { selection, after: reached, last: end, read_ahead: READ_AHEAD, pauses: &pauses };
                (end, piece.reader.changes(piece.span(), scan, &mut *visit).await.map_err(archive_failure)?)
            } else {
                let starts = self.pieces.iter().map(|piece| piece.after);
                let end = starts.filter(|start| *start > reached).fold(last, u64::min);
                (end, self.stored_changes(selection, reached, end, &mut *visit).await?)
            };

            if ended != ScanEnd::Complete {
                return Ok(ended);
            }
            reached = end;
        }
        Ok(ScanEnd::Complete)
    }

    /// The times between which the change after a revision was committed. `None` if no known change follows it.
    pub(crate) async fn times_of_next(
        &self,
        revision: u64,
    ) -> Result<Option<(Timestamp, Timestamp)>, Status> {
        let next = revision + 1;
        if self.coverage.last_known(next) != Some(next) || self.coverage.is_first(next) {
            return Ok(None);
        }
        match self.piece_after(revision) {
            Some(piece) => times_in(&piece.reader, next).await,
            None => Ok(self.recent.as_ref().map(|(recent, _)| recent.marks.times_of(next))),
        }
    }

    async fn stored_changes(
        &self,
        selection: Selection<'_>,
        after: u64,
        last: u64,
        visit: Visitor<'_>,
    ) -> Result<ScanEnd, Status> {
        let Some((recent, _)) = &self.recent else { return Ok(ScanEnd::Complete) };
        let mut visit_selected = |record: Record| {
            if selection.contains(&record.key) { visit(record) } else { ControlFlow::Continue(()) }
        };
        let range = KeyRange::prefix(self.storage_prefix.to_owned());
        let flow = recent.replay(range, after, last, &mut visit_selected).await?;
        Ok(if flow.is_break() { ScanEnd::Stopped } else { ScanEnd::Complete })
    }

    /// Passes each of the keys that existed at a known revision to `visit`.
    pub(crate) async fn values(
        &self,
        keys: &BTreeSet<Bytes>,
        revision: u64,
        visit: &mut (dyn FnMut(Record) + Send),
    ) -> Result<(), Status> {
        if keys.is_empty() {
            return Ok(());
        }

        // Storage is preferred, because it has an index of all keys.
        match &self.recent {
            Some((recent, _)) if !recent.is_compacted(revision).await? => {
                for key in keys {
                    if let Some(record) = recent.value(key, revision).await? {
                        visit(record);
                    }
                }
                Ok(())
            }
            _ => self.archived_state(Selection::Keys(keys), revision, visit).await,
        }
    }

    /// The version of a key at a known revision.
    pub(crate) async fn value(&self, key: &[u8], revision: u64) -> Result<Option<Record>, Status> {
        let keys = BTreeSet::from([Bytes::copy_from_slice(key)]);
        let mut found = None;
        self.values(&keys, revision, &mut |record| found = Some(record.detached())).await?;
        Ok(found)
    }

    /// Passes the selected keys that existed at a known revision to `visit`, in no order. Storage is only read below
    /// the `prefixes`, and from `start` on. `visit` breaks at a key if it wants no higher one.
    pub(crate) async fn state(
        &self,
        selection: Selection<'_>,
        prefixes: &BTreeSet<String>,
        start: &[u8],
        revision: u64,
        visit: Visitor<'_>,
    ) -> Result<(), Status> {
        match &self.recent {
            Some((recent, _)) if !recent.is_compacted(revision).await? => {
                for prefix in prefixes {
                    if recent.scan(prefix.as_bytes(), start, revision, &mut *visit).await?.is_break() {
                        break;
                    }
                }
                Ok(())
            }
            _ => {
                let mut visit_all = |record: Record| {
                    // Lower keys may follow.
                    let _ = visit(record);
                };
                self.archived_state(selection, revision, &mut visit_all).await
            }
        }
    }

    /// The keys below a prefix that storage has at a revision. The archive needs no such list.
    pub(crate) async fn stored_keys(&self, prefix: String, revision: u64) -> Result<Vec<Bytes>, Status> {
        match &self.recent {
            Some((recent, _)) => recent.keys(prefix, revision).await,
            None => Ok(Vec::new()),
        }
    }

    async fn archived_state(
        &self,
        selection: Selection<'_>,
        revision: u64,
        visit: &mut (dyn FnMut(Record) + Send),
    ) -> Result<(), Status> {
        // The next request finds the new bounds.
        let compacted = || Status::too_many_requests("storage was compacted meanwhile", 1);
        let (reader, moment) = self.archived(revision).await?.ok_or_else(compacted)?;

        let mut visit_all = |record: Record| -> io::Result<()> {
            check_slice();
            visit(record);
            Ok(())
        };
        let read = reader.state(&moment, selection, &mut visit_all, &mut |_, _| {}).await;
        for damage in read.map_err(archive_failure)? {
            tracing::warn!(%damage, "a snapshot of the archive is damaged; an earlier one was read");
        }
        Ok(())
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
