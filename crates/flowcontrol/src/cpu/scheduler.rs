//! State that all turns share, and the tasks that hand them out.
//!
//! tokio runs its tasks in order, and looks at sockets and timers only when it has none left, or after 61. So
//! waiting work must stay out of its queues: a dispatcher wakes one batch each time that its thread has
//! nothing else to do. Connections, storage, the watch cache and light flows go before it.
//!
//! A cohort is a group of short requests of one flow that get their turns together. Each spreads its slice over several
//! polls, so that all run the same stage in a row. docs/decisions/cohorts.md has the reason.

use super::account::CpuAccount;
use super::queue::{Batch, FairQueue, PoolThreads};
use super::{SLICE, nanos, slice};
use parking_lot::Mutex;
use std::array;
use std::cell::Cell;
use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicI64, AtomicU64};
use std::task::{Poll, Waker};
use std::thread::available_parallelism;
use std::time::Duration;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::task::yield_now;
use tokio::time::Instant;

/// Time for which the queue is never empty before the CPU counts as contended.
const CONTENDED_AFTER: Duration = Duration::from_millis(10);
/// Value of `waiting_since` while the queue is empty.
const NEVER: u64 = u64::MAX;

/// Shares the threads of a runtime between the flows of one server. Clones are the same scheduler.
#[derive(Clone, Debug)]
pub struct CpuScheduler(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    runtime: Handle,
    threads: usize,
    started: Instant,
    load: Load,
    /// Copy of the clock of the queue.
    clock: AtomicU64,
    /// Time at which the queue was last empty, in nanoseconds since `started`.
    waiting_since: AtomicU64,
    /// Time for which short requests may go on after a wait without asking for a turn, in nanoseconds. Each
    /// batch renews it, so they delay other tasks by one more slice at most.
    allowance: AtomicI64,
    state: Mutex<State>,
}

#[derive(Debug)]
pub(super) struct State {
    pub(super) queue: FairQueue<Waker>,
    /// Long polls that may still begin. Each pool leaves one core for other work.
    pub(super) free_blocking: PoolThreads,
    /// Long polls in the last batches, which may not have begun yet.
    reserved_blocking: PoolThreads,
    dispatchers: usize,
}

impl State {
    /// Next batch of a dispatcher. Its blocking threads are reserved in place of those of the `previous` one.
    fn next_batch(&mut self, previous: PoolThreads) -> Batch<Waker> {
        let reserved: PoolThreads = array::from_fn(|pool| self.reserved_blocking[pool] - previous[pool]);
        let available = array::from_fn(|pool| self.free_blocking[pool].saturating_sub(reserved[pool]));

        let batch = self.queue.next_batch(available);
        self.reserved_blocking = array::from_fn(|pool| reserved[pool] + batch.blocking[pool]);
        batch
    }
}

impl CpuScheduler {
    /// A scheduler for the current runtime.
    ///
    /// # Panics
    /// Outside of a runtime.
    pub fn for_current_runtime() -> CpuScheduler {
        let runtime = Handle::current();
        let threads = runtime.metrics().num_workers();
        // A single processor has two threads.
        let processors = available_parallelism().map_or(threads, |count| count.get().min(threads));

        let queue = FairQueue::new();
        let clock = AtomicU64::new(queue.clock());
        let free_blocking = [threads.max(2) - 1; 2];
        let state = State { queue, free_blocking, reserved_blocking: [0; 2], dispatchers: 0 };

        CpuScheduler(Arc::new(Shared {
            runtime,
            threads,
            started: Instant::now(),
            load: Load::new(processors),
            clock,
            waiting_since: AtomicU64::new(NEVER),
            allowance: AtomicI64::new(0),
            state: Mutex::new(state),
        }))
    }

    /// Whether requests have waited for turns for 10 ms without a break. Takes no lock.
    pub fn is_contended(&self) -> bool {
        let since = self.0.waiting_since.load(Relaxed);
        since != NEVER && self.since_start(Instant::now()) >= since + nanos(CONTENDED_AFTER)
    }

    /// Whether work of this account goes before requests that have waited for long. Takes no lock.
    pub fn overtakes(&self, account: &CpuAccount) -> bool {
        account.is_light(self.0.clock.load(Relaxed)) && self.is_contended()
    }

    /// Whether work of this account can run without waiting. Takes no lock.
    pub(super) fn may_run(&self, account: &CpuAccount, now: Instant) -> bool {
        if self.is_busy(now) {
            return account.is_light(self.0.clock.load(Relaxed));
        }

        account.forgive();
        true
    }

    /// Whether a short request that has had a turn of its flow may go on without another one.
    pub(super) fn has_allowance(&self) -> bool {
        self.0.allowance.load(Relaxed) > 0
    }

    /// Records a poll that has run on the allowance.
    pub(super) fn spend_allowance(&self, cost: Duration) {
        self.0.allowance.fetch_sub(nanos(cost.min(SLICE)).cast_signed(), Relaxed);
    }

    /// Records work that ends `now`. The account pays for it only if the server is busy. Returns whether it is.
    pub(super) fn charge(&self, account: &CpuAccount, shares: u32, cost: Duration, now: Instant) -> bool {
        self.0.load.add(cost, self.since_start(now));
        let is_busy = self.is_busy(now);
        if is_busy {
            account.charge(cost, shares, self.0.clock.load(Relaxed));
        }
        is_busy
    }

    fn is_busy(&self, now: Instant) -> bool {
        self.0.waiting_since.load(Relaxed) != NEVER || self.0.load.is_high(self.since_start(now))
    }

    /// Whether the runtime can move its other tasks away from a thread that blocks.
    pub(super) fn supports_blocking(&self) -> bool {
        self.0.runtime.runtime_flavor() == RuntimeFlavor::MultiThread
    }

    /// Nanoseconds from the start of the scheduler until `time`.
    pub(super) fn since_start(&self, time: Instant) -> u64 {
        nanos(time.saturating_duration_since(self.0.started))
    }

    /// Changes the state, and publishes what is read without the lock.
    pub(super) fn update<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.0.state.lock();
        let was_empty = state.queue.len() == 0;
        let result = change(&mut state);

        self.0.clock.store(state.queue.clock(), Relaxed);
        if state.queue.len() == 0 {
            self.0.waiting_since.store(NEVER, Relaxed);
        } else if was_empty {
            self.0.waiting_since.store(self.since_start(Instant::now()), Relaxed);
        }
        result
    }

    /// Changes the state so that a waiter may become able to run. Then starts a dispatcher, unless each thread or
    /// each waiter has one.
    pub(super) fn update_and_dispatch<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let (result, needs_dispatcher) = self.update(|state| {
            let result = change(state);
            let needs_dispatcher = state.dispatchers < state.queue.len().min(self.0.threads);
            state.dispatchers += usize::from(needs_dispatcher);
            (result, needs_dispatcher)
        });

        if needs_dispatcher {
            self.spawn_dispatcher();
        }
        result
    }

    /// Like [`update_and_dispatch`](Self::update_and_dispatch), after an earlier change.
    pub(super) fn add_dispatcher(&self) {
        self.update_and_dispatch(|_| ());
    }

    fn spawn_dispatcher(&self) {
        // The task needs no owner: it ends when no waiter can run.
        drop(self.0.runtime.spawn(self.clone().dispatch()));
    }

    async fn dispatch(self) {
        let mut reserved = [0; 2];
        loop {
            // tokio resumes a task that yields after it has polled the sockets, but before the tasks that
            // these have woken. The second yield lets them run, with all tasks that they wake in turn.
            yield_now().await;
            yield_now().await;

            // The next stage of a cohort takes the place of a batch.
            let has_unfinished_cohort = begin_cohort_round();
            if has_unfinished_cohort {
                continue;
            }

            let (batch, is_last) = self.update(|state| {
                let batch = state.next_batch(reserved);
                // A dispatcher with reserved threads needs another round, in which it releases them.
                let is_drained = state.queue.len() == 0 && batch.blocking == [0; 2];
                let is_last = batch.waiters.is_empty() || is_drained;
                // Under the same lock, so that the next waiter does not count on a dispatcher that is ending.
                if is_last {
                    state.dispatchers -= 1;
                }
                (batch, is_last)
            });

            reserved = batch.blocking;
            self.0.allowance.store(nanos(SLICE).cast_signed(), Relaxed);
            for waiter in batch.waiters {
                waiter.wake();
            }

            if is_last {
                return;
            }
            self.add_dispatcher();
        }
    }
}

thread_local! {
    /// When a dispatcher last ran on this thread. tokio has polled the sockets just before.
    static ROUND_BEGAN: Cell<Option<Instant>> = const { Cell::new(None) };
    /// Whether a request has left its next stage for the next round.
    static IS_UNFINISHED: Cell<bool> = const { Cell::new(false) };
}

/// Call this between two stages of a request. If it has a cohort, the others run the first stage before it begins
/// the second. Otherwise this returns at once.
pub async fn yield_to_cohort() {
    let has_cohort = slice::end_stage();
    if !has_cohort {
        return;
    }

    let round_has_time = ROUND_BEGAN.get().is_some_and(|began| began.elapsed() < SLICE);
    if round_has_time {
        yield_to_ready_tasks().await;
    } else {
        // Requests of other flows may wait in sockets.
        IS_UNFINISHED.set(true);
        yield_now().await;
    }
}

/// Begins a round of a dispatcher. Returns whether a cohort of the last one goes on in it.
fn begin_cohort_round() -> bool {
    ROUND_BEGAN.set(Some(Instant::now()));
    IS_UNFINISHED.take()
}

/// Unlike [`yield_now`], this does not make tokio poll the sockets.
async fn yield_to_ready_tasks() {
    let mut has_yielded = false;
    poll_fn(|context| {
        if has_yielded {
            return Poll::Ready(());
        }

        has_yielded = true;
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

/// The load is high if polls take more than this fraction (1/n) of the time of all threads. Each also causes
/// work in connections and storage, which is not measured.
const HIGH_FRACTION: u64 = 4;
/// Level of the bucket from which the load is high.
const BURST: Duration = Duration::from_millis(1);
/// Highest level of the bucket: the load stays high for about this long after the last work.
const LEVEL_MAX: Duration = Duration::from_millis(10);

/// Whether requests keep the threads busy: a leaky bucket in one atomic. Times are nanoseconds since the start.
#[derive(Debug)]
struct Load {
    threads: u64,
    /// Time at which the bucket is empty.
    empty_at: AtomicU64,
}

impl Load {
    fn new(threads: usize) -> Load {
        Load { threads: threads as u64, empty_at: AtomicU64::new(0) }
    }

    /// Adds work that ends `now`.
    fn add(&self, cost: Duration, now: u64) {
        let cost = nanos(cost).min(now);
        let added = cost.saturating_mul(HIGH_FRACTION) / self.threads;

        // An empty bucket saves no credit: it begins to fill when the work began.
        let fill = |empty_at: u64| (empty_at.max(now - cost) + added).min(now + nanos(LEVEL_MAX));
        self.empty_at.update(Relaxed, Relaxed, fill);
    }

    fn is_high(&self, now: u64) -> bool {
        self.empty_at.load(Relaxed) > now + nanos(BURST)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether the load gets high if each millisecond has polls of this many microseconds.
    fn gets_high(threads: usize, micros: u64) -> bool {
        let load = Load::new(threads);
        (1..1000).map(|millis| millis * 1_000_000).any(|now| {
            load.add(Duration::from_micros(micros), now);
            load.is_high(now)
        })
    }

    #[test]
    fn load_is_high_above_a_quarter_of_all_threads() {
        assert!(!gets_high(2, 490));
        assert!(gets_high(2, 510));
        assert!(!gets_high(8, 1000));
    }

    #[test]
    fn load_is_low_soon_after_the_last_work() {
        let load = Load::new(2);
        let now = nanos(Duration::from_secs(100));
        load.add(Duration::from_secs(60), now);
        assert!(load.is_high(now));
        assert!(!load.is_high(now + nanos(LEVEL_MAX)));
    }
}
