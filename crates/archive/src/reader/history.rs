//! Changes of keys within one span.

use super::{Reader, Target, has_prefix};
use crate::error::Result;
use crate::files::{BLOCK, block_index_name, records, snapshot_index_name};
use crate::format::Record;
use crate::manifest::{Snapshot, Span};
use crate::time::Timestamp;
use futures_util::TryStreamExt;
use std::ops::{ControlFlow, RangeInclusive};

/// Number of indexes that are read before their segments, so that a limit saves reading the older ones.
const INDEXES_AT_ONCE: usize = 64;
/// Size in bytes from which no further versions of a key are read.
const VERSIONS_BYTES_MAX: usize = 16 << 20;

/// Whether [`Reader::versions`] stops after these: there are `limit` of them, or they have 16 MiB.
pub fn is_at_limit(versions: &[Record], limit: usize) -> bool {
    versions.len() >= limit || versions.iter().map(Record::size).sum::<usize>() >= VERSIONS_BYTES_MAX
}

impl Reader {
    /// Up to `limit` versions and deletions of a key in a span of this reader, newest first. The oldest may be the
    /// version with which the span began: its revision is not above that of [`Span::first`].
    ///
    /// # Errors
    /// [`Error::Damaged`](crate::Error::Damaged) if a file that may have the key can't be read.
    pub async fn versions(&self, span: &Span, key: &[u8], limit: usize) -> Result<Vec<Record>> {
        let sequences = span.first().sequence + 1..=span.last.sequence;
        let blocks: Vec<u64> = (sequences.start() / BLOCK..=sequences.end() / BLOCK).rev().collect();
        let mut versions = Vec::new();

        for blocks in blocks.chunks(INDEXES_AT_ONCE) {
            let candidates = self.segments_with(key, blocks, &sequences).await?;
            let mut segments = self.segments(candidates.into_iter());

            while let Some(segment) = segments.try_next().await? {
                if segment.hashes.may_have(key) {
                    versions.extend(of_key(&records(segment.records).await?, key));
                }
                if is_at_limit(&versions, limit) {
                    versions.truncate(limit);
                    return Ok(versions);
                }
            }
        }

        versions.extend(self.version_in(&span.snapshots[0], key).await?);
        versions.truncate(limit);
        Ok(versions)
    }

    /// Passes the changes below one of the prefixes to `visit`, oldest first: those of a span of this reader whose
    /// time is after `since`, up to `until`. Keep a record only [detached](Record::detached).
    ///
    /// # Errors
    /// [`Error::Damaged`](crate::Error::Damaged) if a segment of that time can't be read.
    pub async fn changes(
        &self,
        span: &Span,
        prefixes: &[&[u8]],
        since: Timestamp,
        until: Timestamp,
        visit: &mut (dyn FnMut(Record) -> ControlFlow<()> + Send),
    ) -> Result<()> {
        if until < span.first().time || since >= span.last.time {
            return Ok(());
        }

        let before = self.last_segment_within(span, Target::Time(since)).await?;
        let mut segments = self.segments(before.sequence + 1..=span.last.sequence);

        while let Some(segment) = segments.try_next().await? {
            for change in records(segment.records).await? {
                if change.time > until {
                    return Ok(());
                }
                if change.time > since && has_prefix(&change.key, prefixes) && visit(change).is_break() {
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    /// Those of `sequences` in these blocks that may have the key, descending like the blocks.
    async fn segments_with(
        &self,
        key: &[u8],
        blocks: &[u64],
        sequences: &RangeInclusive<u64>,
    ) -> Result<Vec<u64>> {
        let names = blocks.iter().copied().map(block_index_name).collect();
        let mut indexes = self.archive.indexes(names);
        let mut candidates = Vec::new();

        for block in blocks {
            let index = indexes.try_next().await?.unwrap_or_default();
            for sequence in (block * BLOCK..(block + 1) * BLOCK).rev() {
                if sequences.contains(&sequence) && index.may_have(sequence, key) {
                    candidates.push(sequence);
                }
            }
        }
        Ok(candidates)
    }

    async fn version_in(&self, snapshot: &Snapshot, key: &[u8]) -> Result<Option<Record>> {
        let mut indexes = self.archive.indexes(vec![snapshot_index_name(&snapshot.name)]);
        let index = indexes.try_next().await?.unwrap_or_default();
        let candidates: Vec<u64> = (0..snapshot.parts).filter(|part| index.may_have(*part, key)).collect();

        let mut parts = self.archive.parts(&snapshot.name, candidates.into_iter());
        while let Some(part) = parts.try_next().await? {
            if let Some(version) = of_key(&records(part).await?, key).pop() {
                return Ok(Some(version));
            }
        }
        Ok(None)
    }
}

/// Newest first.
fn of_key(records: &[Record], key: &[u8]) -> Vec<Record> {
    records.iter().rev().filter(|record| record.key == key).map(Record::detached).collect()
}
