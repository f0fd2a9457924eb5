//! The etcd client, its configuration, and its implementation of [`Storage`].

use super::connection::{self, Pool};
use super::features::Features;
use super::leases::KeepAlive;
use super::watch::WatchStreams;
use crate::dial::{ConfigError, Connector, TlsFiles};
use crate::{
    KeyRange, Lease, LeaseId, LeaseTimeToLive, Limits, RangeRequest, RangeResponse, Result, Revision,
    ScanStream, Status, Storage, StorageFuture, Txn, TxnResponse, WatchRequest, WatchStream,
};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use pintle_wire::pintle::history;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;

/// Client of a cluster that serves etcd's API. See the [module](crate::etcd) for retries and limits.
///
/// Dropping it closes its connections. Watches then end with [`LeaderLost`](crate::Error::LeaderLost).
#[derive(Debug)]
pub struct Etcd {
    pub(super) options: Options,
    pub(super) pool: Arc<Pool>,
    pub(super) watches: WatchStreams,
    keep_alive: KeepAlive,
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

    fn read_history(&self, request: history::ReadRequest) -> StorageFuture<'_, history::ReadResponse> {
        Box::pin(self.fetch_history(request))
    }

    fn auth(&self) -> StorageFuture<'_, crate::AuthReport> {
        Box::pin(self.fetch_auth())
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

/// Configuration of an [`Etcd`](super::Etcd) client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Options {
    /// URLs of the cluster's members: `http://host:port`, `https://host:port`, `unix://path` or `unixs://path`.
    pub endpoints: Vec<String>,
    /// TLS files for `https` and `unixs` endpoints.
    pub tls: TlsFiles,
    /// Request limits. Members reject requests above their own.
    pub limits: Limits,
    /// Timeout of a call with all retries. The default is 10 s, so that a member's own timeout comes first.
    pub call_timeout: Duration,
    /// Timeout of reads of more than one key. The default is 60 s.
    pub range_timeout: Duration,
    /// Timeout of opening a connection, with TLS and the first response. The default is 5 s.
    pub connect_timeout: Duration,
    /// How long a member may lag behind before its watches move to another one. The default is 15 s.
    pub lag_timeout: Duration,
    /// Largest response message. The default is 128 MiB. Larger ranges are read in pages. A larger watch response ends
    /// the gRPC stream.
    pub response_bytes: usize,
    /// Largest result of a range request with all its pages. The default is 2 GiB - 1, as in kube-apiserver.
    pub range_bytes: usize,
    /// Event queue of each watch, in bytes. The default is 4 MiB. One message may exceed it.
    pub watch_buffer_bytes: usize,
    /// Most watches on a gRPC stream. The default is 256.
    pub watches_per_stream: usize,
    /// Key that is read to get the current revision. It need not exist, but with etcd's authentication the
    /// user must be allowed to read it. The default is the lowest key.
    pub probe_key: Bytes,
    /// Whether to reject members of another cluster, or with another history, than the client has seen. A
    /// connection then needs a leader to open. The default is false.
    pub verify_continuity: bool,
}

impl Options {
    /// Default configuration for these endpoints, without TLS files.
    pub fn new<E: Into<String>>(endpoints: impl IntoIterator<Item = E>) -> Options {
        Options {
            endpoints: endpoints.into_iter().map(Into::into).collect(),
            tls: TlsFiles::default(),
            limits: Limits::default(),
            call_timeout: Duration::from_secs(10),
            range_timeout: Duration::from_secs(60),
            connect_timeout: Duration::from_secs(5),
            lag_timeout: Duration::from_secs(15),
            response_bytes: 128 << 20,
            range_bytes: i32::MAX as usize,
            watch_buffer_bytes: 4 << 20,
            watches_per_stream: 256,
            probe_key: Bytes::from_static(b"\0"),
            verify_continuity: false,
        }
    }
}

/// Background tasks of a client. They are aborted when this is dropped.
#[derive(Debug, Default)]
pub(super) struct Tasks(Mutex<JoinSet<()>>);

impl Tasks {
    /// Spawns a task in the current runtime.
    pub(super) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        let mut tasks = self.0.lock();
        // The set keeps each task that has ended until it is joined.
        while tasks.try_join_next().is_some() {}
        tasks.spawn(task);
    }
}
