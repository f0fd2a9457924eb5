//! Event queue between the gRPC stream and the reader of one watch. When it is full, further events are dropped and the
//! watch resumes later from the last queued revision.

use std::collections::VecDeque;
use std::task::{Context, Poll, Waker};

use parking_lot::Mutex;

use crate::{Error, Event, KeyValue, Result, Revision, WatchUpdate};

#[derive(Debug)]
pub(super) struct EventQueue {
    /// Capacity in bytes.
    bound: usize,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    updates: VecDeque<(WatchUpdate, usize)>,
    bytes: usize,
    /// Revision up to which all events were queued.
    reached: Revision,
    opened: Option<Result<()>>,
    /// Events were dropped. Nothing is queued until the watch is reopened.
    overflowed: bool,
    end: Option<Error>,
    reader: Option<Waker>,
}

/// Next item for the reader.
#[derive(Debug, PartialEq)]
pub(super) enum QueueItem {
    Update(WatchUpdate),
    End(Error),
    /// All queued events were taken, and the watch must be reopened. Returned once.
    Overflowed,
}

impl EventQueue {
    /// Creates the queue of a watch that starts after `reached`.
    pub(super) fn new(bound: usize, reached: Revision) -> EventQueue {
        let state = State {
            updates: VecDeque::new(),
            bytes: 0,
            reached,
            opened: None,
            overflowed: false,
            end: None,
            reader: None,
        };
        EventQueue { bound, state: Mutex::new(state) }
    }

    /// Sets the result of opening the watch. Only the first call has an effect.
    pub(super) fn opened(&self, outcome: Result<()>) {
        self.change(|state| {
            state.opened.get_or_insert(outcome);
        });
    }

    /// Queues events unless the queue is full. One batch always fits. Returns false if they were dropped.
    #[must_use]
    pub(super) fn offer(&self, events: Vec<Event>) -> bool {
        let bytes = events.iter().map(event_bytes).sum();
        self.change(|state| {
            if state.overflowed || state.bytes >= self.bound {
                state.overflowed = true;
                return false;
            }

            if let (Some(first), Some(last)) = (events.first(), events.last()) {
                if first.revision() <= state.reached {
                    let event = first.revision();
                    let reached = state.reached;
                    tracing::error!(%event, %reached, "etcd sent an event after a later revision; it may be delivered twice");
                }

                state.reached = state.reached.max(last.revision());
                state.bytes += bytes;
                state.updates.push_back((WatchUpdate::Events(events), bytes));
            }
            true
        })
    }

    /// Queues a progress notification.
    pub(super) fn progress(&self, revision: Revision) {
        self.change(|state| {
            // After a gap, progress would move `reached` past the events that were dropped.
            if state.overflowed || revision < state.reached {
                return;
            }

            state.reached = revision;

            // Only the latest one is needed.
            if matches!(state.updates.back(), Some((WatchUpdate::Progress(_), _))) {
                state.updates.pop_back();
            }
            state.updates.push_back((WatchUpdate::Progress(revision), 0));
        });
    }

    /// Ends the watch after the queued updates. Only the first call has an effect.
    pub(super) fn end(&self, error: Error) {
        self.change(|state| {
            state.end.get_or_insert(error);
        });
    }

    /// Revision at which the watch must be reopened.
    pub(super) fn resume_from(&self) -> Revision {
        self.state.lock().reached.next()
    }

    /// Waits for the result of opening the watch.
    pub(super) fn poll_opened(&self, context: &mut Context<'_>) -> Poll<Result<()>> {
        let mut state = self.state.lock();
        match state.opened.clone() {
            Some(outcome) => Poll::Ready(outcome),
            None => {
                state.reader = Some(context.waker().clone());
                Poll::Pending
            }
        }
    }

    /// Waits for the next item.
    pub(super) fn poll(&self, context: &mut Context<'_>) -> Poll<QueueItem> {
        let mut state = self.state.lock();
        if let Some((update, bytes)) = state.updates.pop_front() {
            state.bytes -= bytes;
            return Poll::Ready(QueueItem::Update(update));
        }

        if let Some(error) = state.end.clone() {
            return Poll::Ready(QueueItem::End(error));
        }

        if state.overflowed {
            state.overflowed = false;
            return Poll::Ready(QueueItem::Overflowed);
        }

        state.reader = Some(context.waker().clone());
        Poll::Pending
    }

    fn change<A>(&self, change: impl FnOnce(&mut State) -> A) -> A {
        let mut state = self.state.lock();
        let result = change(&mut state);
        let reader = state.reader.take();
        drop(state);

        if let Some(reader) = reader {
            reader.wake();
        }
        result
    }
}

/// Size of an event without its keys and values.
const EVENT_BYTES: usize = 128;

pub(super) fn event_bytes(event: &Event) -> usize {
    let kv_bytes = |kv: &KeyValue| kv.key.len() + kv.bytes().map_or(0, |value| value.len());
    let changed = match event {
        Event::Put { kv, .. } => kv_bytes(kv),
        Event::Delete { key, .. } => key.len(),
    };
    EVENT_BYTES + changed + event.prev().map_or(0, kv_bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::task::Context;

    fn events(revision: u64) -> Vec<Event> {
        vec![Event::Delete { key: "/a".into(), revision: Revision::new(revision), prev: None }]
    }

    fn receive(queue: &EventQueue) -> Option<QueueItem> {
        match queue.poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(item) => Some(item),
            Poll::Pending => None,
        }
    }

    #[test]
    fn full_queue_drops_events_and_resumes_after_the_last_queued() {
        let queue = EventQueue::new(1, Revision::ZERO);
        assert!(queue.offer(events(5)), "one batch always fits");
        assert!(!queue.offer(events(6)));
        queue.progress(Revision::new(6));
        assert!(!queue.offer(events(7)), "no event is queued after a gap");

        assert_eq!(queue.resume_from(), Revision::new(6));
        assert_eq!(receive(&queue), Some(QueueItem::Update(WatchUpdate::Events(events(5)))));
        assert_eq!(receive(&queue), Some(QueueItem::Overflowed));
        assert_eq!(receive(&queue), None);
        assert!(queue.offer(events(6)));
    }

    #[test]
    fn end_comes_last_and_once() {
        let queue = EventQueue::new(1000, Revision::ZERO);
        assert!(queue.offer(events(2)));
        queue.end(Error::LeaderLost);
        queue.end(Error::FutureRevision);
        assert!(matches!(receive(&queue), Some(QueueItem::Update(_))));
        assert_eq!(receive(&queue), Some(QueueItem::End(Error::LeaderLost)));
    }

    #[test]
    fn only_latest_progress_is_queued() {
        let queue = EventQueue::new(1000, Revision::ZERO);
        for revision in [3, 4, 2] {
            queue.progress(Revision::new(revision));
        }
        assert_eq!(receive(&queue), Some(QueueItem::Update(WatchUpdate::Progress(Revision::new(4)))));
        assert_eq!(receive(&queue), None);
    }
}
