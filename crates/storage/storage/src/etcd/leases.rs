//! Lease calls. All keep-alives share one gRPC stream, which is opened on demand. A member responds in order, so each
//! response belongs to the oldest waiting caller of its lease.

use super::call::{Attempts, CallOptions, call, closed, stream_request};
use super::call_error::{CallError, Effect};
use super::client::{Etcd, Tasks};
use super::connection::{Pool, Purpose, Session};
use super::messages::{MalformedResponse, header_revision, lease, wire_number};
use super::request_queue::{RequestQueue, RequestStream};
use crate::{Error, Lease, LeaseId, LeaseTimeToLive, Reason, Result, Revision};
use parking_lot::Mutex;
use pintle_wire::etcdserverpb as wire;
use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::{Notify, oneshot};
use tokio::time::timeout_at;

impl Etcd {
    pub(super) async fn grant(&self, ttl: Duration, id: Option<LeaseId>) -> Result<Lease> {
        if ttl > Lease::MAX_TTL {
            return Err(Error::LeaseTtlTooLarge);
        }

        let request = wire::LeaseGrantRequest { ttl: whole_seconds(ttl), id: id.map_or(0, LeaseId::get) };
        let send = |session: &Session, request| {
            let mut lease = session.lease.clone();
            async move { lease.lease_grant(request).await }
        };

        let response = call(&self.pool, CallOptions::write(self.options.call_timeout), request, send).await?;
        lease(response.id, response.ttl).ok_or_else(|| Effect::Write.malformed(MalformedResponse::LEASE))
    }

    pub(super) async fn revoke(&self, id: LeaseId) -> Result<Revision> {
        let request = wire::LeaseRevokeRequest { id: id.get() };
        let send = |session: &Session, request| {
            let mut lease = session.lease.clone();
            async move { lease.lease_revoke(request).await }
        };

        let response = call(&self.pool, CallOptions::write(self.options.call_timeout), request, send).await?;
        header_revision(response.header.as_ref()).map_err(|malformed| Effect::Write.malformed(malformed))
    }

    pub(super) async fn time_to_live(&self, id: LeaseId, keys: bool) -> Result<LeaseTimeToLive> {
        let request = wire::LeaseTimeToLiveRequest { id: id.get(), keys };
        let send = |session: &Session, request| {
            let mut lease = session.lease.clone();
            async move { lease.lease_time_to_live(request).await }
        };

        let response = call(&self.pool, CallOptions::read(self.options.call_timeout), request, send).await?;
        // For an unknown lease etcd returns a TTL of -1 instead of an error.
        let remaining = u64::try_from(response.ttl).map_err(|_| Error::LeaseNotFound)?;
        let granted = u64::try_from(response.granted_ttl).map_err(|_| Error::LeaseNotFound)?;

        Ok(LeaseTimeToLive {
            id,
            granted: Duration::from_secs(granted),
            remaining: Duration::from_secs(remaining),
            keys: response.keys,
        })
    }
}

/// Rounds up to at least 1 s, as etcd rejects 0.
fn whole_seconds(ttl: Duration) -> i64 {
    let seconds = ttl.as_secs().saturating_add(u64::from(ttl.subsec_nanos() > 0)).max(1);
    wire_number(seconds)
}

/// The open stream, if there is one.
#[derive(Debug, Default)]
pub(super) struct KeepAlive(Mutex<Option<Arc<Stream>>>);

#[derive(Debug)]
struct Stream {
    member: usize,
    /// Holds at most one request per waiting caller.
    requests: Arc<RequestQueue<wire::LeaseKeepAliveRequest>>,
    state: Mutex<State>,
    cancelled: Notify,
    /// Why the stream has ended, if it failed.
    failure: OnceLock<CallError>,
}

#[derive(Debug, Default)]
struct State {
    waiting: HashMap<i64, VecDeque<oneshot::Sender<Result<Lease>>>>,
    ended: bool,
}

impl KeepAlive {
    pub(super) async fn send(
        &self,
        pool: &Arc<Pool>,
        tasks: &Tasks,
        id: LeaseId,
        timeout: Duration,
    ) -> Result<Lease> {
        let mut attempts = Attempts::new(Purpose::Stream, timeout);
        loop {
            let stream = self.stream(pool, tasks, &mut attempts).await?;
            let Some(response) = stream.send(id) else { continue };

            let error = match timeout_at(attempts.deadline(), response).await {
                Ok(Ok(Ok(lease))) => return Ok(lease),
                Ok(Ok(Err(error))) => error,
                Ok(Err(_)) => Effect::Write.uncertain(closed()),
                Err(_) => {
                    // Responses are matched by order, so the stream cannot be used after a timeout.
                    stream.end(&Error::Unknown(Reason::TimedOut));
                    Error::Unknown(Reason::TimedOut)
                }
            };
            attempts.failed(stream.member, CallError::on_stream(error, &stream.failure))?;
        }
    }

    /// Returns the open stream or creates one.
    async fn stream(&self, pool: &Arc<Pool>, tasks: &Tasks, attempts: &mut Attempts) -> Result<Arc<Stream>> {
        if let Some(stream) = self.open() {
            return Ok(stream);
        }

        let session = attempts.next(pool).await?;
        // Another caller may have created a stream while this one waited for the session.
        let mut current = self.0.lock();
        if let Some(stream) = current.as_ref().filter(|stream| !stream.has_ended()) {
            return Ok(Arc::clone(stream));
        }

        let stream = Arc::new(Stream {
            member: session.member(),
            requests: RequestQueue::new(),
            state: Mutex::default(),
            cancelled: Notify::new(),
            failure: OnceLock::new(),
        });
        tasks.spawn(serve(Arc::clone(&stream), session, Arc::clone(pool)));
        *current = Some(Arc::clone(&stream));
        Ok(stream)
    }

    fn open(&self) -> Option<Arc<Stream>> {
        self.0.lock().clone().filter(|stream| !stream.has_ended())
    }
}

impl Stream {
    /// Sends a keep-alive. Returns `None` if the stream has ended.
    fn send(&self, id: LeaseId) -> Option<oneshot::Receiver<Result<Lease>>> {
        let mut state = self.state.lock();
        if state.ended {
            return None;
        }

        let (sender, receiver) = oneshot::channel();
        // Both under one lock, so that callers and requests have the same order.
        state.waiting.entry(id.get()).or_default().push_back(sender);
        self.requests.push(wire::LeaseKeepAliveRequest { id: id.get() });
        Some(receiver)
    }

    /// Passes a response to the oldest waiting caller of the lease.
    fn deliver(&self, response: &wire::LeaseKeepAliveResponse) {
        let mut state = self.state.lock();
        let Some(waiting) = state.waiting.get_mut(&response.id) else { return };
        let oldest = waiting.pop_front();
        if waiting.is_empty() {
            state.waiting.remove(&response.id);
        }

        if let Some(oldest) = oldest {
            // The caller may have stopped waiting.
            let _ = oldest.send(lease(response.id, response.ttl).ok_or(Error::LeaseNotFound));
        }
    }

    /// Ends the stream. Callers get `error`, or `NotApplied` if their requests were not sent.
    fn end(&self, error: &Error) {
        let waiting = {
            let mut state = self.state.lock();
            state.ended = true;
            std::mem::take(&mut state.waiting)
        };

        let mut unsent = HashMap::<i64, usize>::new();
        for request in self.requests.unsent(std::mem::take) {
            *unsent.entry(request.id).or_default() += 1;
        }

        for (id, callers) in waiting {
            // The unsent requests are those of the last callers.
            let unsent_count = unsent.get(&id).copied().unwrap_or(0);
            let sent = callers.len().saturating_sub(unsent_count);
            for (index, caller) in callers.into_iter().enumerate() {
                let error = if index < sent { error.clone() } else { Error::NotApplied(closed()) };
                let _ = caller.send(Err(error));
            }
        }

        self.cancelled.notify_one();
    }

    fn has_ended(&self) -> bool {
        self.state.lock().ended
    }
}

/// Ends the stream when its task ends for any reason.
struct EndWhenDropped(Arc<Stream>);

impl Drop for EndWhenDropped {
    fn drop(&mut self) {
        if !self.0.has_ended() {
            self.0.end(&Error::Unknown(closed()));
        }
        self.0.requests.close();
    }
}

async fn serve(stream: Arc<Stream>, session: Arc<Session>, pool: Arc<Pool>) {
    let stream = EndWhenDropped(stream);
    let _in_flight = pool.member(&session).stream();

    tokio::select! {
        failed = receive(&stream.0, &session) => {
            pool.record_error(&session, &failed.error);
            let error = failed.error.clone();
            // Set before the stream ends, because its callers then read it. Nothing else sets it.
            let _ = stream.0.failure.set(failed);
            stream.0.end(&error);
        }
        () = stream.0.cancelled.notified() => {}
    }
}

async fn receive(stream: &Stream, session: &Session) -> CallError {
    let requests = stream_request(RequestStream(Arc::clone(&stream.requests)));
    let mut responses = match session.lease.clone().lease_keep_alive(requests).await {
        Ok(responses) => responses.into_inner(),
        Err(status) => return Effect::Write.call_error(&status),
    };

    loop {
        match responses.message().await {
            Ok(Some(response)) => stream.deliver(&response),
            Ok(None) => return CallError::transient(Effect::Write.uncertain(closed())),
            Err(status) => return Effect::Write.call_error(&status),
        }
    }
}
