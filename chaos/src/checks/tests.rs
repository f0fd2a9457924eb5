//! Each check finds a planted error in a short history, and none without it.

use super::*;
use crate::history::{CallOutcome, KeyRequest};
use crate::keys::{SINGLE, name};
use crate::observations::{Delivery, Leased, ProcessId, Read, Version};
use bytes::Bytes;
use pintle_storage::Revision;

const LEASED_KEY: &str = "/leased/a";
const PROCESS: ProcessId = ProcessId { member: 1, incarnation: 4 };

type Events = Vec<(Delivery, WatchEvent)>;

fn version(value: u64, created: u64, modified: u64, version: u64) -> Version {
    Version { value: value.to_string().into(), created, modified, version, lease: 0 }
}

/// An event that arrives after as many milliseconds as its revision says.
fn event(key: impl Into<Bytes>, revision: u64, version: Option<Version>) -> (Delivery, WatchEvent) {
    let delivery = Delivery { time: revision * 1000, logical: 100 };
    (delivery, WatchEvent { key: key.into(), revision, version, prev: None })
}

/// Key 0 is written twice and deleted. Then a leased key comes and goes, and key 1 is written.
fn events() -> Events {
    vec![
        event(name(0), 2, Some(version(1, 2, 2, 1))),
        event(name(0), 3, Some(version(2, 2, 3, 2))),
        event(name(0), 4, None),
        event(LEASED_KEY, 5, Some(version(0, 5, 5, 1))),
        event(LEASED_KEY, 6, None),
        event(name(1), 7, Some(version(3, 7, 7, 1))),
    ]
}

fn final_state() -> FinalState {
    FinalState { revision: 7, compacted: 0, keys: Keys::from([(name(1), version(3, 7, 7, 1))]) }
}

/// Records with the calls behind [`events`], and a complete watch. The calls begin at the logical times 0, 2, 4 and 6.
fn records(events: Events) -> Records {
    let records = Records::default();
    call(&records, 0, KeyRequest::Put(1), 2);
    call(&records, 0, KeyRequest::Put(2), 3);
    call(&records, 0, KeyRequest::Delete, 4);
    call(&records, 1, KeyRequest::Put(3), 7);
    records.watches.lock().push(watch(events).complete());
    records
}

fn call(records: &Records, key: u32, request: KeyRequest, revision: u64) {
    let outcome = CallOutcome::Written(Revision::new(revision));
    records.history.add(0, key, request, outcome, records.history.now());
}

fn watch(events: Events) -> Watched {
    Watched { events, covered: vec![(2, 7)], ..Watched::new(ALL, FIRST_REVISION) }
}

/// The violations after an addition to correct records.
fn violations(add: impl FnOnce(&Records)) -> Vec<String> {
    let records = records(events());
    add(&records);
    check(&records, FIRST_REVISION, &final_state()).violations
}

#[track_caller]
fn assert_found(violations: &[String], text: &str) {
    assert!(violations.iter().any(|violation| violation.contains(text)), "{text}: {violations:#?}");
}

/// A serializable read of key 0.
fn read(revision: u64, found: Option<Version>, begun: i64) -> Read {
    Read {
        range: KeyRange::key(name(0)),
        floor: None,
        header: revision,
        revision,
        keys: found.map(|found| (name(0), found)).into_iter().collect(),
        process: Some(PROCESS),
        begun,
        ended: begun + 1,
    }
}

fn count_for_reads(reads: &[Read]) -> usize {
    violations(|records| records.reads.lock().extend_from_slice(reads)).len()
}

#[test]
fn consistent_observations_have_no_violations() {
    assert_eq!(violations(|records| records.watches.lock().push(watch(events()).complete())), [""; 0]);

    let unknown = Records::default();
    for (key, request) in
        [(0, KeyRequest::Put(1)), (0, KeyRequest::Put(2)), (0, KeyRequest::Delete), (1, KeyRequest::Put(3))]
    {
        unknown.history.add(0, key, request, CallOutcome::Unknown, unknown.history.now());
    }
    unknown.watches.lock().push(watch(events()).complete());
    let checked = check(&unknown, FIRST_REVISION, &final_state());

    assert_eq!(checked.violations, [""; 0]);
    assert_eq!(checked.history.keys_at(3), Some(Keys::from([(name(0), version(2, 2, 3, 2))])));
    assert_eq!(checked.history.keys_at(8), None);
}

#[test]
fn missing_repeated_reordered_and_invented_events_are_detected() {
    type Corruption = fn(&mut Events);
    let corruptions: [(Corruption, &str); 6] = [
        (|events| drop(events.remove(1)), "never delivered"),
        (|events| events.insert(1, events[1].clone()), "after"),
        (|events| events.swap(0, 1), "after"),
        (|events| drop(events.pop()), "the storage has"),
        (|events| events[1].1.version = Some(version(9, 2, 3, 2)), "never written"),
        (|events| events[1].1.version = Some(version(2, 2, 3, 3)), "previous version"),
    ];

    for (corrupt, text) in corruptions {
        let mut corrupted = events();
        corrupt(&mut corrupted);

        assert_found(&check(&records(corrupted.clone()), FIRST_REVISION, &final_state()).violations, text);
        assert_found(&violations(|records| records.watches.lock().push(watch(corrupted))), "instead of");
    }
}

#[test]
fn lost_acknowledged_writes_are_detected() {
    let empty = FinalState { keys: Keys::new(), ..final_state() };
    assert_found(&check(&records(events()), FIRST_REVISION, &empty).violations, "the storage has {}");

    let count = |value: &'static str| {
        let written = Written { revision: 3, keys: vec![name(0)], value: value.into() };
        violations(|records| records.written.lock().push(written)).len()
    };
    assert_eq!((count("2"), count("other")), (0, 1));
}

#[test]
fn revisions_that_contradict_real_time_are_detected_across_keys() {
    let records = Records::default();
    call(&records, 1, KeyRequest::Put(3), 7);
    call(&records, 0, KeyRequest::Put(1), 2);
    let mut complete = watch(events());
    complete.events.drain(1..5);

    let mut violations = Vec::new();
    calls::check(&records.history.calls(), &complete, &mut violations);

    // Each key alone is linearizable.
    assert_eq!(violations, ["revision 2 was assigned to a write that started after 7 was acknowledged"]);
}

#[test]
fn gaps_are_detected_except_after_compaction() {
    let count = |covered: &[(u64, u64)], revisions: &[u64], is_complete| {
        let mut events = events();
        events.retain(|(_, event)| revisions.contains(&event.revision));
        let range = KeyRange::prefix(SINGLE);
        let slow = Watched { range, covered: covered.to_vec(), is_complete, ..watch(events) };
        violations(|records| records.watches.lock().push(slow)).len()
    };

    assert_eq!(count(&[(2, 4)], &[2, 3, 4], false), 0);
    assert_eq!(count(&[(2, 4)], &[2, 3, 4], true), 1, "it ends early");
    assert_eq!(count(&[(2, 4)], &[2, 4], false), 1, "3 is missing");
    assert_eq!(count(&[(2, 5)], &[2, 3, 4, 5], false), 1, "5 is not in its range");
    assert_eq!(count(&[(2, 2), (4, 7)], &[2, 4, 7], false), 0);
    assert_eq!(count(&[(2, 2), (4, 7)], &[2, 4, 7], true), 1, "nothing may overtake it");
    assert_eq!(count(&[(2, 4), (6, 7)], &[2, 3, 4, 7], false), 0, "no event was lost");
    assert_eq!(count(&[(2, 2), (3, 3)], &[2, 3], false), 1, "its revision was not compacted");
    assert_eq!(count(&[(2, 2), (4, 7)], &[2, 7], false), 1, "4 is missing");
    assert_eq!(count(&[(2, 3), (7, 7)], &[2, 7], false), 1, "progress was reported without the event at 3");
}

#[test]
fn wrong_previous_versions_are_detected() {
    let count = |prev| {
        let mut events = events();
        events.truncate(2);
        events[1].1.prev = prev;
        let watch = Watched { covered: vec![(2, 3)], ..watch(events) }.with_prev();
        violations(|records| records.watches.lock().push(watch)).len()
    };

    assert_eq!([Some(version(1, 2, 2, 1)), Some(version(9, 2, 2, 1)), None].map(count), [0, 1, 1]);
}

#[test]
fn reads_agree_with_events_at_their_revision() {
    let count = |revision, found| count_for_reads(&[read(revision, found, 10)]);

    assert_eq!(count(2, Some(version(1, 2, 2, 1))), 0);
    assert_eq!(count(2, Some(version(1, 2, 3, 1))), 1, "wrong modification revision");
    assert_eq!(count(3, Some(version(1, 2, 2, 1))), 1, "already replaced");
    assert_eq!(count(4, Some(version(2, 2, 3, 2))), 1, "already deleted");
    assert_eq!(count(5, None), 0);
    assert_eq!(count(1, None), 0);
    assert_eq!(count(3, None), 1, "missing value");
    assert_eq!(count(8, None), 1, "no such revision");
}

#[test]
fn stale_linearizable_reads_and_premature_values_are_detected() {
    let old = read(4, None, 30);
    assert_eq!(count_for_reads(std::slice::from_ref(&old)), 0, "allowed for serializable reads");
    assert_eq!(count_for_reads(&[Read { floor: Some(7), ..old.clone() }]), 1);
    assert_eq!(count_for_reads(&[Read { floor: Some(4), ..old }]), 0, "concurrent with the write");

    assert_eq!(count_for_reads(&[read(3, Some(version(2, 2, 3, 2)), 0)]), 1, "the write started at 2");
    assert_eq!(count_for_reads(&[read(3, Some(version(2, 2, 3, 2)), 1)]), 0);
}

#[test]
fn revision_of_a_process_never_decreases() {
    let old = read(5, None, 40);
    let count = |old| count_for_reads(&[read(6, None, 30), old]);
    let from = |process| Read { process, ..old.clone() };

    assert_eq!(count(old.clone()), 1);
    assert_eq!(count(from(Some(ProcessId { incarnation: 5, ..PROCESS }))), 0, "the process was restarted");
    assert_eq!(count(from(None)), 0, "the process may have been restarted");
    assert_eq!(count(from(Some(ProcessId { member: 0, ..PROCESS }))), 0, "another member");
    assert_eq!(count(Read { begun: 31, ..old.clone() }), 0, "the reads overlap");
}

#[test]
fn early_repeated_and_missing_expirations_are_detected() {
    let lease = Leased {
        key: LEASED_KEY.into(),
        is_attached: true,
        lifetime: 5000,
        renewed: 1000,
        not_found: None,
        is_outlived: false,
        is_revoked: false,
    };
    let count = |lease: Leased, deleted_after: &[u64]| {
        let deletions = deleted_after.iter().map(|millis| event(LEASED_KEY, *millis, None));
        let mut violations = Vec::new();
        leases::check(&[lease], &watch(deletions.collect()), &final_state(), &mut violations);
        violations.len()
    };

    assert_eq!(count(lease.clone(), &[6]), 0);
    assert_eq!(count(lease.clone(), &[5]), 1, "too early");
    assert_eq!(count(Leased { is_revoked: true, ..lease.clone() }, &[5]), 0);
    assert_eq!(count(lease.clone(), &[]), 1, "never");
    assert_eq!(count(Leased { is_attached: false, ..lease.clone() }, &[]), 0);
    assert_eq!(count(lease.clone(), &[6, 7]), 1, "twice");
    assert_eq!(count(Leased { not_found: Some(3000), ..lease.clone() }, &[7]), 1, "not found too early");
    assert_eq!(count(Leased { not_found: Some(8000), ..lease.clone() }, &[7]), 0);

    let outlived = Leased { is_outlived: true, ..lease };
    assert_found(&violations(|records| records.leases.lock().push(outlived)), "existed after");

    let mut end = final_state();
    end.keys.insert(LEASED_KEY.into(), version(0, 5, 5, 1));
    assert_found(&check(&records(events()), FIRST_REVISION, &end).violations, "leases were abandoned");
}
