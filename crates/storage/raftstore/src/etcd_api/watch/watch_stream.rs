//! A watch stream: merges the client's requests and the results of its watches into one sequence of responses.

use super::{event_responses, signed};
use crate::etcd_api::interceptor::{Credentials, Needs};
use crate::etcd_api::message_limit::stream_status;
use crate::etcd_api::{OVERHEAD, Service};
use crate::key_index::Span;
use crate::node::{Node, NodeError};
use crate::watch::{CLIENT_READS_MAX, Coverage, EventBatch, SentRevision, WatchError, WatchOptions, Watcher};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::{self, BoxStream, FuturesUnordered};
use futures_util::{FutureExt, StreamExt};
use pintle_storage::{Error, Reason};
use pintle_wire::etcdserverpb::watch_create_request::FilterType;
use pintle_wire::etcdserverpb::watch_request::RequestUnion;
use pintle_wire::etcdserverpb::{WatchCreateRequest, WatchRequest, WatchResponse};
use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tonic::Status;

/// Maximum number of watches on one stream.
const WATCHES_MAX: usize = 65_536;
/// Maximum size in bytes of the events of one revision, for a user without the role `root`.
const REVISION_BYTES_MAX: usize = 16 << 20;
/// Watch ID in responses that do not belong to a watch.
const NO_WATCH: i64 = -1;

/// A watch stream.
pub(super) struct ServerWatchStream {
    service: Arc<Service>,
    credentials: Credentials,
    rights_changes: watch::Receiver<()>,
    requests: BoxStream<'static, Result<WatchRequest, Status>>,
    tasks: FuturesUnordered<BoxFuture<'static, (WatchTask, WatchOutcome)>>,
    watches: HashMap<i64, OpenWatch>,
    /// Limits the reads from disk, unless the account of a user does that for all of its streams.
    history_reads: Arc<Semaphore>,
    next_id: i64,
    /// Responses to send next.
    responses: VecDeque<WatchResponse>,
    /// Highest revision of an event sent on this stream.
    last_event: u64,
    progress_request: Option<ProgressRequest>,
}

/// A watch as its stream knows it.
struct OpenWatch {
    cancel: CancellationToken,
    sent: SentRevision,
    permission: WatchPermission,
}

/// Who watches which keys. It is checked again whenever the rights change.
struct WatchPermission {
    client: Node,
    key: Bytes,
    range_end: Bytes,
    /// The oldest revision of the tenant when the watch began.
    oldest_revision: u64,
    _counted: Option<OwnedSemaphorePermit>,
}

impl ServerWatchStream {
    pub(super) fn new(
        service: Arc<Service>,
        credentials: Credentials,
        requests: BoxStream<'static, Result<WatchRequest, Status>>,
    ) -> ServerWatchStream {
        ServerWatchStream {
            rights_changes: service.node.store().rights_changes(),
            service,
            credentials,
            // A client that half-closes the stream sends no more requests, but its watches continue until it closes the
            // stream.
            requests: requests.chain(stream::pending()).boxed(),
            tasks: FuturesUnordered::new(),
            watches: HashMap::new(),
            history_reads: Arc::new(Semaphore::new(CLIENT_READS_MAX)),
            next_id: 0,
            responses: VecDeque::new(),
            last_event: 0,
            progress_request: None,
        }
    }

    /// Returns the next response.
    ///
    /// # Errors
    /// The status with which the stream ends: an error of the client's stream, or of this member.
    pub(super) async fn next(&mut self) -> Result<WatchResponse, Status> {
        loop {
            if let Some(response) = self.responses.pop_front() {
                return Ok(response);
            }
            tokio::select! {
                biased;
                Ok(()) = self.rights_changes.changed() => self.cancel_denied(),
                Some(request) = self.requests.next() => self.handle_request(request.map_err(stream_status)?).await?,
                Some((task, outcome)) = self.tasks.next(), if !self.tasks.is_empty() => {
                    // The rights may have changed while the events were read.
                    if self.rights_changes.borrow_and_update().has_changed() {
                        self.cancel_denied();
                    }
                    self.handle_outcome(task, outcome)?;
                }
            }
        }
    }

    async fn handle_request(&mut self, request: WatchRequest) -> Result<(), Status> {
        match request.request_union {
            Some(RequestUnion::CreateRequest(request)) if request.start_revision < 0 => {
                self.reject("etcdserver: mvcc: required revision has been compacted".to_owned());
            }
            Some(RequestUnion::CreateRequest(mut request)) => {
                // As in etcd, an empty key means the first possible key.
                let key: &[u8] = if request.key.is_empty() { &[0] } else { &request.key };
                // Slices would keep the whole message in memory for as long as the watch runs.
                request.key = Bytes::copy_from_slice(key);
                request.range_end = Bytes::copy_from_slice(&request.range_end);

                match WatchPermission::request(&self.service, &self.credentials, &request).await {
                    Ok(permission) => self.create(request, permission),
                    Err(
                        error @ (NodeError::Auth(_)
                        | NodeError::Storage(Error::NotApplied(Reason::TooManyRequests))),
                    ) => self.reject(cancel_reason(error)),
                    // This member can't tell, so the client should ask another one.
                    Err(error) => return Err(self.service.resumable(error, false)),
                }
            }
            Some(RequestUnion::CancelRequest(request)) => self.cancel(request.watch_id, String::new()),
            Some(RequestUnion::ProgressRequest(_)) => self.request_progress(),
            None => {}
        }
        Ok(())
    }

    /// Responds to a request for a watch that is not created.
    fn reject(&mut self, cancel_reason: String) {
        self.responses.push_back(WatchResponse {
            header: Some(self.service.node.header()),
            watch_id: NO_WATCH,
            created: true,
            canceled: true,
            cancel_reason,
            ..WatchResponse::default()
        });
    }

    /// Ends the watches whose users may no longer read their keys.
    fn cancel_denied(&mut self) {
        // A stream that was not read may have missed a revocation and a new grant. If the tenant was restored or replaced
        // in between, its oldest revision has risen.
        let denial = |(id, OpenWatch { permission, .. }): (&i64, &OpenWatch)| {
            Some((*id, permission.check(signed(permission.oldest_revision.max(1))).err()?))
        };
        let denied: Vec<_> = self.watches.iter().filter_map(denial).collect();
        for (id, error) in denied {
            match error {
                NodeError::Storage(Error::Compacted { revision }) => {
                    self.cancel_compacted(id, revision.get())
                }
                error => self.cancel(id, cancel_reason(error)),
            }
        }
    }

    fn create(&mut self, request: WatchCreateRequest, permission: WatchPermission) {
        let id = match self.choose_id(&request) {
            Ok(id) => id,
            Err(reason) => return self.reject(reason.to_owned()),
        };

        let options = watch_options(&request);
        let from_now = options.from.is_none();
        let mut watcher = self.service.node.watch(options);
        let reads_of_user = permission.client.history_reads();
        watcher.client_reads = Some(Arc::clone(reads_of_user.unwrap_or(&self.history_reads)));
        if reads_of_user.is_some() {
            watcher.limit_revisions(REVISION_BYTES_MAX);
        }

        // A client that requested no revision resumes after the one in this header.
        let revision = if from_now { watcher.position() - 1 } else { self.service.node.revision() };
        // The response to the creation must come before the events.
        self.responses.push_back(WatchResponse {
            header: Some(self.service.node.header_at(revision)),
            watch_id: id,
            created: true,
            ..WatchResponse::default()
        });

        if let Err(NodeError::Storage(Error::Compacted { revision })) =
            permission.check(request.start_revision)
        {
            return self.cancel_compacted(id, revision.get());
        }

        let cancel = CancellationToken::new();
        self.watches.insert(id, OpenWatch { cancel: cancel.clone(), sent: watcher.sent(), permission });
        let interval = self.service.options.progress_interval;
        let notify = request.progress_notify.then(|| ProgressNotify::every(interval));
        let task = WatchTask { id, watcher, fragment: request.fragment, notify, cancel };
        self.tasks.push(task.next().boxed());

        self.respond_to_progress_request();
    }

    /// Returns the ID of a new watch.
    fn choose_id(&mut self, request: &WatchCreateRequest) -> Result<i64, &'static str> {
        let end = request.range_end.as_ref();
        if !end.is_empty() && end != [0] && end <= request.key.as_ref() {
            return Err("mvcc: watcher range is empty");
        }

        if self.watches.len() >= WATCHES_MAX {
            return Err("etcdserver: too many requests");
        }

        if request.watch_id != 0 {
            if self.watches.contains_key(&request.watch_id) {
                return Err("mvcc: duplicate watch ID provided on the WatchStream");
            }
            return Ok(request.watch_id);
        }

        // As in etcd, 0 requests an ID, and those that clients have chosen are skipped.
        while self.watches.contains_key(&self.next_id) {
            self.next_id += 1;
        }
        self.next_id += 1;
        Ok(self.next_id - 1)
    }

    fn cancel(&mut self, id: i64, cancel_reason: String) {
        let Some(watch) = self.watches.remove(&id) else { return };
        watch.cancel.cancel();
        self.responses.push_back(WatchResponse {
            header: Some(self.service.node.header()),
            watch_id: id,
            canceled: true,
            cancel_reason,
            ..WatchResponse::default()
        });
        self.respond_to_progress_request();
    }

    fn request_progress(&mut self) {
        // As in etcd, there is no progress without watches.
        let Some(watch) = self.watches.values().next() else { return };
        self.progress_request = Some(ProgressRequest::new(watch.sent.published()));
        self.respond_to_progress_request();
    }

    /// Responds to the pending progress request if all watches have caught up.
    fn respond_to_progress_request(&mut self) {
        let Some(request) = &mut self.progress_request else { return };
        match request.decide(self.last_event, &self.watches) {
            Decision::Wait => return,
            Decision::Respond(revision) => self.push_progress(NO_WATCH, revision),
            Decision::Drop => {}
        }
        self.progress_request = None;
    }

    fn push_progress(&mut self, watch_id: i64, revision: u64) {
        let header = Some(self.service.node.header_at(revision));
        self.responses.push_back(WatchResponse { header, watch_id, ..WatchResponse::default() });
    }

    fn handle_outcome(&mut self, task: WatchTask, outcome: WatchOutcome) -> Result<(), Status> {
        let id = task.id;
        // The watch was cancelled in the meantime, and its ID may be in use again.
        if task.cancel.is_cancelled() {
            return Ok(());
        }
        let Some(watch) = self.watches.get_mut(&id) else { return Ok(()) };

        match outcome {
            WatchOutcome::Batch(batch) => {
                watch.sent.advance(batch.through);
                self.send(&task, &batch);
            }
            WatchOutcome::Idle => {
                if let Some(revision) = watch.sent.progress() {
                    self.push_progress(id, revision);
                }
            }
            WatchOutcome::Ended(WatchError::Compacted { revision }) => {
                self.cancel_compacted(id, revision);
                return Ok(());
            }
            WatchOutcome::Ended(error) => return Err(stream_error(&error)),
            WatchOutcome::Cancelled => return Ok(()),
        }

        self.tasks.push(task.next().boxed());
        self.respond_to_progress_request();
        Ok(())
    }

    fn send(&mut self, task: &WatchTask, batch: &EventBatch) {
        let Some(last) = batch.events.last() else { return };
        self.last_event = self.last_event.max(last.revision());

        let node = &self.service.node;
        let fragment_bytes = task.fragment.then_some(node.limits().request_bytes + OVERHEAD);
        self.responses.extend(event_responses(
            node.header_at(batch.through),
            task.id,
            &batch.events,
            fragment_bytes,
        ));
    }

    /// Ends a watch that needs compacted revisions.
    fn cancel_compacted(&mut self, id: i64, compacted: u64) {
        if let Some(watch) = self.watches.remove(&id) {
            watch.cancel.cancel();
        }
        self.responses.push_back(WatchResponse {
            header: Some(self.service.node.header()),
            watch_id: id,
            canceled: true,
            compact_revision: signed(compacted),
            ..WatchResponse::default()
        });
        self.respond_to_progress_request();
    }
}

impl WatchPermission {
    async fn request(
        service: &Service,
        credentials: &Credentials,
        request: &WatchCreateRequest,
    ) -> Result<WatchPermission, NodeError> {
        let WatchCreateRequest { key, range_end, .. } = request;
        let client = service.identify(credentials, Needs::Permissions).await?;
        client.authorize(|state, user| state.check(user, |held| held.may_read(key, range_end))).await?;
        client.check_read(key, range_end, 0)?;
        Ok(WatchPermission {
            oldest_revision: client.oldest_revision(key, range_end),
            _counted: client.count_watch(key.len() + range_end.len())?,
            client,
            key: key.clone(),
            range_end: range_end.clone(),
        })
    }

    fn check(&self, revision: i64) -> Result<(), NodeError> {
        self.client.check_read(&self.key, &self.range_end, revision)
    }
}

/// The error as Go prints a gRPC status. etcd's client compares this text to decide whether it logs in again.
fn cancel_reason(error: NodeError) -> String {
    let status = Status::from(error);
    format!("rpc error: code = {:?} desc = {}", status.code(), status.message())
}

/// Status for a member that can't read the history or has stopped. It ends the whole stream, so that clients resume
/// their watches on another member. If only the watch were cancelled, they would regard that as a normal end.
fn stream_error(error: &WatchError) -> Status {
    if matches!(error, WatchError::Damaged(_)) {
        tracing::error!(%error, "can't read the history; watch stream closed");
    }
    Status::unavailable(error.to_string())
}

/// Converts the request of a client to watch options.
fn watch_options(request: &WatchCreateRequest) -> WatchOptions {
    let has_filter = |filter: FilterType| request.filters.contains(&i32::from(filter));
    WatchOptions {
        span: Span::of(&request.key, &request.range_end),
        from: u64::try_from(request.start_revision).ok().filter(|from| *from > 0),
        puts: !has_filter(FilterType::Noput),
        deletions: !has_filter(FilterType::Nodelete),
        prev: request.prev_kv,
    }
}

/// Maximum size of the events in one batch in bytes. A single larger revision is sent whole.
const BATCH_BYTES: usize = 1 << 20;

/// A watch of a stream. It waits for the events of that watch.
struct WatchTask {
    id: i64,
    watcher: Watcher,
    /// Whether large responses may be split into fragments.
    fragment: bool,
    notify: Option<ProgressNotify>,
    cancel: CancellationToken,
}

/// Periodic progress notifications of one watch, if the client requested them (`progress_notify`).
struct ProgressNotify {
    interval: Duration,
    next: Instant,
}

/// Result of waiting for a watch.
enum WatchOutcome {
    /// Events, or an empty batch when the watch has caught up.
    Batch(EventBatch),
    /// There was no event during a whole interval of progress notifications.
    Idle,
    /// The watch has ended with an error.
    Ended(WatchError),
    /// The client has cancelled the watch.
    Cancelled,
}

impl ProgressNotify {
    fn every(interval: Duration) -> ProgressNotify {
        ProgressNotify { interval, next: Instant::now() + interval }
    }
}

impl WatchTask {
    /// Waits for the next result.
    async fn next(mut self) -> (WatchTask, WatchOutcome) {
        let outcome = tokio::select! {
            biased;
            () = self.cancel.cancelled() => WatchOutcome::Cancelled,
            batch = self.watcher.next(BATCH_BYTES) => batch.map_or_else(WatchOutcome::Ended, WatchOutcome::Batch),
            () = idle(self.notify.as_ref()) => WatchOutcome::Idle,
        };

        // Only a watch that has sent no event for a whole interval gets a notification.
        let has_events = matches!(&outcome, WatchOutcome::Batch(batch) if !batch.events.is_empty());
        if let Some(notify) = &mut self.notify
            && (has_events || matches!(outcome, WatchOutcome::Idle))
        {
            notify.next = Instant::now() + notify.interval;
        }
        (self, outcome)
    }
}

async fn idle(notify: Option<&ProgressNotify>) {
    match notify {
        Some(notify) => tokio::time::sleep_until(notify.next).await,
        None => std::future::pending().await,
    }
}

/// A pending progress request. It gets one response for all watches of a stream, like etcd's RequestProgressAll.
struct ProgressRequest {
    /// Published revision when the request arrived.
    revision: u64,
    /// A watch that was behind. While it is, the others need no check.
    waits_for: Option<i64>,
}

/// What to do with a request now.
#[derive(Debug, PartialEq, Eq)]
enum Decision {
    /// Respond with this revision: every watch has received all events up to it.
    Respond(u64),
    /// Wait: a watch is behind.
    Wait,
    /// Never respond, as in etcd: there are no watches, or one starts in the future, and its client would resume it too
    /// early.
    Drop,
}

impl ProgressRequest {
    fn new(published: u64) -> ProgressRequest {
        ProgressRequest { revision: published, waits_for: None }
    }

    /// Decides from the watches of the stream. `last_event` is the highest revision of an event sent on it. The client
    /// resumes all its watches after the revision in the response, and must not get that event again.
    fn decide(&mut self, last_event: u64, watches: &HashMap<i64, OpenWatch>) -> Decision {
        let revision = self.revision.max(last_event);
        let waits_for = self.waits_for.and_then(|id| watches.get(&id));
        if waits_for.is_some_and(|watch| watch.sent.coverage(revision) == Coverage::Behind) {
            return Decision::Wait;
        }

        for (id, watch) in watches {
            match watch.sent.coverage(revision) {
                Coverage::Complete => {}
                Coverage::Future => return Decision::Drop,
                Coverage::Behind => {
                    self.waits_for = Some(*id);
                    return Decision::Wait;
                }
            }
        }

        if watches.is_empty() { Decision::Drop } else { Decision::Respond(revision) }
    }
}
