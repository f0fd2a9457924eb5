//! Slow work beside the segments, which never wait for it.
//!
//! It deletes only below the first segment of a stored manifest. That number never decreases, so an archiver with an
//! old manifest deletes too little, never too much.
//!
//! It also writes the summaries of complete groups of segments. That reads each segment back once, and so finds lost
//! ones.

use super::{Archiver, measure};
use crate::error::{Error, Result};
use crate::files::{records, summary_directory, summary_name};
use crate::manifest::Manifest;
use crate::summary::{FAN_OUT, LEVELS, Node, SummaryBuilder};
use crate::time::Timestamp;
use futures_util::StreamExt;
use pintle_retry::Backoff;
use std::convert::Infallible;
use std::sync::Arc;
use tokio::time::sleep;

/// Number of revisions after which a snapshot is due. It bounds the time and the memory of a restore.
const SNAPSHOT_REVISIONS: u64 = 1_000_000;

/// Size of segments below which a member's history takes no snapshot for their size.
const PACK_BYTES_MIN: u64 = 8 << 20;

/// Most groups in one round. An archive of an earlier release has no summaries, and its snapshots must not wait
/// until all are written.
const GROUPS_MAX: usize = 64;

#[derive(Default)]
struct Done {
    /// The first segment at the last deletion.
    pruned: u64,
    summarized: Summarized,
    /// Whether the log has said that the file of keys lacks a needed one.
    has_reported_key: bool,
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
            let summarized = self.summarize(&manifest, &mut done.summarized).await;
            let proposed = self.snapshot_if_due(&manifest, done.summarized.lost).await;
            self.report_missing_key(&manifest, &mut done);

            match proposed.and(summarized).and(pruned) {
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

    async fn snapshot_if_due(&self, manifest: &Manifest, lost: u64) -> Result<()> {
        let span = manifest.span();
        let last = span.last_snapshot();
        let segment_bytes = manifest.segment_bytes.saturating_sub(last.segment_bytes);

        // The wall clock also counts the time without an archiver, and the uptime goes on if the wall clock was wrong.
        let age = Timestamp::now().since(last.taken).max(manifest.uptime.saturating_sub(last.uptime));
        // After a change of the key, the newest state must not depend on the former key for long.
        let current_key = self.archive.keys().ids().swap_remove(0);
        let mut former_keys = manifest.file_keys.iter().filter(|used| used.id != current_key);

        let is_due = age >= self.settings.snapshot_interval
            || former_keys.any(|used| used.last.sequence >= last.at.sequence)
            || span.last.revision - last.at.revision >= SNAPSHOT_REVISIONS
            || segment_bytes >= self.segment_bytes_max(manifest)
            || lost > last.at.sequence;
        if !is_due || span.last.sequence == last.at.sequence {
            return Ok(());
        }

        if !self.archive.prepare_snapshot(last.at.sequence, span.last.sequence).await? {
            return Ok(());
        }

        let proposal = self.propose_snapshot(manifest, span.last).await?;
        let mut handover = self.handover.lock();
        handover.proposal = Some(Arc::new(proposal));
        handover.proposed_after = Some(last.name.clone());
        Ok(())
    }

    /// Size of the segments after a snapshot at which the next one is due.
    fn segment_bytes_max(&self, manifest: &Manifest) -> u64 {
        let configured = self.settings.max_bytes.unwrap_or(u64::MAX) / 4;
        if !self.archive.is_history() {
            return configured;
        }

        // A member that needs space deletes all up to the next snapshot. That should be a small part of the history, but
        // the snapshots must not take most of the space.
        let part = manifest.size_with(&manifest.snapshots()) / 8;
        configured.min(part.max(4 * manifest.span().last_snapshot().bytes).max(PACK_BYTES_MIN))
    }

    fn report_missing_key(&self, manifest: &Manifest, done: &mut Done) {
        let ids = self.archive.keys().ids();
        let missing = manifest.file_keys.iter().find(|used| !ids.contains(&used.id));

        if let Some(used) = missing {
            measure::failure();
            if !done.has_reported_key {
                tracing::error!(
                    until = %used.last.time,
                    "--archive-key-file lacks a key that older files of the archive need; add it as the last line"
                );
            }
        }
        done.has_reported_key = missing.is_some();
    }

    async fn prune(&self, manifest: &Manifest, done: &mut Done) -> Result<()> {
        let first = manifest.first_sequence();
        if first == done.pruned {
            return Ok(());
        }

        self.archive.delete_before(first).await?;
        done.pruned = first;
        Ok(())
    }

    async fn summarize(&self, manifest: &Manifest, done: &mut Summarized) -> Result<()> {
        let complete = (manifest.span().last.sequence + 1) / FAN_OUT;
        done.groups = done.groups.max(manifest.first_sequence() / FAN_OUT);

        // An earlier process or another archiver may have written them. The parents of the last one may be missing.
        if done.groups + 1 < complete {
            let existing = self.archive.numbers(&summary_directory(1)).await?;
            done.groups = done.groups.max(existing.last().copied().unwrap_or_default());
        }

        for number in (done.groups..complete).take(GROUPS_MAX) {
            let group = Node { level: 1, number };
            let builder = self.read_segments(manifest, group, done).await?;
            self.archive.create(summary_name(group), move || builder.encode()).await?;

            let end = *group.sequences().end();
            let parents = (2..=LEVELS).map(|level| Node::covering(level, end));
            for parent in parents.filter(|parent| *parent.sequences().end() == end) {
                let builder = self.read_summaries(parent).await?;
                self.archive.create(summary_name(parent), move || builder.encode()).await?;
            }
            done.groups = number + 1;
        }
        Ok(())
    }

    async fn read_segments(
        &self,
        manifest: &Manifest,
        group: Node,
        done: &mut Summarized,
    ) -> Result<SummaryBuilder> {
        let sequences: Vec<u64> = group.sequences().filter(|sequence| manifest.needs(*sequence)).collect();
        let mut segments = self.archive.segments(sequences.clone().into_iter());
        let mut builder = SummaryBuilder::default();

        for sequence in sequences {
            let adding = async {
                let segment = segments.next().await.expect("the stream has an item for each number")?;
                builder.set_end(segment.head.last());
                builder.add_records(sequence, &records(segment.records).await?);
                Ok(())
            };

            match adding.await {
                Err(error @ (Error::Damaged(_) | Error::WrongKey(_))) => {
                    measure::failure();
                    tracing::error!(%error, "a segment of the archive is lost; taking a new snapshot");
                    builder.add_unknown(sequence);
                    done.lost = sequence;
                }
                other => other?,
            }
        }
        Ok(builder)
    }

    async fn read_summaries(&self, parent: Node) -> Result<SummaryBuilder> {
        let mut builder = SummaryBuilder::default();
        for child in parent.children() {
            match self.archive.summary(summary_name(child)).await? {
                Some(summary) => builder.add_summary(child, &summary),
                None => builder.add_unknown(child.number),
            }
        }
        Ok(builder)
    }
}

/// Progress of the summaries.
#[derive(Default)]
pub(super) struct Summarized {
    /// All groups of segments below this number have a summary.
    groups: u64,
    /// The newest segment that was found damaged or missing.
    pub(super) lost: u64,
}
