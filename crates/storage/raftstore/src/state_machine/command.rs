//! Decoding of commands in the log. Every member must be able to decode whatever is proposed, when it is applied and
//! after each restart.

use super::ApplyError;
use bytes::Bytes;
use pintle_wire::etcdserverpb::TxnRequest;
use pintle_wire::etcdserverpb::request_op::Request;
use pintle_wire::pintle::command::Command;
use pintle_wire::pintle::command::command::Command as Body;
use prost::Message;

/// Maximum nesting of transactions. prost decodes 100 levels of messages, and each transaction takes two of them. The
/// deepest message is a key in the response to a forwarded command: `ProposeResponse`, `Outcome`, `TxnResponse`, two
/// levels for each inner one, `ResponseOp`, `RangeResponse`, `KeyValue`.
pub const NESTED_TXNS_MAX: usize = 47;

/// A command with an undecoded transaction.
#[derive(Clone, PartialEq, Message)]
struct Undecoded {
    /// The same field as in `pintle.command.Command`.
    #[prost(bytes = "bytes", tag = "1")]
    txn: Bytes,
}

/// Decodes a command from the log.
///
/// # Errors
/// [`ApplyError::Undecodable`].
pub fn decode(bytes: Bytes) -> Result<Command, ApplyError> {
    Command::decode(bytes.clone())
        .or_else(|error| decode_deepest(bytes).ok_or(ApplyError::Undecodable(error)))
}

/// Decodes the transaction of a command separately. Earlier versions accepted transactions with 49 inner levels, which
/// are one level too deep within a command.
fn decode_deepest(bytes: Bytes) -> Option<Command> {
    let Undecoded { txn } = Undecoded::decode(bytes).ok()?;
    if txn.is_empty() {
        return None;
    }

    let txn = TxnRequest::decode(txn).ok()?;
    Some(Command { command: Some(Body::Txn(txn)), ..Command::default() })
}

/// Whether a command is accepted while changes of keys are not. Keep-alives must continue, and an operator must log in
/// to clear an alarm or to save a backup.
pub fn changes_no_keys(body: &Body) -> bool {
    matches!(
        body,
        Body::ClusterVersion(_) | Body::FirstRevision(_) | Body::LeaseCheckpoint(_) | Body::Login(_)
    )
}

/// Number of compares and operations of a transaction, including nested ones.
pub fn operations(txn: &TxnRequest) -> usize {
    let inner = txn.success.iter().chain(&txn.failure).map(|operation| match &operation.request {
        Some(Request::RequestTxn(inner)) => operations(inner),
        _ => 0,
    });
    txn.compare.len() + txn.success.len() + txn.failure.len() + inner.sum::<usize>()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state_machine::tests::{NoRecords, keys};
    use crate::state_machine::{CommandResponse, State};
    use pintle_wire::etcdserverpb::response_op::Response;
    use pintle_wire::etcdserverpb::{PutRequest, RangeRequest, RequestOp};
    use pintle_wire::pintle::command::{Outcome, outcome};
    use pintle_wire::pintle::peer::ProposeResponse;

    fn nested(levels: usize) -> TxnRequest {
        let key = Bytes::from_static(b"k");
        let put = PutRequest { key: key.clone(), prev_kv: true, ..PutRequest::default() };
        let range = RangeRequest { key, ..RangeRequest::default() };
        let operations = [Request::RequestPut(put), Request::RequestRange(range)];
        let operations = operations.map(|request| RequestOp { request: Some(request) });

        let inner = TxnRequest { success: operations.into(), ..TxnRequest::default() };
        (0..levels).fold(inner, |inner, _| TxnRequest {
            success: vec![RequestOp { request: Some(Request::RequestTxn(inner)) }],
            ..TxnRequest::default()
        })
    }

    #[test]
    fn operations_of_nested_transactions_are_counted() {
        assert_eq!(operations(&nested(0)), 2);
        assert_eq!(operations(&nested(3)), 5);
    }

    fn encoded(txn: TxnRequest) -> Bytes {
        Command { command: Some(Body::Txn(txn)), ..Command::default() }.encode_to_vec().into()
    }

    #[test]
    fn commands_and_responses_of_maximum_depth_can_be_decoded() {
        let command = decode(encoded(nested(NESTED_TXNS_MAX))).unwrap();
        let applied = State::default().apply(&NoRecords, command).unwrap();
        let Ok(CommandResponse::Txn(response)) = applied.result else { panic!("{applied:?}") };

        let outcome = Some(Outcome { outcome: Some(outcome::Outcome::Txn(response)) });
        let response = ProposeResponse { outcome, ..ProposeResponse::default() };
        assert_eq!(ProposeResponse::decode(&*response.encode_to_vec()), Ok(response));
    }

    #[test]
    fn transactions_one_level_deeper_from_earlier_versions_are_decoded() {
        let bytes = encoded(nested(49));
        assert!(TxnRequest::decode(&*nested(49).encode_to_vec()).is_ok(), "it was accepted");
        assert!(Command::decode(bytes.clone()).is_err(), "and could not be applied");

        let mut state = State::default();
        let mut response = state.apply(&NoRecords, decode(bytes).unwrap()).unwrap().result.unwrap();
        for _ in 0..49 {
            let CommandResponse::Txn(mut outer) = response else { panic!("{response:?}") };
            let Some(Response::ResponseTxn(inner)) = outer.responses.remove(0).response else {
                panic!("{outer:?}")
            };
            response = CommandResponse::Txn(inner);
        }
        assert_eq!(keys(&state), ["k"]);

        assert!(decode(encoded(nested(50))).is_err(), "it exceeds the limit");
        assert!(decode(Bytes::from_static(b"\xff\xff")).is_err());
    }
}
