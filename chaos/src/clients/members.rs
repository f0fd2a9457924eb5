//! The interface between the clients and a cluster.

use super::{Updates, WatchOptions};
use crate::observations::ProcessId;
use crate::random::Random;
use pintle_storage::{Error, Storage, StorageFuture};
use pintle_wire::etcdserverpb::{TxnRequest, TxnResponse};
use std::fmt;

/// The members of a cluster, as one client reaches them, and the clock of that client.
pub trait Members: Send + Sync + 'static {
    /// Where a request goes.
    type Target: Copy + Send + Sync;

    /// Least time for which a lease lasts on the client's clock, in thousandths of its TTL. It is below 1000 if the
    /// clock of a leader can run faster.
    const LEASE_THOUSANDTHS: u64;

    /// Time in microseconds. It is the same for all clients.
    fn now(&self) -> u64;

    /// The target of the next request.
    fn choose(&self, random: &mut Random) -> Self::Target;

    /// The process that would respond now, if that is known.
    fn process(&self, target: Self::Target) -> Option<ProcessId>;

    /// Sends a request. [`Error::Unknown`] is the only error after which a write may be applied.
    fn request<T: Send + 'static>(
        &self,
        target: Self::Target,
        method: Method,
        request: impl FnOnce(&dyn Storage) -> StorageFuture<'_, T> + Send + 'static,
    ) -> StorageFuture<'_, T>;

    /// Sends a transaction that contains transactions, which [`Storage`] can't express.
    fn nested_txn(&self, target: Self::Target, txn: TxnRequest) -> StorageFuture<'_, TxnResponse>;

    /// Starts a watch on any member.
    fn watch(&self, options: WatchOptions, random: &mut Random) -> Updates;

    /// Adds a line to the trace of the run, if it has one.
    fn note(&self, _what: fmt::Arguments<'_>) {}

    /// Called when a write of a single key is acknowledged that was sent at this time.
    fn on_write(&self, _sent: u64) {}

    /// Called when a linearizable read has succeeded.
    fn on_read(&self) {}
}

/// Kind of request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Method {
    /// Linearizable read of the current revision.
    Read,
    /// Linearizable read of an earlier revision.
    ReadOfPast,
    /// Read of whatever revision the member has.
    SerializableRead,
    /// Transaction without a lease.
    Txn,
    /// Transaction that is nested so deeply that members may reject it.
    NestedTxn,
    /// Compaction of the history.
    Compact,
    /// Grant of a lease.
    Grant,
    /// Write of a key with a lease.
    Attach,
    /// Renewal of a lease.
    KeepAlive,
    /// Revocation of a lease.
    Revoke,
}

impl Method {
    /// Its name in traces.
    pub fn name(self) -> &'static str {
        match self {
            Method::Read | Method::ReadOfPast | Method::SerializableRead => "range",
            Method::Txn | Method::NestedTxn | Method::Attach => "txn",
            Method::Compact => "compact",
            Method::Grant => "grant",
            Method::KeepAlive => "keep alive",
            Method::Revoke => "revoke",
        }
    }

    /// Whether it changes nothing.
    pub fn is_read(self) -> bool {
        matches!(self, Method::Read | Method::ReadOfPast | Method::SerializableRead)
    }

    /// Whether faults and the other clients explain this error.
    pub(super) fn may_fail_with(self, error: &Error) -> bool {
        match error {
            Error::NotApplied(_) => true,
            Error::Unknown(_) => !self.is_read(),
            // A follower without any free space can't receive the entries that a linearizable read has to see.
            Error::NoSpace => self != Method::SerializableRead,
            Error::Compacted { .. } => matches!(self, Method::ReadOfPast | Method::Compact),
            Error::LeaseNotFound => matches!(self, Method::Attach | Method::KeepAlive | Method::Revoke),
            _ => self == Method::NestedTxn,
        }
    }
}
