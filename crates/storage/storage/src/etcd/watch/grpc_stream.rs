//! State of a gRPC stream that many watches share. No method waits: the stream's task calls [`GrpcStream::receive`],
//! and the [request queue](super::super::request_queue) sends.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use pintle_wire::etcdserverpb as wire;
use pintle_wire::etcdserverpb::watch_request::RequestUnion;
use tokio::sync::Notify;

use super::event_queue::EventQueue;
use super::state::{Fragments, ProtocolError, State, Watch, WatchKey, WatchPhase};
use crate::etcd::call_error::CallError;
use crate::etcd::messages::{events, watch_create};
use crate::etcd::request_queue::RequestQueue;
use crate::{Error, Reason, Revision, WatchRequest};

/// Limits of a gRPC stream.
#[derive(Clone, Copy, Debug)]
pub(super) struct Limits {
    /// Number of watches.
    pub(super) watches: usize,
    /// Event queue of each watch, in bytes.
    pub(super) queue_bytes: usize,
    /// Largest fragmented revision, in bytes.
    pub(super) revision_bytes: usize,
}

#[derive(Debug)]
pub(super) struct GrpcStream {
    /// Index of the member.
    pub(super) member: usize,
    /// Whether the member's progress notifications are reliable.
    progress: bool,
    limits: Limits,
    /// Holds at most a create and a cancel request for each watch, and a progress request after each create request.
    pub(super) requests: Arc<RequestQueue<wire::WatchRequest>>,
    state: Mutex<State>,
    /// Notified when the last watch is closed.
    pub(super) unused: Notify,
    /// Why the stream has ended, if it failed.
    pub(super) failure: OnceLock<CallError>,
    /// Whether to request fragments. Shared by all streams.
    pub(super) fragments: Arc<AtomicBool>,
}

impl GrpcStream {
    pub(super) fn new(
        member: usize,
        progress: bool,
        limits: Limits,
        fragments: Arc<AtomicBool>,
    ) -> GrpcStream {
        GrpcStream {
            member,
            progress,
            limits,
            requests: RequestQueue::new(),
            state: Mutex::default(),
            unused: Notify::new(),
            failure: OnceLock::new(),
            fragments,
        }
    }

    /// Opens a watch. Returns `None` if the stream has ended or is full.
    pub(super) fn open(&self, request: &WatchRequest) -> Option<(WatchKey, Arc<EventQueue>)> {
        let mut state = self.state.lock();
        if state.ended || state.watches.len() >= self.limits.watches {
            return None;
        }

        let reached = request.from.map_or(0, |from| from.get().saturating_sub(1));
        let queue = Arc::new(EventQueue::new(self.limits.queue_bytes, Revision::new(reached)));

        state.last_key += 1;
        let key = WatchKey(state.last_key);
        let watch = Watch {
            queue: Arc::clone(&queue),
            range: request.range.clone(),
            prev: request.prev,
            from: request.from,
            phase: WatchPhase::Paused,
            fragments: Fragments::default(),
        };

        state.watches.insert(key, watch);
        self.create(&mut state, key);
        Some((key, queue))
    }

    /// Reopens a watch after its reader has emptied the queue.
    pub(super) fn resume(&self, key: WatchKey) {
        let mut state = self.state.lock();
        if state.ended {
            return;
        }

        if let Some(watch) = state.watches.get_mut(&key) {
            watch.from = Some(watch.queue.resume_from());
            self.create(&mut state, key);
        }
    }

    /// Closes a watch. The last one ends the stream.
    pub(super) fn close(&self, key: WatchKey) {
        let mut state = self.state.lock();
        let Some(watch) = state.watches.remove(&key) else { return };

        match watch.phase {
            WatchPhase::Creating { id, .. } => {
                state.ids.remove(&id);
                let is_withdrawn = self.withdraw(id);
                if is_withdrawn {
                    state.creating.retain(|creating| *creating != id);
                } else {
                    // The member will confirm the watch, so its ID stays in `creating` to keep the order.
                    self.cancel(id);
                }
            }
            WatchPhase::Open { id, .. } => {
                state.ids.remove(&id);
                self.cancel(id);
            }
            WatchPhase::Paused => {}
        }

        if state.watches.is_empty() {
            state.ended = true;
            self.unused.notify_one();
        }
    }

    /// Sends a progress request, unless the last unsent message is one, or the member's notifications are unreliable.
    pub(super) fn request_progress(&self) {
        let mut state = self.state.lock();
        if !self.progress || state.ended {
            return;
        }

        let is_progress = |request: &wire::WatchRequest| {
            matches!(request.request_union, Some(RequestUnion::ProgressRequest(_)))
        };
        if self.requests.unsent(|requests| requests.back().is_some_and(is_progress)) {
            return;
        }

        state.progress.sent();
        self.send(RequestUnion::ProgressRequest(wire::WatchProgressRequest {}));
    }

    pub(super) fn has_capacity(&self) -> bool {
        let state = self.state.lock();
        !state.ended && state.watches.len() < self.limits.watches
    }

    /// Whether the member has confirmed any of the watches.
    pub(super) fn has_open_watch(&self) -> bool {
        self.state.lock().watches.values().any(|watch| matches!(watch.phase, WatchPhase::Open { .. }))
    }

    pub(super) fn has_ended(&self) -> bool {
        self.state.lock().ended
    }

    /// Ends the stream. Open watches end with `LeaderLost`, and those that are being opened fail with `reason`.
    pub(super) fn end(&self, reason: &Reason) {
        let mut state = self.state.lock();
        state.ended = true;
        for (_, watch) in state.watches.drain() {
            watch.queue.opened(Err(Error::NotApplied(reason.clone())));
            watch.queue.end(Error::LeaderLost);
        }
    }

    /// Processes a response.
    pub(super) fn receive(&self, response: wire::WatchResponse) -> std::result::Result<(), ProtocolError> {
        let mut state = self.state.lock();
        if response.created {
            return state.created(&response);
        }
        if response.canceled {
            state.cancelled(&response);
            return Ok(());
        }
        if response.events.is_empty() && !response.fragment {
            return state.progressed(&response, self.progress);
        }

        // The member may still send events of a watch that was cancelled.
        let Some(key) = state.ids.get(&response.watch_id).copied() else { return Ok(()) };
        let Some(watch) = state.watches.get_mut(&key) else { return Ok(()) };

        let received = events(response.events).map_err(|_| ProtocolError("a watch event has no key"))?;
        let complete = watch.fragments.join(received, response.fragment);
        let is_queued = complete.is_empty() || watch.queue.offer(complete);

        let is_too_large = watch.fragments.bytes() > self.limits.revision_bytes;
        if is_too_large {
            watch.queue.end(Error::TooLarge);
        }

        // The stream can't wait for one reader, so the watch is cancelled. After an overflow, `resume` reopens it.
        if !is_queued || is_too_large {
            watch.fragments = Fragments::default();
            watch.phase = WatchPhase::Paused;
            state.ids.remove(&response.watch_id);
            self.cancel(response.watch_id);
        }
        Ok(())
    }

    fn create(&self, state: &mut State, key: WatchKey) {
        state.last_id += 1;
        let id = state.last_id;
        let Some(watch) = state.watches.get_mut(&key) else { return };
        watch.phase = WatchPhase::Creating { id, outstanding: state.progress.outstanding() };
        let fragment = self.fragments.load(Ordering::Relaxed);
        let request = watch_create(id, &watch.range, watch.from, watch.prev, fragment);

        state.ids.insert(id, key);
        state.creating.push_back(id);
        self.send(RequestUnion::CreateRequest(request));
    }

    fn cancel(&self, watch_id: i64) {
        self.send(RequestUnion::CancelRequest(wire::WatchCancelRequest { watch_id }));
    }

    fn send(&self, request: RequestUnion) {
        self.requests.push(wire::WatchRequest { request_union: Some(request) });
    }

    /// Removes the create request of a watch if it has not been sent.
    fn withdraw(&self, id: i64) -> bool {
        self.requests.unsent(|requests| {
            let is_create_request = |request: &wire::WatchRequest| {
                matches!(&request.request_union, Some(RequestUnion::CreateRequest(create)) if create.watch_id == id)
            };
            let Some(index) = requests.iter().position(is_create_request) else { return false };
            requests.remove(index);
            true
        })
    }
}
