//! The [`Storage`] trait. `pintle-storage-suite` tests that every implementation behaves as described here.

use pintle_wire::pintle::history;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::Stream;
use futures_util::future::BoxFuture;

use crate::{
    KeyRange, KeyValue, Lease, LeaseId, LeaseTimeToLive, RangeRequest, RangeResponse, Result, Revision,
    Status, Txn, TxnResponse, WatchRequest, WatchUpdate,
};

/// Future of a storage request. Nothing happens before it is first polled. If it is dropped after that, a write may or
/// may not be applied.
pub type StorageFuture<'a, T> = Pin<Box<dyn Future<Output = Result<T>> + Send + 'a>>;

/// Updates of a watch. It ends after the first error. Dropping it cancels the watch.
pub type WatchStream = Pin<Box<dyn Stream<Item = Result<WatchUpdate>> + Send>>;

/// Parts of a scan. It ends after the first error.
pub type ScanStream = Pin<Box<dyn Stream<Item = Result<Vec<KeyValue>>> + Send>>;

/// Ordered keys with one revision counter, like in etcd's API.
///
/// Every method can fail with [`Error::NotApplied`](crate::Error::NotApplied), and writes also with
/// [`Error::Unknown`](crate::Error::Unknown) or [`Error::NoSpace`](crate::Error::NoSpace). Implementations repeat a
/// request only if it had no effect, and within its deadline.
pub trait Storage: Send + Sync + 'static {
    /// Reads a range of keys.
    ///
    /// # Errors
    /// [`Compacted`](crate::Error::Compacted) below the compacted revision,
    /// [`FutureRevision`](crate::Error::FutureRevision) above the current one, [`EmptyKey`](crate::Error::EmptyKey).
    fn range(&self, request: RangeRequest) -> StorageFuture<'_, RangeResponse>;

    /// Reads all keys in a range at `revision`, in parts and in any order. The result is complete only if the stream
    /// ends without an error. `None` if a scan would be no faster than pages of [`range`](Self::range).
    ///
    /// # Errors
    /// Those of [`range`](Self::range), from this call or from the stream.
    fn scan(&self, _range: KeyRange, _revision: Revision) -> StorageFuture<'_, Option<ScanStream>> {
        Box::pin(async { Ok(None) })
    }

    /// Runs a transaction at one revision. The revision does not increase if nothing is written. After an error nothing
    /// was applied, except for [`Unknown`](crate::Error::Unknown).
    ///
    /// # Errors
    /// Those of [`Txn::check`], [`LeaseNotFound`](crate::Error::LeaseNotFound) for puts, and those of
    /// [`range`](Self::range) for reads in the list that would run.
    fn txn(&self, txn: Txn) -> StorageFuture<'_, TxnResponse>;

    /// Watches a range of keys, from a past, the current or a future revision, without gaps or duplicates. Every change
    /// after this call returns is delivered. A slow reader does not block writers or other watches.
    ///
    /// The stream ends with [`Compacted`](crate::Error::Compacted) if the next revision to deliver is compacted, with
    /// [`TooLarge`](crate::Error::TooLarge) if a revision has more changes than can be delivered, and with
    /// [`LeaderLost`](crate::Error::LeaderLost) if the watch must be reopened.
    ///
    /// # Errors
    /// [`EmptyKey`](crate::Error::EmptyKey).
    fn watch(&self, request: WatchRequest) -> StorageFuture<'_, WatchStream>;

    /// Requests a [progress notification](WatchUpdate::Progress) for all open watches, at or above the current
    /// revision. Several requests may get one notification. etcd ignores the request while a watch on the same gRPC
    /// stream is not synced or starts at a future revision, so repeat it if no notification arrives. None arrives from
    /// etcd versions with [unreliable notifications](crate::etcd::Etcd::features).
    fn request_progress(&self) -> StorageFuture<'_, ()>;

    /// Whether progress notifications arrive after [`request_progress`](Self::request_progress). If not, only events
    /// show the progress of a watch, so watch all keys to see it in time.
    fn reports_progress(&self) -> bool {
        true
    }

    /// The current revision, linearizable: at or above that of every acknowledged write.
    fn revision(&self) -> StorageFuture<'_, Revision>;

    /// Like [`revision`](Self::revision), but `None` if that needs waiting.
    fn revision_now(&self) -> Option<Revision> {
        None
    }

    /// Why storage in this process rejects all writes although it still serves reads. `None` if it accepts writes, and
    /// for storage in another process, which has health checks of its own.
    fn write_refusal(&self) -> Option<String> {
        None
    }

    /// Compacts the history below `revision`. Returns the current revision.
    ///
    /// # Errors
    /// [`Compacted`](crate::Error::Compacted) if `revision` is compacted already,
    /// [`FutureRevision`](crate::Error::FutureRevision).
    fn compact(&self, revision: Revision) -> StorageFuture<'_, Revision>;

    /// Grants a lease of at least `ttl`, rounded up to whole seconds. Storage chooses the ID if `id` is `None`.
    ///
    /// # Errors
    /// [`LeaseExists`](crate::Error::LeaseExists), [`LeaseTtlTooLarge`](crate::Error::LeaseTtlTooLarge).
    fn lease_grant(&self, ttl: Duration, id: Option<LeaseId>) -> StorageFuture<'_, Lease>;

    /// Revokes a lease and deletes its keys, in sorted order at one revision. Returns the current revision, which does
    /// not increase if there were no keys.
    ///
    /// # Errors
    /// [`LeaseNotFound`](crate::Error::LeaseNotFound).
    fn lease_revoke(&self, id: LeaseId) -> StorageFuture<'_, Revision>;

    /// Renews a lease to its full TTL.
    ///
    /// # Errors
    /// [`LeaseNotFound`](crate::Error::LeaseNotFound), also if the lease has expired but its keys are not deleted yet.
    fn lease_keep_alive(&self, id: LeaseId) -> StorageFuture<'_, Lease>;

    /// Remaining time of a lease and, if `keys` is set, its keys.
    ///
    /// # Errors
    /// [`LeaseNotFound`](crate::Error::LeaseNotFound).
    fn lease_time_to_live(&self, id: LeaseId, keys: bool) -> StorageFuture<'_, LeaseTimeToLive>;

    /// Status of the member that responds.
    fn status(&self) -> StorageFuture<'_, Status>;

    /// The current users, roles and tenants. Storage that can have some must implement this, or its archive lacks them.
    fn auth(&self) -> StorageFuture<'_, crate::AuthReport> {
        Box::pin(async { Ok(crate::AuthReport::default()) })
    }

    /// Reads from the history that the members keep on their disks. In storage without one, no path exists.
    fn read_history(&self, _request: history::ReadRequest) -> StorageFuture<'_, history::ReadResponse> {
        Box::pin(async { Ok(history::ReadResponse::default()) })
    }

    /// Waits until storage turns out to have gone back in time, or to be another cluster. From then on all
    /// requests fail, and nothing that was read before is valid. Returns a client of the storage as it is
    /// now.
    fn replaced(&self) -> BoxFuture<'_, Arc<dyn Storage>> {
        Box::pin(std::future::pending())
    }

    /// Status of each member that this client can use.
    fn members(&self) -> StorageFuture<'_, Vec<crate::MemberStatus>> {
        Box::pin(async {
            let status = self.status().await.map_err(|error| error.to_string());
            Ok(vec![crate::MemberStatus { address: String::new(), status }])
        })
    }
}
