//! What was written, and how far each watcher has got. Together they show each event that is missed, repeated or out of order.

use crate::frames::Stamp;
use parking_lot::Mutex;
use serde::Serialize;
use std::ops::Range;

/// The changes of each object, which are numbered from 1. A change is sent only when the one before it has its outcome.
#[derive(Debug)]
pub(super) struct Ledger(Vec<Mutex<Changes>>);

#[derive(Debug, Default)]
struct Changes {
    /// The last one that has its outcome.
    last: u32,
    /// In rising order. These may have been stored, so their events are allowed but not owed.
    failed: Vec<u32>,
}

/// The state of one watcher.
#[derive(Debug)]
pub(super) struct Position {
    /// The objects that it watches.
    objects: Range<usize>,
    /// The last change of each of them that it has seen.
    last_changes: Vec<u32>,
    /// The highest resourceVersion that it has seen.
    version: u64,
    pub(super) violations: Violations,
    /// Number of events that a list has replaced.
    pub(super) skipped: u64,
}

/// Numbers of events.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Violations {
    pub(super) missed: u64,
    pub(super) repeated: u64,
    /// Those that came after an event with a higher resourceVersion, also of another object.
    pub(crate) out_of_order: u64,
}

impl Ledger {
    pub(super) fn new(objects: usize) -> Ledger {
        Ledger((0..objects).map(|_| Mutex::default()).collect())
    }

    pub(super) fn next_change(&self, object: usize) -> u32 {
        self.0[object].lock().last + 1
    }

    pub(super) fn settle(&self, object: usize, change: u32, is_acknowledged: bool) {
        let changes = &mut *self.0[object].lock();
        assert_eq!(change, changes.last + 1, "an object has one writer");
        changes.last = change;
        changes.failed.extend((!is_acknowledged).then_some(change));
    }

    /// Number of acknowledged changes after `seen` and before `end`.
    fn owed(&self, object: usize, seen: u32, end: u32) -> u64 {
        // This is the case of nearly every event, and takes no lock.
        if end <= seen + 1 {
            return 0;
        }
        let Changes { last, failed } = &*self.0[object].lock();
        let end = end.min(last + 1).max(seen + 1);
        let failed_before = |change: u32| failed.partition_point(|failed| *failed < change);
        u64::from(end - seen - 1) - (failed_before(end) - failed_before(seen + 1)) as u64
    }
}

impl Position {
    pub(super) fn new(objects: Range<usize>) -> Position {
        let last_changes = vec![0; objects.len()];
        Position { objects, last_changes, version: 0, violations: Violations::default(), skipped: 0 }
    }

    /// Takes note of an event. Returns whether it delivers a new change.
    pub(super) fn advance(&mut self, stamp: Stamp, version: u64, ledger: &Ledger) -> bool {
        let is_in_order = version > self.version;
        self.version = self.version.max(version);

        match self.jump_to(stamp, ledger) {
            Some(passed_over) => {
                self.violations.missed += passed_over;
                self.violations.out_of_order += u64::from(!is_in_order);
                true
            }
            // With a new resourceVersion, it is a write that had timed out, or another client has changed the object.
            None => {
                self.violations.repeated += u64::from(!is_in_order);
                false
            }
        }
    }

    /// Takes note of the items of a list.
    pub(super) fn replace(&mut self, stamps: impl Iterator<Item = Stamp>, version: u64, ledger: &Ledger) {
        self.version = version;
        for stamp in stamps {
            self.skipped += self.jump_to(stamp, ledger).map_or(0, |passed_over| passed_over + 1);
        }
    }

    /// Returns the number of acknowledged changes in between; `None` if the change is not new.
    fn jump_to(&mut self, stamp: Stamp, ledger: &Ledger) -> Option<u64> {
        let object = stamp.object as usize;
        let last = self.last_changes.get_mut(object.checked_sub(self.objects.start)?)?;
        (stamp.change > *last)
            .then(|| ledger.owed(object, std::mem::replace(last, stamp.change), stamp.change))
    }

    /// For each object, the number of acknowledged changes that are still to come.
    pub(super) fn outstanding(&self, ledger: &Ledger) -> impl Iterator<Item = u64> {
        self.objects
            .clone()
            .zip(&self.last_changes)
            .map(|(object, last)| ledger.owed(object, *last, u32::MAX))
    }

    pub(super) fn is_up_to_date(&self, ledger: &Ledger) -> bool {
        self.outstanding(ledger).all(|count| count == 0)
    }
}

impl Violations {
    pub(crate) fn any(self) -> bool {
        self != Violations::default()
    }

    pub(super) fn add(&mut self, other: Violations) {
        self.missed += other.missed;
        self.repeated += other.repeated;
        self.out_of_order += other.out_of_order;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Two objects with four changes each. The second change of the second object has failed.
    fn ledger() -> Ledger {
        let ledger = Ledger::new(2);
        for (object, change) in (0..2).flat_map(|object| (1..=4).map(move |change| (object, change))) {
            ledger.settle(object, change, (object, change) != (1, 2));
        }
        ledger
    }

    /// The numbers of missed, repeated, unordered and outstanding events.
    fn after(events: &[(u32, u32, u64)]) -> [u64; 4] {
        let ledger = ledger();
        let mut position = Position::new(0..2);
        for &(object, change, version) in events {
            position.advance(Stamp { object, change, sent: 0 }, version, &ledger);
        }
        let Violations { missed, repeated, out_of_order } = position.violations;
        [missed, repeated, out_of_order, position.outstanding(&ledger).sum()]
    }

    #[test]
    fn missing_and_repeated_events_are_counted() {
        assert_eq!(after(&[]), [0, 0, 0, 7]);
        assert_eq!(after(&[(0, 1, 10), (0, 1, 10), (0, 4, 13)]), [2, 1, 0, 3]);
    }

    #[test]
    fn order_is_checked_across_objects() {
        assert_eq!(after(&[(0, 1, 10), (1, 1, 11)]), [0, 0, 0, 5]);
        assert_eq!(after(&[(1, 1, 11), (0, 1, 10)]), [0, 0, 1, 5]);
    }

    #[test]
    fn event_of_a_failed_write_may_come_late_or_never() {
        assert_eq!(after(&[(1, 1, 10), (1, 3, 12), (1, 4, 13)]), [0, 0, 0, 4]);
        assert_eq!(after(&[(1, 1, 10), (1, 2, 11), (1, 3, 12), (1, 4, 13)]), [0, 0, 0, 4]);
        assert_eq!(after(&[(1, 1, 10), (1, 3, 11), (1, 2, 12), (1, 4, 13)]), [0, 0, 0, 4]);
    }

    #[test]
    fn list_replaces_events_without_a_violation() {
        let ledger = ledger();
        let mut position = Position::new(1..2);
        position.replace([0, 1].map(|object| Stamp { object, change: 4, sent: 0 }).into_iter(), 20, &ledger);

        assert_eq!(position.skipped, 3);
        assert!(position.is_up_to_date(&ledger) && !position.violations.any());
    }
}
