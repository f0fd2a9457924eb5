//! The wait of a request for memory. Each flow has a queue, in the order in which its requests arrived. Only the first
//! request of each queue asks the budget again, whenever memory is released.
//!
//! Requests that wait can't block each other: together they hold at most a third of the budget, and one request needs
//! at most half of it. So the first one has room when the requests that run have ended.

use super::budget::{MemoryBudget, NoMemory};
use super::monitor::WAITING_REQUESTS;
use crate::Flow;
use metrics::gauge;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use tokio::sync::Notify;
use tokio::time::Instant;

/// The requests that wait may hold this fraction (1/n) of the budget.
const WAITING_SHARE: usize = 3;
/// The requests of one flow may hold this fraction (1/n) of the budget while they wait.
const WAITING_SHARE_OF_FLOW: usize = 4;

/// Position of a request in its queue: its arrival, and its address to break a tie.
pub(super) type Rank = (Instant, usize);

/// The requests of one flow that wait for memory.
#[derive(Debug, Default)]
pub(super) struct Queue(Mutex<Waiters>);

#[derive(Debug, Default)]
struct Waiters {
    /// Each is notified when it becomes the first.
    by_rank: BTreeMap<Rank, Arc<Notify>>,
    held_bytes: usize,
}

impl Queue {
    pub(super) fn held_bytes(&self) -> usize {
        self.0.lock().held_bytes
    }

    pub(super) fn has_waiter_before(&self, rank: Rank) -> bool {
        self.0.lock().by_rank.first_key_value().is_some_and(|(first, _)| *first < rank)
    }
}

/// One request in the queue of its flow. It leaves when this is dropped.
pub(super) struct Waiter<'a> {
    budget: &'a MemoryBudget,
    flow: Arc<Flow>,
    rank: Rank,
    held_bytes: usize,
    is_first: Arc<Notify>,
}

impl<'a> Waiter<'a> {
    /// Adds a request that holds `held_bytes` while it waits.
    ///
    /// # Errors
    /// If the queue is full.
    pub(super) fn join(
        budget: &'a MemoryBudget,
        flow: Arc<Flow>,
        rank: Rank,
        held_bytes: usize,
    ) -> Result<Waiter<'a>, NoMemory> {
        let capacity = budget.capacity();
        let mut waiters = flow.memory.queue.0.lock();
        // Far beyond the budget, the monitor would close connections, which is worse for a client than 429.
        let adds_to_excess = !waiters.by_rank.is_empty() && budget.is_exceeded_with(0);
        if adds_to_excess || waiters.held_bytes + held_bytes > capacity / WAITING_SHARE_OF_FLOW {
            return Err(NoMemory);
        }

        let with_request = |sum: usize| Some(sum + held_bytes).filter(|sum| *sum <= capacity / WAITING_SHARE);
        budget.held_by_waiters.try_update(Relaxed, Relaxed, with_request).map_err(|_| NoMemory)?;

        let is_first = Arc::new(Notify::new());
        waiters.by_rank.insert(rank, Arc::clone(&is_first));
        waiters.held_bytes += held_bytes;
        drop(waiters);

        gauge!(WAITING_REQUESTS).increment(1);
        Ok(Waiter { budget, flow, rank, held_bytes, is_first })
    }

    /// Returns when `try_reserve` has succeeded. Calls it only while the request is the first of its queue.
    pub(super) async fn until(&self, try_reserve: impl Fn() -> Result<(), NoMemory>) {
        loop {
            if self.flow.memory.queue.has_waiter_before(self.rank) {
                self.is_first.notified().await;
                continue;
            }

            // Before the attempt, so that no release after it is missed.
            let released = self.budget.released.notified();
            if try_reserve().is_ok() {
                return;
            }
            released.await;
        }
    }
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        gauge!(WAITING_REQUESTS).decrement(1);
        let mut waiters = self.flow.memory.queue.0.lock();
        waiters.by_rank.remove(&self.rank);
        waiters.held_bytes -= self.held_bytes;
        self.budget.held_by_waiters.fetch_sub(self.held_bytes, Relaxed);

        if let Some((_, next)) = waiters.by_rank.first_key_value() {
            next.notify_one();
        }
    }
}
