//! Watch of one client.

use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};

use tokio::task::coop::consume_budget;

use super::initial_events::InitialEvents;
use super::request::{WatchRequest, WatchScope};
use super::scan::{Scan, Visit};
use crate::event::{Delivery, EndReason, EventKind, WatchEvent};
use crate::reflector::Reflector;
use crate::resource::{Change, Registration, ResourceCache, Selected, Seq, SharedFilter};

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
    pub(super) reflector: Arc<Reflector>,
    pub(super) scope: WatchScope,
    /// Position of the scope's field among the indexed ones.
    pub(super) field: Option<usize>,
    pub(super) filter: Option<Arc<SharedFilter>>,
    pub(super) registration: Registration,
    pub(super) initial: Option<Box<InitialEvents>>,
    pub(super) ended: Option<EndReason>,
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
                Scan::Found(candidate) => {
                    if let Some(event) = self.event_for(candidate) {
                        return Poll::Ready(Delivery::Event(event));
                    }
                }
                Scan::Continue => {}
                Scan::Idle => ready!(self.poll_active(context)),
                Scan::Ended(reason) => {
                    self.ended = Some(reason);
                    return Poll::Ready(Delivery::Ended(reason));
                }
            }
        }

        // There is more to scan, so the task yields and is polled again.
        context.waker().wake_by_ref();
        Poll::Pending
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
            Delivery::InitialEventsEnd(_) => self.initial = None,
            Delivery::Ended(reason) => self.ended = Some(*reason),
            Delivery::Event(_) => {}
        }
        Poll::Ready(delivery)
    }

    /// Waits until the publisher gives the watcher a position.
    pub(super) fn poll_active(&mut self, context: &Context<'_>) -> Poll<()> {
        // Before the check, so that a position that is set in between still wakes the task.
        self.set_task(context.waker());
        if self.registration.state.position().is_some() { Poll::Ready(()) } else { Poll::Pending }
    }

    pub(super) fn set_task(&mut self, task: &Waker) {
        if !self.task.as_ref().is_some_and(|current| current.will_wake(task)) {
            self.registration.state.set_task(task.clone());
            self.task = Some(task.clone());
        }
    }

    /// The event that a change in scope is for this watcher, if any.
    fn event_for(&self, candidate: Candidate) -> Option<WatchEvent> {
        let Candidate { seq, change, mut selected } = candidate;
        if let Some(filter) = &self.filter {
            selected = selected.and(filter.select(seq, &change));
        }

        let kind = selected.kind()?;
        let entry = if kind == EventKind::Deleted { &change.previous } else { &change.current };
        Some(WatchEvent {
            kind,
            revision: change.revision,
            entry: entry.clone().expect("only an existing object is selected"),
            previous: change.previous.clone(),
            received: Some(change.received),
            sequence: Some(seq),
        })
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
