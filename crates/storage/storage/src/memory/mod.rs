//! In-memory storage member, for tests and embedded servers. It keeps all revisions since the last compaction, and is
//! lost when it is dropped.
//!
//! ```text
//!   Memory -- Shared -- State (one lock)   index:    versions by key, for reads at a revision
//!     |          |                         history:  changes in order, for watches
//!     |          |                         leases:   deadlines and keys
//!     |          '----- Signal             wakes watchers, which read the history from their positions
//!     '- LeaseExpiry                       background task that revokes expired leases
//! ```

mod compaction;
mod history;
mod index;
mod leases;
mod state;
mod txn_hook;
mod watcher;
mod write;

pub use txn_hook::TxnHook;

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use tokio::task::coop::consume_budget;
use tokio::task::yield_now;

use crate::{
    KeyRange, Lease, LeaseId, LeaseTimeToLive, Limits, RangeRequest, RangeResponse, Revision, ScanStream,
    Status, Storage, StorageFuture, Txn, TxnResponse, WatchRequest, WatchStream,
};
use leases::LeaseExpiry;
use state::{Shared, State};
use watcher::Watcher;

/// Version of the etcd API.
const API_VERSION: &str = "3.6.0";

/// ID of the only member.
const MEMBER: u64 = 1;

/// Number of keys in a part of a scan.
const SCAN_PART: usize = 100;

/// Number of changes that a compaction removes before it releases the lock.
const COMPACTION_STEP: usize = 4096;

/// Limits of a [`Memory`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Options {
    /// Request limits.
    pub limits: Limits,
    /// Size of the history in bytes, estimated. Beyond it the oldest revisions are compacted automatically. The default
    /// is 256 MiB.
    pub history_bytes: usize,
}

impl Default for Options {
    fn default() -> Options {
        Options { limits: Limits::default(), history_bytes: 256 << 20 }
    }
}

/// In-memory storage member.
///
/// Leases use tokio's clock. The first grant must be called in a tokio runtime, which then also runs their expiry.
/// Expired leases are revoked before each write.
#[derive(Debug)]
pub struct Memory {
    shared: Arc<Shared>,
    lease_expiry: LeaseExpiry,
    reports_progress: bool,
}

impl Memory {
    /// Creates an empty member with default limits.
    pub fn new() -> Memory {
        Memory::with_options(Options::default())
    }

    /// Creates an empty member.
    pub fn with_options(options: Options) -> Memory {
        let state = State::new(options.history_bytes);
        let shared = Arc::new(Shared::new(state, options.limits));
        Memory { shared, lease_expiry: LeaseExpiry::default(), reports_progress: true }
    }

    /// Creates an empty member that ignores progress requests, to test clients of an old etcd.
    pub fn without_progress() -> Memory {
        let mut memory = Memory::new();
        memory.reports_progress = false;
        memory
    }

    /// Ends all open watches with [`LeaderLost`](crate::Error::LeaderLost), to test clients that must resume them.
    pub fn lose_leader(&self) {
        self.shared.signal.send_modify(|signal| signal.epoch += 1);
    }

    /// Holds back the updates of the watches that include `key`, to test clients whose cache is behind.
    pub fn pause_watches(&self, key: &str) {
        self.shared.paused_key.send_replace(Some(key.into()));
    }

    /// Ends [`pause_watches`](Self::pause_watches).
    pub fn resume_watches(&self) {
        self.shared.paused_key.send_replace(None);
    }
}

impl Default for Memory {
    fn default() -> Memory {
        Memory::new()
    }
}

impl Drop for Memory {
    /// Ends all watches.
    fn drop(&mut self) {
        self.resume_watches();
        self.lose_leader();
    }
}

// No method waits for I/O. Reads and writes consume tokio's budget, so that a task that does nothing else yields to
// others.
impl Storage for Memory {
    fn range(&self, request: RangeRequest) -> StorageFuture<'_, RangeResponse> {
        Box::pin(async move {
            consume_budget().await;
            request.check()?;
            self.shared.state.read().range(&request)
        })
    }

    fn scan(&self, range: KeyRange, revision: Revision) -> StorageFuture<'_, Option<ScanStream>> {
        Box::pin(async move {
            let mut kvs = self.range(RangeRequest::new(range).at(revision)).await?.kvs;
            // Reversed, so that callers cannot rely on the order.
            kvs.reverse();
            let parts: Vec<_> = kvs.chunks(SCAN_PART).map(|part| Ok(part.to_vec())).collect();
            Ok(Some(stream::iter(parts).boxed() as ScanStream))
        })
    }

    fn txn(&self, txn: Txn) -> StorageFuture<'_, TxnResponse> {
        Box::pin(async move {
            consume_budget().await;
            txn.check(&self.shared.limits)?;
            self.shared.write(|state, _| state.txn(txn))
        })
    }

    fn watch(&self, request: WatchRequest) -> StorageFuture<'_, WatchStream> {
        Box::pin(async move {
            let watcher = Watcher::open(Arc::clone(&self.shared), request)?;
            Ok(watcher.into_stream().boxed())
        })
    }

    fn request_progress(&self) -> StorageFuture<'_, ()> {
        Box::pin(async move {
            if self.reports_progress {
                self.shared.signal.send_modify(|signal| signal.progress += 1);
            }
            Ok(())
        })
    }

    fn reports_progress(&self) -> bool {
        self.reports_progress
    }

    fn revision(&self) -> StorageFuture<'_, Revision> {
        Box::pin(async move { Ok(self.shared.state.read().revision()) })
    }

    fn compact(&self, revision: Revision) -> StorageFuture<'_, Revision> {
        Box::pin(async move {
            self.shared.write(|state, _| state.begin_compaction(revision))?;
            while self.shared.write(|state, _| state.compact_step(COMPACTION_STEP)) {
                yield_now().await;
            }
            Ok(self.shared.state.read().revision())
        })
    }

    fn lease_grant(&self, ttl: Duration, id: Option<LeaseId>) -> StorageFuture<'_, Lease> {
        Box::pin(async move {
            let lease = self.shared.write(|state, now| state.leases.grant(ttl, id, now))?;
            self.lease_expiry.lease_granted(&self.shared);
            Ok(lease)
        })
    }

    fn lease_revoke(&self, id: LeaseId) -> StorageFuture<'_, Revision> {
        Box::pin(async move { self.shared.write(|state, _| state.revoke(id)) })
    }

    fn lease_keep_alive(&self, id: LeaseId) -> StorageFuture<'_, Lease> {
        Box::pin(async move { self.shared.write(|state, now| state.leases.keep_alive(id, now)) })
    }

    fn lease_time_to_live(&self, id: LeaseId, keys: bool) -> StorageFuture<'_, LeaseTimeToLive> {
        Box::pin(async move { self.shared.write(|state, now| state.leases.time_to_live(id, keys, now)) })
    }

    fn status(&self) -> StorageFuture<'_, Status> {
        Box::pin(async move {
            let state = self.shared.state.read();
            Ok(Status {
                version: Cow::Borrowed(API_VERSION),
                revision: state.revision(),
                size: state.size() as u64,
                size_in_use: state.size_in_use() as u64,
                cluster: 0,
                member: MEMBER,
                leader: Some(MEMBER),
                learner: false,
            })
        })
    }
}
