//! Watch of one client. A scan of the ring buffer moves it to its next change.
//!
//! A bookmark is the revision that a `BOOKMARK` event may carry. A client that resumes its watch from there misses
//! nothing.
//!
//! Interrupts are what the task of a watch waits for besides changes, such as a timer. They get a waker of their own,
//! so that they are not polled at each event.

use super::initial_events::InitialEvents;
use super::request::{WatchRequest, WatchScope};
use crate::entry::Unreadable;
use crate::event::{Delivery, EndReason, EventFormat, EventKind, WatchEvent};
use crate::reflector::Reflector;
use crate::resource::{Change, Registration, ResourceCache, Ring, Selected, Seq, SharedFilter, State};
use bytes::Bytes;
use pintle_storage::Revision;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};
use tokio::task::coop::consume_budget;
use tokio::time::Instant;

/// Most changes to look at before the lock of the resource is released.
const CHANGES_PER_SCAN: u64 = 512;

/// Most scans without a result before other tasks can run.
const SCANS_PER_POLL: usize = 32;

/// Change in the scope of a watcher, whose filter has not seen it yet.
struct Candidate {
    seq: Seq,
    change: Arc<Change>,
    selected: Selected,
}

/// Watch of one client. It ends when it is dropped. It buffers no events: between two calls of [`next`](Watcher::next)
/// it only has a position in the ring buffer, and at first in the list of initial events.
pub struct Watcher {
    pub(super) resource: Arc<ResourceCache>,
    reflector: Arc<Reflector>,
    pub(super) scope: WatchScope,
    /// Position of the scope's field among the indexed ones.
    pub(super) field: Option<usize>,
    pub(super) filter: Option<Arc<SharedFilter>>,
    registration: Registration,
    initial: Option<Box<InitialEvents>>,
    ended: Option<EndReason>,
    /// Copy of the waker that the publisher has, which can be compared without a lock.
    task: Option<Waker>,
}

impl Watcher {
    /// Creates the watch of a registered watcher. `initial` has the initial events, if they were requested.
    pub(crate) fn new(
        resource: Arc<ResourceCache>,
        reflector: Arc<Reflector>,
        request: WatchRequest,
        registration: Registration,
        initial: Option<InitialEvents>,
    ) -> Watcher {
        let WatchRequest { scope, filter, filter_key, .. } = request;
        Watcher {
            field: scope.field_of(&registration.group.fields).map(|(position, _)| position),
            filter: filter.map(|filter| resource.filters.share(filter_key, filter)),
            initial: initial.map(Box::new),
            ended: None,
            task: None,
            resource,
            reflector,
            scope,
            registration,
        }
    }

    /// Waits for the next item. After [`Delivery::Ended`] it returns the same again. Safe to cancel: no item is lost.
    pub async fn next(&mut self) -> Delivery {
        consume_budget().await;
        poll_fn(|context| self.poll_next(context)).await
    }

    /// The next item if it is available without waiting or a long scan. Use it to fill a buffer before sending.
    pub fn try_next(&mut self) -> Option<Delivery> {
        match self.poll_next(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(delivery) => Some(delivery),
            Poll::Pending => None,
        }
    }

    /// Polls for the next item. Yields to other tasks during a long scan.
    pub fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<Delivery> {
        if let Some(reason) = self.ended {
            return Poll::Ready(Delivery::Ended(reason));
        }
        if self.initial.is_some() {
            return self.poll_initial(context);
        }

        for _ in 0..SCANS_PER_POLL {
            // The scan only takes a candidate, because the filter must not run under the lock of the resource.
            let scan = self.scan(CHANGES_PER_SCAN, |_, seq, change, selected| {
                Visit::Take(Candidate { seq, change: Arc::clone(change), selected })
            });
            match scan {
                Scan::Found(candidate) => match self.event_for(candidate) {
                    Ok(Some(event)) => return Poll::Ready(Delivery::Event(event)),
                    Ok(None) => {}
                    Err(Unreadable) => return Poll::Ready(self.end(EndReason::Damaged)),
                },
                Scan::Continue => {}
                Scan::Idle => ready!(self.poll_active(context)),
                Scan::Ended(reason) => return Poll::Ready(self.end(reason)),
            }
        }

        // There is more to scan, so the task yields and is polled again.
        context.waker().wake_by_ref();
        Poll::Pending
    }

    fn end(&mut self, reason: EndReason) -> Delivery {
        self.ended = Some(reason);
        Delivery::Ended(reason)
    }

    /// Whether it has not delivered the end of its initial events yet. Until then, it never waits for a change.
    pub fn has_initial_events(&self) -> bool {
        self.initial.is_some()
    }

    /// Whether the watcher is between two changes of one transaction. A client that resumes a watch from the revision
    /// of its last event would miss the second, so the watch must not end here.
    pub fn is_within_revision(&self) -> bool {
        if self.initial.is_some() {
            return false;
        }

        let Some(position) = self.registration.state.position() else { return false };
        let Some(previous_position) = position.checked_sub(1) else { return false };
        self.resource.read(|state| match (state.ring.get(previous_position), state.ring.get(position)) {
            (Some(last), Some(next)) => last.revision == next.revision,
            _ => false,
        })
    }

    /// The next initial event, or their end. Ends the watch early if a later change was dropped already.
    fn poll_initial(&mut self, context: &mut Context<'_>) -> Poll<Delivery> {
        let aborted = match self.registration.state.position() {
            Some(position) => self.resource.read(|state| self.abort_reason(state, position)),
            None => None,
        };

        let delivery = match (aborted, &mut self.initial) {
            (Some(reason), _) => Delivery::Ended(reason),
            (None, Some(initial)) => ready!(initial.poll_next(context)),
            (None, None) => Delivery::Ended(EndReason::Stopped),
        };

        match &delivery {
            Delivery::InitialEventsEnd(_) => {
                self.resource.count_initial(self.initial.take().map_or(0, |initial| initial.delivered));
            }
            Delivery::Ended(reason) => self.ended = Some(*reason),
            Delivery::Event(_) => {}
        }
        Poll::Ready(delivery)
    }

    /// Waits until the publisher gives the watcher a position.
    fn poll_active(&mut self, context: &Context<'_>) -> Poll<()> {
        // Before the check, so that a position that is set in between still wakes the task.
        self.set_task(context.waker());
        if self.registration.state.position().is_some() { Poll::Ready(()) } else { Poll::Pending }
    }

    fn set_task(&mut self, task: &Waker) {
        if !self.task.as_ref().is_some_and(|current| current.will_wake(task)) {
            self.registration.state.set_task(task.clone());
            self.task = Some(task.clone());
        }
    }

    /// The event that a change in scope is for this watcher, if any.
    fn event_for(&self, candidate: Candidate) -> Result<Option<WatchEvent>, Unreadable> {
        let Candidate { seq, change, mut selected } = candidate;
        if let Some(filter) = &self.filter {
            selected = selected.and(filter.select(seq, &change)?);
        }

        let Some(kind) = selected.kind() else { return Ok(None) };
        let entry = if kind == EventKind::Deleted { &change.previous } else { &change.current };
        Ok(Some(WatchEvent {
            kind,
            revision: change.revision,
            entry: entry.clone().expect("only an existing object is selected"),
            previous: change.previous.clone(),
            received: Some(change.received),
            sequence: Some(seq),
        }))
    }
}

impl Drop for Watcher {
    fn drop(&mut self) {
        self.resource.remove_watcher(&self.registration);
    }
}

impl std::fmt::Debug for Watcher {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Watcher")
            .field("scope", &self.scope)
            .field("state", &self.registration.state)
            .finish_non_exhaustive()
    }
}

/// Result of a scan.
enum Scan<T> {
    Found(T),
    /// Nothing yet, but there are more changes to look at.
    Continue,
    /// Nothing. The watcher is woken by the next change of its group.
    Idle,
    Ended(EndReason),
}

/// What to do with a change in scope.
enum Visit<T> {
    /// Move past it, and end the scan.
    Take(T),
    /// Move past it.
    Skip,
    /// End the scan before it.
    Stop,
}

impl Watcher {
    /// Passes the changes in scope to `visit`, with the lock held, and looks at `limit` changes at most. With the last
    /// one the watcher becomes idle, so that the watch cannot expire while its client is busy.
    fn scan<T>(
        &self,
        limit: u64,
        mut visit: impl FnMut(&Ring, Seq, &Arc<Change>, Selected) -> Visit<T>,
    ) -> Scan<T> {
        let Registration { group, state: watcher, after } = &self.registration;
        // No lock is needed: only the publisher gives an idle watcher a position, and only the watcher changes it.
        let Some(position) = watcher.position() else { return Scan::Idle };

        self.resource.read(|state| {
            if let Some(reason) = self.abort_reason(state, position) {
                return Scan::Ended(reason);
            }

            // Changes that were dropped meanwhile were out of scope.
            let position = position.max(state.ring.first());
            let end = group.end().min(state.ring.next());
            if group.is_closed() && position >= end {
                return Scan::Ended(EndReason::Stopped);
            }

            let mut seq = position;
            for _ in 0..limit {
                if seq >= end {
                    break;
                }
                let change =
                    state.ring.get(seq).expect("the ring buffer holds changes that it has not dropped");
                // A watch that starts at a future revision skips the changes up to it.
                if change.revision <= *after {
                    seq += 1;
                    continue;
                }
                let Ok(selected) = self.scope.select(change, self.field, &group.fields) else {
                    return Scan::Ended(EndReason::Damaged);
                };
                if selected.kind().is_none() {
                    seq = match self.scope.change_key(&group.fields) {
                        Some(key) => state.ring.first_concerning(key, seq + 1),
                        None => seq + 1,
                    };
                    continue;
                }

                match visit(&state.ring, seq, change, selected) {
                    Visit::Skip => seq += 1,
                    Visit::Take(found) => {
                        self.advance_to(seq + 1, end);
                        return Scan::Found(found);
                    }
                    Visit::Stop => {
                        self.advance_to(seq, end);
                        return Scan::Continue;
                    }
                }
            }

            let is_active = self.advance_to(seq, end);
            if is_active { Scan::Continue } else { Scan::Idle }
        })
    }

    /// Moves on to `position`, or becomes idle if there is no change from there on. Returns whether the watcher is
    /// active. In a closed group it stays so, because nobody would wake it.
    fn advance_to(&self, position: Seq, end: Seq) -> bool {
        let Registration { group, state, .. } = &self.registration;
        let is_active = position < end || group.is_closed();
        if is_active {
            state.set_position(Some(position.min(end)));
        } else {
            group.set_idle(state);
        }
        is_active
    }

    /// Why the watcher can't deliver the changes from `position` on.
    fn abort_reason(&self, state: &State, position: Seq) -> Option<EndReason> {
        let group = &self.registration.group;
        // The watchers of a closed group deliver their remaining changes, although their epoch has ended.
        if let Some(reason) = self.end_reason(state)
            && !group.is_closed()
        {
            return Some(reason);
        }

        // A closed group outlives its indexed fields, but the changes have the values of the current ones.
        if self.field.is_some() && !Arc::ptr_eq(&group.fields, state.map.fields()) {
            return Some(EndReason::Stopped);
        }

        // No change from the end of the group on concerns the watcher, so dropping those does not expire it.
        let was_passed = position < group.end().min(state.ring.first());
        if !was_passed {
            return None;
        }

        let labels = self.filter.as_deref().and_then(SharedFilter::label_hint);
        let has_missed = position < self.scope.horizon(state, labels.as_ref()).first;
        if has_missed { Some(EndReason::Expired) } else { None }
    }

    fn end_reason(&self, state: &State) -> Option<EndReason> {
        if state.epoch == self.registration.group.epoch { None } else { Some(state.end_reason) }
    }

    /// Revision of a watch bookmark: every matching event up to it has been delivered. Callers send bookmarks on their
    /// own timer. `None` while initial events are being delivered, before the cache has reached the start of the
    /// watch, and after its end. It never decreases, except within a revision that changed several objects: then it
    /// is the revision before.
    pub fn bookmark_revision(&self) -> Option<Revision> {
        if self.initial.is_some() || self.ended.is_some() {
            return None;
        }

        // Read before the lock is taken: then the ring buffer holds every change up to this revision.
        let synced = self.reflector.synced.get();
        let delivered = self.resource.read(|state| {
            if self.end_reason(state).is_some() {
                return None;
            }
            // The watch has started at a revision that may not exist yet.
            if synced.max(state.applied) < self.registration.after {
                return None;
            }

            let Some(position) = self.registration.state.position() else {
                // An idle watcher has delivered everything that the cache has.
                return Some(synced.max(state.applied));
            };
            let next_change = state.ring.get(position)?;
            Some(Revision::new(next_change.revision.get() - 1))
        })?;

        Some(delivered.max(self.registration.after))
    }

    /// Whether [`poll_interrupts`](Self::poll_interrupts) has something to do.
    pub fn has_interrupt(&self) -> bool {
        self.registration.state.has_interrupt()
    }

    /// Calls `poll`, unless it has returned `Pending` and was not woken since.
    pub fn poll_interrupts<T>(
        &mut self,
        context: &mut Context<'_>,
        poll: impl FnOnce(&mut Context<'_>) -> Poll<T>,
    ) -> Poll<T> {
        // Before the check, so that no wake-up after it is lost.
        self.set_task(context.waker());
        let state = &self.registration.state;
        if !state.replace_interrupt(false) {
            return Poll::Pending;
        }

        let waker = Waker::from(Arc::clone(state));
        let polled = poll(&mut Context::from_waker(&waker));
        if polled.is_ready() {
            // Nothing holds the waker now, so the next call has to poll.
            state.replace_interrupt(true);
        }
        polled
    }
}

/// Most changes that [`Watcher::poll_encoded`] looks at.
const CHANGES_MAX: u64 = 16;

/// An event as it is sent. Events are encoded once for all watchers. The first watcher that reaches a change encodes
/// it, and leaves the bytes beside the change. The others take them from there without looking at the object.
#[derive(Clone, Debug)]
pub struct EncodedEvent {
    /// The whole event.
    pub bytes: Bytes,
    /// Revision of the change.
    pub revision: Revision,
    /// When the cache received the change.
    pub received: Instant,
}

impl Watcher {
    /// Polls for the next event if another watcher has selected and encoded it already. This takes a short, bounded
    /// time. `None` means that the next item needs [`poll_next`](Self::poll_next).
    pub fn poll_encoded(
        &mut self,
        format: &EventFormat,
        context: &mut Context<'_>,
    ) -> Poll<Option<EncodedEvent>> {
        if self.ended.is_some() || self.initial.is_some() {
            return Poll::Ready(None);
        }

        let scan = self.scan(CHANGES_MAX, |ring, seq, change, mut selected| {
            if let Some(filter) = &self.filter {
                // The lock of the resource is held, so the filter must not run. Only a remembered result counts.
                let Some(filtered) = filter.known(seq) else { return Visit::Stop };
                selected = selected.and(filtered);
            }

            let Some(kind) = selected.kind() else { return Visit::Skip };
            let Some(bytes) = ring.encoded(seq, kind, format) else { return Visit::Stop };
            Visit::Take(EncodedEvent { bytes, revision: change.revision, received: change.received })
        });

        match scan {
            Scan::Found(event) => Poll::Ready(Some(event)),
            Scan::Idle => self.poll_active(context).map(|()| None),
            Scan::Continue | Scan::Ended(_) => Poll::Ready(None),
        }
    }

    /// Returns the bytes of an event that this watcher has delivered. Calls `encode` unless another watcher has.
    /// Initial events are not shared.
    ///
    /// # Errors
    /// Those of `encode`.
    pub fn encode_once<E>(
        &self,
        event: &WatchEvent,
        format: &EventFormat,
        encode: impl FnOnce() -> Result<Bytes, E>,
    ) -> Result<Bytes, E> {
        let Some(seq) = event.sequence else { return encode() };
        if let Some(bytes) = self.resource.read(|state| state.ring.encoded(seq, event.kind, format)) {
            return Ok(bytes);
        }

        // Without the lock. If two watchers encode at once, both send the bytes of the first.
        let bytes = encode()?;
        Ok(self.resource.keep_encoded(seq, event.kind, format, bytes))
    }
}
