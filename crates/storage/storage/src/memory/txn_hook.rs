//! In-memory storage whose transactions a test can delay or fail.

use std::time::Duration;

use super::Memory;
use crate::lease::{Lease, LeaseId, LeaseTimeToLive};
use crate::range::{RangeRequest, RangeResponse};
use crate::revision::Revision;
use crate::status::Status;
use crate::storage::{Storage, StorageFuture, WatchStream};
use crate::txn::{Txn, TxnResponse};
use crate::watch::WatchRequest;

/// [`Storage`] that handles transactions itself.
pub trait TxnHook: Send + Sync + 'static {
    /// The storage that gets all other calls.
    fn memory(&self) -> &Memory;

    /// Called in place of [`Storage::txn`].
    fn on_txn(&self, txn: Txn) -> impl Future<Output = crate::error::Result<TxnResponse>> + Send;

    /// Whether a call of [`Storage::range`] that begins now never ends.
    fn do_reads_hang(&self) -> bool {
        false
    }
}

impl<H: TxnHook> Storage for H {
    fn txn(&self, txn: Txn) -> StorageFuture<'_, TxnResponse> {
        Box::pin(self.on_txn(txn))
    }

    fn range(&self, request: RangeRequest) -> StorageFuture<'_, RangeResponse> {
        if self.do_reads_hang() {
            return Box::pin(std::future::pending());
        }
        self.memory().range(request)
    }

    fn watch(&self, request: WatchRequest) -> StorageFuture<'_, WatchStream> {
        self.memory().watch(request)
    }

    fn request_progress(&self) -> StorageFuture<'_, ()> {
        self.memory().request_progress()
    }

    fn revision(&self) -> StorageFuture<'_, Revision> {
        self.memory().revision()
    }

    fn compact(&self, revision: Revision) -> StorageFuture<'_, Revision> {
        self.memory().compact(revision)
    }

    fn lease_grant(&self, ttl: Duration, id: Option<LeaseId>) -> StorageFuture<'_, Lease> {
        self.memory().lease_grant(ttl, id)
    }

    fn lease_revoke(&self, id: LeaseId) -> StorageFuture<'_, Revision> {
        self.memory().lease_revoke(id)
    }

    fn lease_keep_alive(&self, id: LeaseId) -> StorageFuture<'_, Lease> {
        self.memory().lease_keep_alive(id)
    }

    fn lease_time_to_live(&self, id: LeaseId, keys: bool) -> StorageFuture<'_, LeaseTimeToLive> {
        self.memory().lease_time_to_live(id, keys)
    }

    fn status(&self) -> StorageFuture<'_, Status> {
        self.memory().status()
    }
}
