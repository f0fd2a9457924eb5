//! The permit for expensive work, and the move of a read to the request threads when it needs one.
//!
//! ```text
//! worker:          poll > copy stored bytes > ... > asks for a permit > Pending
//!                                                                          | the whole future moves
//! request thread:                             permit > reserve memory > decode > ...
//! ```

use super::RequestThreads;
use crate::RequestUsage;
use crate::memory::{MemoryBudget, WorkMemory};
use std::cell::{Cell, OnceCell};
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::Poll;
use tracing::Instrument;

thread_local! {
    static PLACE: Cell<Place> = const { Cell::new(Place::Unrestricted) };
    /// Only a request thread has it.
    static BUDGET: OnceCell<Arc<MemoryBudget>> = const { OnceCell::new() };
}

/// Where the current poll runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Place {
    RequestThread,
    /// On a worker, for a client.
    Worker,
    /// The same, and the work has been refused a permit.
    LeavingWorker,
    /// In a loop of the server itself, or in a runtime without request threads.
    Unrestricted,
}

/// Lets the current thread give out permits.
pub(super) fn mark_request_thread(budget: &Arc<MemoryBudget>) {
    PLACE.set(Place::RequestThread);
    BUDGET.with(|slot| slot.set(Arc::clone(budget))).expect("a thread starts only once");
}

/// Allows work whose time or memory a client can make large, such as decoding an object. A client's request gets it only
/// on a request thread. It is not `Send`, so the compiler rejects a request that keeps it across an `await`.
#[derive(Debug)]
pub struct WorkPermit {
    memory: Option<WorkMemory>,
}

impl WorkPermit {
    /// Returns at once on a request thread. On a worker, the future moves to the request threads first, and stays there.
    pub async fn acquire() -> WorkPermit {
        poll_fn(|_| WorkPermit::poll_acquire()).await
    }

    /// It needs no waker: after `Pending`, [`ThreadsOfRequest`] polls the work again on a request thread.
    pub fn poll_acquire() -> Poll<WorkPermit> {
        match PLACE.get() {
            Place::RequestThread | Place::Unrestricted => Poll::Ready(WorkPermit { memory: None }),
            Place::Worker | Place::LeavingWorker => {
                PLACE.set(Place::LeavingWorker);
                Poll::Pending
            }
        }
    }

    /// Reserves memory until the permit is dropped, in place of its earlier reservation. If the budget is tight, the
    /// thread waits for other permits.
    pub fn reserve(&mut self, bytes: usize) {
        self.memory = None;
        *self = WorkPermit::within_work(bytes);
    }

    /// A second permit with `bytes` of its own, for a step inside of work that has one. So it never moves a request.
    pub fn within_work(bytes: usize) -> WorkPermit {
        WorkPermit { memory: BUDGET.with(|budget| budget.get()?.reserve_for_work(bytes)) }
    }
}

/// The request threads, as one request and its response body use them. The default has none, and runs all work in place.
#[derive(Clone, Debug, Default)]
pub struct ThreadsOfRequest(Option<(RequestThreads, Arc<RequestUsage>)>);

impl RequestThreads {
    /// The threads for the request in whose [scope](RequestUsage::scope) the caller runs.
    pub fn of_current_request(&self) -> ThreadsOfRequest {
        let usage =
            RequestUsage::current().filter(|usage| self.are_available() && usage.flow.get().is_some());
        ThreadsOfRequest(usage.map(|usage| (self.clone(), usage)))
    }
}

impl ThreadsOfRequest {
    /// Runs `work` in place until it asks for a [`WorkPermit`], and from then on on the request threads.
    pub async fn run<F>(self, mut work: Pin<Box<F>>) -> F::Output
    where
        F: Future<Output: Send> + Send + 'static,
    {
        match poll_fn(|context| self.poll_in_place(|| work.as_mut().poll(context))).await {
            Ok(output) => output,
            Err(refused) => refused.spawn(work).await,
        }
    }

    /// Polls work on the current thread.
    ///
    /// # Errors
    /// If the work has asked for a permit on a worker. Nothing will wake it there.
    pub fn poll_in_place<T>(&self, poll: impl FnOnce() -> Poll<T>) -> Poll<Result<T, NeedsThread>> {
        let (Some((threads, usage)), Place::Unrestricted) = (&self.0, PLACE.get()) else {
            return poll().map(Ok);
        };

        let _poll = PollOnWorker::begin();
        let polled = poll();
        if polled.is_pending() && PLACE.get() == Place::LeavingWorker {
            return Poll::Ready(Err(NeedsThread { threads: threads.clone(), usage: Arc::clone(usage) }));
        }
        polled.map(Ok)
    }
}

/// Work has been refused a permit on a worker.
#[derive(Debug)]
#[must_use = "the work goes on only after `spawn`"]
pub struct NeedsThread {
    threads: RequestThreads,
    usage: Arc<RequestUsage>,
}

impl NeedsThread {
    /// Continues the work on the request threads, as [`RequestThreads::spawn`] does.
    pub fn spawn<F>(self, work: F) -> impl Future<Output = F::Output> + use<F>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        let flow = self.usage.flow.get().expect("only a request with a flow has threads");
        self.threads.spawn(flow, &self.usage, self.usage.scope(work).in_current_span())
    }
}

/// Refuses permits until it is dropped. A panic must not leave the worker marked.
struct PollOnWorker;

impl PollOnWorker {
    fn begin() -> PollOnWorker {
        PLACE.set(Place::Worker);
        PollOnWorker
    }
}

impl Drop for PollOnWorker {
    fn drop(&mut self) {
        PLACE.set(Place::Unrestricted);
    }
}
