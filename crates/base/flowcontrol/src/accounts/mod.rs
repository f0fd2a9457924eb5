//! Accounts of the last minutes: what each user, user agent, verb and resource has cost.
//!
//! ```text
//! Meter (one request) > Shard (one thread) > History (intervals of 10 s) > Accounts::read
//! ```
//! A request only locks the shard of its thread. Every table keeps its heaviest rows and sums up the others,
//! so memory is bounded, and totals are exact.

mod meter;
mod table;

#[cfg(test)]
mod tests;

pub use meter::Meter;
pub use table::{Counts, Key, Sent};

use crate::RequestUsage;
use meter::Shard;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use table::Table;
use tokio::task::yield_now;
use tokio::time::Instant;

/// Number of shards. More threads than this share them.
const SHARDS: usize = 32;

/// Accounts of one server.
#[derive(Debug)]
pub struct Accounts {
    shards: [Arc<Shard>; SHARDS],
    /// Requests never take this lock.
    history: Mutex<History>,
}

/// What the requests of one user with one user agent, verb and resource have cost. A field is `(other)` in a
/// sum of light accounts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    /// Name of the authenticated user.
    pub user: String,
    /// User agent.
    pub agent: String,
    /// Verb.
    pub verb: String,
    /// Resource, or the start of a non-resource path.
    pub resource: String,
    /// The cost.
    #[serde(flatten)]
    pub counts: Counts,
}

impl Default for Accounts {
    fn default() -> Accounts {
        Accounts { shards: std::array::from_fn(|_| Arc::default()), history: Mutex::new(History::new()) }
    }
}

impl Accounts {
    /// Starts to meter a request.
    pub fn meter(&self, key: Key, usage: &Arc<RequestUsage>) -> Meter {
        let shard = &self.shards[thread_number() % SHARDS];
        Meter::new(Arc::clone(shard), key, Arc::clone(usage))
    }

    /// Ends one interval after the other, for ever.
    pub async fn run(&self) {
        loop {
            pintle_retry::next_tick(INTERVAL).await;
            self.collect(None).await;
            self.history.lock().end_interval();
        }
    }

    /// Returns the accounts of all intervals that reach into the last `window`, those with most CPU time
    /// first, and the time that they cover.
    pub async fn read(&self, window: Duration) -> (Vec<Account>, Duration) {
        let mut sum = Table::default();
        self.collect(Some(&mut sum)).await;

        // The tables are added without the lock, so that other tasks can run in between.
        let (intervals, covered_time) = self.history.lock().within(window);
        for interval in intervals {
            sum.add_all(&interval);
            yield_now().await;
        }

        sum.trim();
        (sum.accounts(), covered_time)
    }

    /// Moves the counts of all shards into the history, in slices. Counts the open watches in `watches`.
    async fn collect(&self, mut watches: Option<&mut Table>) {
        for shard in &self.shards {
            let mut position = 0;
            while let Some(slice) = shard.next_streams(&mut position) {
                for stream in slice {
                    if stream.new_counts != Counts::default() {
                        self.history.lock().current.add(&stream.key, stream.new_counts);
                    }
                    if let Some(watches) = &mut watches
                        && stream.is_watch
                    {
                        watches.add(&stream.key, Counts { watches: 1, ..Counts::default() });
                    }
                }
                yield_now().await;
            }

            if let Some(ended) = shard.take_ended() {
                self.history.lock().current.add_all(&ended);
                yield_now().await;
            }
        }
    }
}

/// Number of the calling thread. It only spreads threads over shards, and changes no result.
fn thread_number() -> usize {
    static NEXT: AtomicUsize = AtomicUsize::new(0);
    thread_local! {
        static NUMBER: usize = NEXT.fetch_add(1, Ordering::Relaxed);
    }
    NUMBER.with(|number| *number)
}

/// Length of an interval.
const INTERVAL: Duration = Duration::from_secs(10);

/// Time for which accounts are kept.
pub const WINDOW_MAX: Duration = Duration::from_secs(300);

/// The accounts of the last minutes, in intervals.
#[derive(Debug)]
struct History {
    /// The interval that has not ended.
    current: Table,
    current_start: Instant,
    /// Newest first.
    past: VecDeque<Interval>,
}

#[derive(Debug)]
struct Interval {
    start: Instant,
    end: Instant,
    table: Arc<Table>,
}

impl History {
    fn new() -> History {
        History { current: Table::default(), current_start: Instant::now(), past: VecDeque::new() }
    }

    fn end_interval(&mut self) {
        let mut table = std::mem::take(&mut self.current);
        table.trim();

        let now = Instant::now();
        self.past.push_front(Interval { start: self.current_start, end: now, table: Arc::new(table) });
        self.past.retain(|interval| now - interval.end < WINDOW_MAX);
        self.current_start = now;
    }

    /// The tables of the intervals that reach into the last `window`, and the time since the first began.
    fn within(&self, window: Duration) -> (Vec<Arc<Table>>, Duration) {
        let now = Instant::now();
        let mut tables = vec![Arc::new(self.current.clone())];
        let mut start = self.current_start;

        for interval in self.past.iter().take_while(|interval| now - interval.end < window) {
            tables.push(Arc::clone(&interval.table));
            start = interval.start;
        }
        (tables, now - start)
    }
}
