//! Work queue of a controller. A key waits in it once, however often it is added, and is never worked on
//! twice at the same time.
//!
//! Upstream: workqueue.TypedRateLimitingInterface

use crate::background::work_queue::{WaitingItem, WorkQueue};
use futures_util::stream::{FuturesUnordered, StreamExt};
use parking_lot::Mutex;
use pintle_meta::Status;
use pintle_retry::{Backoff, Outage};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until};

/// Keys that are worked on at the same time, so that their writes share the syncs of storage.
const WORKERS: usize = 16;
/// Delays after the failures of a key.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(10), BACKOFF_MAX);
const BACKOFF_MAX: Duration = Duration::from_secs(30);
/// Longest wait for a key. Times that objects name may be far away.
const DELAY_MAX: Duration = Duration::from_secs(24 * 60 * 60);

/// Outcome of the work on a key: the time after which it is due again, if any.
pub(super) type Synced = Result<Option<Duration>, Status>;

pub(super) struct Queue<K> {
    name: &'static str,
    metrics: WorkQueue,
    state: Mutex<State<K>>,
    added: Notify,
}

struct State<K> {
    waiting: BTreeMap<K, Waiting>,
    /// The keys of `waiting`, by the time at which they are due.
    in_order: BTreeSet<(Instant, K)>,
    working: BTreeSet<K>,
}

struct Waiting {
    due: Instant,
    /// Only a key that is due at once counts in the depth of the queue.
    item: Option<WaitingItem>,
}

/// Result of [`Queue::take`].
enum Next<K> {
    Due(K, WaitingItem),
    NothingBefore(Instant),
}

/// State of a key whose last sync has failed.
struct Retries {
    backoff: Backoff,
    outage: Outage,
}

impl<K: Clone + Ord + Debug> Queue<K> {
    pub(super) fn new(name: &'static str) -> Queue<K> {
        let state = State { waiting: BTreeMap::new(), in_order: BTreeSet::new(), working: BTreeSet::new() };
        Queue { name, metrics: WorkQueue::new(name), state: Mutex::new(state), added: Notify::new() }
    }

    pub(super) fn add(&self, key: K) {
        self.add_after(key, Duration::ZERO);
    }

    /// Adds a key, unless it is due earlier already.
    pub(super) fn add_after(&self, key: K, delay: Duration) {
        let due = Instant::now() + delay.min(DELAY_MAX);
        let mut state = self.state.lock();

        if let Some(previous_due) = state.waiting.get(&key).map(|waiting| waiting.due) {
            if previous_due <= due {
                return;
            }
            state.in_order.remove(&(previous_due, key.clone()));
        }

        let item = if delay.is_zero() { Some(self.metrics.add()) } else { None };
        state.waiting.insert(key.clone(), Waiting { due, item });
        state.in_order.insert((due, key));
        self.added.notify_one();
    }

    /// Calls `sync` for each key that is due, and again with a backoff if it fails. Never returns.
    pub(super) async fn run<F: Future<Output = Synced>>(&self, sync: impl Fn(K) -> F) {
        let mut working = FuturesUnordered::new();
        let mut failing = BTreeMap::new();

        loop {
            let mut next_due = None;
            while working.len() < WORKERS && next_due.is_none() {
                match self.take() {
                    Next::Due(key, item) => {
                        let work = item.run(sync(key.clone()));
                        working.push(async move { (key, work.await) });
                    }
                    Next::NothingBefore(due) => next_due = Some(due),
                }
            }

            let (key, outcome) = tokio::select! {
                Some(done) = working.next() => done,
                () = self.added.notified() => continue,
                () = sleep_until(next_due.unwrap_or_else(Instant::now)), if next_due.is_some() => continue,
            };
            self.finish(key, outcome, &mut failing);

            // Work that only reads the watch cache never waits, and requests share this thread.
            tokio::task::coop::consume_budget().await;
        }
    }

    /// Takes the first key that is due and that no worker has.
    fn take(&self) -> Next<K> {
        let now = Instant::now();
        let mut state = self.state.lock();

        let first = state.in_order.iter().find(|(_, key)| !state.working.contains(key));
        let Some((due, key)) = first.cloned() else { return Next::NothingBefore(now + DELAY_MAX) };
        if due > now {
            return Next::NothingBefore(due);
        }

        state.in_order.remove(&(due, key.clone()));
        state.working.insert(key.clone());

        let item = state.waiting.remove(&key).and_then(|waiting| waiting.item);
        Next::Due(key, item.unwrap_or_else(|| self.metrics.add()))
    }

    /// Releases a key after its sync, and adds it again if `outcome` calls for that.
    fn finish(&self, key: K, outcome: Synced, failing: &mut BTreeMap<K, Retries>) {
        self.state.lock().working.remove(&key);
        let retries = failing.remove(&key);

        match outcome {
            Ok(None) => {}
            Ok(Some(delay)) => self.add_after(key, delay),
            Err(status) => {
                let mut retries = retries.unwrap_or(Retries { backoff: BACKOFF, outage: Outage::default() });
                let delay = retries.backoff.next_delay();

                // Conflicts and short outages are normal. One warning says that the failure lasts.
                if delay == BACKOFF_MAX && retries.outage.begin() {
                    tracing::warn!(controller = self.name, ?key, %status, "controller keeps failing; trying again");
                }
                tracing::debug!(controller = self.name, ?key, %status, "controller failed; trying again");

                self.metrics.retry();
                failing.insert(key.clone(), retries);
                self.add_after(key, delay);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn keys_are_merged_retried_and_never_worked_on_twice_at_once() {
        let queue = &Queue::new("test");
        let calls = &Mutex::new(Vec::new());
        let started = Instant::now();

        for key in ["a", "a", "failing"] {
            queue.add(key);
        }
        queue.add_after("late", Duration::from_millis(500));
        queue.add_after("late", Duration::from_millis(900));

        let sync = |key: &'static str| async move {
            let earlier_calls = calls.lock().iter().filter(|(other, _)| *other == key).count();
            calls.lock().push((key, started.elapsed().as_millis()));

            if key == "a" && earlier_calls == 0 {
                queue.add(key);
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
            if key == "failing" && earlier_calls < 2 { Err(Status::internal("no")) } else { Ok(None) }
        };
        tokio::time::timeout(Duration::from_secs(1), queue.run(sync)).await.unwrap_err();

        assert_eq!(
            *calls.lock(),
            [("a", 0), ("failing", 0), ("failing", 10), ("failing", 30), ("a", 100), ("late", 500)]
        );
    }
}
