//! Sequential specification of a key for the linearizability checker: a register that can be deleted.

use crate::history::{Call, CallOutcome, KeyRequest};
use porcupine_rs::{Model, Operation};
use std::collections::BTreeMap;

/// Register with an optional value.
#[derive(Clone, Debug)]
pub(crate) struct Key;

impl Model for Key {
    type State = Option<u64>;
    type Op = Call;
    type Metadata = ();

    /// Keys are independent, so each is checked separately.
    fn partition_operations(history: &[Operation<Key>]) -> Vec<Vec<Operation<Key>>> {
        let mut keys: BTreeMap<u32, Vec<Operation<Key>>> = BTreeMap::new();
        for operation in history {
            keys.entry(operation.op.key).or_default().push(operation.clone());
        }
        keys.into_values().collect()
    }

    fn init() -> Option<u64> {
        None
    }

    fn step(state: &Option<u64>, call: &Call) -> (bool, Option<u64>) {
        let matches = |from: Option<u64>| *state == from;

        match (call.request, call.outcome) {
            (KeyRequest::Get, CallOutcome::Found(found)) => (matches(found), *state),
            (KeyRequest::Put(value), CallOutcome::Written(_) | CallOutcome::Unknown) => (true, Some(value)),
            (KeyRequest::Swap { from, to }, CallOutcome::Written(_)) => (matches(from), Some(to)),
            (KeyRequest::Swap { from, .. }, CallOutcome::Rejected) => (!matches(from), *state),
            (KeyRequest::Swap { from, to }, CallOutcome::Unknown) => {
                (true, if matches(from) { Some(to) } else { *state })
            }
            (KeyRequest::Delete, CallOutcome::Written(_)) => (state.is_some(), None),
            (KeyRequest::Delete, CallOutcome::Rejected) => (state.is_none(), None),
            (KeyRequest::Delete, CallOutcome::Unknown) => (true, None),
            // Impossible combination of request and outcome.
            _ => (false, *state),
        }
    }
}

/// Converts operations for the checker.
pub(crate) fn operations(calls: &[Call]) -> Vec<Operation<Key>> {
    let operation = |call: &Call| Operation {
        client_id: Some(call.client),
        call_time: call.begun,
        return_time: call.ended,
        op: *call,
        metadata: None,
    };
    calls.iter().map(operation).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_storage::Revision;
    use porcupine_rs::check_operations;

    fn call(client: u32, request: KeyRequest, outcome: CallOutcome, begun: i64, ended: i64) -> Call {
        Call { client, key: 0, request, outcome, begun, ended }
    }

    fn is_linearizable(calls: &[Call]) -> bool {
        check_operations(&operations(calls))
    }

    #[test]
    fn stale_read_is_not_linearizable() {
        let written = CallOutcome::Written(Revision::new(2));
        let first = call(0, KeyRequest::Put(1), written, 0, 1);
        let second = call(0, KeyRequest::Put(2), written, 2, 3);
        let read =
            |found, begun, ended| call(1, KeyRequest::Get, CallOutcome::Found(Some(found)), begun, ended);

        assert!(is_linearizable(&[first, second, read(2, 4, 5)]));
        assert!(!is_linearizable(&[first, second, read(1, 4, 5)]));
        assert!(is_linearizable(&[first, second, read(1, 1, 5)]), "concurrent with the second write");
    }

    #[test]
    fn lost_write_is_not_linearizable_and_unknown_write_may_be_applied_later() {
        let written = CallOutcome::Written(Revision::new(2));
        let none = call(1, KeyRequest::Get, CallOutcome::Found(None), 2, 3);
        let some = call(1, KeyRequest::Get, CallOutcome::Found(Some(1)), 4, 5);
        assert!(!is_linearizable(&[call(0, KeyRequest::Put(1), written, 0, 1), none]));

        let unknown = call(0, KeyRequest::Put(1), CallOutcome::Unknown, 0, i64::MAX);
        assert!(is_linearizable(&[unknown, none]));
        assert!(is_linearizable(&[unknown, none, some]));
        let gone = call(1, KeyRequest::Get, CallOutcome::Found(None), 6, 7);
        assert!(!is_linearizable(&[unknown, none, some, gone]), "a visible value disappears");
    }
}
