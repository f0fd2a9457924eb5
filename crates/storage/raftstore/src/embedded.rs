//! A member used as [`Storage`] in the same process, for `pintle dev` and `pintle apiserver --embedded-storage`. It
//! behaves like a member behind etcd's API, without the network.

use crate::key_index::{Record, Span};
use crate::node::{ETCD_VERSION, Node, NodeError};
use crate::watch::{Event as StoreEvent, EventBatch, WatchError, WatchOptions, Watcher};
use futures_util::{StreamExt, stream};
use pintle_storage::etcd::messages::{
    MalformedResponse, header_revision, range_request, range_response, scan_request, scan_response,
    txn_request, txn_response,
};
use pintle_storage::{
    AuthReport, Error, Event, KeyRange, KeyValue, Lease, LeaseId, LeaseTimeToLive, Payload, RangeRequest,
    RangeResponse, Reason, Result, Revision, ScanStream, Status, Storage, StorageFuture, Txn, TxnResponse,
    WatchRequest, WatchStream, WatchUpdate,
};
use pintle_wire::etcdserverpb::CompactionRequest;
use pintle_wire::pintle::history;
use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// A member that implements [`Storage`].
#[derive(Clone, Debug)]
pub struct Embedded {
    node: Node,
    progress: Arc<ProgressRequests>,
}

impl Embedded {
    /// Creates the storage of `node`.
    pub fn new(node: Node) -> Embedded {
        Embedded { node, progress: Arc::default() }
    }

    /// Returns the node.
    pub fn node(&self) -> &Node {
        &self.node
    }

    async fn keep_alive(&self, id: LeaseId) -> Result<Lease> {
        let ttl = self.node.lease_keep_alive(id.get()).await.map_err(storage_error)?;
        Ok(Lease { id, ttl: seconds(ttl) })
    }

    async fn time_to_live(&self, id: LeaseId, keys: bool) -> Result<LeaseTimeToLive> {
        let remaining = self.node.lease_time_to_live(id.get()).await.map_err(storage_error)?;
        let keys = if keys { self.node.lease_keys(id.get()).map_err(storage_error)? } else { Vec::new() };
        Ok(LeaseTimeToLive {
            id,
            granted: seconds(remaining.granted),
            remaining: seconds(remaining.ttl),
            keys,
        })
    }

    async fn grant(&self, ttl: Duration, id: Option<LeaseId>) -> Result<Lease> {
        if ttl > Lease::MAX_TTL {
            return Err(Error::LeaseTtlTooLarge);
        }

        let rounded_up = ttl.as_secs() + u64::from(ttl.subsec_nanos() > 0);
        let requested = i64::try_from(rounded_up).unwrap_or(i64::MAX);
        let (id, ttl, _) =
            self.node.lease_grant(requested, id.map_or(0, LeaseId::get)).await.map_err(storage_error)?;
        let id = LeaseId::new(id).ok_or_else(|| malformed(MalformedResponse::LEASE))?;
        Ok(Lease { id, ttl: seconds(ttl) })
    }

    async fn current_status(&self) -> Status {
        let store = self.node.store();
        // If the size can't be measured, use the size in use.
        let size = match self.node.run_blocking(|store| store.size()).await {
            Ok(Ok(size)) => size,
            Ok(Err(_)) | Err(_) => store.size_in_use(),
        };

        Status {
            version: Cow::Borrowed(ETCD_VERSION),
            revision: Revision::new(self.node.revision()),
            size: size + self.node.log_bytes(),
            size_in_use: store.size_in_use(),
            cluster: self.node.identity().cluster,
            member: self.node.identity().member,
            leader: self.node.reported_leader(),
            learner: self.node.is_learner(),
        }
    }
}

impl Storage for Embedded {
    fn range(&self, request: RangeRequest) -> StorageFuture<'_, RangeResponse> {
        Box::pin(async move {
            request.check()?;
            let response = self.node.range(&range_request(request)).await.map_err(storage_error)?;
            range_response(response).map_err(malformed)
        })
    }

    fn scan(&self, range: KeyRange, revision: Revision) -> StorageFuture<'_, Option<ScanStream>> {
        Box::pin(async move {
            let parts = self.node.scan(scan_request(&range, revision)).await.map_err(storage_error)?;
            let parts = parts.map(|part| part.map(scan_response).map_err(storage_error));
            Ok(Some(parts.boxed() as ScanStream))
        })
    }

    fn txn(&self, txn: Txn) -> StorageFuture<'_, TxnResponse> {
        Box::pin(async move {
            txn.check(self.node.limits())?;
            let response = self.node.txn(txn_request(txn)).await.map_err(storage_error)?;
            txn_response(response).map_err(malformed)
        })
    }

    fn watch(&self, request: WatchRequest) -> StorageFuture<'_, WatchStream> {
        Box::pin(async move {
            if request.range.start().is_empty() {
                return Err(Error::EmptyKey);
            }

            self.node.require_first_revision().await.map_err(storage_error)?;
            // Changes acknowledged by any member after this request must be delivered.
            if request.from.is_none() {
                self.node.linearize().await.map_err(storage_error)?;
            }

            let (key, end) = request.range.to_etcd();
            let watcher = self.node.watch(WatchOptions {
                span: Span::of(&key, &end),
                from: request.from.map(|revision| revision.get().max(1)),
                puts: true,
                deletions: true,
                prev: request.prev,
            });
            Ok(watch_stream(self.node.clone(), watcher, self.progress.subscribe()))
        })
    }

    fn request_progress(&self) -> StorageFuture<'_, ()> {
        Box::pin(async move {
            // First, so that the reported progress includes every write that was acknowledged before this request.
            self.node.linearize().await.map_err(storage_error)?;
            self.progress.send();
            Ok(())
        })
    }

    fn revision(&self) -> StorageFuture<'_, Revision> {
        Box::pin(async move {
            self.node.linearize().await.map_err(storage_error)?;
            Ok(Revision::new(self.node.revision()))
        })
    }

    fn revision_now(&self) -> Option<Revision> {
        if !self.node.is_current() {
            return None;
        }
        Some(Revision::new(self.node.revision()))
    }

    fn write_refusal(&self) -> Option<String> {
        self.node.recovery_status()
    }

    fn read_history(&self, request: history::ReadRequest) -> StorageFuture<'_, history::ReadResponse> {
        Box::pin(async move { Ok(self.node.read_history(request).await) })
    }

    fn auth(&self) -> StorageFuture<'_, AuthReport> {
        Box::pin(async move {
            self.node.linearize().await.map_err(storage_error)?;
            Ok(AuthReport { state: self.node.rights().state().clone(), is_complete: true })
        })
    }

    fn compact(&self, revision: Revision) -> StorageFuture<'_, Revision> {
        Box::pin(async move {
            let revision = i64::try_from(revision.get()).unwrap_or(i64::MAX);
            let request = CompactionRequest { revision, physical: false };
            let response = self.node.compact(request).await.map_err(storage_error)?;
            header_revision(response.header.as_ref()).map_err(malformed)
        })
    }

    fn lease_grant(&self, ttl: Duration, id: Option<LeaseId>) -> StorageFuture<'_, Lease> {
        Box::pin(self.grant(ttl, id))
    }

    fn lease_revoke(&self, id: LeaseId) -> StorageFuture<'_, Revision> {
        Box::pin(async move {
            let revision = self.node.lease_revoke(id.get()).await.map_err(storage_error)?;
            Ok(Revision::new(revision))
        })
    }

    fn lease_keep_alive(&self, id: LeaseId) -> StorageFuture<'_, Lease> {
        Box::pin(self.keep_alive(id))
    }

    fn lease_time_to_live(&self, id: LeaseId, keys: bool) -> StorageFuture<'_, LeaseTimeToLive> {
        Box::pin(self.time_to_live(id, keys))
    }

    fn status(&self) -> StorageFuture<'_, Status> {
        Box::pin(async move { Ok(self.current_status().await) })
    }
}

/// Converts the errors of a member. Those that only requests of etcd's API can cause do not occur here.
fn storage_error(error: NodeError) -> Error {
    match error {
        NodeError::Storage(error) => error,
        error => Error::NotApplied(Reason::Unavailable(error.to_string().into())),
    }
}

/// Error for a response that can't be decoded. The request was processed.
fn malformed(error: MalformedResponse) -> Error {
    Error::Unknown(Reason::Unavailable(error.to_string().into()))
}

fn seconds(ttl: i64) -> Duration {
    Duration::from_secs(u64::try_from(ttl).unwrap_or_default())
}

/// Maximum size of the events in one update in bytes. A single larger revision is sent whole.
const UPDATE_BYTES: usize = 1 << 20;

/// Number of progress requests. Every watch opened before a request responds to the latest one.
#[derive(Debug)]
struct ProgressRequests(watch::Sender<u64>);

impl Default for ProgressRequests {
    fn default() -> ProgressRequests {
        ProgressRequests(watch::Sender::new(0))
    }
}

impl ProgressRequests {
    /// Requests progress from all open watches: each responds when it has delivered all revisions published until now.
    fn send(&self) {
        self.0.send_modify(|requests| *requests += 1);
    }

    fn subscribe(&self) -> watch::Receiver<u64> {
        self.0.subscribe()
    }
}

/// An open watch.
struct Watching {
    node: Node,
    watcher: Watcher,
    requests: watch::Receiver<u64>,
    /// Whether it still has to respond to a progress request.
    owes_progress: bool,
}

fn watch_stream(node: Node, watcher: Watcher, requests: watch::Receiver<u64>) -> WatchStream {
    let watching = Watching { node, watcher, requests, owes_progress: false };
    Box::pin(stream::unfold(Some(watching), |watching| async move {
        let mut watching = watching?;
        match watching.next().await {
            Ok(update) => Some((Ok(update), Some(watching))),
            Err(error) => Some((Err(error), None)),
        }
    }))
}

impl Watching {
    async fn next(&mut self) -> Result<WatchUpdate> {
        loop {
            if self.owes_progress
                && let Some(revision) = self.watcher.progress()
            {
                self.owes_progress = false;
                return Ok(WatchUpdate::Progress(Revision::new(revision)));
            }

            tokio::select! {
                biased;
                batch = self.watcher.next(UPDATE_BYTES) => {
                    let batch = batch.map_err(watch_error)?;
                    // An empty batch only means that the watch has caught up, so it may have to report progress.
                    if !batch.events.is_empty() {
                        return Ok(update(batch));
                    }
                }
                changed = self.requests.changed() => {
                    changed.map_err(|_| Error::LeaderLost)?;
                    self.owes_progress = true;
                }
                () = self.node.leaderless() => return Err(Error::LeaderLost),
            }
        }
    }
}

fn update(batch: EventBatch) -> WatchUpdate {
    WatchUpdate::Events(batch.events.iter().map(event).collect())
}

fn event(event: &StoreEvent) -> Event {
    let record = event.record();
    let prev = event.prev.as_ref().map(key_value);

    if record.version.is_deletion() {
        return Event::Delete {
            key: record.key.clone(),
            revision: Revision::new(record.version.at.revision),
            prev,
        };
    }
    Event::Put { kv: key_value(record), prev }
}

fn key_value(record: &Record) -> KeyValue {
    KeyValue {
        key: record.key.clone(),
        payload: Payload::Bytes(record.value.clone()),
        stale: false,
        create_revision: Revision::new(record.version.created),
        mod_revision: Revision::new(record.version.at.revision),
        version: record.version.version,
        lease: LeaseId::new(record.version.lease),
    }
}

fn watch_error(error: WatchError) -> Error {
    match error {
        WatchError::Compacted { revision } => Error::Compacted { revision: Revision::new(revision) },
        WatchError::Damaged(damaged) => Error::NotApplied(Reason::Unavailable(damaged.to_string().into())),
        WatchError::Stopped => Error::LeaderLost,
    }
}
