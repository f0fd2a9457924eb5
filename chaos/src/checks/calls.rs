//! Checks of the operations on single keys: they are linearizable, and agree with the events of a complete watch.

use super::HighWaterMarks;
use super::resolve::resolve;
use crate::history::{Call, CallOutcome};
use crate::keys::{SINGLE, name, number};
use crate::model::operations;
use crate::observations::Watched;
use bytes::Bytes;
use pintle_storage::Revision;
use porcupine_rs::{CheckResult, check_operations_timeout};
use std::collections::{BTreeMap, HashSet};
use std::time::Duration;

/// Timeout of the linearizability checker.
const CHECK_TIMEOUT: Duration = Duration::from_secs(300);

/// Change of a single key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct KeyEvent {
    pub(super) revision: Revision,
    pub(super) key: Bytes,
    /// New value; `None` for a deletion.
    pub(super) value: Option<u64>,
}

pub(super) fn check(calls: &[Call], complete: &Watched, violations: &mut Vec<String>) {
    let events = complete.events.iter().filter(|(_, event)| event.key.starts_with(SINGLE.as_bytes()));
    let events: Vec<(KeyEvent, i64)> = events
        .map(|(delivery, event)| {
            let value = event.version.as_ref().map(|version| number(&version.value));
            (
                KeyEvent { revision: Revision::new(event.revision), key: event.key.clone(), value },
                delivery.logical,
            )
        })
        .collect();

    violations.extend(check_linearizable(&resolve(calls, &events)));
    check_event_order(&events, violations);
    check_real_time_order(calls, violations);
    check_acknowledged_writes(calls, &events, violations);
    check_no_invented_events(calls, &events, violations);
}

/// Checks that the operations are linearizable. If many outcomes are unknown, [`resolve`] them first.
pub(super) fn check_linearizable(calls: &[Call]) -> Option<String> {
    match check_operations_timeout(&operations(calls), CHECK_TIMEOUT) {
        CheckResult::Ok => None,
        CheckResult::Illegal => Some("the history is not linearizable".to_owned()),
        CheckResult::Unknown => {
            Some("the history is too long to check whether it is linearizable".to_owned())
        }
    }
}

/// Revisions of events strictly increase.
fn check_event_order(events: &[(KeyEvent, i64)], violations: &mut Vec<String>) {
    for ((earlier, _), (later, _)) in events.iter().zip(events.iter().skip(1)) {
        if earlier.revision >= later.revision {
            violations.push(format!("the watch delivered {later:?} after {earlier:?}"));
        }
    }
}

/// A write that starts after another one was acknowledged has a higher revision, even for different keys.
fn check_real_time_order(calls: &[Call], violations: &mut Vec<String>) {
    let writes = || calls.iter().filter_map(|call| Some((call, call.outcome.revision()?.get())));
    let acknowledged = HighWaterMarks::new(writes().map(|(call, revision)| (call.ended, revision)));

    for (call, revision) in writes() {
        let highest = acknowledged.before(call.begun);
        if revision <= highest {
            violations.push(format!(
                "revision {revision} was assigned to a write that started after {highest} was acknowledged"
            ));
        }
    }
}

/// Each acknowledged write has an event with its value.
fn check_acknowledged_writes(calls: &[Call], events: &[(KeyEvent, i64)], violations: &mut Vec<String>) {
    let delivered: BTreeMap<Revision, &KeyEvent> =
        events.iter().map(|(event, _)| (event.revision, event)).collect();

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

/// Each event belongs to a write that may have been applied, and no write is applied twice.
fn check_no_invented_events(calls: &[Call], events: &[(KeyEvent, i64)], violations: &mut Vec<String>) {
    let mut values: HashSet<(Bytes, u64)> = calls
        .iter()
        .filter(|call| matches!(call.outcome, CallOutcome::Written(_) | CallOutcome::Unknown))
        .filter_map(|call| Some((name(call.key), call.request.value()?)))
        .collect();

    for (event, _) in events {
        if let Some(value) = event.value
            && !values.remove(&(event.key.clone(), value))
        {
            violations.push(format!("the watch delivered {event:?}, which was never written, or only once"));
        }
    }
}
