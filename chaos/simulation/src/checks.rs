//! Checks of all guarantees. The events of the complete watch define the history; all other observations must agree
//! with it.

use crate::clients::{LEASED, Records};
use crate::observations::{Keys, Read, WatchEvent, Watched};
use bytes::Bytes;
use pintle_chaos::checks::{FinalState as KeyValues, check_linearizable, check_watch};
use pintle_chaos::keys::PREFIX;
use pintle_chaos::watch_history::{KeyEvent, WatchHistory};
use pintle_storage::Revision;
use std::collections::BTreeMap;

/// Revision of a new cluster.
pub(crate) const FIRST_REVISION: u64 = 1;
/// Minimum duration of a lease in thousandths of its TTL, considering the speed of the leader's clock.
const LEASE_DURATION_MIN: u64 = 850;

/// Final state of the storage.
#[derive(Debug, Default)]
pub(crate) struct FinalState {
    pub(crate) revision: u64,
    pub(crate) compacted: u64,
    pub(crate) keys: Keys,
}

/// Result of the checks.
#[derive(Default)]
pub(crate) struct Checked {
    /// Violations.
    pub(crate) violations: Vec<String>,
    pub(crate) history: History,
}

/// State after each revision.
#[derive(Default)]
pub(crate) struct History(BTreeMap<u64, RevisionState>);

impl History {
    pub(crate) fn keys_at(&self, revision: u64) -> Option<&Keys> {
        self.0.get(&revision).map(|state| &state.keys)
    }
}

/// Checks all guarantees. The storage had no keys at revision `first`, when the clients started.
pub(crate) fn check(records: &Records, watches: &[Watched], first: u64, end: &FinalState) -> Checked {
    let Some((complete, others)) = watches.split_first() else {
        return Checked { violations: vec!["there is no watch".to_owned()], ..Checked::default() };
    };

    let mut violations = Vec::new();
    let history = replay(complete, first, end, &mut violations);
    check_reads(records, &history, end, &mut violations);
    check_transactions(records, &history, &mut violations);
    check_leases(records, complete, end, &mut violations);
    for watch in others {
        check_events(watch, &history, &mut violations);
        if watch.prev {
            check_previous_versions(watch, &history, end, &mut violations);
        }
    }
    check_calls(records, complete, end, &mut violations);
    violations.extend(records.accesses.lock().iter().filter_map(|access| access.violation(complete)));

    Checked { violations, history }
}

/// Events of a revision, and the state after it.
#[derive(Default)]
struct RevisionState {
    events: Vec<WatchEvent>,
    keys: Keys,
}

/// Replays the events of the complete watch: there are no gaps, and each event matches the previous state.
fn replay(complete: &Watched, first: u64, end: &FinalState, violations: &mut Vec<String>) -> History {
    let mut states = BTreeMap::from([(first, RevisionState::default())]);
    let mut keys = Keys::new();
    let mut last = first;

    for (_, event) in &complete.events {
        let revision = event.revision;
        if revision != last && revision != last + 1 {
            violations.push(format!("the complete watch delivered revision {revision} after {last}"));
        }
        last = revision;

        let state = states.entry(revision).or_default();
        let before = keys.get(&event.key);
        let follows = match (&event.version, before) {
            (Some(now), Some(before)) => {
                now.created == before.created && now.version == before.version + 1 && now.modified == revision
            }
            (Some(now), None) => now.created == revision && now.version == 1 && now.modified == revision,
            (None, before) => before.is_some(),
        };
        let is_duplicate = state.events.iter().any(|other| other.key == event.key);
        if !follows || is_duplicate {
            violations.push(format!("{event:?} does not match the previous version {before:?}"));
        }

        if let Some(version) = &event.version {
            keys.insert(event.key.clone(), version.clone());
        } else {
            keys.remove(&event.key);
        }
        state.events.push(event.clone());
        state.keys = keys.clone();
    }

    let covered = &complete.covered;
    if last != end.revision || covered.len() != 1 {
        let stored = end.revision;
        let violation =
            format!("the complete watch ends at {last} ({covered:?}), but the storage is at {stored}");
        violations.push(violation);
    }
    if keys != end.keys {
        violations.push(format!("the complete watch ends with {keys:?}, but the storage has {:?}", end.keys));
    }
    History(states)
}

/// Reads return the state at their revision, which is not older than any write that was acknowledged before.
fn check_reads(records: &Records, history: &History, end: &FinalState, violations: &mut Vec<String>) {
    for read in records.reads.lock().iter() {
        let Read { header, floor, host, .. } = read;
        if header < floor || read.revision > end.revision {
            violations.push(format!(
                "a read of node {host} returned revision {header}, but {floor} was acknowledged before"
            ));
        }

        let Some(mut expected) = history.keys_at(read.revision).cloned() else { continue };
        expected.retain(|key, _| read.range.contains(key));
        if expected != read.keys {
            violations.push(format!("{read:?}, but the state was {expected:?}"));
        }
    }
}

/// All writes of a transaction have the same revision.
fn check_transactions(records: &Records, history: &History, violations: &mut Vec<String>) {
    for written in records.written.lock().iter() {
        let events = history.0.get(&written.revision).map_or(&[][..], |state| &state.events[..]);
        let is_of_transaction = |event: &WatchEvent| {
            written.keys.contains(&event.key)
                && event.version.as_ref().is_some_and(|version| version.value == written.value)
        };

        if events.len() != written.keys.len() || !events.iter().all(is_of_transaction) {
            violations.push(format!("{written:?} was acknowledged, but the watch delivered {events:?}"));
        }
    }
}

/// No lease expires before its TTL, and all abandoned leases expire.
fn check_leases(records: &Records, complete: &Watched, end: &FinalState, violations: &mut Vec<String>) {
    let mut deleted_at: BTreeMap<&Bytes, u64> = BTreeMap::new();
    for (at, event) in complete.events.iter().filter(|(_, event)| event.version.is_none()) {
        deleted_at.insert(&event.key, *at);
    }

    for lease in records.leases.lock().iter().filter(|lease| !lease.revoked) {
        let earliest = lease.alive + lease.ttl * LEASE_DURATION_MIN / 1000;
        if let Some(at) = deleted_at.get(&lease.key).filter(|at| **at < earliest) {
            violations.push(format!("{lease:?} expired too early, at {at} us"));
        }
    }

    for key in records.outlived.lock().iter() {
        violations.push(format!("{key:?} existed after its lease was not found"));
    }
    if let Some(key) = end.keys.keys().find(|key| key.starts_with(LEASED.as_bytes())) {
        violations.push(format!("{key:?} still exists, although its lease was abandoned"));
    }
}

/// A watch delivers exactly the events of the revisions that it covers, once and in order.
fn check_events(watch: &Watched, history: &History, violations: &mut Vec<String>) {
    let mut expected: Vec<&WatchEvent> = Vec::new();
    // A watch that has delivered nothing covers a reversed range, for which `BTreeMap::range` would panic.
    for (from, to) in watch.covered.iter().filter(|(from, to)| from <= to) {
        let events = history.0.range(from..=to).flat_map(|(_, state)| &state.events);
        expected.extend(events.filter(|event| watch.range.contains(&event.key)));
    }

    // The complete watch has no previous versions, so they are not compared here.
    let events: Vec<&WatchEvent> = watch.events.iter().map(|(_, event)| event).collect();
    let is_same =
        |a: &WatchEvent, b: &WatchEvent| a.key == b.key && a.revision == b.revision && a.version == b.version;
    let matching =
        events.iter().zip(&expected).take_while(|(event, expected)| is_same(event, expected)).count();

    if matching < events.len().max(expected.len()) {
        violations.push(format!(
            "a watch of {:?} delivered {:?} instead of {:?} (covered {:?})",
            watch.range,
            events.get(matching),
            expected.get(matching),
            watch.covered
        ));
    }
}

/// Each event has the version that it has replaced, unless that may have been compacted.
fn check_previous_versions(
    watch: &Watched,
    history: &History,
    end: &FinalState,
    violations: &mut Vec<String>,
) {
    for (_, event) in &watch.events {
        let state_before = history.0.range(..event.revision).next_back();
        let before = state_before.and_then(|(_, state)| state.keys.get(&event.key));
        let may_be_compacted = event.prev.is_none() && event.revision <= end.compacted;

        if event.prev.as_ref() != before && !may_be_compacted {
            let violation = format!("{event:?} replaced {before:?}, which differs from its previous version");
            violations.push(violation);
        }
    }
}

/// Checks the operations on single keys with the library of the chaos tests.
fn check_calls(records: &Records, complete: &Watched, end: &FinalState, violations: &mut Vec<String>) {
    let number = |value: &Bytes| std::str::from_utf8(value).ok()?.parse().ok();
    let is_single_key = |key: &Bytes| key.starts_with(PREFIX.as_bytes());

    let events = complete.events.iter().filter(|(_, event)| is_single_key(&event.key));
    let events = events.map(|(_, event)| KeyEvent {
        revision: Revision::new(event.revision),
        key: event.key.clone(),
        value: event.version.as_ref().and_then(|version| number(&version.value)),
    });
    let watch = WatchHistory { events: events.collect(), begun: complete.begun as usize };

    let values = end.keys.iter().filter(|(key, _)| is_single_key(key));
    let values = values.map(|(key, version)| (key.clone(), number(&version.value))).collect();
    let final_state = KeyValues { revision: Revision::new(end.revision), values };

    let calls = records.history.take();
    violations.extend(check_linearizable(&calls));
    violations.extend(check_watch(&calls, &watch, &final_state));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observations::{Leased, Version, Written};
    use pintle_storage::KeyRange;

    fn version(value: &str, created: u64, modified: u64, version: u64) -> Version {
        Version { value: Bytes::from(value.to_owned()), created, modified, version, lease: 0 }
    }

    fn event(key: &str, revision: u64, version: Option<Version>) -> (u64, WatchEvent) {
        (revision * 1000, WatchEvent { key: Bytes::from(key.to_owned()), revision, version, prev: None })
    }

    /// Events of a key that is written twice and deleted.
    fn watched() -> Watched {
        let mut watched = Watched::new(KeyRange::prefix("/"), false);
        watched.begin(Revision::new(2));
        watched.events = vec![
            event("/together/a", 2, Some(version("1", 2, 2, 1))),
            event("/together/a", 3, Some(version("2", 2, 3, 2))),
            event("/together/a", 4, None),
        ];
        watched.reach(4);
        watched
    }

    fn verdict(records: &Records, watches: &[Watched]) -> Vec<String> {
        let end = FinalState { revision: 4, compacted: 0, keys: Keys::new() };
        check(records, watches, FIRST_REVISION, &end).violations
    }

    fn read(floor: u64, revision: u64, found: Option<Version>) -> Records {
        let records = Records::default();
        let range = KeyRange::prefix("/together/");
        let keys = found.map(|found| (Bytes::from_static(b"/together/a"), found)).into_iter().collect();
        records.reads.lock().push(Read { range, floor, header: revision, revision, keys, host: 0 });
        records
    }

    #[test]
    fn consistent_observations_have_no_violations() {
        assert_eq!(verdict(&Records::default(), &[watched(), watched()]), Vec::<String>::new());
        let records = read(3, 3, Some(version("2", 2, 3, 2)));
        assert_eq!(verdict(&records, &[watched()]), Vec::<String>::new());
    }

    #[test]
    fn missing_repeated_and_reordered_events_are_detected() {
        for corrupt in [
            |events: &mut Vec<(u64, WatchEvent)>| drop(events.remove(1)),
            |events: &mut Vec<(u64, WatchEvent)>| events.insert(1, events[1].clone()),
            |events: &mut Vec<(u64, WatchEvent)>| events.swap(0, 1),
            |events: &mut Vec<(u64, WatchEvent)>| drop(events.pop()),
        ] {
            let mut corrupted = watched();
            corrupt(&mut corrupted.events);

            assert_ne!(verdict(&Records::default(), &[corrupted.clone()]), Vec::<String>::new());
            assert_ne!(verdict(&Records::default(), &[watched(), corrupted]), Vec::<String>::new());
        }
    }

    #[test]
    fn stale_and_incorrect_reads_are_detected() {
        let stale = read(3, 2, Some(version("1", 2, 2, 1)));
        assert_eq!(verdict(&stale, &[watched()]).len(), 1);
        let wrong = read(0, 3, Some(version("1", 2, 2, 1)));
        assert_eq!(verdict(&wrong, &[watched()]).len(), 1);
        let gone = read(0, 3, None);
        assert_eq!(verdict(&gone, &[watched()]).len(), 1);
    }

    #[test]
    fn lost_writes_and_early_expirations_are_detected() {
        let records = Records::default();
        let key = Bytes::from_static(b"/together/a");
        let value = Bytes::from_static(b"other");
        records.written.lock().push(Written { revision: 3, keys: vec![key.clone()], value });
        assert_eq!(verdict(&records, &[watched()]).len(), 1);

        let records = Records::default();
        // The key is deleted at 4 ms.
        records.leases.lock().push(Leased { key, ttl: 6000, alive: 1000, revoked: false });
        assert_eq!(verdict(&records, &[watched()]).len(), 1);

        records.leases.lock()[0].revoked = true;
        assert_eq!(verdict(&records, &[watched()]), Vec::<String>::new());

        records.outlived.lock().push(Bytes::from_static(b"/together/a"));
        assert_eq!(verdict(&records, &[watched()]).len(), 1);
    }
}
