//! Checks of all guarantees.
//!
//! ```text
//! linearizable   operations are linearizable            resolve    outcomes of unknown writes, from a watch
//! promises       operations agree with watch events     readings   reads agree with events at their revision
//! leases         expiration of leases                   gaps       slow watches
//! ```

mod gaps;
mod leases;
mod reads;
mod resolve;

pub use gaps::{Step, gaps};
pub use leases::{LeasedKey, leases};
pub use reads::{KeyRead, readings};
pub use resolve::resolve;

use crate::history::{Call, CallOutcome, KeyRequest};
use crate::keys::{PREFIX, name, value_of};
use crate::model::operations;
use crate::watch_history::{KeyEvent, WatchHistory};
use bytes::Bytes;
use pintle_storage::{Error, KeyRange, RangeRequest, Revision, Storage};
use porcupine_rs::{CheckResult, check_operations_timeout};
use std::collections::{BTreeMap, HashSet};
use std::time::Duration;

/// Timeout of the linearizability checker.
const THINK_MAX: Duration = Duration::from_secs(300);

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
    let found = loop {
        match storage.range(RangeRequest::new(KeyRange::prefix(PREFIX))).await {
            Ok(found) => break found,
            Err(error) if error.may_retry() => tokio::time::sleep(Duration::from_millis(100)).await,
            Err(error) => return Err(error),
        }
    };
    let last = found.kvs.iter().map(|kv| kv.mod_revision).max().unwrap_or(Revision::FIRST);
    let values = found.kvs.iter().map(|kv| (kv.key.clone(), value_of(kv))).collect();
    Ok(FinalState { revision: last, values })
}

/// All violations that [`linearizable`] and [`promises`] find.
pub fn violations(calls: &[Call], watched: &WatchHistory, end: &FinalState) -> Vec<String> {
    let mut broken = Vec::new();
    broken.extend(linearizable(calls));
    broken.extend(promises(calls, watched, end));
    broken
}

/// Checks that the operations are linearizable. If many outcomes are unknown, [`resolve`] them first.
pub fn linearizable(calls: &[Call]) -> Option<String> {
    match check_operations_timeout(&operations(calls), THINK_MAX) {
        CheckResult::Ok => None,
        CheckResult::Illegal => Some("the history is not linearizable".to_owned()),
        CheckResult::Unknown => {
            Some("the history is too long to check whether it is linearizable".to_owned())
        }
    }
}

/// Checks that a watch delivers all acknowledged writes, and nothing else, exactly once and in order.
pub fn promises(calls: &[Call], watched: &WatchHistory, end: &FinalState) -> Vec<String> {
    let mut broken = Vec::new();
    order(&watched.events, &mut broken);
    one_after_the_other(calls, &mut broken);
    acknowledged(calls, &watched.events, &mut broken);
    invented(calls, &watched.events, &mut broken);
    last(&watched.events, end, &mut broken);
    broken
}

/// Revisions of events strictly increase.
fn order(events: &[KeyEvent], broken: &mut Vec<String>) {
    for pair in events.windows(2) {
        if pair[0].revision >= pair[1].revision {
            broken.push(format!("the watch delivered {:?} after {:?}", pair[1], pair[0]));
        }
    }
}

/// A write that starts after another one was acknowledged has a higher revision, even for different keys.
fn one_after_the_other(calls: &[Call], broken: &mut Vec<String>) {
    let written = |call: &Call| match call.outcome {
        CallOutcome::Written(revision) => Some((call.begun, call.ended, revision)),
        _ => None,
    };
    let mut by_end: Vec<_> = calls.iter().filter_map(written).collect();
    let mut by_begin = by_end.clone();
    by_end.sort_unstable_by_key(|(_, ended, _)| *ended);
    by_begin.sort_unstable_by_key(|(begun, ..)| *begun);
    let mut before = by_end.into_iter().peekable();
    let mut highest = Revision::ZERO;
    for (begun, _, revision) in by_begin {
        while let Some((.., known)) = before.next_if(|(_, ended, _)| *ended < begun) {
            highest = highest.max(known);
        }
        if revision <= highest {
            broken.push(format!(
                "{revision:?} was assigned to a write that started after {highest:?} was acknowledged"
            ));
        }
    }
}

/// Each acknowledged write has an event with its value.
fn acknowledged(calls: &[Call], events: &[KeyEvent], broken: &mut Vec<String>) {
    let delivered: BTreeMap<Revision, &KeyEvent> =
        events.iter().map(|event| (event.revision, event)).collect();
    for call in calls {
        let CallOutcome::Written(revision) = call.outcome else { continue };
        let value = match call.request {
            KeyRequest::Put(value) | KeyRequest::Swap { to: value, .. } => Some(value),
            KeyRequest::Delete | KeyRequest::Get => None,
        };
        let expected = KeyEvent { revision, key: name(call.key), value };
        match delivered.get(&revision) {
            Some(found) if **found == expected => {}
            Some(found) => {
                broken.push(format!("{expected:?} was acknowledged, but the watch delivered {found:?}"))
            }
            None => broken.push(format!("{expected:?} was acknowledged, but never delivered")),
        }
    }
}

/// Each event belongs to a write that may have been applied.
fn invented(calls: &[Call], events: &[KeyEvent], broken: &mut Vec<String>) {
    let written =
        calls.iter().filter(|call| matches!(call.outcome, CallOutcome::Written(_) | CallOutcome::Unknown));
    let values: HashSet<(Bytes, u64)> = written
        .filter_map(|call| match call.request {
            KeyRequest::Put(value) | KeyRequest::Swap { to: value, .. } => Some((name(call.key), value)),
            KeyRequest::Delete | KeyRequest::Get => None,
        })
        .collect();
    for event in events {
        if let Some(value) = event.value
            && !values.contains(&(event.key.clone(), value))
        {
            broken.push(format!("the watch delivered {event:?}, which was never written or was rejected"));
        }
    }
}

/// The last event of each key agrees with the final state.
fn last(events: &[KeyEvent], end: &FinalState, broken: &mut Vec<String>) {
    let mut values: BTreeMap<Bytes, Option<u64>> = BTreeMap::new();
    for event in events {
        match event.value {
            Some(value) => drop(values.insert(event.key.clone(), Some(value))),
            None => drop(values.remove(&event.key)),
        }
    }
    if values != end.values {
        broken.push(format!("the watch ends with {values:?}, but the storage has {:?}", end.values));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(client: u32, key: u32, value: u64, revision: u64, begun: i64) -> Call {
        let outcome = CallOutcome::Written(Revision::new(revision));
        Call { client, key, request: KeyRequest::Put(value), outcome, begun, ended: begun + 1 }
    }

    fn event(key: u32, value: Option<u64>, revision: u64) -> KeyEvent {
        KeyEvent { revision: Revision::new(revision), key: name(key), value }
    }

    fn broken(calls: &[Call], events: &[KeyEvent], left: &[(u32, u64)]) -> Vec<String> {
        let values = left.iter().map(|(key, value)| (name(*key), Some(*value))).collect();
        let end = FinalState { revision: Revision::new(9), values };
        promises(calls, &WatchHistory { events: events.to_vec(), begun: 1 }, &end)
    }

    #[test]
    fn complete_and_ordered_watch_has_no_violations() {
        let unknown = Call { outcome: CallOutcome::Unknown, ..written(1, 1, 2, 0, 0) };
        let calls = [written(0, 0, 1, 2, 0), unknown, written(0, 0, 3, 4, 4)];
        let events = [event(0, Some(1), 2), event(1, Some(2), 3), event(0, Some(3), 4)];
        assert_eq!(broken(&calls, &events, &[(0, 3), (1, 2)]), [] as [&str; 0]);
    }

    #[test]
    fn missing_repeated_reordered_and_invented_events_are_detected() {
        let calls = [written(0, 0, 1, 2, 0), written(0, 1, 2, 3, 2)];
        let one = event(0, Some(1), 2);
        let two = event(1, Some(2), 3);
        let is_found = |events: &[KeyEvent], left: &[(u32, u64)], message: &str| {
            let broken = broken(&calls, events, left);
            assert!(broken.iter().any(|broken| broken.contains(message)), "{message}: {broken:?}");
        };
        let both = [(0, 1), (1, 2)];
        is_found(std::slice::from_ref(&two), &both, "never delivered");
        is_found(&[one.clone(), one.clone(), two.clone()], &both, "after");
        is_found(&[two.clone(), one.clone()], &both, "after");
        is_found(&[one.clone(), two.clone(), event(0, Some(7), 4)], &both, "never written");
        is_found(&[event(0, Some(2), 2), two.clone()], &both, "the watch delivered");
        is_found(&[one, two], &[(0, 1)], "the storage has");
    }

    #[test]
    fn lost_acknowledged_write_is_detected() {
        let calls = [written(0, 0, 1, 2, 0)];
        let broken = broken(&calls, &[event(0, Some(1), 2)], &[]);
        assert!(broken[0].contains("the storage has {}"), "{broken:?}");
    }

    #[test]
    fn revisions_that_contradict_real_time_are_detected_across_keys() {
        let calls = [written(0, 0, 1, 3, 0), written(1, 1, 2, 2, 5)];
        let events = [event(1, Some(2), 2), event(0, Some(1), 3)];
        assert_eq!(broken(&calls, &events, &[(0, 1), (1, 2)]).len(), 1);
        assert!(linearizable(&calls).is_none(), "each key alone is linearizable");
    }
}
