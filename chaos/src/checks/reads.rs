//! Checks of reads. Each response contains the revision at which it is valid, so its value must agree with the watch
//! events up to that revision, for each member and consistency level.

use crate::history::{Call, CallOutcome};
use crate::keys::name;
use crate::watch_history::KeyEvent;
use bytes::Bytes;
use pintle_storage::Revision;
use std::collections::{BTreeMap, HashMap};

/// Response of one read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyRead {
    /// Member that responded; `None` if it may have been any member.
    pub member: Option<usize>,
    /// Incarnation of the member's process, if it did not change during the read.
    pub life: Option<u64>,
    /// Whether the read was linearizable; otherwise serializable.
    pub linearizable: bool,
    /// Number of the key.
    pub key: u32,
    /// Revision of the response.
    pub revision: Revision,
    /// Value and modification revision; `None` if the key does not exist.
    pub found: Option<(u64, Revision)>,
    /// Logical time of the request.
    pub begun: i64,
    /// Logical time of the response.
    pub ended: i64,
}

/// Finds incorrect and stale reads. `events` contains all events of a complete watch.
pub fn readings(calls: &[Call], readings: &[KeyRead], events: &[KeyEvent], broken: &mut Vec<String>) {
    consistent(readings, events, broken);
    fresh(calls, readings, broken);
    not_from_the_future(calls, readings, broken);
    monotone(readings, broken);
}

/// The value is that of the last event up to the revision of the response.
fn consistent(readings: &[KeyRead], events: &[KeyEvent], broken: &mut Vec<String>) {
    let mut keys: HashMap<&Bytes, Vec<&KeyEvent>> = HashMap::new();
    for event in events {
        keys.entry(&event.key).or_default().push(event);
    }
    for reading in readings {
        let history = keys.get(&name(reading.key)).map_or(&[] as &[_], Vec::as_slice);
        let then = history.partition_point(|event| event.revision <= reading.revision);
        let then = then.checked_sub(1).map(|at| history[at]);
        let then = then.and_then(|event| Some((event.value?, event.revision)));
        if then != reading.found {
            broken.push(format!("{reading:?}, but at that revision the key had {then:?}"));
        }
    }
}

/// A linearizable read reflects all writes that were acknowledged before it started.
fn fresh(calls: &[Call], readings: &[KeyRead], broken: &mut Vec<String>) {
    let mut written: Vec<(i64, Revision)> = calls
        .iter()
        .filter_map(
            |call| if let CallOutcome::Written(at) = call.outcome { Some((call.ended, at)) } else { None },
        )
        .collect();
    written.sort_unstable();
    // Replace each revision by the highest one that was acknowledged so far.
    let mut highest = Revision::ZERO;
    for (_, revision) in &mut written {
        highest = highest.max(*revision);
        *revision = highest;
    }
    for reading in readings.iter().filter(|reading| reading.linearizable) {
        let before = written.partition_point(|(ended, _)| *ended < reading.begun);
        let Some((_, known)) = before.checked_sub(1).map(|at| written[at]) else { continue };
        if reading.revision < known {
            broken.push(format!("{reading:?} is stale: {known:?} was acknowledged before the read started"));
        }
    }
}

/// No read returns a value before its write has started.
fn not_from_the_future(calls: &[Call], readings: &[KeyRead], broken: &mut Vec<String>) {
    let begun: BTreeMap<Revision, i64> = calls
        .iter()
        .filter_map(
            |call| if let CallOutcome::Written(at) = call.outcome { Some((at, call.begun)) } else { None },
        )
        .collect();
    for reading in readings {
        if let Some((_, at)) = reading.found
            && begun.get(&at).is_some_and(|begun| *begun > reading.ended)
        {
            broken.push(format!("{reading:?} ended before its value was written"));
        }
    }
}

/// The revision of a process never decreases. Only reads that do not overlap can be compared.
fn monotone(readings: &[KeyRead], broken: &mut Vec<String>) {
    let mut lives: BTreeMap<(usize, u64), Vec<&KeyRead>> = BTreeMap::new();
    for reading in readings {
        if let (Some(member), Some(life)) = (reading.member, reading.life) {
            lives.entry((member, life)).or_default().push(reading);
        }
    }
    for mut life in lives.into_values() {
        life.sort_unstable_by_key(|reading| reading.ended);
        // Highest revision that was read before each response.
        let mut highest: Vec<(i64, Revision)> = Vec::with_capacity(life.len());
        for reading in &life {
            let known = highest.last().map_or(Revision::ZERO, |(_, known)| *known);
            highest.push((reading.ended, known.max(reading.revision)));
        }
        for reading in life {
            let before = highest.partition_point(|(ended, _)| *ended < reading.begun);
            let Some((_, known)) = before.checked_sub(1).map(|at| highest[at]) else { continue };
            if reading.revision < known {
                broken.push(format!("{reading:?} goes back: the same process has returned {known:?} before"));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::KeyRequest;

    fn reading(revision: u64, found: Option<(u64, u64)>, begun: i64) -> KeyRead {
        let found = found.map(|(value, at)| (value, Revision::new(at)));
        let revision = Revision::new(revision);
        KeyRead {
            member: Some(1),
            life: Some(4),
            linearizable: false,
            key: 0,
            revision,
            found,
            begun,
            ended: begun + 1,
        }
    }

    fn broken(reads: &[KeyRead]) -> usize {
        let event = |revision, value| KeyEvent { revision: Revision::new(revision), key: name(0), value };
        let events = [event(2, Some(1)), event(4, None), event(6, Some(2))];
        let put = |value, at, begun| Call {
            client: 0,
            key: 0,
            request: KeyRequest::Put(value),
            outcome: CallOutcome::Written(Revision::new(at)),
            begun,
            ended: begun + 1,
        };
        let mut broken = Vec::new();
        readings(&[put(1, 2, 0), put(2, 6, 20)], reads, &events, &mut broken);
        broken.len()
    }

    #[test]
    fn reads_agree_with_events_at_their_revision() {
        assert_eq!(broken(&[reading(3, Some((1, 2)), 2)]), 0);
        assert_eq!(broken(&[reading(3, Some((1, 3)), 2)]), 1, "wrong modification revision");
        assert_eq!(broken(&[reading(4, Some((1, 2)), 2)]), 1, "already deleted");
        assert_eq!(broken(&[reading(5, None, 2)]), 0);
        assert_eq!(broken(&[reading(1, None, 2)]), 0);
        assert_eq!(broken(&[reading(3, None, 2)]), 1, "missing value");
    }

    #[test]
    fn stale_linearizable_reads_and_premature_values_are_detected() {
        let stale = reading(4, None, 30);
        assert_eq!(broken(&[stale]), 0, "allowed for serializable reads");
        assert_eq!(broken(&[KeyRead { linearizable: true, ..stale }]), 1);
        assert_eq!(
            broken(&[KeyRead { linearizable: true, begun: 21, ..stale }]),
            0,
            "concurrent with the write"
        );
        assert_eq!(broken(&[reading(6, Some((2, 6)), 10)]), 1, "the write started at 20");
        assert_eq!(broken(&[reading(6, Some((2, 6)), 19)]), 0);
    }

    #[test]
    fn revision_of_a_process_never_decreases() {
        let new = reading(6, Some((2, 6)), 30);
        let old = reading(5, None, 40);
        assert_eq!(broken(&[new, old]), 1);
        assert_eq!(broken(&[new, KeyRead { life: Some(5), ..old }]), 0, "the process was restarted");
        assert_eq!(broken(&[new, KeyRead { life: None, ..old }]), 0, "the process may have been restarted");
        assert_eq!(broken(&[new, KeyRead { begun: 31, ..old }]), 0, "the reads overlap");
        assert_eq!(broken(&[new, KeyRead { member: Some(0), ..old }]), 0, "another member");
    }
}
