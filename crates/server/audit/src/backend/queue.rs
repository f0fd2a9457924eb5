//! Queue of events that wait for a backend, bounded in events and bytes.

use bytes::Bytes;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::{Notify, oneshot};
use tokio::task::yield_now;
use tokio::time::{Instant, timeout};

/// Queue of one backend. Only one task reads it.
#[derive(Debug)]
pub(super) struct Queue {
    max_events: usize,
    max_bytes: usize,
    /// Maximum number of events in a batch.
    full_batch: usize,
    state: Mutex<State>,
    changed: Notify,
    /// Wakes the requests that wait for room.
    freed: Notify,
    /// Whether the bytes have reached their limit. It is written under the lock, and read without it.
    is_full: AtomicBool,
}

#[derive(Debug, Default)]
struct State {
    waiting: VecDeque<QueuedEvent>,
    waiting_bytes: usize,
    /// Events and bytes, including those in batches that are being stored.
    events: usize,
    bytes: usize,
    is_closed: bool,
}

/// Which room the events of a request have in a queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Room {
    /// Only what is left below the limits.
    Limited,
    /// All that they need, because a request that has begun can't be undone. No request gets this while the queue is full, so
    /// the excess is bounded by the requests that were open then.
    Reserved,
}

#[derive(Debug)]
struct QueuedEvent {
    event: Bytes,
    queued: Instant,
    /// Confirms the event to a request that waits for it.
    stored: Option<oneshot::Sender<()>>,
}

/// Events that are stored together. They count for the limits of the queue until this is dropped.
#[derive(Debug)]
pub(super) struct Batch {
    queue: Arc<Queue>,
    events: Vec<QueuedEvent>,
}

impl Queue {
    pub(super) fn new(max_events: usize, max_bytes: usize, full_batch: usize) -> Queue {
        Queue {
            max_events,
            max_bytes,
            full_batch,
            state: Mutex::default(),
            changed: Notify::new(),
            freed: Notify::new(),
            is_full: AtomicBool::new(false),
        }
    }

    pub(super) fn is_full(&self) -> bool {
        self.is_full.load(Ordering::Relaxed)
    }

    /// Waits until the queue is not full.
    pub(super) async fn until_free(&self) {
        loop {
            let freed = self.freed.notified();
            if self.state.lock().bytes < self.max_bytes {
                return;
            }
            freed.await;
        }
    }

    /// Adds an event. Returns false if there is no room for it.
    pub(super) fn push(&self, event: Bytes, room: Room, stored: Option<oneshot::Sender<()>>) -> bool {
        let mut state = self.state.lock();
        let has_room = room == Room::Reserved
            || (state.events < self.max_events && state.bytes + event.len() <= self.max_bytes);
        if state.is_closed || !has_room {
            return false;
        }

        state.events += 1;
        state.bytes += event.len();
        state.waiting_bytes += event.len();
        state.waiting.push_back(QueuedEvent { event, queued: Instant::now(), stored });
        if state.bytes >= self.max_bytes {
            self.is_full.store(true, Ordering::Relaxed);
        }

        // The reader waits for the first event, and then for a batch.
        if state.waiting.len() == 1 || self.has_batch(&state) {
            self.changed.notify_one();
        }
        true
    }

    /// Size of the events that are not stored.
    pub(super) fn bytes(&self) -> usize {
        self.state.lock().bytes
    }

    /// Whether the waiting events must be stored now: they fill a batch, or much of the queue. Events that
    /// arrive while they are stored need room, too.
    fn has_batch(&self, state: &State) -> bool {
        let events = self.full_batch.min(self.max_events.div_ceil(2));
        state.waiting.len() >= events || state.waiting_bytes > self.max_bytes / 8
    }

    /// Number of events that are not stored.
    pub(super) fn unfinished(&self) -> usize {
        self.state.lock().events
    }

    /// Rejects further events.
    pub(super) fn close(&self) {
        self.state.lock().is_closed = true;
        self.changed.notify_one();
    }

    /// Waits for a batch: until there are enough events, or the oldest has waited for `wait`. Returns `None`
    /// after the last event of a closed queue.
    pub(super) async fn next_batch(self: &Arc<Queue>, max_bytes: usize, wait: Duration) -> Option<Batch> {
        self.until(|state| !state.waiting.is_empty()).await;

        let waited = self.state.lock().waiting.front()?.queued.elapsed();
        if waited < wait {
            // A batch that is not full after this time is not an error.
            let _full_or_late = timeout(wait - waited, self.until(|state| self.has_batch(state))).await;
        } else {
            // Requests that are ready to run add their events. The shortest timer would take a millisecond.
            yield_now().await;
        }

        let mut state = self.state.lock();
        let mut events = Vec::new();
        let mut bytes = 0;

        while let Some(next) = state.waiting.front() {
            let is_full = events.len() >= self.full_batch || bytes + next.event.len() > max_bytes;
            if is_full && !events.is_empty() {
                break;
            }

            bytes += next.event.len();
            events.extend(state.waiting.pop_front());
        }

        state.waiting_bytes -= bytes;
        Some(Batch { queue: Arc::clone(self), events })
    }

    /// Waits until the condition holds, or the queue is closed.
    async fn until(&self, condition: impl Fn(&State) -> bool) {
        loop {
            let is_met = {
                let state = self.state.lock();
                state.is_closed || condition(&state)
            };
            if is_met {
                return;
            }

            self.changed.notified().await;
        }
    }
}

impl Batch {
    pub(super) fn len(&self) -> usize {
        self.events.len()
    }

    /// The encoded events, in order. They share their memory with the batch.
    pub(super) fn events(&self) -> Vec<Bytes> {
        self.events.iter().map(|queued| queued.event.clone()).collect()
    }

    /// Confirms that the events are stored.
    pub(super) fn stored(mut self) {
        for stored in self.events.iter_mut().filter_map(|queued| queued.stored.take()) {
            // This fails if the request waits no longer.
            let _is_received = stored.send(());
        }
    }
}

impl Drop for Batch {
    fn drop(&mut self) {
        let bytes: usize = self.events.iter().map(|queued| queued.event.len()).sum();

        let mut state = self.queue.state.lock();
        state.events -= self.events.len();
        state.bytes -= bytes;
        if state.bytes < self.queue.max_bytes && self.queue.is_full.swap(false, Ordering::Relaxed) {
            self.queue.freed.notify_waiters();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);

    fn push(queue: &Queue, text: &'static str) -> bool {
        queue.push(Bytes::from_static(text.as_bytes()), Room::Limited, None)
    }

    #[tokio::test]
    async fn full_queue_takes_only_reserved_events_until_a_batch_is_stored() {
        let queue = Arc::new(Queue::new(usize::MAX, 5, 100));
        assert!(push(&queue, "12345"));
        assert!(!push(&queue, "1"));
        assert!(queue.push(Bytes::from_static(b"12345"), Room::Reserved, None));

        let mut free = std::pin::pin!(queue.until_free());
        assert!(timeout(Duration::ZERO, &mut free).await.is_err());
        queue.next_batch(100, MINUTE).await.unwrap().stored();
        free.await;
        assert!(!queue.is_full());
    }

    #[tokio::test(start_paused = true)]
    async fn batches_are_full_or_late() {
        let queue = Arc::new(Queue::new(10, 100, 2));
        assert!(push(&queue, "a"));
        assert!(push(&queue, "b"));
        assert!(push(&queue, "c"));

        let begun = Instant::now();
        assert_eq!(queue.next_batch(100, MINUTE).await.unwrap().events(), ["a", "b"]);
        assert_eq!(begun.elapsed(), Duration::ZERO);

        assert_eq!(queue.next_batch(100, MINUTE).await.unwrap().events(), ["c"]);
        assert_eq!(begun.elapsed(), MINUTE);

        assert!(push(&queue, "long"));
        assert!(push(&queue, "d"));
        assert_eq!(queue.next_batch(3, MINUTE).await.unwrap().events(), ["long"]);

        queue.close();
        assert!(!push(&queue, "e"));
        assert_eq!(queue.next_batch(100, MINUTE).await.unwrap().events(), ["d"]);
        assert!(queue.next_batch(100, MINUTE).await.is_none());
        assert_eq!(begun.elapsed(), MINUTE);
    }

    #[tokio::test(start_paused = true)]
    async fn batch_leaves_before_the_queue_is_full() {
        let started = Instant::now();

        let few_bytes = Arc::new(Queue::new(1000, 32, 400));
        assert!(push(&few_bytes, "12345"));
        assert_eq!(few_bytes.next_batch(100, MINUTE).await.unwrap().len(), 1);

        let few_events = Arc::new(Queue::new(4, 1000, 400));
        assert!(push(&few_events, "a"));
        assert!(push(&few_events, "b"));
        assert_eq!(few_events.next_batch(100, MINUTE).await.unwrap().len(), 2);

        assert_eq!(started.elapsed(), Duration::ZERO);
    }

    #[tokio::test(start_paused = true)]
    async fn events_that_do_not_fit_in_a_batch_do_not_wait_again() {
        let queue = Arc::new(Queue::new(1000, 1000, 400));
        let started = Instant::now();
        assert!(push(&queue, "a"));
        assert!(push(&queue, "b"));

        for event in ["a", "b"] {
            assert_eq!(queue.next_batch(1, MINUTE).await.unwrap().events(), [event]);
            assert_eq!(started.elapsed(), MINUTE);
        }
    }

    /// kubernetes/kubernetes#85489: a slow webhook caused unlimited memory usage.
    #[tokio::test]
    async fn events_count_until_they_are_stored() {
        let queue = Arc::new(Queue::new(3, 10, 2));
        assert!(push(&queue, "12345"));
        assert!(push(&queue, "12345"));
        assert!(!push(&queue, "1"), "too many bytes");

        let sending = queue.next_batch(100, MINUTE).await.unwrap();
        assert!(!push(&queue, "1"));
        assert_ne!(queue.unfinished(), 0);

        drop(sending);
        assert_eq!(queue.unfinished(), 0);
        assert!(push(&queue, "1"));
        assert!(push(&queue, "2"));
        assert!(push(&queue, "3"));
        assert!(!push(&queue, "4"), "too many events");
    }

    #[tokio::test]
    async fn stored_events_are_confirmed() {
        let queue = Arc::new(Queue::new(3, 10, 1));
        for is_stored in [true, false] {
            let (sender, receiver) = oneshot::channel();
            assert!(queue.push(Bytes::from_static(b"a"), Room::Limited, Some(sender)));

            let batch = queue.next_batch(100, MINUTE).await.unwrap();
            if is_stored {
                batch.stored();
            } else {
                drop(batch);
            }
            assert_eq!(receiver.await.is_ok(), is_stored);
        }
    }
}
