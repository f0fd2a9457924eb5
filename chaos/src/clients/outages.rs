//! Time without a successful write or read, by fault.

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

#[derive(Debug)]
struct Gap {
    since: Instant,
    /// Fault during which the outage started.
    fault: &'static str,
    longest: BTreeMap<&'static str, Duration>,
}

impl Outages {
    pub(crate) fn new(fault: &'static str) -> Outages {
        let gap = || Gap { since: Instant::now(), fault, longest: BTreeMap::new() };
        Outages(Mutex::new(OutageState { fault, last_sent: None, writes: gap(), reads: gap() }))
    }

    /// Attributes outages to this fault from now on.
    pub(crate) fn begin(&self, fault: &'static str) {
        self.0.lock().fault = fault;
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
    /// An outage that outlasts its fault is attributed to that fault.
    fn end(&mut self, next: &'static str) {
        let longest = self.longest.entry(self.fault).or_default();
        *longest = self.since.elapsed().max(*longest);
        self.since = Instant::now();
        self.fault = next;
    }
}
