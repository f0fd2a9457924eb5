//! The accounts of the last minutes, in intervals.

use super::table::Table;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Length of an interval.
pub(super) const INTERVAL: Duration = Duration::from_secs(10);

/// Time for which accounts are kept.
pub const WINDOW_MAX: Duration = Duration::from_secs(300);

#[derive(Debug)]
pub(super) struct History {
    /// The interval that has not ended.
    pub(super) current: Table,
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
    pub(super) fn new() -> History {
        History { current: Table::default(), current_start: Instant::now(), past: VecDeque::new() }
    }

    pub(super) fn end_interval(&mut self) {
        let mut table = std::mem::take(&mut self.current);
        table.trim();

        let now = Instant::now();
        self.past.push_front(Interval { start: self.current_start, end: now, table: Arc::new(table) });
        self.past.retain(|interval| now - interval.end < WINDOW_MAX);
        self.current_start = now;
    }

    /// The tables of the intervals that reach into the last `window`, and the time since the first began.
    pub(super) fn within(&self, window: Duration) -> (Vec<Arc<Table>>, Duration) {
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
