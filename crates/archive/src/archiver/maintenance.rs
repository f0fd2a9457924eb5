//! Slow work beside the segments, which never wait for it.
//!
//! It deletes only below the first segment of a stored manifest. That number never decreases, so an archiver with an
//! old manifest deletes too little, never too much.

use super::{Archiver, measure};
use crate::error::{Error, Result};
use crate::files::{BLOCK, INDEXES, SEGMENTS, SNAPSHOTS, block_directory, block_index_name, segment_name};
use crate::format::Index;
use crate::manifest::Manifest;
use crate::time::Timestamp;
use futures_util::StreamExt;
use pintle_retry::Backoff;
use std::convert::Infallible;
use std::sync::Arc;
use tokio::time::sleep;

/// Number of revisions after which a snapshot is due. It bounds the time and the memory of a restore.
const SNAPSHOT_REVISIONS: u64 = 1_000_000;

#[derive(Default)]
struct Done {
    /// The first segment at the last deletion.
    pruned: u64,
    /// All blocks below this one have an index.
    indexed: u64,
    /// The newest segment that was found damaged.
    damaged: u64,
}

impl Archiver {
    pub(super) async fn maintain(&self) -> Infallible {
        let interval = self.settings.interval;
        let mut backoff = Backoff::new(interval, interval * 150);
        let mut done = Done::default();

        loop {
            sleep(interval).await;
            let Some(manifest) = self.take_written() else { continue };

            // A bucket that forbids deletions must still get snapshots, and a full one needs the deletions.
            let pruned = self.prune(&manifest, &mut done).await;
            let indexed = self.index(&manifest, &mut done).await;
            let proposed = self.snapshot_if_due(&manifest, done.damaged).await;

            match proposed.and(indexed).and(pruned) {
                Ok(()) => backoff.reset(),
                Err(error) => {
                    measure::failure();
                    tracing::warn!(%error, "maintenance of the archive failed; trying again");
                    sleep(backoff.next_delay()).await;
                }
            }
        }
    }

    /// The newest own manifest, unless it may lack the last proposed snapshot.
    fn take_written(&self) -> Option<Manifest> {
        let mut handover = self.handover.lock();
        let manifest = handover.written.take()?;
        let is_outdated = handover.proposed_after.as_ref() == Some(&manifest.span().last_snapshot().name);
        if is_outdated { None } else { Some(manifest) }
    }

    async fn snapshot_if_due(&self, manifest: &Manifest, damaged: u64) -> Result<()> {
        let span = manifest.span();
        let last = span.last_snapshot();
        let segment_bytes = manifest.segment_bytes.saturating_sub(last.segment_bytes);
        let is_due = Timestamp::now().since(last.taken) >= self.settings.snapshot_interval
            || span.last.revision - last.at.revision >= SNAPSHOT_REVISIONS
            || self.settings.max_bytes.is_some_and(|max| segment_bytes >= max / 4)
            || damaged > last.at.sequence;
        if !is_due || span.last.sequence == last.at.sequence {
            return Ok(());
        }

        let proposal = self.propose_snapshot(manifest, span.last).await?;
        let mut handover = self.handover.lock();
        handover.proposal = Some(Arc::new(proposal));
        handover.proposed_after = Some(last.name.clone());
        Ok(())
    }

    async fn prune(&self, manifest: &Manifest, done: &mut Done) -> Result<()> {
        let first = manifest.first_sequence();
        if first == done.pruned {
            return Ok(());
        }

        // Also those that were never completed, or lost against another archiver's.
        for name in self.archive.names(SNAPSHOTS).await? {
            let sequence = name.split_once('-').and_then(|(sequence, _)| sequence.parse::<u64>().ok());
            if sequence.is_some_and(|sequence| sequence < first) {
                self.archive.delete_snapshot(&name).await?;
            }
        }

        for block in self.archive.numbers(SEGMENTS).await? {
            if block > first / BLOCK {
                break;
            }
            let mut sequences = self.archive.numbers(&block_directory(block)).await?;
            sequences.retain(|sequence| *sequence < first);
            self.archive.delete(sequences.into_iter().map(segment_name).collect()).await?;
        }

        let mut blocks = self.archive.numbers(INDEXES).await?;
        blocks.retain(|block| *block < first / BLOCK);
        self.archive.delete(blocks.into_iter().map(block_index_name).collect()).await?;

        done.pruned = first;
        Ok(())
    }

    /// Writes the missing indexes of complete blocks. That reads each segment back once, and so finds lost ones.
    async fn index(&self, manifest: &Manifest, done: &mut Done) -> Result<()> {
        let first = manifest.first_sequence();
        let blocks = done.indexed.max(first / BLOCK)..manifest.span().last.sequence / BLOCK;
        if blocks.is_empty() {
            return Ok(());
        }

        let existing = self.archive.numbers(INDEXES).await?;
        for block in blocks {
            if existing.binary_search(&block).is_err() {
                self.index_block(block, first, done).await?;
            }
            done.indexed = block + 1;
        }
        Ok(())
    }

    async fn index_block(&self, block: u64, first: u64, done: &mut Done) -> Result<()> {
        let sequences = first.max(block * BLOCK)..(block + 1) * BLOCK;
        let mut segments = self.archive.segments(sequences.clone());
        let mut index = Index::default();

        for sequence in sequences {
            match segments.next().await.transpose() {
                Ok(segment) => index.0.extend(segment.map(|segment| (sequence, segment.hashes))),
                Err(error @ (Error::Damaged(_) | Error::WrongKey(_))) => {
                    measure::failure();
                    tracing::error!(%error, "a segment of the archive is lost; taking a new snapshot");
                    done.damaged = sequence;
                }
                Err(error) => return Err(error),
            }
        }

        self.archive.create(block_index_name(block), move || Ok(index.encode())).await?;
        Ok(())
    }
}
