//! Request threads: they run the handlers of requests, so that the workers of tokio stay free for sockets and timers.
//! docs/decisions/long-work.md has the reasons.
//!
//! ```text
//! request is woken > fair queue > batch of one thread > poll > charge
//!                        ^                |
//!                        +---- monitor ---+  takes the rest of the batch from a long poll, and gives it to a spare thread
//! ```

mod long_polls;
mod monitor;
mod permit;
mod places;
mod request;
mod runner;
#[cfg(test)]
mod tests;

pub use permit::{NeedsThread, ThreadsOfRequest, WorkPermit};
pub use places::{EvaluationPlace, EvaluationPlaces};

use super::queue::{FairQueue, QueueSummary};
use crate::memory::MemoryBudget;
use crate::{Flow, RequestUsage};
use long_polls::LongPolls;
use parking_lot::Mutex;
use request::{Job, Request};
use runner::Runner;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio_util::task::TaskTracker;

/// Expected time of a batch. A longer one saves locks of the queue, but lets the requests of other flows wait longer.
const BATCH_TIME: Duration = Duration::from_millis(4);
/// Places for long evaluations, for each worker. They are more than the threads that one flow can get.
const PLACES_PER_WORKER: usize = 5;

/// The request threads of one server. They start when they are needed, and end when they have been idle for a while.
#[derive(Clone, Debug)]
pub struct RequestThreads(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    runtime: Handle,
    /// Most threads that take work at a time. Threads in long polls don't count.
    active_max: usize,
    stack_size: usize,
    budget: Arc<MemoryBudget>,
    places: EvaluationPlaces,
    summary: QueueSummary,
    /// A copy of the number of long polls, which needs no lock.
    long_polls: AtomicUsize,
    /// The work, the threads and the monitor.
    running: TaskTracker,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    queue: FairQueue<Job>,
    long_polls: LongPolls,
    /// Threads that run a batch, or are about to take one.
    active: Vec<Arc<Runner>>,
    /// Sleeping threads. The last one is woken first, because its stack is still in the processor's cache.
    idle: Vec<Arc<Runner>>,
    /// Whether a thread has been woken, and has not looked at the queue yet.
    is_waking: bool,
    has_monitor: bool,
    /// Whether a thread without work ends at once.
    is_stopping: bool,
}

impl State {
    /// Whether a request waits that may run.
    fn has_work(&self) -> bool {
        self.queue.has_waiter(|flow, operation| self.long_polls.may_run(flow, operation))
    }
}

impl RequestThreads {
    /// Threads for the workers of the current runtime, each with a stack of `stack_size` bytes. Permits draw on `budget`.
    ///
    /// # Panics
    /// Outside of a runtime.
    pub fn for_current_runtime(stack_size: usize, budget: Arc<MemoryBudget>) -> RequestThreads {
        let runtime = Handle::current();
        let active_max = runtime.metrics().num_workers();

        let queue = FairQueue::new();
        let summary = QueueSummary::of(&queue);
        let state = Mutex::new(State {
            queue,
            long_polls: LongPolls::new(active_max),
            active: Vec::new(),
            idle: Vec::new(),
            is_waking: false,
            has_monitor: false,
            is_stopping: false,
        });
        let long_polls = AtomicUsize::new(0);
        RequestThreads(Arc::new(Shared {
            runtime,
            active_max,
            stack_size,
            budget,
            places: EvaluationPlaces::new(PLACES_PER_WORKER * active_max),
            summary,
            long_polls,
            running: TaskTracker::new(),
            state,
        }))
    }

    /// Whether the runtime allows request threads. One with a single thread does not: a simulation uses it so that a seed
    /// determines the order of all work.
    pub fn are_available(&self) -> bool {
        self.0.runtime.runtime_flavor() == RuntimeFlavor::MultiThread
    }

    /// The places for evaluations that keep a thread for long.
    pub fn evaluation_places(&self) -> &EvaluationPlaces {
        &self.0.places
    }

    /// Starts `work` in the turns of `flow`. The result has its output, or continues its panic. Dropping the result
    /// cancels the work as soon as its current poll has ended.
    pub fn spawn<F>(
        &self,
        flow: &Arc<Flow>,
        usage: &Arc<RequestUsage>,
        work: F,
    ) -> impl Future<Output = F::Output> + use<F>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        Request::new(self, flow, usage).spawn(self.0.running.track_future(work))
    }

    /// Waits until all work has ended or was cancelled, and ends the threads. Cancelled work needs the runtime until its
    /// poll has ended.
    pub async fn stop(&self) {
        {
            let mut state = self.0.state.lock();
            state.is_stopping = true;
            state.idle.iter().for_each(|runner| runner.wake());
        }
        self.0.running.close();
        self.0.running.wait().await;
    }

    /// Whether requests have waited for a thread for 10 ms without a break, or long polls use all processors. Takes no lock.
    pub fn is_contended(&self) -> bool {
        self.0.summary.is_contended() || self.0.long_polls.load(Ordering::Relaxed) >= self.0.active_max
    }

    /// Queues the next poll of a request.
    fn enqueue(&self, job: Job) {
        let mut state = self.0.state.lock();
        self.insert(&mut state, job);
        self.provide_thread(&mut state);
    }

    fn insert(&self, state: &mut State, job: Job) {
        let request = Arc::clone(job.metadata());
        let (lane, since) = request.enter_queue(state.queue.len() > 0);

        let ticket = state.queue.ticket(lane, self.0.summary.since_start(since));
        state.queue.insert(
            request.account(),
            request.shares(),
            ticket.for_operation(request.operation()),
            job,
        );
        self.0.summary.update(&state.queue);
    }

    /// Makes sure that a thread comes to the queue, if requests wait there.
    fn provide_thread(&self, state: &mut State) {
        // A thread that is waking calls this again after it has taken its batch.
        if state.queue.len() == 0 || state.is_waking {
            return;
        }

        if state.active.len() < self.0.active_max
            && state.has_work()
            && let Some(runner) = state.idle.pop()
        {
            runner.wake();
            state.active.push(runner);
            state.is_waking = true;
        } else {
            self.start_monitor(state);
        }
    }

    /// Removes the requests whose turn it is from the queue.
    fn next_batch(&self, state: &mut State) -> Vec<Job> {
        let batch =
            state.queue.next_batch(BATCH_TIME, |flow, operation| state.long_polls.may_run(flow, operation));
        self.0.summary.update(&state.queue);
        batch
    }
}
