//! Decides whether storage continues the archive. If that is not certain, a new span begins.
//!
//! While it runs, the client of storage notices a restore itself (`Storage::replaced`). The same checks are made here
//! against the manifest, for a restore while no archiver ran.

use super::{Archiver, measure};
use crate::error::{Error, Result};
use crate::files::{Tip, segment_name};
use crate::format::{Head, Record, Segment};
use crate::manifest::{Manifest, Position, Span};
use pintle_sources::Sources;
use pintle_storage::{Error as StorageError, KeyRange, RangeRequest, Revision};
use tokio::time::sleep;

enum Continuity {
    Continues,
    /// Storage no longer has the end of the archive.
    Compacted,
    /// Storage was restored or replaced.
    Diverged,
}

impl Archiver {
    /// Returns the segment to continue. `skipped_after` is a revision whose successor a watch has not delivered.
    pub(super) async fn resume(&self, skipped_after: Option<u64>) -> Result<Head> {
        self.archive.check_conditional_put().await?;
        let tip = self.archive.tip().await?;
        let cluster = self.storage.status().await?.cluster;

        let Some(Tip { head, next, damage }) = tip else {
            let manifest = Manifest { archive: Sources.uuid(), ..Manifest::default() };
            return self.begin_span(manifest, 1, 1, cluster).await;
        };
        let Span { timeline, last, .. } = *head.manifest.span();
        let is_intact = damage.is_none() && skipped_after != Some(last.revision);

        match self.compare(&head.manifest, cluster).await? {
            Continuity::Continues if is_intact => Ok(head),
            Continuity::Continues | Continuity::Compacted => {
                let head = self.begin_span(head.successor(), next, timeline, cluster).await?;
                tracing::error!(
                    after = last.revision,
                    before = head.last().revision,
                    ?damage,
                    "the archive has a gap; the revisions in it can't be restored"
                );
                Ok(head)
            }
            Continuity::Diverged => {
                // The archivers of two running clusters would take turns with new timelines.
                sleep(self.settings.interval * 2).await;
                if self.archive.segment_if_exists(next).await?.is_some() {
                    return Err(Error::Conflict);
                }

                let head = self.begin_span(head.successor(), next, timeline + 1, cluster).await?;
                tracing::warn!("storage was restored or replaced; the archive has a new timeline");
                Ok(head)
            }
        }
    }

    async fn compare(&self, manifest: &Manifest, cluster: u64) -> Result<Continuity> {
        let span = manifest.span();
        if cluster != span.cluster || self.mark().await?.revision < span.last.revision {
            return Ok(Continuity::Diverged);
        }

        // Without a witness, the read only shows whether the end is compacted.
        let witness = manifest.witness.as_ref();
        let key = witness.map_or_else(|| vec![0], |witness| witness.key.clone());
        let at = witness.map_or(span.last.revision, |witness| witness.at);
        let kvs = match self.storage.range(RangeRequest::new(KeyRange::key(key)).at(Revision::new(at))).await
        {
            Ok(response) => response.kvs,
            // Also if a watch from the next revision still works: compaction may have taken its deletions.
            Err(StorageError::Compacted { .. }) => return Ok(Continuity::Compacted),
            Err(error) => return Err(error.into()),
        };

        let found =
            kvs.first().map(|kv| (kv.mod_revision.get(), kv.bytes().map(|value| crc32c::crc32c(value))));
        if witness.is_some_and(|witness| found != Some((witness.mod_revision, Ok(witness.checksum)))) {
            return Ok(Continuity::Diverged);
        }
        Ok(Continuity::Continues)
    }

    /// Takes a snapshot of the current revision, and creates the segment `sequence` without changes.
    async fn begin_span(
        &self,
        mut manifest: Manifest,
        sequence: u64,
        timeline: u32,
        cluster: u64,
    ) -> Result<Head> {
        let mark = self.mark().await?;
        let last = Position { revision: mark.revision, time: mark.committed, sequence };
        let proposal = self.propose_snapshot(&manifest, last).await?;

        let complete_until = mark.current;
        let snapshots = Vec::new();
        manifest.spans.push(Span { timeline, last, complete_until, cluster, began: sequence, snapshots });
        manifest.witness = proposal.witness.clone();
        proposal.apply(&mut manifest);

        // After a conflict the snapshot stays until retention: the winner may be this request, if it was repeated.
        self.commit(manifest, Vec::new()).await?.ok_or(Error::Conflict)
    }

    /// Creates the segment that ends the manifest's last span. `None` if it exists.
    pub(super) async fn commit(&self, mut manifest: Manifest, records: Vec<Record>) -> Result<Option<Head>> {
        let last = manifest.span().last;
        manifest.highest_revision = manifest.highest_revision.max(last.revision);

        let encoded = manifest.clone();
        let encode = move || Segment::encode(&encoded, &records);
        let created = self.archive.create(segment_name(last.sequence), encode).await?;
        if !created.is_new {
            return Ok(None);
        }

        measure::observe(&manifest);
        self.handover.lock().written = Some(manifest.clone());
        Ok(Some(Head { manifest, id: created.id, size: created.size }))
    }
}
