//! Changes of keys within one span.

use super::search::{Order, Search};
use super::{Reader, Target, selected_records};
use crate::error::Result;
use crate::files::records;
use crate::format::Record;
use crate::manifest::{Position, Span};
use crate::summary::Selection;
use bytes::Bytes;
use futures_util::TryStreamExt;
use std::collections::BTreeSet;
use std::ops::{ControlFlow, RangeInclusive};

/// Size in bytes from which no further versions of a key are read.
const VERSIONS_BYTES_MAX: usize = 16 << 20;

/// Whether [`Reader::versions`] stops after these: there are `limit` of them, or they have 16 MiB.
pub fn is_at_limit(versions: &[Record], limit: usize) -> bool {
    versions.len() >= limit || versions.iter().map(Record::size).sum::<usize>() >= VERSIONS_BYTES_MAX
}

/// Which changes [`Reader::changes`] reads, and for how long.
#[derive(Clone, Copy)]
#[expect(missing_debug_implementations, reason = "it has a function")]
pub struct Scan<'a> {
    /// The keys.
    pub selection: Selection<'a>,
    /// It begins after this revision.
    pub after: u64,
    /// It ends with this revision.
    pub last: u64,
    /// Number of segments that are fetched at once.
    pub read_ahead: usize,
    /// Gets the end of each segment that was read, and says whether the scan pauses there.
    pub pauses: &'a (dyn Fn(Position) -> bool + Sync),
}

/// Why [`Reader::changes`] has returned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScanEnd {
    /// It has visited all changes.
    Complete,
    /// It has visited the changes up to this revision, and paused.
    Paused(u64),
    /// The visitor has ended it.
    Stopped,
}

impl Reader {
    /// Up to `limit` versions and deletions of a key in a span of this reader, newest first. The oldest may be the
    /// version that it had at the start of the `revisions`, or of the span.
    ///
    /// # Errors
    /// [`Error::Damaged`](crate::Error::Damaged) if a file that may have the key can't be read.
    pub async fn versions(
        &self,
        span: &Span,
        key: &[u8],
        revisions: RangeInclusive<u64>,
        limit: usize,
    ) -> Result<Vec<Record>> {
        let (first, last) = revisions.into_inner();
        let keys = BTreeSet::from([Bytes::copy_from_slice(key)]);
        let selection = Selection::Keys(&keys);
        let sequences = span.first().sequence + 1..=self.segment_after(span, last).await?;
        let mut search = Search::new(self, selection, sequences, Order::NewestFirst);
        let mut versions = Vec::new();

        while let Some(candidates) = search.next(self.archive.read_ahead).await? {
            let mut segments = self.segments(candidates.into_iter());
            while let Some(segment) = segments.try_next().await? {
                let found = selected_records(segment, selection).await?;
                for version in found.iter().rev().filter(|record| record.revision <= last) {
                    versions.push(version.detached());
                    if version.revision <= first || is_at_limit(&versions, limit) {
                        return Ok(versions);
                    }
                }
            }
        }

        // If the oldest change creates the key, the first snapshot can't have it.
        if versions.last().is_none_or(|oldest| oldest.version != 1) {
            let snapshot = &span.snapshots[0];
            let candidates = self.parts_with(snapshot, selection).await?;

            let mut parts = self.archive.parts(&snapshot.name, candidates.into_iter());
            while let Some(part) = parts.try_next().await? {
                let records = records(part).await?;
                versions.extend(records.iter().find(|record| record.key == key).map(Record::detached));
            }
        }
        versions.truncate(limit);
        Ok(versions)
    }

    /// Passes selected changes in a span of this reader to `visit`, oldest first. Keep a record only
    /// [detached](Record::detached).
    ///
    /// # Errors
    /// [`Error::Damaged`](crate::Error::Damaged) if a segment that may have one of them can't be read.
    pub async fn changes(
        &self,
        span: &Span,
        scan: Scan<'_>,
        visit: &mut (dyn FnMut(Record) -> ControlFlow<()> + Send),
    ) -> Result<ScanEnd> {
        let before = self.last_segment_within(span, span.whole(), Target::Revision(scan.after)).await?;
        let newest = self.segment_after(span, scan.last).await?;

        let mut search = Search::new(self, scan.selection, before.sequence + 1..=newest, Order::OldestFirst);
        while let Some(candidates) = search.next(scan.read_ahead).await? {
            let mut segments = self.segments(candidates.into_iter());
            while let Some(segment) = segments.try_next().await? {
                let end = segment.head.last();
                for change in selected_records(segment, scan.selection).await? {
                    let is_wanted = change.revision > scan.after && change.revision <= scan.last;
                    if is_wanted && visit(change).is_break() {
                        return Ok(ScanEnd::Stopped);
                    }
                }

                // A pause without progress would repeat for ever.
                if end.revision > scan.after && end.revision < scan.last && (scan.pauses)(end) {
                    return Ok(ScanEnd::Paused(end.revision));
                }
            }
        }
        Ok(ScanEnd::Complete)
    }

    /// The number of the first segment that ends after a revision, or else of the last one in the span.
    async fn segment_after(&self, span: &Span, revision: u64) -> Result<u64> {
        if revision >= span.last.revision {
            return Ok(span.last.sequence);
        }
        Ok(self.last_segment_within(span, span.whole(), Target::Revision(revision)).await?.sequence + 1)
    }
}
