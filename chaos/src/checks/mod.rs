//! Checks of all guarantees.
//!
//! ```text
//! check_linearizable   operations are linearizable          resolve       outcomes of unknown writes, from a watch
//! check_watch          operations agree with watch events   check_reads   reads agree with events at their revision
//! check_leases         expiration of leases                 check_gaps    slow watches
//! ```

mod gaps;
mod reads;
mod resolve;

pub use gaps::{Step, check_gaps};
pub use reads::{KeyRead, check_reads};
pub use resolve::resolve;

use crate::history::{Call, CallOutcome};
use crate::keys::{PREFIX, name, value_of};
use crate::model::operations;
use crate::watch_history::{KeyEvent, WatchHistory};
use bytes::Bytes;
use pintle_storage::{Error, KeyRange, RangeRequest, Revision, Storage};
use porcupine_rs::{CheckResult, check_operations_timeout};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::Duration;
use tokio::time::Instant;

/// Timeout of the linearizability checker.
const CHECK_TIMEOUT: Duration = Duration::from_secs(300);

/// Final state of the storage.
#[derive(Debug)]
pub struct FinalState {
    /// Revision of the last write that is still visible.
    pub revision: Revision,
    /// Values by key; `None` for a value that is not part of the history.
    pub values: BTreeMap<Bytes, Option<u64>>,
}

/// Reads all keys, and retries until a member responds.
///
/// # Errors
/// Errors that can't be retried.
pub async fn read_final_state(storage: &impl Storage) -> Result<FinalState, Error> {
    let response = loop {
        match storage.range(RangeRequest::new(KeyRange::prefix(PREFIX))).await {
            Ok(response) => break response,
            Err(error) if error.may_retry() => tokio::time::sleep(Duration::from_millis(100)).await,
            Err(error) => return Err(error),
        }
    };

    let last_revision = response.kvs.iter().map(|kv| kv.mod_revision).max().unwrap_or(Revision::FIRST);
    let values = response.kvs.iter().map(|kv| (kv.key.clone(), value_of(kv))).collect();
    Ok(FinalState { revision: last_revision, values })
}

/// Checks that the operations are linearizable. If many outcomes are unknown, [`resolve`] them first.
pub fn check_linearizable(calls: &[Call]) -> Option<String> {
    match check_operations_timeout(&operations(calls), CHECK_TIMEOUT) {
        CheckResult::Ok => None,
        CheckResult::Illegal => Some("the history is not linearizable".to_owned()),
        CheckResult::Unknown => {
            Some("the history is too long to check whether it is linearizable".to_owned())
        }
    }
}

/// Checks that a watch delivers all acknowledged writes, and nothing else, exactly once and in order.
pub fn check_watch(calls: &[Call], watch: &WatchHistory, final_state: &FinalState) -> Vec<String> {
    let mut violations = Vec::new();
    check_event_order(&watch.events, &mut violations);
    check_real_time_order(calls, &mut violations);
    check_acknowledged_writes(calls, &watch.events, &mut violations);
    check_no_invented_events(calls, &watch.events, &mut violations);
    check_final_state(&watch.events, final_state, &mut violations);
    violations
}

/// The highest revision that any response has had so far, by the logical time of the responses.
struct HighWaterMarks(Vec<(i64, Revision)>);

impl HighWaterMarks {
    fn new(responses: impl Iterator<Item = (i64, Revision)>) -> HighWaterMarks {
        let mut marks: Vec<_> = responses.collect();
        marks.sort_unstable();

        let mut highest = Revision::ZERO;
        for (_, revision) in &mut marks {
            highest = highest.max(*revision);
            *revision = highest;
        }
        HighWaterMarks(marks)
    }

    fn of_writes(calls: &[Call]) -> HighWaterMarks {
        HighWaterMarks::new(calls.iter().filter_map(|call| Some((call.ended, call.outcome.revision()?))))
    }

    /// Zero before the first response.
    fn before(&self, time: i64) -> Revision {
        let earlier = self.0.partition_point(|(ended, _)| *ended < time);
        self.0[..earlier].last().map_or(Revision::ZERO, |(_, revision)| *revision)
    }
}

/// Revisions of events strictly increase.
fn check_event_order(events: &[KeyEvent], violations: &mut Vec<String>) {
    for pair in events.windows(2) {
        if pair[0].revision >= pair[1].revision {
            violations.push(format!("the watch delivered {:?} after {:?}", pair[1], pair[0]));
        }
    }
}

/// A write that starts after another one was acknowledged has a higher revision, even for different keys.
fn check_real_time_order(calls: &[Call], violations: &mut Vec<String>) {
    let acknowledged = HighWaterMarks::of_writes(calls);
    let mut writes: Vec<(i64, Revision)> =
        calls.iter().filter_map(|call| Some((call.begun, call.outcome.revision()?))).collect();
    writes.sort_unstable();

    for (begun, revision) in writes {
        let highest = acknowledged.before(begun);
        if revision <= highest {
            violations.push(format!(
                "{revision:?} was assigned to a write that started after {highest:?} was acknowledged"
            ));
        }
    }
}

/// Each acknowledged write has an event with its value.
fn check_acknowledged_writes(calls: &[Call], events: &[KeyEvent], violations: &mut Vec<String>) {
    let delivered: BTreeMap<Revision, &KeyEvent> =
        events.iter().map(|event| (event.revision, event)).collect();

    for call in calls {
        let CallOutcome::Written(revision) = call.outcome else { continue };
        let expected = KeyEvent { revision, key: name(call.key), value: call.request.value() };

        match delivered.get(&revision) {
            Some(event) if **event == expected => {}
            Some(event) => {
                violations.push(format!("{expected:?} was acknowledged, but the watch delivered {event:?}"))
            }
            None => violations.push(format!("{expected:?} was acknowledged, but never delivered")),
        }
    }
}

/// Each event belongs to a write that may have been applied.
fn check_no_invented_events(calls: &[Call], events: &[KeyEvent], violations: &mut Vec<String>) {
    let values: HashSet<(Bytes, u64)> = calls
        .iter()
        .filter(|call| matches!(call.outcome, CallOutcome::Written(_) | CallOutcome::Unknown))
        .filter_map(|call| Some((name(call.key), call.request.value()?)))
        .collect();

    for event in events {
        if let Some(value) = event.value
            && !values.contains(&(event.key.clone(), value))
        {
            let violation = format!("the watch delivered {event:?}, which was never written or was rejected");
            violations.push(violation);
        }
    }
}

/// The last event of each key agrees with the final state.
fn check_final_state(events: &[KeyEvent], final_state: &FinalState, violations: &mut Vec<String>) {
    let mut values = BTreeMap::new();
    for event in events {
        values.insert(event.key.clone(), event.value);
    }
    values.retain(|_, value| value.is_some());

    let stored = &final_state.values;
    if values != *stored {
        violations.push(format!("the watch ends with {values:?}, but the storage has {stored:?}"));
    }
}

/// Key with a lease that was kept alive for some time and then abandoned.
#[derive(Clone, Debug)]
pub struct LeasedKey {
    /// The key, which had no other lease.
    pub key: Bytes,
    /// Granted TTL.
    pub ttl: Duration,
    /// Time of the last successful grant or keepalive request; the lease must live for at least its TTL from then on.
    pub renewed: Instant,
    /// Time at which a keepalive returned "lease not found".
    pub not_found_at: Option<Instant>,
}

/// Checks of leases: attached keys exist for the granted TTL, and are deleted after the last keepalive.
///
/// Finds leases that expired too early or not at all. `deletions` are those that a watch received, with their times.
pub fn check_leases(leased_keys: &[LeasedKey], deletions: &[(Bytes, Instant)], violations: &mut Vec<String>) {
    let mut deletions_by_key: HashMap<&Bytes, Vec<Instant>> = HashMap::new();
    for (key, at) in deletions {
        deletions_by_key.entry(key).or_default().push(*at);
    }

    for LeasedKey { key, ttl, renewed, not_found_at } in leased_keys {
        let expiry = *renewed + *ttl;
        if let Some(not_found_at) = *not_found_at
            && not_found_at < expiry
        {
            let early = expiry - not_found_at;
            violations.push(format!("the lease of {key:?} was not found {early:?} before it could expire"));
        }

        match deletions_by_key.get(key).map_or(&[] as &[_], Vec::as_slice) {
            [] => violations.push(format!("the lease of {key:?} never expired")),
            [deleted_at] if *deleted_at < expiry => {
                let early = expiry - *deleted_at;
                violations.push(format!("{key:?} was deleted {early:?} before its lease could expire"));
            }
            [_] => {}
            several => violations.push(format!("{key:?} was deleted {} times", several.len())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::KeyRequest;

    fn written(client: u32, key: u32, value: u64, revision: u64, begun: i64) -> Call {
        let outcome = CallOutcome::Written(Revision::new(revision));
        Call { client, key, request: KeyRequest::Put(value), outcome, begun, ended: begun + 1 }
    }

    fn event(key: u32, value: Option<u64>, revision: u64) -> KeyEvent {
        KeyEvent { revision: Revision::new(revision), key: name(key), value }
    }

    fn find_violations(calls: &[Call], events: &[KeyEvent], stored: &[(u32, u64)]) -> Vec<String> {
        let values = stored.iter().map(|(key, value)| (name(*key), Some(*value))).collect();
        let final_state = FinalState { revision: Revision::new(9), values };
        check_watch(calls, &WatchHistory { events: events.to_vec(), begun: 1 }, &final_state)
    }

    #[test]
    fn complete_and_ordered_watch_has_no_violations() {
        let unknown = Call { outcome: CallOutcome::Unknown, ..written(1, 1, 2, 0, 0) };
        let calls = [written(0, 0, 1, 2, 0), unknown, written(0, 0, 3, 4, 4)];
        let events = [event(0, Some(1), 2), event(1, Some(2), 3), event(0, Some(3), 4)];

        assert_eq!(find_violations(&calls, &events, &[(0, 3), (1, 2)]), [] as [&str; 0]);
    }

    #[test]
    fn missing_repeated_reordered_and_invented_events_are_detected() {
        let calls = [written(0, 0, 1, 2, 0), written(0, 1, 2, 3, 2)];
        let first = event(0, Some(1), 2);
        let second = event(1, Some(2), 3);
        let assert_detected = |events: &[KeyEvent], stored: &[(u32, u64)], message: &str| {
            let violations = find_violations(&calls, events, stored);
            assert!(
                violations.iter().any(|violation| violation.contains(message)),
                "{message}: {violations:?}"
            );
        };
        let both = [(0, 1), (1, 2)];

        assert_detected(std::slice::from_ref(&second), &both, "never delivered");
        assert_detected(&[first.clone(), first.clone(), second.clone()], &both, "after");
        assert_detected(&[second.clone(), first.clone()], &both, "after");
        assert_detected(&[first.clone(), second.clone(), event(0, Some(7), 4)], &both, "never written");
        assert_detected(&[event(0, Some(2), 2), second.clone()], &both, "the watch delivered");
        assert_detected(&[first, second], &[(0, 1)], "the storage has");
    }

    #[test]
    fn lost_acknowledged_write_is_detected() {
        let calls = [written(0, 0, 1, 2, 0)];
        let violations = find_violations(&calls, &[event(0, Some(1), 2)], &[]);
        assert!(violations[0].contains("the storage has {}"), "{violations:?}");
    }

    #[test]
    fn revisions_that_contradict_real_time_are_detected_across_keys() {
        let calls = [written(0, 0, 1, 3, 0), written(1, 1, 2, 2, 5)];
        let events = [event(1, Some(2), 2), event(0, Some(1), 3)];

        assert_eq!(find_violations(&calls, &events, &[(0, 1), (1, 2)]).len(), 1);
        assert!(check_linearizable(&calls).is_none(), "each key alone is linearizable");
    }

    #[test]
    fn early_repeated_and_missing_expirations_are_detected() {
        let begun = Instant::now();
        let after = |seconds| begun + Duration::from_secs(seconds);
        let lease =
            LeasedKey { key: "k".into(), ttl: Duration::from_secs(5), renewed: begun, not_found_at: None };
        let not_found_after = |seconds| LeasedKey { not_found_at: Some(after(seconds)), ..lease.clone() };
        let count_violations = |lease: &LeasedKey, deleted_after: &[u64]| {
            let deletion = |seconds: &u64| (lease.key.clone(), after(*seconds));
            let deletions: Vec<_> = deleted_after.iter().map(deletion).collect();
            let mut violations = Vec::new();
            check_leases(std::slice::from_ref(lease), &deletions, &mut violations);
            violations.len()
        };

        assert_eq!(count_violations(&lease, &[5]), 0);
        assert_eq!(count_violations(&lease, &[4]), 1, "too early");
        assert_eq!(count_violations(&lease, &[]), 1, "never");
        assert_eq!(count_violations(&lease, &[6, 7]), 1, "twice");
        assert_eq!(count_violations(&not_found_after(3), &[6]), 1, "not found too early");
        assert_eq!(count_violations(&not_found_after(8), &[6]), 0);
    }
}
