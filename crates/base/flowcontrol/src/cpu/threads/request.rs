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
}

impl Request {
    pub(super) fn new(threads: &RequestThreads, flow: &Arc<Flow>, usage: &Arc<RequestUsage>) -> Arc<Request> {
        let progress = Progress { lane: Lane::Short, waiting_since: None };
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
        (progress.lane, progress.lane.rank(self.began, now))
    }

    /// Makes the flow pay for a poll.
    pub(super) fn charge(&self, cost: Duration) {
        self.account().charge(cost, self.shares(), self.threads.0.summary.clock());
        self.account().record_cost(cost);
    }

    /// The charge is part of the poll, so that the usage is complete when the response is there.
    fn poll<F: Future>(&self, work: Pin<&mut F>, context: &mut Context<'_>) -> Poll<F::Output> {
        let now = Instant::now();
        if let Some(since) = self.progress.lock().waiting_since.take() {
            self.usage.add_wait(Wait::Queue, now - since);
        }

        let polled = slice::run(now, now + SLICE, || work.poll(context));
        self.usage.add_cpu_time(polled.cost);
        self.charge(polled.cost + POLL_OVERHEAD);

        if polled.has_more {
            self.progress.lock().lane = Lane::Sliced;
        }
        polled.result
    }
}

/// Called when a request is woken. If it has woken itself, that is on its thread, right after its poll.
fn schedule(job: Job) {
    let request = Arc::clone(job.metadata());
    request.threads.enqueue(job);
}
