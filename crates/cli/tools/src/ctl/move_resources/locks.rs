//! A move locks each built-in resource in both clusters until it ends. API servers refuse a locked resource, so nobody lists a
//! part of the objects, and no copy becomes stale. Only the same move can use a locked target.
//!
//! The locks are [records](pintle_catalog::storage_keys::place_keys::Record).

use super::copy::{OBJECTS_PER_TXN, count, key_text};
use super::error::MoveError::{self, Source, Target};
use super::transfer::Transfer;
use pintle_catalog::storage_keys::place_keys::{self, Record, Records};
use pintle_sources::Sources;
use pintle_storage::{Compare, Error as StorageError, KeyRange, Op, RangeRequest, Storage, Txn};
use std::collections::BTreeMap;

/// How far an earlier run has moved a resource. The UUID is that of the move.
#[derive(Debug)]
pub(super) enum Stage {
    /// The target has no lock yet.
    New(String),
    /// Both clusters have the lock.
    Locked(String),
    /// The originals are deleted, and only the target has the lock.
    Deleted,
}

/// The built-in resources of a move, by prefix. It lacks those that the source has never had, whose objects may be in a
/// third cluster: a move says nothing about them.
pub(super) type Stages = BTreeMap<&'static str, Stage>;

impl Stage {
    /// The UUID of the move, while the source has the originals.
    pub(super) fn id(&self) -> Option<&str> {
        match self {
            Stage::New(id) | Stage::Locked(id) => Some(id),
            Stage::Deleted => None,
        }
    }
}

impl Transfer<'_> {
    /// Reads the stages. Fails at the lock of another move.
    pub(super) async fn stages(&self) -> Result<Stages, MoveError> {
        let in_source = self.records(self.source, Source).await?;
        let in_target = self.records(self.target, Target).await?;

        let mut stages = Stages::new();
        let built_in = place_keys::checked_resources().map(|(_, prefix)| prefix);
        for prefix in built_in.filter(|prefix| self.prefixes.contains(*prefix)).collect::<Vec<_>>() {
            let stage = match (in_source.get(prefix), in_target.get(prefix)) {
                (Some(Record::Leaving(id)), Some(Record::Arriving(same)))
                    if id == same && self.was_lock_obeyed(prefix).await? =>
                {
                    Stage::Locked(id)
                }
                (Some(Record::Moved(id)), Some(Record::Arriving(same))) if id == same => Stage::Deleted,
                (Some(Record::Arriving(_)), _) => return Err(MoveError::SourceIsLocked(self.record(prefix))),
                (_, Some(Record::Leaving(_) | Record::Arriving(_))) => {
                    return Err(MoveError::TargetIsLocked(self.record(prefix)));
                }
                _ if in_source.is_place_of(prefix)
                    || count(self.source, &self.range(prefix)).await.map_err(Source)? > 0 =>
                {
                    Stage::New(Sources.uuid().to_string())
                }
                _ => continue,
            };
            stages.insert(prefix, stage);
        }
        Ok(stages)
    }

    /// Locks the source first, because a lock in the target alone would pass for that of another move.
    pub(super) async fn lock(&self, stages: &Stages) -> Result<(), MoveError> {
        let puts = |record: fn(String) -> Record| -> Vec<Op> {
            let new = stages.iter().filter_map(|(prefix, stage)| match stage {
                Stage::New(id) => Some(Op::put(self.record(prefix), record(id.clone()).to_string())),
                Stage::Locked(_) | Stage::Deleted => None,
            });
            new.collect()
        };

        write_all(self.source, puts(Record::Leaving)).await.map_err(Source)?;
        write_all(self.target, puts(Record::Arriving)).await.map_err(Target)
    }

    /// Makes the target the place of the resources.
    pub(super) async fn unlock_target(&self, stages: &Stages) -> Result<(), MoveError> {
        let puts = stages.keys().map(|prefix| Op::put(self.record(prefix), Record::Arrived.to_string()));
        write_all(self.target, puts.collect()).await.map_err(Target)
    }

    /// Key of the record of a resource.
    pub(super) fn record(&self, prefix: &str) -> String {
        place_keys::record(self.storage_prefix, prefix)
    }

    /// Whether no object was written to the source after its lock. kube-apiserver knows nothing of locks.
    async fn was_lock_obeyed(&self, prefix: &str) -> Result<bool, MoveError> {
        let found = self.source.range(RangeRequest::new(KeyRange::key(self.record(prefix)))).await;
        let Some(lock) = found.map_err(Source)?.kvs.pop() else { return Ok(false) };

        let unchanged = Txn::new().when(Compare::not_written_after(self.range(prefix), lock.mod_revision));
        Ok(self.source.txn(unchanged).await.map_err(Source)?.succeeded)
    }

    async fn records(
        &self,
        storage: &dyn Storage,
        failed: fn(StorageError) -> MoveError,
    ) -> Result<Records, MoveError> {
        let all = RangeRequest::new(KeyRange::prefix(place_keys::all(self.storage_prefix)));
        let mut records = Records::new(self.storage_prefix);
        for kv in storage.range(all).await.map_err(failed)?.kvs {
            let value = kv
                .bytes()
                .map_err(|reason| MoveError::Unreadable { key: key_text(&kv), reason: reason.to_owned() })?;
            records.insert(&kv.key, value);
        }
        Ok(records)
    }
}

async fn write_all(storage: &dyn Storage, ops: Vec<Op>) -> Result<(), StorageError> {
    for success in ops.chunks(OBJECTS_PER_TXN).map(<[Op]>::to_vec) {
        storage.txn(Txn { success, ..Txn::new() }).await?;
    }
    Ok(())
}
