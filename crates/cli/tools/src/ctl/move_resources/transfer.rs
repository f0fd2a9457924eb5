//! The steps of a move. Each can be repeated, and objects are deleted only after all were copied.
//!
//! API servers find custom resources by a [record](pintle_catalog::storage_keys::placement_keys) in the main cluster,
//! which the move writes or deletes. So one of the two clusters must be the main one.

use super::checks::Revisions;
use super::copy::{Copier, Moved, OBJECTS_PER_TXN, PAGE_SIZE, count};
use super::error::MoveError::{self, Source, Target};
use futures_util::{StreamExt, TryStreamExt, stream};
use pintle_catalog::storage_keys::place_keys::RecordedPlace;
use pintle_catalog::storage_keys::placement_keys::prefix_of_crd;
use pintle_catalog::storage_keys::{OverriddenResource, SERVER_KEY_PREFIXES, place_keys, placement_keys};
use pintle_command::terminal::progress_bar;
use pintle_sources::Sources;
use pintle_storage::{
    Compare, Error as StorageError, KeyRange, KeyValue, Op, RangeRequest, Revision, Storage, Txn,
    is_custom_prefix, override_covers, read_pages,
};
use std::collections::BTreeSet;

/// Name of the key that the command writes to the target for its own purposes, below the storage prefix.
const SCRATCH_KEY: &str = "pintle-move-resources";
/// Concurrent writes that raise the revision.
const PARALLEL_WRITES: usize = 128;
const PROGRESS: &str = "{msg} [{bar:40}] {human_pos}/{human_len} {eta}";

const CRD_PREFIX: &str = "apiextensions.k8s.io/customresourcedefinitions";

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
        let behind = self.check().await?;
        let built_in = self.built_in_of_source().await?;
        // Both clusters get this value, so that a repetition can tell that only its last step is missing.
        let token = format!("{} {}", place_keys::MOVED, Sources.uuid());

        self.raise_target(behind).await?;
        // A server that waits for the objects would serve the first copies, and report the others as deleted.
        let moving = built_in.iter().map(|prefix| place_keys::moving(self.storage_prefix, prefix));
        self.write_all(moving.map(|key| Op::put(key, token.clone()))).await?;
        let moved = self.copy().await?;
        if !self.merges {
            self.compact_target().await?;
        }

        // A kubelet or systemd may have started one again.
        self.check_no_api_servers(started).await?;
        self.switch_custom_resources(started.source).await?;
        self.delete_from_source(started.source, &built_in, &token).await?;
        self.finish().await?;
        Ok(moved)
    }

    /// Makes the target the place of each resource that the source has given up for it.
    async fn finish(&self) -> Result<(), MoveError> {
        let mut keys = Vec::new();
        for prefix in self.built_in() {
            if self.has_source_given_up(prefix).await? {
                keys.push(place_keys::record(self.storage_prefix, prefix));
                keys.push(place_keys::moving(self.storage_prefix, prefix));
            }
        }
        self.write_all(keys.into_iter().map(Op::delete)).await
    }

    /// Whether an unfinished move to the target has already deleted the originals.
    pub(super) async fn has_source_given_up(&self, prefix: &str) -> Result<bool, MoveError> {
        let token =
            value_at(self.source, place_keys::record(self.storage_prefix, prefix)).await.map_err(Source)?;
        let in_target =
            value_at(self.target, place_keys::moving(self.storage_prefix, prefix)).await.map_err(Target)?;
        Ok(token.is_some() && token == in_target)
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

    /// The built-in resources of which the source is the place: it has objects, or the target's record names it. A move says
    /// nothing about any other, whose objects may be in a third cluster.
    async fn built_in_of_source(&self) -> Result<Vec<&'static str>, MoveError> {
        let mark = value_at(self.source, place_keys::mark(self.storage_prefix)).await.map_err(Source)?;
        let mut found = Vec::new();
        for prefix in self.built_in() {
            let record = place_keys::record(self.storage_prefix, prefix);
            let own = value_at(self.source, record.clone()).await.map_err(Source)?;
            let in_target = value_at(self.target, record).await.map_err(Target)?;

            let recorded = RecordedPlace::of(own.as_deref(), in_target.as_deref(), mark.as_deref());
            if recorded == RecordedPlace::Same
                || count(self.source, &self.range(prefix)).await.map_err(Source)? > 0
            {
                found.push(prefix);
            }
        }
        Ok(found)
    }

    /// Prefixes of the moved resources whose place API servers check.
    pub(super) fn built_in(&self) -> Vec<&'static str> {
        let checked = place_keys::checked_resources().map(|(_, prefix)| prefix);
        checked.filter(|prefix| self.prefixes.contains(*prefix)).collect()
    }

    async fn write_all(&self, ops: impl Iterator<Item = Op>) -> Result<(), MoveError> {
        for success in Vec::from_iter(ops).chunks(OBJECTS_PER_TXN).map(<[Op]>::to_vec) {
            self.target.txn(Txn { success, ..Txn::new() }).await.map_err(Target)?;
        }
        Ok(())
    }

    /// Deletes all objects, unless one was written after `started`. Their record makes an API server with the old flags
    /// refuse, where it would list nothing.
    async fn delete_from_source(
        &self,
        started: Revision,
        built_in: &[&str],
        token: &str,
    ) -> Result<(), MoveError> {
        // Only a group with many CRDs needs more than one transaction.
        for prefixes in Vec::from_iter(&self.prefixes).chunks(OBJECTS_PER_TXN) {
            let mut txn = Txn::new();
            for prefix in prefixes {
                let range = self.range(prefix);
                if built_in.contains(&prefix.as_str()) {
                    let record = place_keys::record(self.storage_prefix, prefix);
                    txn.success.push(Op::put(record, token.to_owned()));
                }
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

async fn value_at(storage: &dyn Storage, key: String) -> Result<Option<Vec<u8>>, StorageError> {
    let found = storage.range(RangeRequest::new(KeyRange::key(key))).await?;
    Ok(found.kvs.first().and_then(|kv| kv.bytes().ok()).map(|value| value.to_vec()))
}

/// What makes API servers serve a custom resource from the target.
pub(super) enum Switch {
    /// Its prefix; the source is the main cluster.
    FromMain(String),
    /// Its prefix; the target is the main cluster.
    ToMain(String),
}

impl Transfer<'_> {
    /// Replaces each `GROUP/*` by the resources of its CRDs, and plans their switches.
    pub(super) async fn find_custom_resources(&mut self) -> Result<(), MoveError> {
        let entries: Vec<String> =
            self.prefixes.iter().filter(|prefix| is_custom_prefix(prefix)).cloned().collect();
        if entries.is_empty() {
            return Ok(());
        }

        let in_source = self.defined_in(self.source).await.map_err(Source)?;
        let in_target = self.defined_in(self.target).await.map_err(Target)?;
        if in_source.is_empty() == in_target.is_empty() {
            return Err(MoveError::NoMainCluster);
        }
        let is_from_main = in_target.is_empty();
        let mut defined = if is_from_main { in_source } else { in_target };

        for entry in &entries {
            if !defined.iter().any(|prefix| override_covers(entry, prefix)) {
                return Err(MoveError::NoCrd(entry.clone()));
            }
            self.prefixes.remove(entry);
        }
        defined.retain(|prefix| entries.iter().any(|entry| override_covers(entry, prefix)));

        for prefix in defined {
            self.prefixes.insert(prefix.clone());
            let is_recorded = self.check_record(&prefix, is_from_main).await?;
            if !is_from_main {
                self.switches.push(Switch::ToMain(prefix));
            } else if !is_recorded {
                self.switches.push(Switch::FromMain(prefix));
            }
        }
        Ok(())
    }

    /// Makes API servers serve the copies, unless an original was written after `started`.
    async fn switch_custom_resources(&self, started: Revision) -> Result<(), MoveError> {
        for switch in &self.switches {
            match switch {
                Switch::FromMain(prefix) => {
                    let fence = placement_keys::fences(self.storage_prefix, prefix) + Sources.uuid().as_str();
                    self.write_target(Op::put(fence.clone(), "")).await?;

                    let record = placement_keys::record(self.storage_prefix, prefix);
                    self.write_source_if_copied(prefix, started, Op::put(record, fence)).await?;
                }
                Switch::ToMain(prefix) => {
                    // The record first: without its fence, the command could not be repeated.
                    self.write_target(Op::delete(placement_keys::record(self.storage_prefix, prefix)))
                        .await?;

                    let fences = KeyRange::prefix(placement_keys::fences(self.storage_prefix, prefix));
                    self.write_source_if_copied(prefix, started, Op::delete_range(fences)).await?;
                }
            }
        }
        Ok(())
    }

    async fn write_source_if_copied(&self, prefix: &str, started: Revision, op: Op) -> Result<(), MoveError> {
        let txn = Txn::new().when(Compare::not_written_after(self.range(prefix), started)).then(op);
        if self.source.txn(txn).await.map_err(Source)?.succeeded {
            Ok(())
        } else {
            Err(MoveError::SourceChanged)
        }
    }

    /// Prefixes of the resources of all CRDs in a cluster.
    async fn defined_in(&self, storage: &dyn Storage) -> Result<Vec<String>, StorageError> {
        let crds = storage.range(RangeRequest::new(self.range(CRD_PREFIX)).keys_only()).await?;
        let prefix_of = |crd: &KeyValue| prefix_of_crd(String::from_utf8_lossy(&crd.key).rsplit('/').next()?);
        Ok(crds.kvs.iter().filter_map(prefix_of).collect())
    }

    /// Whether the resource has a record. Fails if that names a third cluster.
    async fn check_record(&self, prefix: &str, is_from_main: bool) -> Result<bool, MoveError> {
        let record = RangeRequest::new(KeyRange::key(placement_keys::record(self.storage_prefix, prefix)));
        let fences = RangeRequest::new(KeyRange::prefix(placement_keys::fences(self.storage_prefix, prefix)));

        let (records, fences) = if is_from_main {
            (
                self.source.range(record).await.map_err(Source)?,
                self.target.range(fences).await.map_err(Target)?,
            )
        } else {
            (
                self.target.range(record).await.map_err(Target)?,
                self.source.range(fences).await.map_err(Source)?,
            )
        };

        let Some(record) = records.kvs.first() else { return Ok(false) };
        if fences.kvs.iter().any(|fence| record.bytes() == Ok(&fence.key)) {
            return Ok(true);
        }
        Err(MoveError::InThirdCluster(prefix.to_owned()))
    }
}
