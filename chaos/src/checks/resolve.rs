//! Resolution of writes with unknown outcome, from the events of a complete watch: a delivered write was applied before
//! its event, and all others were never applied. Without this step the checker would have to consider hundreds of
//! writes that may be applied at any later time.

use super::calls::KeyEvent;
use crate::history::{Call, CallOutcome, KeyRequest};
use crate::keys::name;
use bytes::Bytes;
use pintle_storage::Revision;
use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};

/// Returns the operations with the outcomes that the watch reveals, without those that were never applied. `events`
/// contains all events of a complete watch, with the logical time of their delivery.
///
/// The completeness of the watch is checked separately. Missing events can only cause additional violations.
pub(super) fn resolve(calls: &[Call], events: &[(KeyEvent, i64)]) -> Vec<Call> {
    let puts: HashMap<(&Bytes, u64), (Revision, i64)> = events
        .iter()
        .filter_map(|(event, at)| Some(((&event.key, event.value?), (event.revision, *at))))
        .collect();

    let mut resolved: Vec<Call> = calls.iter().filter_map(|call| resolve_put(call, &puts)).collect();
    resolved.extend(resolve_deletes(calls, events));
    resolved
}

/// `None` for a put that was never applied, and for a delete with an unknown outcome.
fn resolve_put(call: &Call, puts: &HashMap<(&Bytes, u64), (Revision, i64)>) -> Option<Call> {
    if call.outcome != CallOutcome::Unknown {
        return Some(*call);
    }

    let (revision, at) = *puts.get(&(&name(call.key), call.request.value()?))?;
    Some(Call { outcome: CallOutcome::Written(revision), ended: at, ..*call })
}

/// Assigns deletions. An event does not identify the request, so each deletion without an acknowledgement is attributed
/// to the earliest remaining request with an unknown outcome.
fn resolve_deletes(calls: &[Call], events: &[(KeyEvent, i64)]) -> Vec<Call> {
    let is_deletion = |call: &&Call| call.request == KeyRequest::Delete;
    let acknowledged: BTreeSet<Revision> =
        calls.iter().filter(is_deletion).filter_map(|call| call.outcome.revision()).collect();

    let mut unknown: Vec<&Call> =
        calls.iter().filter(is_deletion).filter(|call| call.outcome == CallOutcome::Unknown).collect();
    unknown.sort_by_key(|call| call.begun);
    let mut requests_by_key: BTreeMap<Bytes, VecDeque<&Call>> = BTreeMap::new();
    for call in unknown {
        requests_by_key.entry(name(call.key)).or_default().push_back(call);
    }

    let is_unacknowledged =
        |(event, _): &&(KeyEvent, i64)| event.value.is_none() && !acknowledged.contains(&event.revision);
    events
        .iter()
        .filter(is_unacknowledged)
        .filter_map(|(event, at)| {
            let requests = requests_by_key.get_mut(&event.key)?;
            let call = *requests.pop_front().filter(|call| call.begun < *at)?;
            Some(Call { outcome: CallOutcome::Written(event.revision), ended: *at, ..call })
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checks::calls::check_linearizable;

    fn is_linearizable(calls: &[Call]) -> bool {
        check_linearizable(calls).is_none()
    }

    fn call(request: KeyRequest, outcome: CallOutcome, begun: i64, ended: i64) -> Call {
        Call { client: 0, key: 0, request, outcome, begun, ended }
    }

    fn event(revision: u64, value: Option<u64>, at: i64) -> (KeyEvent, i64) {
        (KeyEvent { revision: Revision::new(revision), key: name(0), value }, at)
    }

    #[test]
    fn delivered_writes_are_applied_and_others_are_removed() {
        let unknown = [
            call(KeyRequest::Put(1), CallOutcome::Unknown, 0, i64::MAX),
            call(KeyRequest::Put(2), CallOutcome::Unknown, 1, i64::MAX),
            call(KeyRequest::Delete, CallOutcome::Unknown, 2, i64::MAX),
        ];
        let events = [event(2, Some(1), 5), event(3, None, 9)];
        let written = |revision| CallOutcome::Written(Revision::new(revision));

        let resolved = resolve(&unknown, &events);
        assert_eq!(resolved.len(), 2);
        assert_eq!((resolved[0].outcome, resolved[0].ended), (written(2), 5));
        assert_eq!((resolved[1].request, resolved[1].outcome), (KeyRequest::Delete, written(3)));
        assert_eq!((resolved[1].begun, resolved[1].ended), (2, 9));
    }

    #[test]
    fn read_that_misses_a_delivered_write_is_detected() {
        let unknown = call(KeyRequest::Put(1), CallOutcome::Unknown, 0, i64::MAX);
        let read = |begun| call(KeyRequest::Get, CallOutcome::Found(None), begun, begun + 1);
        let events = [event(2, Some(1), 5)];

        assert!(is_linearizable(&resolve(&[unknown, read(3)], &events)));
        assert!(!is_linearizable(&resolve(&[unknown, read(6)], &events)));
        assert!(is_linearizable(&[unknown, read(6)]), "undetected without the watch");
    }

    #[test]
    fn unknown_delete_explains_only_one_deletion() {
        let put = |value, revision, begun| {
            call(KeyRequest::Put(value), CallOutcome::Written(Revision::new(revision)), begun, begun + 1)
        };
        let is_gone = |begun| call(KeyRequest::Get, CallOutcome::Found(None), begun, begun + 1);
        let delete = call(KeyRequest::Delete, CallOutcome::Unknown, 0, i64::MAX);
        let mut calls = vec![delete, put(1, 2, 1), is_gone(4), put(2, 4, 6), is_gone(9)];
        let events = [event(2, Some(1), 2), event(3, None, 3), event(4, Some(2), 7), event(5, None, 8)];
        assert!(!is_linearizable(&resolve(&calls, &events)));

        calls.push(delete);
        assert!(is_linearizable(&resolve(&calls, &events)));
    }

    #[test]
    fn hundreds_of_unknown_outcomes_can_be_checked() {
        let mut calls: Vec<Call> = (1..500)
            .map(|value| call(KeyRequest::Put(value), CallOutcome::Unknown, value as i64, i64::MAX))
            .collect();
        calls.push(call(KeyRequest::Get, CallOutcome::Found(Some(7)), 600, 601));
        let events = [event(2, Some(7), 590)];
        assert!(is_linearizable(&resolve(&calls, &events)));

        calls.push(call(KeyRequest::Get, CallOutcome::Found(None), 602, 603));
        assert!(!is_linearizable(&resolve(&calls, &events)));
    }
}
