//! Checks of all guarantees. The events of the complete watch define the history; all other observations must agree
//! with it.

use crate::clients::{LEASED, Records};
use crate::observations::{Keys, WatchEvent, Watched};
use bytes::Bytes;
use pintle_chaos::checks::{FinalState as KeyValues, violations};
use pintle_chaos::keys::PREFIX;
use pintle_chaos::watch_history::{KeyEvent, WatchHistory};
use pintle_storage::Revision;
use std::collections::BTreeMap;

/// Revision of a new cluster.
pub(crate) const FIRST_REVISION: u64 = 1;
/// Minimum duration of a lease in thousandths of its TTL, considering the speed of the leader's clock.
const LEASE_LEFT: u64 = 850;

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
    pub(crate) broken: Vec<String>,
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
pub(crate) fn check(records: &Records, watches: &[Watched], first: u64, rest: &FinalState) -> Checked {
    let Some((all, others)) = watches.split_first() else {
        return Checked { broken: vec!["there is no watch".to_owned()], ..Checked::default() };
    };
    let mut broken = Vec::new();
    let by_revision = revisions(all, first, rest, &mut broken);
    reads(records, &by_revision, rest, &mut broken);
    written(records, &by_revision, &mut broken);
    leases(records, all, rest, &mut broken);
    for watched in others {
        watch(watched, &by_revision, rest, &mut broken);
    }
    calls(records, all, rest, &mut broken);
    Checked { broken, history: History(by_revision) }
}

/// Events of a revision, and the state after it.
struct RevisionState {
    events: Vec<WatchEvent>,
    keys: Keys,
}

/// Replays the events of the complete watch: there are no gaps, and each event matches the previous state.
fn revisions(
    all: &Watched,
    first: u64,
    rest: &FinalState,
    broken: &mut Vec<String>,
) -> BTreeMap<u64, RevisionState> {
    let mut made: BTreeMap<u64, RevisionState> = BTreeMap::new();
    made.insert(first, RevisionState { events: Vec::new(), keys: Keys::new() });
    let mut keys = Keys::new();
    let mut last = first;
    for (_, event) in &all.events {
        let revision = event.revision;
        if revision != last && revision != last + 1 {
            broken.push(format!("the complete watch delivered revision {revision} after {last}"));
        }
        last = revision;
        let before = keys.get(&event.key);
        let fits = match (&event.version, before) {
            (Some(now), Some(before)) => {
                now.created == before.created && now.version == before.version + 1 && now.modified == revision
            }
            (Some(now), None) => now.created == revision && now.version == 1 && now.modified == revision,
            (None, before) => before.is_some(),
        };
        let is_twice =
            made.get(&revision).is_some_and(|made| made.events.iter().any(|other| other.key == event.key));
        if !fits || is_twice {
            broken.push(format!("{event:?} does not match the previous version {before:?}"));
        }
        match &event.version {
            Some(version) => drop(keys.insert(event.key.clone(), version.clone())),
            None => drop(keys.remove(&event.key)),
        }
        let made =
            made.entry(revision).or_insert_with(|| RevisionState { events: Vec::new(), keys: Keys::new() });
        made.events.push(event.clone());
        made.keys = keys.clone();
    }
    if last != rest.revision || all.covered.len() != 1 {
        let covered = &all.covered;
        broken.push(format!(
            "the complete watch ends at {last} ({covered:?}), but the storage is at {}",
            rest.revision
        ));
    }
    if keys != rest.keys {
        broken.push(format!("the complete watch ends with {keys:?}, but the storage has {:?}", rest.keys));
    }
    made
}

/// Reads return the state at their revision, which is not older than any write that was acknowledged before.
fn reads(
    records: &Records,
    made: &BTreeMap<u64, RevisionState>,
    rest: &FinalState,
    broken: &mut Vec<String>,
) {
    for read in records.reads.lock().iter() {
        if read.header < read.floor || read.revision > rest.revision {
            let header = read.header;
            let floor = read.floor;
            let host = read.host;
            broken.push(format!(
                "a read of node {host} returned revision {header}, but {floor} was acknowledged before"
            ));
        }
        let Some(made) = made.get(&read.revision) else { continue };
        let there: Keys = made
            .keys
            .iter()
            .filter(|(key, _)| read.range.contains(key))
            .map(|(key, version)| (key.clone(), version.clone()))
            .collect();
        if there != read.keys {
            broken.push(format!("{read:?}, but the state was {there:?}"));
        }
    }
}

/// All writes of a transaction have the same revision.
fn written(records: &Records, made: &BTreeMap<u64, RevisionState>, broken: &mut Vec<String>) {
    for written in records.written.lock().iter() {
        let events = made.get(&written.revision).map_or(&[][..], |made| &made.events[..]);
        let is_of = |event: &WatchEvent| {
            written.keys.contains(&event.key)
                && event.version.as_ref().is_some_and(|version| version.value == written.value)
        };
        if events.len() != written.keys.len() || !events.iter().all(is_of) {
            broken.push(format!("{written:?} was acknowledged, but the watch delivered {events:?}"));
        }
    }
}

/// No lease expires before its TTL, and all abandoned leases expire.
fn leases(records: &Records, all: &Watched, rest: &FinalState, broken: &mut Vec<String>) {
    let mut ended: BTreeMap<&Bytes, u64> = BTreeMap::new();
    for (at, event) in &all.events {
        if event.version.is_none() {
            ended.insert(&event.key, *at);
        }
    }
    for lease in records.leases.lock().iter().filter(|lease| !lease.revoked) {
        let least = lease.alive + lease.ttl * LEASE_LEFT / 1000;
        if let Some(at) = ended.get(&lease.key).filter(|at| **at < least) {
            broken.push(format!("{lease:?} expired too early, at {at} us"));
        }
    }
    for key in records.outlived.lock().iter() {
        broken.push(format!("{key:?} existed after its lease was not found"));
    }
    if let Some(key) = rest.keys.keys().find(|key| key.starts_with(LEASED.as_bytes())) {
        broken.push(format!("{key:?} still exists, although its lease was abandoned"));
    }
}

/// A watch delivers exactly the events of the revisions that it covers, once and in order.
fn watch(
    watched: &Watched,
    made: &BTreeMap<u64, RevisionState>,
    rest: &FinalState,
    broken: &mut Vec<String>,
) {
    let mut expected = Vec::new();
    for (from, to) in &watched.covered {
        if from > to {
            continue;
        }
        let events = made.range(from..=to).flat_map(|(_, made)| &made.events);
        expected.extend(events.filter(|event| watched.range.contains(&event.key)));
    }
    let alike = |(event, expected): (&WatchEvent, &&WatchEvent)| {
        (&event.key, event.revision, &event.version) == (&expected.key, expected.revision, &expected.version)
    };
    let events: Vec<&WatchEvent> = watched.events.iter().map(|(_, event)| event).collect();
    let first = events.iter().copied().zip(&expected).position(|pair| !alike(pair));
    let first = first.or((events.len() != expected.len()).then(|| events.len().min(expected.len())));
    if let Some(first) = first {
        broken.push(format!(
            "a watch of {:?} delivered {:?} instead of {:?} (covered {:?})",
            watched.range,
            events.get(first),
            expected.get(first),
            watched.covered
        ));
    }
    for event in events.into_iter().filter(|_| watched.prev) {
        let before = made.range(..event.revision).next_back().and_then(|(_, made)| made.keys.get(&event.key));
        let may_be_gone = event.prev.is_none() && event.revision <= rest.compacted;
        if event.prev.as_ref() != before && !may_be_gone {
            broken.push(format!("{event:?} replaced {before:?}, which differs from its previous version"));
        }
    }
}

/// Checks the operations on single keys with the library of the chaos tests.
fn calls(records: &Records, all: &Watched, rest: &FinalState, broken: &mut Vec<String>) {
    let number = |value: &Bytes| std::str::from_utf8(value).ok()?.parse().ok();
    let is_of = |key: &Bytes| key.starts_with(PREFIX.as_bytes());
    let events = all.events.iter().filter(|(_, event)| is_of(&event.key)).map(|(_, event)| KeyEvent {
        revision: Revision::new(event.revision),
        key: event.key.clone(),
        value: event.version.as_ref().and_then(|version| number(&version.value)),
    });
    let begun = usize::try_from(all.begun).unwrap_or(usize::MAX);
    let history = WatchHistory { events: events.collect(), begun };
    let values = rest.keys.iter().filter(|(key, _)| is_of(key));
    let values = values.map(|(key, version)| (key.clone(), number(&version.value))).collect();
    let end = KeyValues { revision: Revision::new(rest.revision), values };
    broken.extend(violations(&records.history.take(), &history, &end));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observations::{Leased, Read, Version, Written};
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
        check(records, watches, FIRST_REVISION, &FinalState { revision: 4, compacted: 0, keys: Keys::new() })
            .broken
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
        for spoil in [
            |events: &mut Vec<(u64, WatchEvent)>| drop(events.remove(1)),
            |events: &mut Vec<(u64, WatchEvent)>| events.insert(1, events[1].clone()),
            |events: &mut Vec<(u64, WatchEvent)>| events.swap(0, 1),
            |events: &mut Vec<(u64, WatchEvent)>| drop(events.pop()),
        ] {
            let mut spoiled = watched();
            spoil(&mut spoiled.events);
            assert_ne!(verdict(&Records::default(), &[spoiled.clone()]), Vec::<String>::new());
            assert_ne!(verdict(&Records::default(), &[watched(), spoiled]), Vec::<String>::new());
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
