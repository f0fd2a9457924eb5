//! The values of known keys at a revision. Indexes select the files, back to the last snapshot before it.

use super::Reader;
use crate::error::{Error, Result};
use crate::files::{BLOCK, block_index_name, records, snapshot_index_name};
use crate::format::{Index, Record};
use crate::manifest::{Position, Span};
use bytes::Bytes;
use futures_util::TryStreamExt;
use std::collections::BTreeSet;

/// One pass from a revision backwards.
struct Search<'a> {
    revision: u64,
    /// Those that are not found yet.
    keys: BTreeSet<Bytes>,
    visit: &'a mut (dyn FnMut(Record) + Send),
}

impl Search<'_> {
    /// The files with these numbers that may have a missing key.
    fn candidates(&self, index: &Index, numbers: impl Iterator<Item = u64>) -> Vec<u64> {
        numbers.filter(|number| self.keys.iter().any(|key| index.may_have(*number, key))).collect()
    }

    fn add(&mut self, records: Vec<Record>) {
        for record in records.into_iter().rev() {
            if record.revision <= self.revision && self.keys.remove(&record.key) && !record.is_deletion() {
                (self.visit)(record.detached());
            }
        }
    }
}

impl Reader {
    /// Passes each of the keys that existed at a position in a span of this reader to `visit`, in no order.
    ///
    /// # Errors
    /// [`Error::Damaged`] if a file that may have one of them can't be read.
    pub async fn values(
        &self,
        span: &Span,
        position: Position,
        keys: BTreeSet<Bytes>,
        visit: &mut (dyn FnMut(Record) + Send),
    ) -> Result<()> {
        let Position { revision, sequence, .. } = position;
        let snapshot = span
            .snapshots
            .iter()
            .rfind(|taken| taken.at.sequence <= sequence && taken.at.revision <= revision);
        let snapshot = snapshot.ok_or(Error::Empty)?;
        let mut search = Search { revision, keys, visit };

        let oldest = snapshot.at.sequence + 1;
        let blocks: Vec<u64> = (oldest / BLOCK..=sequence / BLOCK).rev().collect();
        let mut indexes = self.archive.indexes(blocks.iter().copied().map(block_index_name).collect());

        for block in blocks {
            let index = indexes.try_next().await?.unwrap_or_default();
            let in_block = oldest.max(block * BLOCK)..=sequence.min((block + 1) * BLOCK - 1);
            let mut segments = self.archive.segments(search.candidates(&index, in_block.rev()).into_iter());

            while let Some(segment) = segments.try_next().await? {
                if search.keys.iter().any(|key| segment.hashes.may_have(key)) {
                    let records = records(segment.records).await?;
                    search.add(records);
                }
                if search.keys.is_empty() {
                    return Ok(());
                }
            }
        }

        let mut indexes = self.archive.indexes(vec![snapshot_index_name(&snapshot.name)]);
        let index = indexes.try_next().await?.unwrap_or_default();
        let candidates = search.candidates(&index, 0..snapshot.parts);

        let mut parts = self.archive.parts(&snapshot.name, candidates.into_iter());
        while let Some(part) = parts.try_next().await? {
            let records = records(part).await?;
            search.add(records);
        }
        Ok(())
    }
}
