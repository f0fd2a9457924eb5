//! Wakers that tell the task of a connection what has woken it. However many of them fire, the task is woken
//! once. Long-running streams wake it only when it has its [`EventTurn`].

use parking_lot::{Mutex, MutexGuard};
use pintle_flowcontrol::cpu::{CpuScheduler, EventTurn};
use smallvec::SmallVec;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Wake, Waker};

/// What a waker belongs to.
#[derive(Clone, Copy, Debug)]
pub(super) enum Source {
    /// Handler, request body or response body of the stream with this ID.
    Stream(u32),
    /// Read side of the socket.
    Socket,
    /// Shutdown, memory budget and timeouts.
    Signals,
    /// The scheduler, after a long-running stream has asked it for a turn.
    EventTurn,
}

/// Wake-ups of one connection.
#[derive(Debug)]
pub(super) struct Wakeups(Arc<Mutex<Queue>>);

#[derive(Debug)]
struct Queue {
    /// Each stream is in it once at most.
    sources: SmallVec<[Source; 4]>,
    /// `None` while the task runs, or has been woken.
    task: Option<Waker>,
    scheduler: CpuScheduler,
    /// It stays while other sources wake the task, so the scheduler has each connection once at most.
    event_turn: Option<EventTurn>,
}

/// Waker of one stream.
#[derive(Debug)]
pub(super) struct StreamWaker {
    state: Arc<StreamState>,
    waker: Waker,
}

#[derive(Debug)]
struct StreamState {
    /// Whether the stream is going to get a turn without another wake-up.
    is_scheduled: AtomicBool,
    is_long_running: AtomicBool,
    inner: SourceWaker,
}

#[derive(Debug)]
struct SourceWaker {
    source: Source,
    queue: Arc<Mutex<Queue>>,
}

impl Wakeups {
    pub(super) fn new(scheduler: CpuScheduler) -> Wakeups {
        let queue = Queue { sources: SmallVec::new(), task: None, scheduler, event_turn: None };
        Wakeups(Arc::new(Mutex::new(queue)))
    }

    /// Returns a waker for the socket or for the signals.
    pub(super) fn waker(&self, source: Source) -> Waker {
        Arc::new(self.source_waker(source)).into()
    }

    pub(super) fn stream_waker(&self, id: u32) -> StreamWaker {
        let inner = self.source_waker(Source::Stream(id));
        let state = Arc::new(StreamState {
            is_scheduled: AtomicBool::new(false),
            is_long_running: AtomicBool::new(false),
            inner,
        });
        StreamWaker { waker: Arc::clone(&state).into(), state }
    }

    /// Removes the wake-ups so far. Later ones don't wake the task before [`register`](Self::register).
    pub(super) fn take(&self, mut handle: impl FnMut(Source)) {
        let queue = &mut *self.0.lock();
        queue.task = None;
        for source in queue.sources.drain(..) {
            if let Source::EventTurn = source {
                queue.event_turn = None;
            }
            handle(source);
        }
    }

    /// Wakes `task` at the next wake-up, or at once if there has been one.
    pub(super) fn register(&self, task: &Waker) {
        let mut queue = self.0.lock();
        if queue.sources.is_empty() {
            queue.task = Some(task.clone());
            return;
        }

        drop(queue);
        task.wake_by_ref();
    }

    fn source_waker(&self, source: Source) -> SourceWaker {
        SourceWaker { source, queue: Arc::clone(&self.0) }
    }
}

impl StreamWaker {
    pub(super) fn waker(&self) -> &Waker {
        &self.waker
    }

    /// From now on, the stream wakes the task only in a turn for events.
    pub(super) fn set_long_running(&self) {
        self.state.is_long_running.store(true, Ordering::Relaxed);
    }

    /// Begins a turn of the stream. Wake-ups from now on give it another one.
    pub(super) fn begin_turn(&self) {
        // A swap, so that the turn sees what has happened before the wake-ups that it absorbs.
        self.state.is_scheduled.swap(false, Ordering::AcqRel);
    }

    /// Claims the next turn of the stream. Returns false if a wake-up has done so.
    pub(super) fn schedule(&self) -> bool {
        self.state.schedule()
    }
}

impl StreamState {
    fn schedule(&self) -> bool {
        !self.is_scheduled.swap(true, Ordering::AcqRel)
    }
}

impl Wake for StreamState {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if !self.schedule() {
            return;
        }

        if self.is_long_running.load(Ordering::Relaxed) {
            self.inner.enqueue_for_event_turn();
        } else {
            self.inner.enqueue();
        }
    }
}

impl SourceWaker {
    fn enqueue(&self) {
        wake_task(self.queue.lock(), self.source);
    }

    fn enqueue_for_event_turn(&self) {
        let mut queue = self.queue.lock();
        queue.sources.push(self.source);
        let will_run = queue.task.is_none() || queue.event_turn.is_some();
        if will_run {
            return;
        }

        let turn = queue.scheduler.event_turn();
        if queue.event_turn.insert(turn).is_due() {
            return wake_task(queue, Source::EventTurn);
        }

        let scheduler = queue.scheduler.clone();
        drop(queue);
        let waker = SourceWaker { source: Source::EventTurn, queue: Arc::clone(&self.queue) };
        scheduler.wake_for_events(Arc::new(waker).into());
    }
}

fn wake_task(mut queue: MutexGuard<'_, Queue>, source: Source) {
    queue.sources.push(source);
    let task = queue.task.take();
    drop(queue);

    if let Some(task) = task {
        task.wake();
    }
}

impl Wake for SourceWaker {
    fn wake(self: Arc<Self>) {
        self.enqueue();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.enqueue();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_woken(connection: &Wakeups) -> bool {
        connection.0.lock().task.is_none()
    }

    #[tokio::test]
    async fn events_wake_connections_in_batches_and_requests_do_not_wait() {
        let scheduler = CpuScheduler::for_current_runtime();
        let connections: Vec<_> = (0..1000).map(|_| Wakeups::new(scheduler.clone())).collect();
        let woken = || connections.iter().take_while(|connection| is_woken(connection)).count();

        // The second time shows that all turns were released.
        for _ in 0..2 {
            for connection in &connections {
                connection.take(drop);
                connection.register(Waker::noop());
            }
            for connection in &connections {
                let watch = connection.stream_waker(1);
                watch.set_long_running();
                watch.waker().wake_by_ref();
            }
            assert_eq!(woken(), 128);

            connections[900].stream_waker(3).waker().wake_by_ref();
            assert!(is_woken(&connections[900]));

            for _ in 0..100 {
                let before = woken();
                tokio::task::yield_now().await;
                assert!(woken() <= before + 32);
            }
            assert_eq!(woken(), connections.len());
        }
    }
}
