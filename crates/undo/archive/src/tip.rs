//! Finds the newest segment, and notices if newer ones were lost.
//!
//! No later segment links to the newest ones, so their loss only shows in the other files that were written after
//! them: summaries, snapshots, and the directories of later blocks.

use crate::error::{Damage, Error, Result};
use crate::files::{
    Archive, BLOCK, INDEXES, SEGMENTS, SNAPSHOTS, block_directory, block_index_name, segment_name,
    snapshot_sequence, summary_directory, summary_name,
};
use crate::format::Head;
use crate::summary::{FAN_OUT, Node};
use futures_util::try_join;

/// The newest segment that can be read.
pub(crate) struct Tip {
    pub(crate) head: Head,
    /// Number of the next segment.
    pub(crate) next: u64,
    /// Set if the segment after `head` was written, but is damaged or missing.
    pub(crate) damage: Option<Damage>,
}

/// How thoroughly lost segments are looked for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Evidence {
    /// Only the summary of the next segment is probed, which is enough for a request for history.
    Nearby,
    /// All summaries are listed.
    All,
}

/// The end of the chain of segments, as the listings show it.
struct Listed {
    head: Option<Head>,
    next: u64,
    damage: Option<Damage>,
}

impl Archive {
    /// `None` if the archive is empty.
    pub(crate) async fn tip(&self, evidence: Evidence) -> Result<Option<Tip>> {
        let (blocks, snapshots) = try_join!(self.numbers(SEGMENTS), self.names(SNAPSHOTS))?;
        let Listed { head, mut next, mut damage } = self.list_end(&blocks).await?;

        // The directory of a block, and the snapshot that begins a span, exist shortly before their segment does.
        let by_blocks = blocks.last().map_or(0, |block| block.saturating_mul(BLOCK));
        let by_snapshots =
            snapshots.iter().filter_map(|name| snapshot_sequence(name)).max().unwrap_or_default();
        let by_summaries = match evidence {
            Evidence::Nearby => self.summarized_until(next).await?,
            Evidence::All => self.last_summarized().await?,
        };
        let written = by_blocks.max(by_snapshots).max(by_summaries);

        // A running archiver may have written the segment since the listing.
        if written > next && !self.exists(&segment_name(next)).await? {
            let reason = "is missing, although later files show that it was written";
            damage.get_or_insert_with(|| Damage::new(&segment_name(next), reason));
            next = written;
        }

        match (head, damage) {
            (Some(head), damage) => Ok(Some(Tip { head, next, damage })),
            (None, Some(damage)) => Err(Error::NoIntactSegment(damage)),
            (None, None) => Ok(None),
        }
    }

    async fn list_end(&self, blocks: &[u64]) -> Result<Listed> {
        let mut listed = Listed { head: None, next: 1, damage: None };

        for block in blocks.iter().rev() {
            for sequence in self.numbers(&block_directory(*block)).await?.into_iter().rev() {
                listed.next = listed.next.max(sequence.saturating_add(1));
                match self.segment(sequence).await {
                    Ok(segment) => return Ok(Listed { head: Some(segment.head), ..listed }),
                    Err(Error::Damaged(found)) => listed.damage = Some(found),
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(listed)
    }

    /// If a summary or an index covers the segment `next`, a later number; otherwise 0. It needs no listing.
    async fn summarized_until(&self, next: u64) -> Result<u64> {
        let summary = summary_name(Node::covering(1, next));
        let index = block_index_name(next / BLOCK);
        let (has_summary, has_index) = try_join!(self.exists(&summary), self.exists(&index))?;
        Ok(if has_summary || has_index { next.saturating_add(1) } else { 0 })
    }

    /// The number after the last segment that a summary or an index covers. A new segment with a lower number would
    /// be hidden by that file.
    async fn last_summarized(&self) -> Result<u64> {
        let end =
            |numbers: Vec<u64>, size: u64| numbers.last().map_or(0, |last| (last + 1).saturating_mul(size));
        let summaries = self.numbers(&summary_directory(1)).await?;
        let indexes = self.numbers(INDEXES).await?;
        Ok(end(summaries, FAN_OUT).max(end(indexes, BLOCK)))
    }
}
