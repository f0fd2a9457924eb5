//! Queue of events that wait for a backend, bounded in events and bytes.

use super::STALL_TIMEOUT;
use bytes::Bytes;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::{Notify, oneshot};
use tokio::time::{Instant, timeout, timeout_at};

/// Maximum time for which a request waits for room.
const ROOM_TIMEOUT: Duration = Duration::from_secs(30);

/// Queue of one backend. Only one task reads it.
#[derive(Debug)]
pub(super) struct Queue {
    max_events: usize,
    max_bytes: usize,
    /// Maximum number of events in a batch.
    full_batch: usize,
    state: Mutex<State>,
    changed: Notify,
    /// Notified when a batch is stored or lost.
    freed: Notify,
    /// Whether a request has waited in vain since the last stored batch.
    is_late: AtomicBool,
}

#[derive(Debug, Default)]
struct State {
    waiting: VecDeque<QueuedEvent>,
    waiting_bytes: usize,
    /// Events and bytes, including those in batches that are being stored.
    events: usize,
    bytes: usize,
    /// When the last batch was stored, or an event arrived in the idle queue.
    last_progress: Option<Instant>,
    is_closed: bool,
}

/// Which room the events of a request have in a queue.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Room {
    /// What the limits leave.
    #[default]
    Limited,
    /// All that they need: a request that ends can't wait. No new request gets this while the queue is full, so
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
            is_late: AtomicBool::new(false),
        }
    }

    /// Whether new requests have to wait.
    pub(super) fn is_full(&self) -> bool {
        self.state.lock().bytes >= self.max_bytes
    }

    /// Reserves room for the events of a new request. Waits while the queue is full, unless its backend has
    /// stalled.
    pub(super) async fn reserve(&self) -> Room {
        let deadline = Instant::now() + ROOM_TIMEOUT;
        loop {
            // Before the check, so that no notification after it is lost.
            let freed = self.freed.notified();
            if !self.is_full() {
                return Room::Reserved;
            }

            let last_progress = self.state.lock().last_progress.expect("a full queue has got an event");
            let until = deadline.min(last_progress + STALL_TIMEOUT);
            if timeout_at(until, freed).await.is_err() {
                return Room::Limited;
            }
        }
    }

    /// Adds an event. Returns false if there is no room for it.
    pub(super) fn push(&self, event: Bytes, room: Room, stored: Option<oneshot::Sender<()>>) -> bool {
        let mut state = self.state.lock();
        let fits = state.events < self.max_events && state.bytes + event.len() <= self.max_bytes;
        if state.is_closed || (room == Room::Limited && !fits) {
            return false;
        }

        let now = Instant::now();
        if state.events == 0 {
            state.last_progress = Some(now);
        }
        state.events += 1;
        state.bytes += event.len();
        state.waiting_bytes += event.len();
        state.waiting.push_back(QueuedEvent { event, queued: now, stored });

        // The reader waits for the first event, and then for a batch.
        if state.waiting.len() == 1 || self.has_batch(&state) {
            self.changed.notify_one();
        }
        true
    }

    /// Whether a quarter of the bytes stays free with an event of this size.
    pub(super) fn has_spare_room(&self, size: usize) -> bool {
        self.state.lock().bytes + size <= self.max_bytes / 4 * 3
    }

    /// Whether the waiting events must be stored now: they fill a batch, or much of the queue. Events that
    /// arrive while they are stored need room, too.
    fn has_batch(&self, state: &State) -> bool {
        let events = self.full_batch.min(self.max_events.div_ceil(2));
        state.waiting.len() >= events || state.waiting_bytes > self.max_bytes / 8
    }

    /// Whether the backend is too slow for requests to wait for it.
    pub(super) fn is_late(&self) -> bool {
        self.is_late.load(Ordering::Relaxed)
    }

    /// Records that a request has waited in vain. Others don't wait until a batch is stored.
    pub(super) fn set_late(&self) {
        self.is_late.store(true, Ordering::Relaxed);
    }

    /// Whether all events are stored.
    pub(super) fn is_idle(&self) -> bool {
        self.unfinished() == 0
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
        // A batch that is not full after this time is not an error.
        let _full_or_late =
            timeout(wait.saturating_sub(waited), self.until(|state| self.has_batch(state))).await;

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
        self.queue.is_late.store(false, Ordering::Relaxed);
        self.queue.state.lock().last_progress = Some(Instant::now());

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
        drop(state);

        self.queue.freed.notify_waiters();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);

    fn push(queue: &Queue, text: &'static str) -> bool {
        queue.push(Bytes::from_static(text.as_bytes()), Room::Limited, None)
    }

    /// A queue for one event, which has `events` of them.
    fn overfull(events: usize) -> Arc<Queue> {
        let queue = Arc::new(Queue::new(usize::MAX, 1, 1));
        for _ in 0..events {
            assert!(queue.push(Bytes::from_static(b"a"), Room::Reserved, None));
        }
        queue
    }

    /// Result and duration of a reservation, while the backend stores one event per second.
    async fn reserve_behind(events: usize) -> (Room, Duration) {
        let queue = overfull(events);
        let backend = async {
            while let Some(batch) = queue.next_batch(1, Duration::ZERO).await {
                tokio::time::sleep(Duration::from_secs(1)).await;
                batch.stored();
            }
        };

        let begun = Instant::now();
        tokio::select! {
            room = queue.reserve() => (room, begun.elapsed()),
            () = backend => unreachable!("the queue is not closed"),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn new_request_waits_for_a_backend_that_makes_progress() {
        assert_eq!(reserve_behind(20).await, (Room::Reserved, Duration::from_secs(20)));
        assert_eq!(reserve_behind(100).await, (Room::Limited, ROOM_TIMEOUT));
    }

    #[tokio::test(start_paused = true)]
    async fn stalled_backend_delays_requests_once_and_gets_no_more_events() {
        let queue = overfull(2);
        let begun = Instant::now();

        for _ in 0..3 {
            assert_eq!(queue.reserve().await, Room::Limited);
        }
        assert_eq!(begun.elapsed(), STALL_TIMEOUT);
        assert!(!push(&queue, "a"));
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
        assert!(!queue.is_idle());

        drop(sending);
        assert!(queue.is_idle());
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
