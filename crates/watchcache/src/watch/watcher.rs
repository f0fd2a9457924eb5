//! Watch of one client.

use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use pintle_storage::Revision;
use tokio::task::coop::consume_budget;

use super::initial_events::InitialEvents;
use super::request::{Filter, WatchScope, passes};
use crate::entry::Entry;
use crate::event::{Delivery, EndReason, EventKind, WatchEvent};
use crate::reflector::Reflector;
use crate::resource::{Change, Registration, ResourceCache, State, WatcherState};

/// Most changes to look at before the lock of the resource is released.
const CHANGES_PER_SCAN: usize = 512;

/// Most scans without a result before other tasks can run.
const SCANS_PER_POLL: usize = 32;

/// Watch of one client. It ends when it is dropped. It buffers no events: between two calls of [`next`](Watcher::next)
/// it only has a position in the ring buffer, and at first in the list of initial events.
pub struct Watcher {
    pub(super) resource: Arc<ResourceCache>,
    pub(super) reflector: Arc<Reflector>,
    scope: WatchScope,
    filter: Option<Arc<dyn Filter>>,
    pub(super) state: Arc<WatcherState>,
    registration: Registration,
    pub(super) initial: Option<InitialEvents>,
    /// Changes up to this revision are not delivered.
    pub(super) after: Revision,
    pub(super) ended: Option<EndReason>,
}

/// Result of a scan of the ring buffer.
enum Scan {
    /// The next change in scope.
    Change(Arc<Change>),
    /// None yet, but there are more changes to look at.
    Continue,
    /// None. The watcher is woken by the next matching change.
    Idle,
    Ended(EndReason),
}

impl Watcher {
    /// Creates the watch of a registered watcher. `initial` has the initial events, if they were requested.
    pub(crate) fn new(
        (resource, reflector): (Arc<ResourceCache>, Arc<Reflector>),
        (scope, filter): (WatchScope, Option<Arc<dyn Filter>>),
        state: Arc<WatcherState>,
        registration: Registration,
        after: Revision,
        initial: Option<InitialEvents>,
    ) -> Watcher {
        Watcher { resource, reflector, scope, filter, state, registration, initial, after, ended: None }
    }

    /// Waits for the next item. After [`Delivery::Ended`] it returns the same again. Safe to cancel: no item is lost.
    pub async fn next(&mut self) -> Delivery {
        consume_budget().await;
        poll_fn(|context| self.poll_next(context)).await
    }

    /// The next item if it is available without waiting or a long scan. Use it to fill a buffer before sending.
    pub fn try_next(&mut self) -> Option<Delivery> {
        match self.poll_next(&mut Context::from_waker(std::task::Waker::noop())) {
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
            match self.scan() {
                Scan::Change(change) => {
                    if let Some(event) = self.event_for(&change) {
                        return Poll::Ready(Delivery::Event(event));
                    }
                }
                Scan::Continue => {}
                Scan::Idle => {
                    self.state.register_waker(context.waker());
                    if self.state.position().is_none() {
                        return Poll::Pending;
                    }
                }
                Scan::Ended(reason) => {
                    self.ended = Some(reason);
                    return Poll::Ready(Delivery::Ended(reason));
                }
            }
        }
        context.waker().wake_by_ref();
        Poll::Pending
    }

    /// Whether the watcher stands between two changes of one transaction. A client that resumes a watch from the revision
    /// of its last event would miss the second, so this is no place to end the watch.
    pub fn is_within_revision(&self) -> bool {
        let Some(position) = self.state.position().filter(|_| self.initial.is_none()) else { return false };
        self.resource.read(|state| {
            let revision = |seq: u64| state.ring.get(seq).map(|change| change.revision);
            revision(position).is_some_and(|next| position.checked_sub(1).and_then(revision) == Some(next))
        })
    }

    /// The next initial event, or their end. Ends the watch early if a later change was dropped already.
    fn poll_initial(&mut self, context: &mut Context<'_>) -> Poll<Delivery> {
        let position = self.state.position();
        let missed =
            position.and_then(|position| self.resource.read(|state| self.abort_reason(state, position)));
        let delivery = match (missed, &mut self.initial) {
            (None, Some(initial)) => ready!(initial.poll_next(context)),
            (missed, _) => Delivery::Ended(missed.unwrap_or(EndReason::Stopped)),
        };
        match &delivery {
            Delivery::InitialEventsEnd(_) => self.initial = None,
            Delivery::Ended(reason) => self.ended = Some(*reason),
            Delivery::Event(_) => {}
        }
        Poll::Ready(delivery)
    }

    /// Takes the next change in scope. With the last one the watcher becomes idle, so that the watch cannot expire
    /// while its client is busy.
    fn scan(&self) -> Scan {
        // No lock is needed: an idle watcher gets a position only from the publisher, which then wakes it.
        let Some(_) = self.state.position() else { return Scan::Idle };
        self.resource.read(|state| {
            let Some(position) = self.state.position() else { return Scan::Idle };
            if let Some(reason) = self.abort_reason(state, position) {
                return Scan::Ended(reason);
            }
            let group = &self.registration.group;
            let end = group.end().min(state.ring.next());
            if group.is_closed() && position >= end {
                return Scan::Ended(EndReason::Stopped);
            }

            for seq in position..end.min(position + CHANGES_PER_SCAN as u64) {
                let change =
                    state.ring.get(seq).expect("the ring buffer holds changes that it has not dropped");
                let (matched, matches) = self.scope.matches_change(change, &self.registration.fields);
                if change.revision <= self.after || !(matched || matches) {
                    continue;
                }
                self.advance_to(seq + 1, end);
                return Scan::Change(Arc::clone(change));
            }
            match self.advance_to(position + CHANGES_PER_SCAN as u64, end) {
                true => Scan::Continue,
                false => Scan::Idle,
            }
        })
    }

    /// Moves on to `position`, or becomes idle if there is no change from there on. Returns whether the watcher is
    /// active. In a closed group it stays so, because nobody would wake it.
    fn advance_to(&self, position: u64, end: u64) -> bool {
        let group = &self.registration.group;
        let is_active = position < end || group.is_closed();
        if is_active {
            self.state.set_position(Some(position.min(end)));
        } else {
            group.set_idle(&self.state);
        }
        is_active
    }

    /// Why the watcher can't deliver the changes from `position` on.
    fn abort_reason(&self, state: &State, position: u64) -> Option<EndReason> {
        let group = &self.registration.group;
        if let Some(reason) = self.end_reason(state)
            && !group.is_closed()
        {
            return Some(reason);
        }
        let has_missed = position < group.end() && state.ring.has_dropped(position);
        has_missed.then_some(EndReason::Expired)
    }

    pub(super) fn end_reason(&self, state: &State) -> Option<EndReason> {
        (state.epoch != self.registration.epoch).then_some(state.end_reason)
    }

    /// The event that the change is for this watcher, if any.
    fn event_for(&self, change: &Change) -> Option<WatchEvent> {
        let (matched, matches) = self.scope.matches_change(change, &self.registration.fields);
        let filter = self.filter.as_deref();
        let chosen = |entry: &&Arc<Entry>| passes(filter, entry);
        let before = change.previous.as_ref().filter(|_| matched).filter(chosen);
        let after = change.current.as_ref().filter(|_| matches).filter(chosen);
        let (kind, entry) = match (before, after) {
            (None, None) => return None,
            (None, Some(after)) => (EventKind::Added, after),
            (Some(_), Some(after)) => (EventKind::Modified, after),
            (Some(before), None) => (EventKind::Deleted, before),
        };
        let entry = Arc::clone(entry);
        Some(WatchEvent {
            kind,
            revision: change.revision,
            entry,
            previous: change.previous.clone(),
            received: Some(change.received),
        })
    }
}

impl Drop for Watcher {
    fn drop(&mut self) {
        self.resource.remove_watcher(&self.registration, &self.state);
    }
}

impl std::fmt::Debug for Watcher {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Watcher")
            .field("scope", &self.scope)
            .field("state", &self.state)
            .finish_non_exhaustive()
    }
}
