//! Snapshots, and the retention that each new one allows.
//!
//! A snapshot is read at the exact revision with which a segment ends. It is no file of storage, so the archive has one
//! format for Pintle and etcd.

use super::{Archiver, leases, measure};
use crate::error::{Error, Result};
use crate::files::{part_name, snapshot_summary_name};
use crate::format::{BATCH_BYTES, Record, add_key_names, compress};
use crate::manifest::{Manifest, Position, Snapshot, Witness};
use crate::summary::{FAN_OUT, SummaryBuilder};
use crate::time::Timestamp;
use futures_util::TryStreamExt;
use pintle_encryption::KeyName;
use pintle_sources::Sources;
use pintle_storage::{KeyRange, RangeRequest, Revision, read_pages};
use std::collections::BTreeSet;
use std::time::Duration;

/// Number of keys in a page, from storage that has no scans. Each may have 1.5 MiB.
const PAGE_KEYS: u64 = 256;

/// A verified snapshot that no manifest has yet.
pub(super) struct Proposal {
    snapshot: Snapshot,
    /// Name of the snapshot before it.
    after: Option<String>,
    keys: BTreeSet<KeyName>,
    /// Its newest value.
    pub(super) witness: Option<Witness>,
    /// Segment of the oldest snapshot that retention needs; 0 to keep all.
    keep_from: u64,
}

impl Proposal {
    /// Whether the archive has got no snapshot since this one began.
    pub(super) fn follows(&self, manifest: &Manifest) -> bool {
        self.after.as_ref() == Some(&manifest.span().last_snapshot().name)
    }

    pub(super) fn apply(&self, manifest: &mut Manifest) {
        manifest.span_mut().snapshots.push(self.snapshot.clone());
        manifest.note_keys(&self.keys, self.snapshot.at);
        manifest.drop_before(self.keep_from);
    }
}

impl Archiver {
    pub(super) async fn propose_snapshot(&self, manifest: &Manifest, at: Position) -> Result<Proposal> {
        let name = format!("{:014}-{}", at.sequence, Sources.uuid());
        let snapshot = Snapshot {
            name: name.clone(),
            at,
            taken: Timestamp::now(),
            parts: 0,
            bytes: 0,
            segment_bytes: manifest.segment_bytes,
            uptime: manifest.uptime,
            has_recorded_keys: true,
        };
        let after = manifest.spans.last().map(|span| span.last_snapshot().name.clone());
        let mut proposal = Proposal { snapshot, after, keys: BTreeSet::new(), witness: None, keep_from: 0 };

        if let Err(error) = self.complete_proposal(manifest, &mut proposal).await {
            if let Err(error) = self.archive.delete_snapshot(&name).await {
                tracing::debug!(%error, "deleting an incomplete snapshot failed; retention will do it");
            }
            return Err(error);
        }
        Ok(proposal)
    }

    async fn complete_proposal(&self, manifest: &Manifest, proposal: &mut Proposal) -> Result<()> {
        let Snapshot { name, at, .. } = proposal.snapshot.clone();
        self.archive.change_packs(move |packs| packs.begin_snapshot(&name, at.sequence)).await?;
        self.upload(proposal).await?;
        if let Some(damage) = self.archive.check_snapshot(&proposal.snapshot).await? {
            return Err(damage.into());
        }

        // The snapshot may have taken the place of older ones.
        let mut manifest = manifest.clone();
        if !self.archive.forget_deleted(&mut manifest).await? {
            return Ok(());
        }

        // All that stays depends on this snapshot, so nothing is dropped unless it is still intact.
        let max_bytes = self.settings.max_bytes.unwrap_or(u64::MAX);
        let oldest = oldest_needed(&manifest, &proposal.snapshot, self.settings.retention, max_bytes);
        let Some(oldest) = oldest else { return Ok(()) };
        let error = match self.archive.check_snapshot(&oldest).await {
            Ok(None) => {
                proposal.keep_from = oldest.at.sequence;
                return Ok(());
            }
            Ok(Some(damage)) => Error::Damaged(damage),
            // After the removal of a key, the new snapshot is needed all the more.
            Err(error @ Error::WrongKey(_)) => error,
            Err(error) => return Err(error),
        };

        measure::failure();
        tracing::error!(%error, "a snapshot of the archive can't be read; keeping the older ones");
        Ok(())
    }

    async fn upload(&self, proposal: &mut Proposal) -> Result<()> {
        let at = proposal.snapshot.at;
        let revision = Revision::new(at.revision);
        let request = RangeRequest::new(KeyRange::all()).at(revision).limit(PAGE_KEYS);
        let mut batches = match self.storage.scan(KeyRange::all(), revision).await? {
            Some(scan) => scan,
            None => read_pages(&*self.storage, request),
        };

        let mut summary = SummaryBuilder::default();
        let mut records = Vec::new();
        let mut bytes = 0;
        while let Some(batch) = batches.try_next().await? {
            for kv in batch {
                let record = Record::of_value(&kv, at.time)?;
                bytes += record.size();
                records.push(record);

                if bytes >= BATCH_BYTES {
                    self.upload_part(proposal, &mut summary, std::mem::take(&mut records)).await?;
                    bytes = 0;
                }
            }
        }
        self.upload_part(proposal, &mut summary, records).await?;
        self.upload_summary(&proposal.snapshot, summary).await
    }

    /// Uploads the summary of the group that has the last part.
    async fn upload_summary(&self, snapshot: &Snapshot, summary: SummaryBuilder) -> Result<()> {
        let name = snapshot_summary_name(&snapshot.name, (snapshot.parts - 1) / FAN_OUT);
        self.archive.create(name, move || summary.encode()).await?;
        Ok(())
    }

    async fn upload_part(
        &self,
        proposal: &mut Proposal,
        summary: &mut SummaryBuilder,
        mut records: Vec<Record>,
    ) -> Result<()> {
        let Proposal { snapshot, keys, witness, .. } = proposal;
        leases::add_ttls(&*self.storage, &mut records).await?;
        add_key_names(&records, keys);

        if snapshot.parts > 0 && snapshot.parts.is_multiple_of(FAN_OUT) {
            self.upload_summary(snapshot, std::mem::take(summary)).await?;
        }
        summary.add_records(snapshot.parts, &records);

        if let Some(newest) = records.iter().max_by_key(|record| record.revision)
            && witness.as_ref().is_none_or(|witness| witness.mod_revision < newest.revision)
        {
            *witness = Some(Witness::of(newest, snapshot.at.revision));
        }

        let name = part_name(&snapshot.name, snapshot.parts);
        let created = self.archive.create(name, move || compress(&records)).await?;
        snapshot.parts += 1;
        snapshot.bytes += created.size;
        Ok(())
    }
}

/// The oldest snapshot that retention needs, if there are older ones.
fn oldest_needed(
    manifest: &Manifest,
    new: &Snapshot,
    retention: Duration,
    max_bytes: u64,
) -> Option<Snapshot> {
    let mut snapshots = manifest.snapshots();
    snapshots.push(new);

    // Either clock alone could be wrong, and keeping files for too long does less harm than deleting them early.
    let age =
        |snapshot: &Snapshot| new.taken.since(snapshot.taken).min(new.uptime.saturating_sub(snapshot.uptime));
    let mut oldest = snapshots.iter().rposition(|snapshot| age(snapshot) >= retention).unwrap_or(0);

    // The last quarter is for the segments until the next snapshot.
    let size_max = max_bytes / 4 * 3;
    while oldest + 1 < snapshots.len() && manifest.size_with(&snapshots[oldest..]) > size_max {
        oldest += 1;
    }

    if oldest > 0 { Some(snapshots[oldest].clone()) } else { None }
}
