//! Time without a successful write or read, by fault.
//!
//! An outage lasts from one success to the next, so the start of the cluster is none. It belongs to the fault that has
//! been the latest one for most of that time.

use crate::nemesis::NO_FAULT;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// Longest outages.
#[derive(Debug)]
pub(crate) struct Outages(Mutex<OutageState>);

#[derive(Debug)]
struct OutageState {
    fault: &'static str,
    /// Latest time at which a write was sent that has been acknowledged.
    last_sent: Option<Instant>,
    writes: Gap,
    reads: Gap,
}

#[derive(Debug, Default)]
struct Gap {
    /// The last success.
    since: Option<Instant>,
    /// The faults since then, each with the time from which it counts.
    faults: Vec<(&'static str, Instant)>,
    longest: BTreeMap<&'static str, Duration>,
}

impl Outages {
    pub(crate) fn new(fault: &'static str) -> Outages {
        let state = OutageState { fault, last_sent: None, writes: Gap::default(), reads: Gap::default() };
        Outages(Mutex::new(state))
    }

    /// Makes this fault the latest one.
    pub(crate) fn begin(&self, fault: &'static str) {
        let mut state = self.0.lock();
        state.fault = fault;
        state.writes.faults.push((fault, Instant::now()));
        state.reads.faults.push((fault, Instant::now()));
    }

    /// Ends all faults. An outage that goes on still belongs to one of them.
    pub(crate) fn end(&self) {
        self.0.lock().fault = NO_FAULT;
    }

    /// Whether a write that was sent after this time has been acknowledged.
    pub(crate) fn has_write_sent_after(&self, time: Instant) -> bool {
        self.0.lock().last_sent > Some(time)
    }

    /// Records an acknowledged write, which was sent at this time.
    pub(crate) fn written(&self, sent: Instant) {
        let mut state = self.0.lock();
        state.last_sent = state.last_sent.max(Some(sent));
        let fault = state.fault;
        state.writes.end(fault);
    }

    /// Records a successful linearizable read.
    pub(crate) fn read(&self) {
        let mut state = self.0.lock();
        let fault = state.fault;
        state.reads.end(fault);
    }

    /// Longest outages of writes and reads during a fault.
    pub(crate) fn longest(&self, fault: &str) -> (Duration, Duration) {
        let state = self.0.lock();
        let longest_of = |gap: &Gap| gap.longest.get(fault).copied().unwrap_or_default();
        (longest_of(&state.writes), longest_of(&state.reads))
    }
}

impl Gap {
    /// Records a success. `fault` is the latest one.
    fn end(&mut self, fault: &'static str) {
        let now = Instant::now();
        let faults = std::mem::replace(&mut self.faults, vec![(fault, now)]);
        let Some(since) = self.since.replace(now) else { return };

        let ends = faults.iter().skip(1).map(|(_, from)| *from).chain([now]);
        let shares = faults.iter().zip(ends).map(|((fault, from), end)| (end - *from, *fault));
        let (_, cause) = shares.max().expect("each success leaves a fault");

        let longest = self.longest.entry(cause).or_default();
        *longest = (now - since).max(*longest);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::advance;

    #[tokio::test(start_paused = true)]
    async fn outage_belongs_to_its_fault_and_the_start_is_none() {
        let seconds = Duration::from_secs;
        let outages = Outages::new(NO_FAULT);
        advance(seconds(9)).await;
        outages.read();

        // The last success is before the fault, and the next one after its end.
        advance(seconds(1)).await;
        outages.begin("kill-all");
        advance(seconds(1)).await;
        outages.end();
        advance(seconds(3)).await;
        outages.begin("hold");
        advance(seconds(2)).await;
        outages.read();

        let longest = [NO_FAULT, "kill-all", "hold"].map(|fault| outages.longest(fault).1);
        assert_eq!(longest, [0, 7, 0].map(seconds));
    }
}
