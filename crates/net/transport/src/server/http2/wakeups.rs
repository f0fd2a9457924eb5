//! Wakers that tell the task of a connection what has woken it. However many of them fire, the task is woken
//! once.

use parking_lot::Mutex;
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
}

/// Wake-ups of one connection.
#[derive(Debug, Default)]
pub(super) struct Wakeups(Arc<Mutex<Queue>>);

#[derive(Debug, Default)]
struct Queue {
    /// Each stream is in it once at most.
    sources: SmallVec<[Source; 4]>,
    /// `None` while the task runs, or has been woken.
    task: Option<Waker>,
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
    inner: SourceWaker,
}

#[derive(Debug)]
struct SourceWaker {
    source: Source,
    queue: Arc<Mutex<Queue>>,
}

impl Wakeups {
    /// Returns a waker for the socket or for the signals.
    pub(super) fn waker(&self, source: Source) -> Waker {
        Arc::new(self.source_waker(source)).into()
    }

    pub(super) fn stream_waker(&self, id: u32) -> StreamWaker {
        let inner = self.source_waker(Source::Stream(id));
        let state = Arc::new(StreamState { is_scheduled: AtomicBool::new(false), inner });
        StreamWaker { waker: Arc::clone(&state).into(), state }
    }

    /// Removes the wake-ups so far. Later ones don't wake the task before [`register`](Self::register).
    pub(super) fn take(&self, mut handle: impl FnMut(Source)) {
        let mut queue = self.0.lock();
        queue.task = None;
        for source in queue.sources.drain(..) {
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
        if self.schedule() {
            self.inner.enqueue();
        }
    }
}

impl SourceWaker {
    fn enqueue(&self) {
        let mut queue = self.queue.lock();
        queue.sources.push(self.source);
        let task = queue.task.take();
        drop(queue);

        if let Some(task) = task {
            task.wake();
        }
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
