//! The etcd client and its implementation of [`Storage`].

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;

use super::connection::{self, Pool};
use super::features::Features;
use super::keep_alive::KeepAlive;
use super::options::Options;
use super::tasks::Tasks;
use super::watch::WatchStreams;
use crate::dial::{ConfigError, Connector};
use crate::{
    KeyRange, Lease, LeaseId, LeaseTimeToLive, RangeRequest, RangeResponse, Result, Revision, ScanStream,
    Status, Storage, StorageFuture, Txn, TxnResponse, WatchRequest, WatchStream,
};

/// Client of a cluster that serves etcd's API. See the [module](self) for retries and limits.
///
/// Dropping it closes its connections. Watches then end with [`LeaderLost`](crate::Error::LeaderLost).
#[derive(Debug)]
pub struct Etcd {
    pub(super) options: Options,
    pub(super) pool: Arc<Pool>,
    pub(super) watches: WatchStreams,
    pub(super) keep_alive: KeepAlive,
    pub(super) tasks: Tasks,
}

impl Etcd {
    /// Creates a client, which connects in the background. Calls wait for the first connection. Must be called in a
    /// tokio runtime.
    ///
    /// # Errors
    /// [`ConfigError`]. It is no error if no member can be reached.
    pub fn new(options: Options) -> std::result::Result<Etcd, ConfigError> {
        let pool = Pool::new(&options)?;
        Ok(Etcd::start(options, pool))
    }

    /// Like [`new`](Etcd::new), but all connections come from `connector`.
    ///
    /// # Errors
    /// [`ConfigError`].
    pub fn with_connector(
        options: Options,
        connector: Arc<dyn Connector>,
    ) -> std::result::Result<Etcd, ConfigError> {
        let mut pool = Pool::new(&options)?;
        pool.connector = Some(connector);
        Ok(Etcd::start(options, pool))
    }

    fn start(options: Options, pool: Pool) -> Etcd {
        let tasks = Tasks::default();
        let pool = connection::start(pool, &tasks);
        let watches = WatchStreams::new(&options);
        Etcd { options, pool, watches, keep_alive: KeepAlive::default(), tasks }
    }

    /// Features that all members support, of those that have responded so far.
    pub fn features(&self) -> Features {
        self.pool.features()
    }

    /// Number of connected members.
    pub fn connected(&self) -> usize {
        self.pool.count_connected()
    }

    async fn open_watch(&self, mut request: WatchRequest) -> Result<WatchStream> {
        // Without a start revision, a member starts after its own applied revision. That may be below a write that
        // another member has acknowledged.
        if request.from.is_none() && !request.range.start().is_empty() {
            let current = self.current().await?;
            request.from = Some(current.next());
        }

        self.watches.open(&self.pool, &self.tasks, request, self.options.call_timeout).await
    }
}

impl Storage for Etcd {
    fn range(&self, request: RangeRequest) -> StorageFuture<'_, RangeResponse> {
        Box::pin(self.read(request))
    }

    fn scan(&self, range: KeyRange, revision: Revision) -> StorageFuture<'_, Option<ScanStream>> {
        Box::pin(self.scan_range(range, revision))
    }

    fn txn(&self, txn: Txn) -> StorageFuture<'_, TxnResponse> {
        Box::pin(self.write(txn))
    }

    fn watch(&self, request: WatchRequest) -> StorageFuture<'_, WatchStream> {
        Box::pin(self.open_watch(request))
    }

    fn request_progress(&self) -> StorageFuture<'_, ()> {
        Box::pin(async move {
            self.watches.request_progress();
            Ok(())
        })
    }

    fn reports_progress(&self) -> bool {
        self.features().progress
    }

    fn revision(&self) -> StorageFuture<'_, Revision> {
        Box::pin(self.current())
    }

    fn compact(&self, revision: Revision) -> StorageFuture<'_, Revision> {
        Box::pin(self.compact_to(revision))
    }

    fn lease_grant(&self, ttl: Duration, id: Option<LeaseId>) -> StorageFuture<'_, Lease> {
        Box::pin(self.grant(ttl, id))
    }

    fn lease_revoke(&self, id: LeaseId) -> StorageFuture<'_, Revision> {
        Box::pin(self.revoke(id))
    }

    fn lease_keep_alive(&self, id: LeaseId) -> StorageFuture<'_, Lease> {
        Box::pin(self.keep_alive.send(&self.pool, &self.tasks, id, self.options.call_timeout))
    }

    fn lease_time_to_live(&self, id: LeaseId, keys: bool) -> StorageFuture<'_, LeaseTimeToLive> {
        Box::pin(self.time_to_live(id, keys))
    }

    fn status(&self) -> StorageFuture<'_, Status> {
        Box::pin(self.fetch_status())
    }

    fn replaced(&self) -> BoxFuture<'_, Arc<dyn Storage>> {
        Box::pin(async {
            self.pool.continuity.broken().await;
            Arc::new(Etcd::start(self.options.clone(), self.pool.successor())) as Arc<dyn Storage>
        })
    }

    fn members(&self) -> StorageFuture<'_, Vec<crate::MemberStatus>> {
        Box::pin(async { Ok(self.fetch_members().await) })
    }
}
