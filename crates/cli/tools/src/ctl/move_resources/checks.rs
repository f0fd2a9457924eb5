//! What must hold before a move writes an object, and before it deletes the originals.

use super::copy::{OBJECTS_PER_TXN, PAGE_SIZE, count, key_text};
use super::error::MoveError::{self, Source, Target};
use super::locks::{Stage, Stages};
use super::transfer::Transfer;
use futures_util::TryStreamExt;
use pintle_catalog::storage_keys::{SERVER_KEY_PREFIXES, SHORT_LIVED};
use pintle_sources::Sources;
use pintle_storage::{KeyRange, KeyValue, Op, OpResponse, RangeRequest, Revision, Txn, read_pages};

/// Most revisions by which the target is raised. Each takes a write.
const RAISE_MAX: u64 = 1_000_000;

/// One revision of each cluster.
#[derive(Clone, Copy, Debug)]
pub(super) struct Revisions {
    pub(super) source: Revision,
    pub(super) target: Revision,
}

impl Revisions {
    /// Before all writes.
    pub(super) const ZERO: Revisions = Revisions { source: Revision::ZERO, target: Revision::ZERO };
}

/// What the checks have found out.
pub(super) struct Checked {
    pub(super) stages: Stages,
    /// Number of revisions by which the target must be raised.
    pub(super) behind: u64,
}

impl Transfer<'_> {
    /// Checks both clusters.
    pub(super) async fn check(&self) -> Result<Checked, MoveError> {
        self.check_storage_prefix().await?;
        self.check_distinct().await?;
        let stages = self.stages().await?;
        if self.merges {
            return Ok(Checked { stages, behind: 0 });
        }

        self.check_only_copies(&stages).await?;
        if self.keeps_revision {
            return Ok(Checked { stages, behind: 0 });
        }

        let now = self.revisions().await?;
        let behind = now.source.next().get().saturating_sub(now.target.get());
        if behind > RAISE_MAX {
            return Err(MoveError::FarBehind(behind));
        }
        Ok(Checked { stages, behind })
    }

    /// Fails if an API server has renewed its key in either cluster after `since`. One that serves the
    /// resources from the source would report their deletion, and the garbage collector would delete their
    /// dependents. No key tells from which cluster a server reads them.
    pub(super) async fn check_no_api_servers(&self, since: Revisions) -> Result<(), MoveError> {
        if self.merges && self.prefixes.iter().all(|prefix| SHORT_LIVED.contains(&prefix.as_str())) {
            return Ok(());
        }

        for prefix in SERVER_KEY_PREFIXES {
            let keys = RangeRequest::new(self.range(prefix)).keys_only();
            let in_source = self.source.range(keys.clone()).await.map_err(Source)?;
            let in_target = self.target.range(keys).await.map_err(Target)?;

            let renewed = renewed_after(&in_source.kvs, since.source)
                .or_else(|| renewed_after(&in_target.kvs, since.target));
            if let Some(kv) = renewed {
                return Err(MoveError::ApiServerRuns(key_text(kv)));
            }
        }
        Ok(())
    }

    /// With a wrong prefix the move would find no objects and no API servers, and succeed.
    async fn check_storage_prefix(&self) -> Result<(), MoveError> {
        let all = KeyRange::prefix(self.storage_prefix.to_owned());
        let in_source = count(self.source, &all).await.map_err(Source)?;
        let in_target = count(self.target, &all).await.map_err(Target)?;

        if in_source + in_target == 0 {
            return Err(MoveError::NoKeys(self.storage_prefix.to_owned()));
        }
        Ok(())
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
    async fn check_only_copies(&self, stages: &Stages) -> Result<(), MoveError> {
        for prefix in &self.prefixes {
            let range = self.range(prefix);
            let is_in_source = stages.get(prefix.as_str()).and_then(Stage::id).is_some()
                || count(self.source, &range).await.map_err(Source)? > 0;
            // This resource has been moved, or never had objects.
            if !is_in_source {
                continue;
            }

            let mut pages = read_pages(self.target, RangeRequest::new(range).limit(PAGE_SIZE));
            while let Some(page) = pages.try_next().await.map_err(Target)? {
                for copies in page.chunks(OBJECTS_PER_TXN) {
                    if let Some(key) = self.first_other_than_source(copies).await? {
                        return Err(MoveError::OtherObject(key));
                    }
                }
            }
        }
        Ok(())
    }

    async fn first_other_than_source(&self, copies: &[KeyValue]) -> Result<Option<String>, MoveError> {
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
                return Ok(Some(key_text(copy)));
            }
        }
        Ok(None)
    }
}

/// A key without a lease comes from a backup.
fn renewed_after(server_keys: &[KeyValue], since: Revision) -> Option<&KeyValue> {
    server_keys.iter().find(|kv| kv.lease.is_some() && kv.mod_revision > since)
}
