//! Decides whether storage continues the archive. If that is not certain, and the members' history
//! can't show it either, a new span begins.
//!
//! While it runs, the client of storage notices a restore itself (`Storage::replaced`). The same checks are made here
//! against the manifest, for a restore while no archiver ran.

use super::session::IDLE_INTERVALS;
use super::{Archiver, Settings, measure};
use crate::error::{Error, Result};
use crate::files::{HEARTBEATS, segment_name};
use crate::format::{Head, Record, Segment};
use crate::keys::{FORMAT, FORMAT_WITH_USERS};
use crate::manifest::{Manifest, Position, Retention, Span, Users, Witness};
use crate::tip::{Evidence, Tip};
use pintle_sources::Sources;
use pintle_storage::{Error as StorageError, KeyRange, RangeRequest, Revision};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Time that another archiver may need to upload a segment.
const UPLOAD_TIME: Duration = Duration::from_secs(2);
/// The default interval of release 0.2.0, whose segments don't name theirs.
const FORMER_INTERVAL: Duration = Duration::from_secs(2);

pub(super) enum Continuity {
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
        let mut tip = self.archive.tip(Evidence::All).await?;
        self.read_users().await?;
        if let Some(tip) = tip.as_mut().filter(|tip| tip.damage.is_none()) {
            self.record_denial(tip).await?;
        }
        let cluster = self.storage.status().await?.cluster;

        let newest = self.handover.lock().newest;
        if tip.as_ref().map_or(1, |tip| tip.next) <= newest {
            measure::failure();
            tracing::error!(
                newest,
                "the newest segments of the archive are lost; continuing after the others"
            );
        }

        let Some(mut tip) = tip else {
            let manifest = Manifest { archive: Sources.uuid(), ..Manifest::default() };
            return self.begin_span(manifest, 1, 1, cluster).await;
        };

        let mut continuity = self.compare(&tip.head.manifest, cluster).await?;
        let mut unfilled = None;
        // A history has no source but its own member, and readers combine those of all members.
        if matches!(continuity, Continuity::Compacted) && tip.damage.is_none() && !self.archive.is_history() {
            let after = tip.head.last().revision;
            match self.fill_gap(&mut tip, cluster).await? {
                Ok(()) => {
                    let until = tip.head.last().revision;
                    tracing::info!(after, until, "the archive has caught up from the members' history");
                    continuity = Continuity::Continues;
                }
                Err(reason) => unfilled = Some(reason),
            }
        }

        let Tip { head, next, damage } = tip;
        let Span { timeline, last, .. } = *head.manifest.span();
        let is_intact = damage.is_none() && skipped_after != Some(last.revision);

        // Two clusters can have the same ID, and after a compaction nothing tells them apart.
        if !matches!(continuity, Continuity::Continues) {
            self.check_abandoned(&head, next, cluster).await?;
        }

        match continuity {
            Continuity::Continues if is_intact => Ok(head),
            Continuity::Continues | Continuity::Compacted => {
                let head = self.begin_span(head.successor(), next, timeline, cluster).await?;
                tracing::error!(
                    after = last.revision,
                    before = head.last().revision,
                    ?damage,
                    reason = unfilled.map(tracing::field::display),
                    "the archive has a gap; the revisions in it can't be restored"
                );
                Ok(head)
            }
            Continuity::Diverged => {
                let head = self.begin_span(head.successor(), next, timeline + 1, cluster).await?;
                tracing::warn!("storage was restored or replaced; the archive has a new timeline");
                Ok(head)
            }
        }
    }

    /// Fails if the archiver of another cluster is still writing, such as when a restore drill was given the URL of
    /// production. An archiver without changes writes only every few intervals, so this waits twice as long.
    async fn check_abandoned(&self, head: &Head, next: u64, cluster: u64) -> Result<()> {
        if self.archive.is_history() || self.handover.lock().own_segment == head.id {
            return Ok(());
        }

        let interval = head.manifest.interval.unwrap_or(FORMER_INTERVAL.max(self.settings.interval));
        let wait = interval * IDLE_INTERVALS * 2 + UPLOAD_TIME;
        tracing::warn!(
            ?wait,
            "storage does not continue the archive; waiting to see whether another archiver does"
        );

        // An archiver whose storage is lost still uploads the changes that it has received. So one sign of life proves
        // nothing, but a second one does.
        let Some(next) = self.wait_for_sign_of_life(next, wait).await? else { return Ok(()) };
        if self.wait_for_sign_of_life(next, wait).await?.is_none() {
            return Err(Error::Conflict);
        }

        // It may be a second archiver of this storage.
        let newest = self.archive.tip(Evidence::Nearby).await?.ok_or(Error::Conflict)?;
        match self.compare(&newest.head.manifest, cluster).await? {
            Continuity::Continues => Err(Error::Conflict),
            Continuity::Compacted | Continuity::Diverged => Err(Error::InUse),
        }
    }

    /// Waits for the segment `next`, or for a heartbeat. Returns the number of the segment to wait for after that.
    async fn wait_for_sign_of_life(&self, next: u64, wait: Duration) -> Result<Option<u64>> {
        let heartbeats = self.archive.names(HEARTBEATS).await?;
        let deadline = Instant::now() + wait;

        while Instant::now() < deadline {
            sleep(self.settings.interval.min(UPLOAD_TIME)).await;
            if self.archive.exists(&segment_name(next)).await? {
                return Ok(Some(next + 1));
            }
            if self.archive.names(HEARTBEATS).await?.iter().any(|name| !heartbeats.contains(name)) {
                return Ok(Some(next));
            }
        }
        Ok(None)
    }

    async fn compare(&self, manifest: &Manifest, cluster: u64) -> Result<Continuity> {
        if self.archive.is_history() {
            self.compare_history(manifest, cluster).await
        } else {
            self.compare_archive(manifest, cluster).await
        }
    }

    async fn compare_archive(&self, manifest: &Manifest, cluster: u64) -> Result<Continuity> {
        let span = manifest.span();
        if cluster != span.cluster || self.mark().await?.revision < span.last.revision {
            return Ok(Continuity::Diverged);
        }
        self.compare_with(manifest.witness.as_ref(), span).await
    }

    /// The history of a member is in its own data directory, so it needs no witness that compaction has taken.
    pub(super) async fn compare_history(&self, manifest: &Manifest, cluster: u64) -> Result<Continuity> {
        match self.compare_archive(manifest, cluster).await? {
            Continuity::Compacted => self.compare_with(None, manifest.span()).await,
            continuity => Ok(continuity),
        }
    }

    /// Without a witness, the read only shows whether the end is compacted.
    pub(super) async fn compare_with(&self, witness: Option<&Witness>, span: &Span) -> Result<Continuity> {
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
        let offset = self.clock.offset();
        let last = Position { revision: mark.revision, time: offset.label(mark.committed), sequence };
        let proposal = self.propose_snapshot(&manifest, last).await?;

        manifest.spans.push(Span {
            timeline,
            last,
            complete_until: offset.label(mark.current),
            cluster,
            clock_jumps: Vec::new(),
            late: Vec::new(),
            began: sequence,
            snapshots: Vec::new(),
            users: self.handover.lock().users.take().filter(|users| *users != Users::default()),
        });
        self.handover.lock().offset = offset;
        manifest.witness = proposal.witness.clone();
        proposal.apply(&mut manifest);

        // After a conflict the snapshot stays until retention: the winner may be this request, if it was repeated.
        self.commit(manifest, Vec::new()).await?.ok_or(Error::Conflict)
    }

    /// Creates the segment that ends the manifest's last span. `None` if it exists.
    pub(super) async fn commit(&self, mut manifest: Manifest, records: Vec<Record>) -> Result<Option<Head>> {
        if !self.archive.forget_deleted(&mut manifest).await? {
            return Err(Error::Deleted);
        }

        let last = manifest.span().last;
        manifest.highest_revision = manifest.highest_revision.max(last.revision);
        manifest.interval = Some(self.settings.interval);
        let Settings { retention: period, snapshot_interval, .. } = self.settings;
        manifest.retention = Some(Retention { period, snapshot_interval });

        let seen = Instant::now();
        let encoded = manifest.clone();
        let encode = move || Segment::encode(&encoded, &records);
        let has_users = manifest.spans.iter().any(|span| span.users.is_some());
        let format = if has_users { FORMAT_WITH_USERS } else { FORMAT };
        let created = self.archive.create_in_format(segment_name(last.sequence), format, encode).await?;
        if !created.is_new {
            return Ok(None);
        }

        measure::observe(&manifest);
        let mut handover = self.handover.lock();
        handover.written = Some(manifest.clone());
        handover.newest = last.sequence;
        handover.own_segment.clone_from(&created.id);
        Ok(Some(Head { manifest, id: created.id, size: created.size, key_id: created.key_id, seen }))
    }
}
