//! Spans in which writes were tried, and none was acknowledged.

use crate::history::{Call, Recording};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Shorter spans are no outages: they look like a slow write.
const MIN_OUTAGE: Duration = Duration::from_millis(500);

/// Nor are spans of fewer than this many mean pauses: the clients of healthy servers may all have paused.
const MIN_PAUSES: u32 = 5;

/// A span in which writes were tried, and none was acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Outage {
    /// Index of the connection; `None` for the whole cluster.
    pub server: Option<usize>,
    /// Start of the first write that failed or had to wait, but not before the last acknowledgement.
    pub begun: Duration,
    /// Time of the next acknowledgement; without one, the end of the last write.
    pub ended: Duration,
    /// Whether a write was acknowledged afterwards.
    pub has_recovered: bool,
    /// Number of writes in the span that got a 429, a 5xx or no response.
    pub failed_writes: usize,
}

impl Outage {
    /// The time to recover.
    pub fn duration(&self) -> Duration {
        self.ended.saturating_sub(self.begun)
    }
}

pub(super) fn find(recording: &Recording) -> Vec<Outage> {
    // A conflict or a denial shows neither that writes work, nor that they don't.
    let is_rejected = |call: &Call| call.code().is_some_and(|code| (300..500).contains(&code) && code != 429);
    let writes: Vec<&Call> =
        recording.calls.iter().filter(|call| call.is_write() && !is_rejected(call)).collect();
    let servers: BTreeSet<usize> = writes.iter().map(|call| call.server).collect();
    let minimum = MIN_OUTAGE.max(MIN_PAUSES * recording.options.pause);

    let mut outages = find_in(&writes, None, minimum);
    for server in servers {
        let writes: Vec<&Call> = writes.iter().copied().filter(|call| call.server == server).collect();
        outages.extend(find_in(&writes, Some(server), minimum));
    }
    outages
}

fn find_in(writes: &[&Call], server: Option<usize>, minimum: Duration) -> Vec<Outage> {
    let acknowledged = writes.iter().filter(|call| call.is_acknowledged());
    let mut acknowledgements: Vec<Duration> = acknowledged.map(|call| call.ended.elapsed).collect();
    acknowledgements.sort();

    // The gap with the index N ends with the acknowledgement N.
    let mut gaps: BTreeMap<usize, Outage> = BTreeMap::new();

    for write in writes {
        let first = acknowledgements.partition_point(|time| *time <= write.begun.elapsed);
        let last = acknowledgements.partition_point(|time| *time < write.ended.elapsed);

        for index in first..=last {
            let previous = acknowledgements[..index].last().copied().unwrap_or_default();
            let next = acknowledgements.get(index).copied();
            let begun = write.begun.elapsed.max(previous);
            let ended = next.unwrap_or(write.ended.elapsed);

            // Writes come in the order in which they began, so the first one starts the gap.
            let new = Outage { server, begun, ended, has_recovered: next.is_some(), failed_writes: 0 };
            let gap = gaps.entry(index).or_insert(new);
            gap.ended = gap.ended.max(ended);
            gap.failed_writes += usize::from(!write.is_acknowledged());
        }
    }
    gaps.into_values().filter(|gap| gap.duration() >= minimum).collect()
}
