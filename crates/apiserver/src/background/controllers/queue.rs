//! Work queue of a controller. A key waits in it once, however often it is added, and is never worked on twice at the
//! same time.
//!
//! Upstream: workqueue.TypedRateLimitingInterface

use futures_util::stream::{FuturesUnordered, StreamExt};
use parking_lot::Mutex;
use pintle_config::{WaitingItem, WorkQueue};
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
    /// When each waiting key is due. Only those that are due at once count in the depth of the queue.
    waiting: BTreeMap<K, (Instant, Option<WaitingItem>)>,
    in_order: BTreeSet<(Instant, K)>,
    working: BTreeSet<K>,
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
        let (due, mut state) = (Instant::now() + delay.min(DELAY_MAX), self.state.lock());
        match state.waiting.get(&key).map(|(before, _)| *before) {
            Some(before) if before <= due => return,
            Some(before) => drop(state.in_order.remove(&(before, key.clone()))),
            None => {}
        }
        state.waiting.insert(key.clone(), (due, delay.is_zero().then(|| self.metrics.add())));
        state.in_order.insert((due, key));
        self.added.notify_one();
    }

    /// Calls `sync` for each key that is due, and again with a backoff if it fails. Never returns.
    pub(super) async fn run<F: Future<Output = Synced>>(&self, sync: impl Fn(K) -> F) {
        let (mut working, mut backoffs) = (FuturesUnordered::new(), BTreeMap::new());
        loop {
            let mut next = None;
            while working.len() < WORKERS && next.is_none() {
                match self.take() {
                    Ok((key, item)) => {
                        let work = item.run(sync(key.clone()));
                        working.push(async move { (key, work.await) });
                    }
                    Err(due) => next = Some(due),
                }
            }
            let (key, outcome) = tokio::select! {
                Some(done) = working.next() => done,
                () = self.added.notified() => continue,
                () = sleep_until(next.unwrap_or_else(Instant::now)), if next.is_some() => continue,
            };
            self.state.lock().working.remove(&key);
            let (mut backoff, mut outage) = backoffs.remove(&key).unwrap_or((BACKOFF, Outage::default()));
            match outcome {
                Ok(again) => again.into_iter().for_each(|delay| self.add_after(key.clone(), delay)),
                Err(status) => {
                    let wait = backoff.next_delay();
                    // Conflicts and short outages are normal. One warning says that the failure lasts.
                    if wait == BACKOFF_MAX && outage.begin() {
                        tracing::warn!(controller = self.name, ?key, %status, "controller keeps failing; trying again");
                    }
                    tracing::debug!(controller = self.name, ?key, %status, "controller failed; trying again");
                    self.metrics.retry();
                    backoffs.insert(key.clone(), (backoff, outage));
                    self.add_after(key, wait);
                }
            }
            // Work that only reads the watch cache never waits, and requests share this thread.
            tokio::task::coop::consume_budget().await;
        }
    }

    /// The first key that is due; else the time at which to look again.
    fn take(&self) -> Result<(K, WaitingItem), Instant> {
        let (now, mut state) = (Instant::now(), self.state.lock());
        let first = state
            .in_order
            .iter()
            .find(|(_, key)| !state.working.contains(key))
            .cloned()
            .ok_or(now + DELAY_MAX)?;
        if first.0 > now {
            return Err(first.0);
        }
        state.in_order.remove(&first);
        state.working.insert(first.1.clone());
        let item = state.waiting.remove(&first.1).and_then(|(_, item)| item);
        Ok((first.1, item.unwrap_or_else(|| self.metrics.add())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn keys_are_merged_retried_and_never_worked_on_twice_at_once() {
        let (queue, calls, begun) = (Queue::new("test"), Mutex::new(Vec::new()), Instant::now());
        ["a", "a", "failing"].into_iter().for_each(|key| queue.add(key));
        queue.add_after("late", Duration::from_millis(500));
        queue.add_after("late", Duration::from_millis(900));
        let sync = |key: &'static str| {
            let (queue, calls) = (&queue, &calls);
            async move {
                let earlier = calls.lock().iter().filter(|(other, _)| *other == key).count();
                calls.lock().push((key, begun.elapsed().as_millis()));
                if (key, earlier) == ("a", 0) {
                    queue.add(key);
                    tokio::time::sleep(Duration::from_millis(100)).await;
                }
                if key == "failing" && earlier < 2 { Err(Status::internal("no")) } else { Ok(None) }
            }
        };
        tokio::time::timeout(Duration::from_secs(1), queue.run(sync)).await.unwrap_err();
        assert_eq!(
            *calls.lock(),
            [("a", 0), ("failing", 0), ("failing", 10), ("failing", 30), ("a", 100), ("late", 500)]
        );
    }
}
