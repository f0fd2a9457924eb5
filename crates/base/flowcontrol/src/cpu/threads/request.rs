//! One request on the request threads: its task, and what it remembers between two polls.

use super::RequestThreads;
use crate::cpu::account::CpuAccount;
use crate::cpu::queue::Lane;
use crate::cpu::request::{POLL_OVERHEAD, shares_of};
use crate::cpu::{SLICE, slice};
use crate::operation::Operation;
use crate::{Flow, RequestUsage, Wait};
use async_task::{Builder, Runnable, Task};
use parking_lot::Mutex;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::time::Instant;

/// CPU time after which a request that still yields to its cohort returns to the queue.
const COHORT_TIME_MAX: Duration = Duration::from_millis(1);

/// The next poll of a request.
pub(super) type Job = Runnable<Arc<Request>>;

#[derive(Debug)]
pub(super) struct Request {
    threads: RequestThreads,
    flow: Arc<Flow>,
    usage: Arc<RequestUsage>,
    began: Instant,
    progress: Mutex<Progress>,
}

#[derive(Debug)]
struct Progress {
    lane: Lane,
    /// Since when the request waits together with others; `None` once it has been polled.
    waiting_since: Option<Instant>,
    /// The CPU time of its turn so far, if it runs in a cohort.
    cohort_time: Option<Duration>,
    /// Its next stage, after it has yielded to its cohort. The thread takes it from here.
    next_stage: Option<Job>,
}

impl Request {
    pub(super) fn new(threads: &RequestThreads, flow: &Arc<Flow>, usage: &Arc<RequestUsage>) -> Arc<Request> {
        let progress =
            Progress { lane: Lane::Short, waiting_since: None, cohort_time: None, next_stage: None };
        Arc::new(Request {
            threads: threads.clone(),
            flow: Arc::clone(flow),
            usage: Arc::clone(usage),
            began: Instant::now(),
            progress: Mutex::new(progress),
        })
    }

    pub(super) fn spawn<F>(self: Arc<Request>, work: F) -> Task<F::Output, Arc<Request>>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        let request = Arc::clone(&self);
        let mut work = Box::pin(work);
        let measured = poll_fn(move |context| request.poll(work.as_mut(), context));

        let (job, task) = Builder::new().metadata(self).propagate_panic(true).spawn(|_| measured, schedule);
        job.schedule();
        task
    }

    pub(super) fn account(&self) -> &CpuAccount {
        &self.flow.thread_cpu
    }

    pub(super) fn operation(&self) -> Operation {
        self.usage.operation.get().copied().unwrap_or_default()
    }

    pub(super) fn shares(&self) -> u32 {
        shares_of(&self.flow)
    }

    /// Records that the request enters the queue. Returns its lane, and the time that is its rank there.
    pub(super) fn enter_queue(&self, has_waiters: bool) -> (Lane, Instant) {
        let now = Instant::now();
        let mut progress = self.progress.lock();
        // Alone in the queue, it mostly waits for the kernel to wake a thread. That is not the work of flow control.
        if has_waiters {
            progress.waiting_since.get_or_insert(now);
        }
        progress.cohort_time = None;
        (progress.lane, progress.lane.rank(self.began, now))
    }

    /// Lets the request yield between its stages, until [`COHORT_TIME_MAX`].
    pub(super) fn join_cohort(&self) {
        self.progress.lock().cohort_time = Some(Duration::ZERO);
    }

    /// The poll with which the request goes on, if it has just yielded to its cohort.
    pub(super) fn take_next_stage(&self) -> Option<Job> {
        self.progress.lock().next_stage.take()
    }

    /// Makes the flow pay for `cost`, in a turn that has taken `turn_cost` so far.
    pub(super) fn charge(&self, cost: Duration, turn_cost: Duration) {
        self.account().charge(cost, self.shares(), self.threads.0.summary.clock());
        self.account().record_cost(turn_cost);
    }

    /// The charge is part of the poll, so that the usage is complete when the response is there.
    fn poll<F: Future>(&self, work: Pin<&mut F>, context: &mut Context<'_>) -> Poll<F::Output> {
        let now = Instant::now();
        let cohort_time = self.end_wait(now);

        let polled = slice::run(now, now + SLICE, || {
            if cohort_time.is_some() {
                slice::join_cohort();
            }
            work.poll(context)
        });

        let cost = polled.cost + POLL_OVERHEAD;
        let turn_cost = cohort_time.unwrap_or_default() + cost;
        self.usage.add_cpu_time(polled.cost);
        self.charge(cost, turn_cost);

        if polled.has_more {
            self.progress.lock().lane = Lane::Sliced;
        } else if polled.has_yielded_to_cohort && turn_cost < COHORT_TIME_MAX {
            self.progress.lock().cohort_time = Some(turn_cost);
        }
        polled.result
    }

    /// Returns the CPU time of the turn so far, if the request runs in a cohort.
    fn end_wait(&self, now: Instant) -> Option<Duration> {
        let mut progress = self.progress.lock();
        if let Some(since) = progress.waiting_since.take() {
            self.usage.add_wait(Wait::Queue, now - since);
        }
        progress.cohort_time.take()
    }
}

/// Called when a request is woken. If it has woken itself, that is on its thread, right after its poll.
fn schedule(job: Job) {
    let request = Arc::clone(job.metadata());
    let mut progress = request.progress.lock();
    if progress.cohort_time.is_some() {
        progress.next_stage = Some(job);
        return;
    }

    drop(progress);
    request.threads.enqueue(job);
}
