//! Storage whose client can be exchanged, for users that outlive a [replacement](Storage::replaced).

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::RwLock;

use crate::{
    KeyRange, Lease, LeaseId, LeaseTimeToLive, MemberStatus, RangeRequest, RangeResponse, Revision,
    ScanStream, Status, Storage, StorageFuture, Txn, TxnResponse, WatchRequest, WatchStream,
};

/// Passes each request to the current client. It never reports a replacement: its owner watches that client,
/// and drops all that was read from it before the [switch](Self::switch_to).
pub struct Switchable(RwLock<Arc<dyn Storage>>);

impl Switchable {
    /// Starts with this client.
    pub fn new(client: Arc<dyn Storage>) -> Switchable {
        Switchable(RwLock::new(client))
    }

    /// The client that gets new requests.
    pub fn current(&self) -> Arc<dyn Storage> {
        Arc::clone(&self.0.read())
    }

    /// Sends new requests to `client`. Open ones stay with the previous client.
    pub fn switch_to(&self, client: Arc<dyn Storage>) {
        *self.0.write() = client;
    }
}

impl Storage for Switchable {
    fn range(&self, request: RangeRequest) -> StorageFuture<'_, RangeResponse> {
        Box::pin(async move { self.current().range(request).await })
    }

    fn scan(&self, range: KeyRange, revision: Revision) -> StorageFuture<'_, Option<ScanStream>> {
        Box::pin(async move { self.current().scan(range, revision).await })
    }

    fn txn(&self, txn: Txn) -> StorageFuture<'_, TxnResponse> {
        Box::pin(async move { self.current().txn(txn).await })
    }

    fn watch(&self, request: WatchRequest) -> StorageFuture<'_, WatchStream> {
        Box::pin(async move { self.current().watch(request).await })
    }

    fn request_progress(&self) -> StorageFuture<'_, ()> {
        Box::pin(async move { self.current().request_progress().await })
    }

    fn revision(&self) -> StorageFuture<'_, Revision> {
        Box::pin(async move { self.current().revision().await })
    }

    fn compact(&self, revision: Revision) -> StorageFuture<'_, Revision> {
        Box::pin(async move { self.current().compact(revision).await })
    }

    fn lease_grant(&self, ttl: Duration, id: Option<LeaseId>) -> StorageFuture<'_, Lease> {
        Box::pin(async move { self.current().lease_grant(ttl, id).await })
    }

    fn lease_revoke(&self, id: LeaseId) -> StorageFuture<'_, Revision> {
        Box::pin(async move { self.current().lease_revoke(id).await })
    }

    fn lease_keep_alive(&self, id: LeaseId) -> StorageFuture<'_, Lease> {
        Box::pin(async move { self.current().lease_keep_alive(id).await })
    }

    fn lease_time_to_live(&self, id: LeaseId, keys: bool) -> StorageFuture<'_, LeaseTimeToLive> {
        Box::pin(async move { self.current().lease_time_to_live(id, keys).await })
    }

    fn status(&self) -> StorageFuture<'_, Status> {
        Box::pin(async move { self.current().status().await })
    }

    fn members(&self) -> StorageFuture<'_, Vec<MemberStatus>> {
        Box::pin(async move { self.current().members().await })
    }

    fn reports_progress(&self) -> bool {
        self.current().reports_progress()
    }
}

impl fmt::Debug for Switchable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Switchable").finish_non_exhaustive()
    }
}
