//! Copies keys to another cluster. A key that exists there is never replaced.

use super::error::MoveError::{self, Source, Target};
use pintle_storage::{
    Compare, Error as StorageError, KeyRange, KeyValue, LeaseId, Op, OpResponse, RangeRequest, Storage, Txn,
};
use std::collections::HashMap;

/// Keys that are read at a time. Each page is read at the current revision, so compactions don't matter.
pub(super) const PAGE_SIZE: u64 = 512;
/// Most objects in one transaction. etcd allows 128 operations on the path to a nested one.
pub(super) const OBJECTS_PER_TXN: usize = 64;
/// Most bytes of keys and values in one transaction, unless it has a single object. etcd allows 1.5 MiB.
const BYTES_PER_TXN: usize = 512 << 10;

/// Numbers of objects that a move has handled. Those that have expired meanwhile are in neither.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Moved {
    /// Objects that were written to the target.
    pub(crate) copied: u64,
    /// Objects whose keys the target had already.
    pub(crate) present: u64,
}

/// Writes objects to the target. Those with a lease get one there that ends at about the same time.
pub(super) struct Copier<'a> {
    source: &'a dyn Storage,
    target: &'a dyn Storage,
    /// The lease in the target for each one of the source; `None` if that has expired.
    leases: HashMap<LeaseId, Option<LeaseId>>,
    moved: Moved,
}

impl<'a> Copier<'a> {
    pub(super) fn new(source: &'a dyn Storage, target: &'a dyn Storage) -> Copier<'a> {
        Copier { source, target, leases: HashMap::new(), moved: Moved::default() }
    }

    pub(super) fn moved(&self) -> Moved {
        self.moved
    }

    pub(super) async fn copy(&mut self, mut objects: &[KeyValue]) -> Result<(), MoveError> {
        while !objects.is_empty() {
            let (batch, rest) = objects.split_at(batch_len(objects));
            match self.copy_batch(batch).await {
                // A lease has expired since an earlier batch.
                Err(Target(StorageError::LeaseNotFound)) => {
                    for lease in batch.iter().filter_map(|kv| kv.lease) {
                        self.leases.remove(&lease);
                    }
                    self.copy_batch(batch).await?;
                }
                outcome => outcome?,
            }
            objects = rest;
        }
        Ok(())
    }

    async fn copy_batch(&mut self, batch: &[KeyValue]) -> Result<(), MoveError> {
        let mut txn = Txn::new();
        for kv in batch {
            let value = kv
                .bytes()
                .map_err(|reason| MoveError::Unreadable { key: key_text(kv), reason: reason.to_owned() })?;
            let put = match kv.lease {
                None => Op::put(kv.key.clone(), value.clone()),
                Some(original) => {
                    let Some(lease) = self.lease_for(original).await? else { continue };
                    Op::put_leased(kv.key.clone(), value.clone(), lease)
                }
            };
            txn.success.push(Op::Txn(Txn::new().when(Compare::absent(kv.key.clone())).then(put)));
        }

        for response in self.target.txn(txn).await.map_err(Target)?.responses {
            if matches!(response, OpResponse::Txn { succeeded: true, .. }) {
                self.moved.copied += 1;
            } else {
                self.moved.present += 1;
            }
        }
        Ok(())
    }

    async fn lease_for(&mut self, original: LeaseId) -> Result<Option<LeaseId>, MoveError> {
        if let Some(known) = self.leases.get(&original) {
            return Ok(*known);
        }

        let lease = match self.source.lease_time_to_live(original, false).await {
            Ok(left) if left.remaining.is_zero() => None,
            Ok(left) => Some(self.target.lease_grant(left.remaining, None).await.map_err(Target)?.id),
            Err(StorageError::LeaseNotFound) => None,
            Err(error) => return Err(Source(error)),
        };
        self.leases.insert(original, lease);
        Ok(lease)
    }
}

/// Number of the first objects that fit into one transaction; at least one.
fn batch_len(objects: &[KeyValue]) -> usize {
    let mut bytes = 0;
    let fitting = objects.iter().take(OBJECTS_PER_TXN).take_while(|kv| {
        bytes += kv.key.len() + kv.bytes().map_or(0, |value| value.len());
        bytes <= BYTES_PER_TXN
    });
    fitting.count().max(1)
}

/// Number of keys in a range.
pub(super) async fn count(storage: &dyn Storage, range: &KeyRange) -> Result<u64, StorageError> {
    Ok(storage.range(RangeRequest::new(range.clone()).count_only()).await?.count)
}

/// Key for a message.
pub(super) fn key_text(kv: &KeyValue) -> String {
    String::from_utf8_lossy(&kv.key).escape_debug().to_string()
}
