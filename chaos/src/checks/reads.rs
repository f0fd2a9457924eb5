//! Checks of reads. Each response contains the revision at which it is valid, so its value must agree with the watch
//! events up to that revision, for each member and consistency level.

use super::HighWaterMarks;
use crate::history::Call;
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
pub fn check_reads(calls: &[Call], reads: &[KeyRead], events: &[KeyEvent], violations: &mut Vec<String>) {
    check_values(reads, events, violations);
    check_not_stale(calls, reads, violations);
    check_not_from_the_future(calls, reads, violations);
    check_monotonic(reads, violations);
}

/// The value is that of the last event up to the revision of the response.
fn check_values(reads: &[KeyRead], events: &[KeyEvent], violations: &mut Vec<String>) {
    let mut events_by_key: HashMap<&Bytes, Vec<&KeyEvent>> = HashMap::new();
    for event in events {
        events_by_key.entry(&event.key).or_default().push(event);
    }

    for read in reads {
        let history = events_by_key.get(&name(read.key)).map_or(&[] as &[_], Vec::as_slice);
        let visible = history.partition_point(|event| event.revision <= read.revision);
        let expected = history[..visible].last().and_then(|event| Some((event.value?, event.revision)));
        if expected != read.found {
            violations.push(format!("{read:?}, but at that revision the key had {expected:?}"));
        }
    }
}

/// A linearizable read reflects all writes that were acknowledged before it started.
fn check_not_stale(calls: &[Call], reads: &[KeyRead], violations: &mut Vec<String>) {
    let acknowledged = HighWaterMarks::of_writes(calls);

    for read in reads.iter().filter(|read| read.linearizable) {
        let highest = acknowledged.before(read.begun);
        if read.revision < highest {
            let violation =
                format!("{read:?} is stale: {highest:?} was acknowledged before the read started");
            violations.push(violation);
        }
    }
}

/// No read returns a value before its write has started.
fn check_not_from_the_future(calls: &[Call], reads: &[KeyRead], violations: &mut Vec<String>) {
    let write_starts: BTreeMap<Revision, i64> =
        calls.iter().filter_map(|call| Some((call.outcome.revision()?, call.begun))).collect();

    for read in reads {
        if let Some((_, mod_revision)) = read.found
            && write_starts.get(&mod_revision).is_some_and(|begun| *begun > read.ended)
        {
            violations.push(format!("{read:?} ended before its value was written"));
        }
    }
}

/// The revision of a process never decreases. Only reads that do not overlap can be compared.
fn check_monotonic(reads: &[KeyRead], violations: &mut Vec<String>) {
    let mut reads_by_process: BTreeMap<(usize, u64), Vec<&KeyRead>> = BTreeMap::new();
    for read in reads {
        if let (Some(member), Some(incarnation)) = (read.member, read.life) {
            reads_by_process.entry((member, incarnation)).or_default().push(read);
        }
    }

    for mut reads in reads_by_process.into_values() {
        reads.sort_unstable_by_key(|read| read.ended);
        let returned = HighWaterMarks::new(reads.iter().map(|read| (read.ended, read.revision)));

        for read in reads {
            let highest = returned.before(read.begun);
            if read.revision < highest {
                let violation =
                    format!("{read:?} goes back: the same process has returned {highest:?} before");
                violations.push(violation);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{CallOutcome, KeyRequest};

    fn read(revision: u64, found: Option<(u64, u64)>, begun: i64) -> KeyRead {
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

    fn count_violations(reads: &[KeyRead]) -> usize {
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

        let mut violations = Vec::new();
        check_reads(&[put(1, 2, 0), put(2, 6, 20)], reads, &events, &mut violations);
        violations.len()
    }

    #[test]
    fn reads_agree_with_events_at_their_revision() {
        assert_eq!(count_violations(&[read(3, Some((1, 2)), 2)]), 0);
        assert_eq!(count_violations(&[read(3, Some((1, 3)), 2)]), 1, "wrong modification revision");
        assert_eq!(count_violations(&[read(4, Some((1, 2)), 2)]), 1, "already deleted");
        assert_eq!(count_violations(&[read(5, None, 2)]), 0);
        assert_eq!(count_violations(&[read(1, None, 2)]), 0);
        assert_eq!(count_violations(&[read(3, None, 2)]), 1, "missing value");
    }

    #[test]
    fn stale_linearizable_reads_and_premature_values_are_detected() {
        let stale = read(4, None, 30);
        let linearizable = KeyRead { linearizable: true, ..stale };

        assert_eq!(count_violations(&[stale]), 0, "allowed for serializable reads");
        assert_eq!(count_violations(&[linearizable]), 1);
        assert_eq!(
            count_violations(&[KeyRead { begun: 21, ..linearizable }]),
            0,
            "concurrent with the write"
        );

        assert_eq!(count_violations(&[read(6, Some((2, 6)), 10)]), 1, "the write started at 20");
        assert_eq!(count_violations(&[read(6, Some((2, 6)), 19)]), 0);
    }

    #[test]
    fn revision_of_a_process_never_decreases() {
        let new = read(6, Some((2, 6)), 30);
        let old = read(5, None, 40);

        assert_eq!(count_violations(&[new, old]), 1);
        assert_eq!(
            count_violations(&[new, KeyRead { life: Some(5), ..old }]),
            0,
            "the process was restarted"
        );
        assert_eq!(
            count_violations(&[new, KeyRead { life: None, ..old }]),
            0,
            "the process may have been restarted"
        );
        assert_eq!(count_violations(&[new, KeyRead { begun: 31, ..old }]), 0, "the reads overlap");
        assert_eq!(count_violations(&[new, KeyRead { member: Some(0), ..old }]), 0, "another member");
    }
}
