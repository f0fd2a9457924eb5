//! The steps of a move. Each can be repeated, and objects are deleted only after all were copied.

use super::checks::{Checked, Revisions};
use super::copy::{Copier, Moved, OBJECTS_PER_TXN, PAGE_SIZE, count};
use super::custom::Switch;
use super::error::MoveError::{self, Source, Target};
use super::locks::{Stage, Stages};
use futures_util::{StreamExt, TryStreamExt, stream};
use pintle_catalog::storage_keys::place_keys::Record;
use pintle_catalog::storage_keys::{OverriddenResource, SERVER_KEY_PREFIXES};
use pintle_command::terminal::progress_bar;
use pintle_storage::{
    Compare, Error as StorageError, KeyRange, Op, RangeRequest, Relation, Revision, Storage,
    Target as Property, Txn, read_pages,
};
use std::collections::BTreeSet;

/// Name of the key that the command writes to the target for its own purposes, below the storage prefix.
const SCRATCH_KEY: &str = "pintle-move-resources";
/// Concurrent writes that raise the revision.
const PARALLEL_WRITES: usize = 128;
const PROGRESS: &str = "{msg} [{bar:40}] {human_pos}/{human_len} {eta}";

/// Move of some resources from one storage cluster to another.
pub struct Transfer<'a> {
    pub(super) source: &'a dyn Storage,
    pub(super) target: &'a dyn Storage,
    pub(super) storage_prefix: &'a str,
    /// Prefixes of the resources, below the storage prefix.
    pub(super) prefixes: BTreeSet<String>,
    /// For the custom resources among them, once those are [found](Self::find_custom_resources).
    pub(super) switches: Vec<Switch>,
    /// API servers have served the resources from the target. Its objects win, and clients have its resource
    /// versions already.
    pub(super) merges: bool,
    /// The revision of the target is not raised, so resource versions may go back.
    pub keeps_revision: bool,
}

impl<'a> Transfer<'a> {
    /// `storage_prefix` has slashes at both ends.
    pub fn new(
        source: &'a dyn Storage,
        target: &'a dyn Storage,
        storage_prefix: &'a str,
        resources: &[OverriddenResource],
    ) -> Transfer<'a> {
        let mut prefixes: BTreeSet<String> =
            resources.iter().flat_map(OverriddenResource::prefixes).collect();
        prefixes.retain(|prefix| !SERVER_KEY_PREFIXES.contains(&prefix.as_str()));

        Transfer {
            source,
            target,
            storage_prefix,
            prefixes,
            switches: Vec::new(),
            merges: false,
            keeps_revision: false,
        }
    }

    /// Number of objects in the source.
    pub async fn count(&self) -> Result<u64, MoveError> {
        let mut total = 0;
        for range in self.ranges() {
            total += count(self.source, &range).await.map_err(Source)?;
        }
        Ok(total)
    }

    /// Moves the objects. The caller has made sure that no API server runs.
    ///
    /// Clients keep resource versions of the source. So the copies get higher ones, and the history of the
    /// target is compacted: a watch from an old version then expires, instead of missing changes.
    pub async fn run(&self) -> Result<Moved, MoveError> {
        let started = self.revisions().await?;
        let Checked { stages, behind } = self.check().await?;

        self.raise_target(behind).await?;
        self.lock(&stages).await?;
        let moved = self.copy().await?;
        if !self.merges {
            self.compact_target().await?;
        }

        // A kubelet or systemd may have started one again.
        self.check_no_api_servers(started).await?;
        self.switch_custom_resources(started.source).await?;
        self.delete_from_source(started.source, &stages).await?;
        self.unlock_target(&stages).await?;
        Ok(moved)
    }

    async fn raise_target(&self, revisions: u64) -> Result<(), MoveError> {
        let bar = progress_bar(PROGRESS, "raising the revision", revisions);
        let mut writes = stream::iter(0..revisions)
            .map(|_| self.write_target(Op::put(self.scratch_key(), "")))
            .buffer_unordered(PARALLEL_WRITES);
        while writes.try_next().await?.is_some() {
            bar.inc(1);
        }

        self.write_target(Op::delete(self.scratch_key())).await
    }

    async fn copy(&self) -> Result<Moved, MoveError> {
        let bar = progress_bar(PROGRESS, "copying objects", self.count().await?);
        let mut copier = Copier::new(self.source, self.target);
        for range in self.ranges() {
            let mut pages = read_pages(self.source, RangeRequest::new(range).limit(PAGE_SIZE));
            while let Some(page) = pages.try_next().await.map_err(Source)? {
                copier.copy(&page).await?;
                bar.inc(page.len() as u64);
            }
        }
        Ok(copier.moved())
    }

    async fn compact_target(&self) -> Result<(), MoveError> {
        let revision = self.target.revision().await.map_err(Target)?;
        match self.target.compact(revision).await {
            Ok(_) | Err(StorageError::Compacted { .. }) => Ok(()),
            Err(error) => Err(Target(error)),
        }
    }

    /// Deletes all objects, unless one was written after `started`, or somebody has given the move up. The record that stays
    /// makes an API server with the old flags refuse, where it would list nothing.
    async fn delete_from_source(&self, started: Revision, stages: &Stages) -> Result<(), MoveError> {
        // Only a group with many CRDs needs more than one transaction.
        for prefixes in Vec::from_iter(&self.prefixes).chunks(OBJECTS_PER_TXN) {
            let mut txn = Txn::new();
            for prefix in prefixes {
                if let Some(id) = stages.get(prefix.as_str()).and_then(Stage::id) {
                    let lock = Property::Value(Record::Leaving(id.to_owned()).to_string().into());
                    txn.compares.push(Compare::new(self.record(prefix), Relation::Equal, lock));
                    txn.success.push(Op::put(self.record(prefix), Record::Moved(id.to_owned()).to_string()));
                }

                let range = self.range(prefix);
                txn.compares.push(Compare::not_written_after(range.clone(), started));
                txn.success.push(Op::delete_range(range));
            }

            if !self.source.txn(txn).await.map_err(Source)?.succeeded {
                return Err(MoveError::SourceChanged);
            }
        }
        Ok(())
    }

    pub(super) async fn revisions(&self) -> Result<Revisions, MoveError> {
        let source = self.source.revision().await.map_err(Source)?;
        let target = self.target.revision().await.map_err(Target)?;
        Ok(Revisions { source, target })
    }

    /// Keys of each resource.
    pub(super) fn ranges(&self) -> Vec<KeyRange> {
        self.prefixes.iter().map(|prefix| self.range(prefix)).collect()
    }

    pub(super) fn range(&self, prefix: &str) -> KeyRange {
        KeyRange::prefix(format!("{}{prefix}/", self.storage_prefix))
    }

    pub(super) async fn write_target(&self, op: Op) -> Result<(), MoveError> {
        self.target.txn(Txn::new().then(op)).await.map(drop).map_err(Target)
    }

    pub(super) fn scratch_key(&self) -> String {
        format!("{}{SCRATCH_KEY}", self.storage_prefix)
    }
}
