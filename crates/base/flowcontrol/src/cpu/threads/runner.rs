//! One request thread: it takes batches from the queue, and polls their requests.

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
/// Requests in a batch, from which they run as a cohort.
const COHORT_MIN: usize = 3;

/// What the monitor and the other threads see of a request thread. Its lock is taken after that of the queue.
#[derive(Debug, Default)]
pub(super) struct Runner {
    work: Mutex<Work>,
    woken: Condvar,
}

#[derive(Debug, Default)]
struct Work {
    batch: VecDeque<Job>,
    /// The request that is being polled, and since when.
    polled: Option<(Arc<Request>, Instant)>,
    /// Set once another thread has taken the place of this one.
    replacement: Option<Replacement>,
    priority: Priority,
}

#[derive(Debug)]
struct Replacement {
    has_low_priority: bool,
}

impl Runner {
    /// Starts a thread. The caller has the lock of the queue, and adds the result to the active threads.
    pub(super) fn start(threads: &RequestThreads) -> io::Result<Arc<Runner>> {
        let runner = Arc::new(Runner::default());
        let builder = thread::Builder::new().name("request".to_owned()).stack_size(threads.0.stack_size);

        let threads = threads.clone();
        let started = Arc::clone(&runner);
        builder.spawn(move || started.run(&threads))?;
        Ok(runner)
    }

    pub(super) fn wake(&self) {
        self.woken.notify_one();
    }

    /// Whether requests wait in the batch of this thread.
    pub(super) fn has_waiters(&self) -> bool {
        !self.work.lock().batch.is_empty()
    }

    /// If the thread is in a long poll, it stops taking work, and this returns the rest of its batch. With
    /// `lowers_priority`, the kernel then prefers the other threads.
    pub(super) fn give_way(&self, lowers_priority: bool) -> Option<VecDeque<Job>> {
        let mut work = self.work.lock();
        let (request, _) = work.polled.take_if(|(_, since)| since.elapsed() >= LONG_POLL)?;

        // The poll is only charged when it ends. Until then, its flow would go first with each of its other requests.
        request.charge(LONG_POLL, LONG_POLL);

        let has_low_priority = lowers_priority && work.priority.lower();
        work.replacement = Some(Replacement { has_low_priority });
        Some(std::mem::take(&mut work.batch))
    }

    fn run(self: Arc<Runner>, threads: &RequestThreads) {
        self.work.lock().priority = Priority::of_current_thread();

        let mut state = threads.0.state.lock();
        loop {
            let replacement = self.run_batches(threads, &mut state);
            if let Some(Replacement { has_low_priority }) = replacement {
                threads.0.long_polls.fetch_sub(1, Ordering::Relaxed);

                // A process needs a privilege to raise a priority again.
                if has_low_priority {
                    return;
                }
            }

            if !self.sleep(&mut state) {
                return;
            }
        }
    }

    /// Takes batches until none is left, or the thread has been replaced. The thread is not active afterwards.
    fn run_batches(
        &self,
        threads: &RequestThreads,
        state: &mut MutexGuard<'_, State>,
    ) -> Option<Replacement> {
        loop {
            let batch = threads.next_batch(state);
            if batch.is_empty() {
                state.active.retain(|runner| !std::ptr::eq(&**runner, self));
                return None;
            }

            self.begin_batch(threads, state, batch);
            let replacement = MutexGuard::unlocked(state, || self.run_batch(threads));
            if replacement.is_some() {
                return replacement;
            }
        }
    }

    fn begin_batch(&self, threads: &RequestThreads, state: &mut State, batch: Vec<Job>) {
        if batch.len() > 1 {
            threads.start_monitor(state);
        }
        threads.provide_thread(state);

        if batch.len() >= COHORT_MIN {
            for job in &batch {
                job.metadata().join_cohort();
            }
        }
        self.work.lock().batch = batch.into();
    }

    /// Polls the requests of the batch. Returns early if the thread has been replaced.
    fn run_batch(&self, threads: &RequestThreads) -> Option<Replacement> {
        let mut work = self.work.lock();
        while let Some(job) = work.batch.pop_front() {
            let request = Arc::clone(job.metadata());
            work.polled = Some((Arc::clone(&request), Instant::now()));

            // This gives the poll the timers and sockets of the runtime, and the budget that `check_slice` uses up.
            MutexGuard::unlocked(&mut work, || threads.0.runtime.block_on(async { job.run() }));
            work.polled = None;

            let next_stage = request.take_next_stage();
            if let Some(replacement) = work.replacement.take() {
                drop(work);
                if let Some(job) = next_stage {
                    threads.enqueue(job);
                }
                return Some(replacement);
            }
            work.batch.extend(next_stage);
        }
        None
    }

    /// Waits until the thread is active again. Returns false if it has not been needed for a while.
    fn sleep(self: &Arc<Runner>, state: &mut MutexGuard<'_, State>) -> bool {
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

/// The priority of one thread in the kernel. Only Linux has one for each thread.
#[derive(Debug, Default)]
struct Priority(Option<rustix::process::Pid>);

impl Priority {
    /// Added to the nice value. The thread then gets about a tenth of the time of another one.
    const LOWER_BY: i32 = 10;

    fn of_current_thread() -> Priority {
        #[cfg(target_os = "linux")]
        return Priority(Some(rustix::thread::gettid()));
        #[cfg(not(target_os = "linux"))]
        Priority(None)
    }

    /// Returns whether the priority has been lowered.
    fn lower(&self) -> bool {
        use rustix::process::{getpriority_process, setpriority_process};
        if self.0.is_none() {
            return false;
        }

        let lowered =
            getpriority_process(self.0).and_then(|nice| setpriority_process(self.0, nice + Self::LOWER_BY));
        if let Err(error) = lowered {
            tracing::debug!(%error, "lowering the priority of a long request failed");
        }
        lowered.is_ok()
    }
}
