//! State that all turns share, and the tasks that hand them out.
//!
//! tokio runs its tasks in order, and looks at sockets and timers only when it has none left, or after 61. So
//! waiting work must stay out of its queues: a dispatcher wakes one batch each time that its thread has
//! nothing else to do. Connections, storage, the watch cache and light flows go before it.

use super::account::CpuAccount;
use super::queue::{FairQueue, QueueSummary};
use super::{SLICE, events, nanos};
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicI64, AtomicU64, AtomicUsize};
use std::task::Waker;
use std::thread::available_parallelism;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::task::yield_now;
use tokio::time::Instant;

/// Shares the threads of a runtime between the flows of one server. Clones are the same scheduler.
#[derive(Clone, Debug)]
pub struct CpuScheduler(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    runtime: Handle,
    threads: usize,
    load: Load,
    summary: QueueSummary,
    /// Time for which short requests may go on after a wait without asking for a turn, in nanoseconds. Each
    /// batch renews it, so they delay other tasks by one more slice at most.
    allowance: AtomicI64,
    event_turns: AtomicUsize,
    state: Mutex<State>,
}

#[derive(Debug)]
pub(super) struct State {
    pub(super) queue: FairQueue<Waker>,
    /// The connections that wait to send watch events. They belong to no flow.
    pub(super) with_events: VecDeque<Waker>,
    dispatchers: usize,
}

impl State {
    fn waiters(&self) -> usize {
        self.queue.len() + self.with_events.len()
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
        let summary = QueueSummary::of(&queue);
        let state = State { queue, with_events: VecDeque::new(), dispatchers: 0 };

        CpuScheduler(Arc::new(Shared {
            runtime,
            threads,
            load: Load::new(processors),
            summary,
            allowance: AtomicI64::new(0),
            event_turns: AtomicUsize::new(0),
            state: Mutex::new(state),
        }))
    }

    /// Whether requests have waited for turns for 10 ms without a break. Takes no lock.
    pub fn is_contended(&self) -> bool {
        self.0.summary.is_contended()
    }

    /// The number of [`EventTurn`](events::EventTurn)s that exist.
    pub(super) fn event_turns(&self) -> &AtomicUsize {
        &self.0.event_turns
    }

    /// Whether work of this account can run without waiting. Takes no lock.
    pub(super) fn may_run(&self, account: &CpuAccount, now: Instant) -> bool {
        if self.is_busy(now) {
            return account.is_light(self.0.summary.clock());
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
            account.charge(cost, shares, self.0.summary.clock());
        }
        is_busy
    }

    fn is_busy(&self, now: Instant) -> bool {
        self.0.summary.has_waiters() || self.0.load.is_high(self.since_start(now))
    }

    /// Nanoseconds from the start of the scheduler until `time`.
    pub(super) fn since_start(&self, time: Instant) -> u64 {
        self.0.summary.since_start(time)
    }

    /// Changes the state, and publishes what is read without the lock.
    pub(super) fn update<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.0.state.lock();
        let result = change(&mut state);
        self.0.summary.update(&state.queue);
        result
    }

    /// Changes the state so that a waiter may become able to run. Then starts a dispatcher, unless each thread or
    /// each waiter has one.
    pub(super) fn update_and_dispatch<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let (result, needs_dispatcher) = self.update(|state| {
            let result = change(state);
            let needs_dispatcher = state.dispatchers < state.waiters().min(self.0.threads);
            state.dispatchers += usize::from(needs_dispatcher);
            (result, needs_dispatcher)
        });

        if needs_dispatcher {
            self.spawn_dispatcher();
        }
        result
    }

    /// Like [`update_and_dispatch`](Self::update_and_dispatch), after an earlier change.
    fn add_dispatcher(&self) {
        self.update_and_dispatch(|_| ());
    }

    fn spawn_dispatcher(&self) {
        // The task needs no owner: it ends when no waiter can run.
        drop(self.0.runtime.spawn(self.clone().dispatch()));
    }

    async fn dispatch(self) {
        loop {
            // tokio resumes a task that yields after it has polled the sockets, but before the tasks that
            // these have woken. The second yield lets them run, with all tasks that they wake in turn.
            yield_now().await;
            yield_now().await;

            let (batch, is_last) = self.update(|state| {
                let mut batch = state.queue.next_batch(SLICE, |_, _| true);
                let connections = state.with_events.len().min(events::BATCH_MAX);
                batch.extend(state.with_events.drain(..connections));

                let is_last = state.waiters() == 0;
                // Under the same lock, so that the next waiter does not count on a dispatcher that is ending.
                if is_last {
                    state.dispatchers -= 1;
                }
                (batch, is_last)
            });

            self.0.allowance.store(nanos(SLICE).cast_signed(), Relaxed);
            for waiter in batch {
                waiter.wake();
            }

            if is_last {
                return;
            }
            self.add_dispatcher();
        }
    }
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
