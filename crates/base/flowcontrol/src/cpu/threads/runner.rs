//! One request thread: it takes batches from the queue, and polls their requests.

use super::permit::mark_request_thread;
use super::request::{Job, Request};
use super::{RequestThreads, State};
use crate::cpu::LONG_POLL;
use parking_lot::{Condvar, Mutex, MutexGuard};
use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread;
use std::time::Duration;
use tokio::time::Instant;

/// Time after which a sleeping thread ends.
const IDLE_MAX: Duration = Duration::from_secs(10);

/// What the monitor and the other threads see of a request thread. Its lock is taken after that of the queue.
#[derive(Debug, Default)]
pub(super) struct Runner {
    work: Mutex<Work>,
    woken: Condvar,
}

#[derive(Debug, Default)]
struct Work {
    batch: VecDeque<Job>,
    /// The request that is being polled, and since when. The monitor takes it when it replaces the thread.
    polled: Option<(Arc<Request>, Instant)>,
}

impl Runner {
    /// Starts a thread. The caller has the lock of the queue, and adds the result to the active threads.
    pub(super) fn start(threads: &RequestThreads) -> io::Result<Arc<Runner>> {
        let runner = Arc::new(Runner::default());
        let builder = thread::Builder::new().name("request".to_owned()).stack_size(threads.0.stack_size);

        let running = threads.0.running.token();
        let threads = threads.clone();
        let started = Arc::clone(&runner);
        builder.spawn(move || {
            started.run(&threads);
            // In this order, so that a stopped server keeps nothing of its runtime.
            drop(threads);
            drop(running);
        })?;
        Ok(runner)
    }

    pub(super) fn wake(&self) {
        self.woken.notify_one();
    }

    /// Whether requests wait in the batch of this thread.
    pub(super) fn has_waiters(&self) -> bool {
        !self.work.lock().batch.is_empty()
    }

    /// If the thread is in a long poll, it stops taking work, and this returns its request and the rest of its batch.
    pub(super) fn give_way(&self) -> Option<(Arc<Request>, VecDeque<Job>)> {
        let mut work = self.work.lock();
        let (request, _) = work.polled.take_if(|(_, since)| since.elapsed() >= LONG_POLL)?;

        // The poll is only charged when it ends. Until then, its flow would go first with each of its other requests.
        request.charge(LONG_POLL);
        Some((request, std::mem::take(&mut work.batch)))
    }

    fn run(self: Arc<Runner>, threads: &RequestThreads) {
        mark_request_thread(&threads.0.budget);

        let mut state = threads.0.state.lock();
        loop {
            if let Some(request) = self.run_batches(threads, &mut state) {
                state.long_polls.end(&request);
                threads.0.long_polls.store(state.long_polls.len(), Ordering::Relaxed);

                // Requests may have waited for the end of this poll.
                if state.active.len() < threads.0.active_max {
                    state.active.push(Arc::clone(&self));
                    continue;
                }
            }

            if !self.sleep(&mut state) {
                return;
            }
        }
    }

    /// Takes batches until none is left, or the thread has been replaced. Returns the request of its long poll then.
    /// The thread is not active afterwards.
    fn run_batches(
        &self,
        threads: &RequestThreads,
        state: &mut MutexGuard<'_, State>,
    ) -> Option<Arc<Request>> {
        loop {
            let batch = threads.next_batch(state);
            if batch.is_empty() {
                state.active.retain(|runner| !std::ptr::eq(&**runner, self));
                return None;
            }

            self.begin_batch(threads, state, batch);
            let replaced_in = MutexGuard::unlocked(state, || self.run_batch(threads));
            if replaced_in.is_some() {
                return replaced_in;
            }
        }
    }

    fn begin_batch(&self, threads: &RequestThreads, state: &mut State, batch: Vec<Job>) {
        if batch.len() > 1 {
            threads.start_monitor(state);
        }
        threads.provide_thread(state);

        self.work.lock().batch = batch.into();
    }

    /// Polls the requests of the batch. Returns early if the thread has been replaced.
    fn run_batch(&self, threads: &RequestThreads) -> Option<Arc<Request>> {
        let mut work = self.work.lock();
        while let Some(job) = work.batch.pop_front() {
            let request = Arc::clone(job.metadata());
            work.polled = Some((Arc::clone(&request), Instant::now()));

            // This gives the poll the timers and sockets of the runtime, and the budget that `check_slice` uses up.
            MutexGuard::unlocked(&mut work, || threads.0.runtime.block_on(async { job.run() }));
            let is_replaced = work.polled.take().is_none();
            if is_replaced {
                return Some(request);
            }
        }
        None
    }

    /// Waits until the thread is active again. Returns false if it has not been needed for a while, or the threads stop.
    fn sleep(self: &Arc<Runner>, state: &mut MutexGuard<'_, State>) -> bool {
        if state.is_stopping {
            return false;
        }

        state.idle.push(Arc::clone(self));
        self.woken.wait_for(state, IDLE_MAX);

        let is_active = state.active.iter().any(|runner| Arc::ptr_eq(runner, self));
        if is_active {
            state.is_waking = false;
        } else {
            state.idle.retain(|runner| !Arc::ptr_eq(runner, self));
        }
        is_active
    }
}
