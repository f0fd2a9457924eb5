//! The steps of a move. Each can be repeated, and only the last one changes the source, in one transaction.

use super::copy::{Copier, Moved, OBJECTS_PER_TXN, Pages, key_text};
use super::error::MoveError::{self, Source, Target};
use futures_util::{StreamExt, TryStreamExt, stream};
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use pintle_apiserver::{OverriddenResource, SERVER_KEY_PREFIXES};
use pintle_config::Sources;
use pintle_storage::{
    Compare, Error as StorageError, KeyRange, KeyValue, Op, OpResponse, RangeRequest, Revision, Storage, Txn,
};
use std::collections::BTreeSet;

/// Name of the key that the command writes to the target for its own purposes, below the storage prefix.
const SCRATCH_KEY: &str = "pintle-move-resources";
/// Most revisions by which the target is raised. Each takes a write.
pub(super) const RAISE_MAX: u64 = 1_000_000;
/// Concurrent writes that raise the revision.
const PARALLEL_WRITES: usize = 128;

/// Move of some resources from one storage cluster to another.
pub(crate) struct Transfer<'a> {
    source: &'a dyn Storage,
    target: &'a dyn Storage,
    storage_prefix: &'a str,
    ranges: Vec<KeyRange>,
}

impl<'a> Transfer<'a> {
    /// `storage_prefix` has slashes at both ends.
    pub(crate) fn new(
        source: &'a dyn Storage,
        target: &'a dyn Storage,
        storage_prefix: &'a str,
        resources: &[OverriddenResource],
    ) -> Transfer<'a> {
        let mut prefixes: BTreeSet<&str> = resources.iter().flat_map(OverriddenResource::prefixes).collect();
        prefixes.retain(|prefix| !SERVER_KEY_PREFIXES.contains(prefix));

        let ranges = prefixes.iter().map(|prefix| KeyRange::prefix(format!("{storage_prefix}{prefix}/")));
        Transfer { source, target, storage_prefix, ranges: ranges.collect() }
    }

    /// Number of objects in the source.
    pub(crate) async fn count(&self) -> Result<u64, MoveError> {
        let mut total = 0;
        for range in &self.ranges {
            total += count(self.source, range).await.map_err(Source)?;
        }
        Ok(total)
    }

    /// Fails if a server shows in either cluster that it runs. One that serves the resources from the source
    /// would report their deletion, and the garbage collector would delete their dependents.
    pub(super) async fn check_no_api_servers(&self) -> Result<(), MoveError> {
        for prefix in SERVER_KEY_PREFIXES {
            let keys =
                RangeRequest::new(KeyRange::prefix(format!("{}{prefix}/", self.storage_prefix))).keys_only();
            let in_source = self.source.range(keys.clone()).await.map_err(Source)?;
            let in_target = self.target.range(keys).await.map_err(Target)?;

            // A key without a lease comes from a backup.
            if let Some(kv) = in_source.kvs.iter().chain(&in_target.kvs).find(|kv| kv.lease.is_some()) {
                return Err(MoveError::ApiServerRuns(key_text(kv)));
            }
        }
        Ok(())
    }

    /// Moves the objects while no API server runs.
    ///
    /// Clients keep resource versions of the source. So the copies get higher ones, and the history of the
    /// target is compacted: a watch from an old version then expires, instead of missing changes.
    pub(crate) async fn run(&self) -> Result<Moved, MoveError> {
        let begun = self.source.revision().await.map_err(Source)?;
        self.check_distinct().await?;
        self.check_only_copies().await?;

        self.raise_target_above(begun).await?;
        let moved = self.copy().await?;
        let revision = self.target.revision().await.map_err(Target)?;
        match self.target.compact(revision).await {
            Ok(_) | Err(StorageError::Compacted { .. }) => {}
            Err(error) => return Err(Target(error)),
        }

        self.delete_from_source(begun).await?;
        Ok(moved)
    }

    /// Moves the objects that were left behind, while API servers use the target. Their clients have its
    /// resource versions already.
    pub(super) async fn merge(&self) -> Result<Moved, MoveError> {
        let begun = self.source.revision().await.map_err(Source)?;
        self.check_distinct().await?;

        let moved = self.copy().await?;
        self.delete_from_source(begun).await?;
        Ok(moved)
    }

    /// Within one cluster, each object would pass for its own copy, and be deleted. URLs and cluster IDs
    /// can't tell: a cluster has many URLs, and two with the same flags have the same ID.
    async fn check_distinct(&self) -> Result<(), MoveError> {
        let token = Sources.uuid();
        self.write_target(Op::put(self.scratch_key(), token.clone())).await?;
        let found = self.source.range(RangeRequest::new(KeyRange::key(self.scratch_key()))).await;
        self.write_target(Op::delete(self.scratch_key())).await?;

        let has_token = |kv: &KeyValue| kv.bytes().is_ok_and(|value| value == token.as_bytes());
        if found.map_err(Source)?.kvs.iter().any(has_token) {
            return Err(MoveError::SameCluster);
        }
        Ok(())
    }

    /// The target may only have the copies of an interrupted move. Others would hide objects of the source,
    /// or bring back deleted ones.
    async fn check_only_copies(&self) -> Result<(), MoveError> {
        for range in &self.ranges {
            // This resource has been moved, or never had objects.
            if count(self.source, range).await.map_err(Source)? == 0 {
                continue;
            }

            let mut pages = Pages::new(self.target, range);
            while let Some(page) = pages.next().await.map_err(Target)? {
                for copies in page.chunks(OBJECTS_PER_TXN) {
                    self.compare_with_source(copies).await?;
                }
            }
        }
        Ok(())
    }

    async fn compare_with_source(&self, copies: &[KeyValue]) -> Result<(), MoveError> {
        let success = copies.iter().map(|copy| Op::get(copy.key.clone())).collect();
        let response = self.source.txn(Txn { success, ..Txn::new() }).await.map_err(Source)?;

        let originals = response.responses.into_iter().filter_map(OpResponse::into_range);
        for (copy, found) in copies.iter().zip(originals) {
            let is_copy = match found.kvs.first() {
                Some(original) => original.payload == copy.payload,
                // An Event expires in the source first.
                None => copy.lease.is_some(),
            };
            if !is_copy {
                return Err(MoveError::OtherObject(key_text(copy)));
            }
        }
        Ok(())
    }

    pub(super) async fn raise_target_above(&self, revision: Revision) -> Result<(), MoveError> {
        let current = self.target.revision().await.map_err(Target)?;
        let behind = revision.next().get().saturating_sub(current.get());
        if behind > RAISE_MAX {
            return Err(MoveError::FarBehind(behind));
        }

        let bar = progress_bar("raising the revision", behind);
        let mut writes = stream::iter(0..behind)
            .map(|_| self.write_target(Op::put(self.scratch_key(), "")))
            .buffer_unordered(PARALLEL_WRITES);
        while writes.try_next().await?.is_some() {
            bar.inc(1);
        }
        self.write_target(Op::delete(self.scratch_key())).await
    }

    async fn copy(&self) -> Result<Moved, MoveError> {
        let bar = progress_bar("copying objects", self.count().await?);
        let mut copier = Copier::new(self.source, self.target);
        for range in &self.ranges {
            let mut pages = Pages::new(self.source, range);
            while let Some(page) = pages.next().await.map_err(Source)? {
                copier.copy(&page).await?;
                bar.inc(page.len() as u64);
            }
        }
        Ok(copier.moved())
    }

    /// Deletes all objects, unless one was written after `begun`.
    async fn delete_from_source(&self, begun: Revision) -> Result<(), MoveError> {
        let mut txn = Txn::new();
        for range in &self.ranges {
            txn = txn
                .when(Compare::not_written_after(range.clone(), begun))
                .then(Op::delete_range(range.clone()));
        }

        if !self.source.txn(txn).await.map_err(Source)?.succeeded {
            return Err(MoveError::SourceChanged);
        }
        Ok(())
    }

    async fn write_target(&self, op: Op) -> Result<(), MoveError> {
        self.target.txn(Txn::new().then(op)).await.map(drop).map_err(Target)
    }

    fn scratch_key(&self) -> String {
        format!("{}{SCRATCH_KEY}", self.storage_prefix)
    }
}

async fn count(storage: &dyn Storage, range: &KeyRange) -> Result<u64, StorageError> {
    Ok(storage.range(RangeRequest::new(range.clone()).count_only()).await?.count)
}

/// Progress bar on standard error, if that is a terminal. It is removed when dropped.
fn progress_bar(step: &'static str, total: u64) -> ProgressBar {
    let bar = ProgressBar::new(total).with_message(step).with_finish(ProgressFinish::AndClear);
    if let Ok(style) = ProgressStyle::with_template("{msg} [{bar:40}] {human_pos}/{human_len} {eta}") {
        bar.set_style(style.progress_chars("=> "));
    }
    bar
}
