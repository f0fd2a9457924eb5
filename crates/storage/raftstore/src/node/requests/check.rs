//! Validation of requests that does not depend on the state. It runs before a request is proposed or read, and uses
//! etcd's order and error messages (etcd's server/etcdserver/api/v3rpc/key.go).

mod changes;

use crate::executor;
use crate::node::NodeError;
use crate::state_machine::{
    CLUSTER_VERSION_MAX, NESTED_TXNS_MAX, has_revision_filters, is_ordered_by_key, operations,
};
use bytes::Bytes;
use changes::check_changed_once;
use pintle_storage::{Error, Lease, Reason};
use pintle_wire::etcdserverpb::range_request::{SortOrder, SortTarget};
use pintle_wire::etcdserverpb::request_op::Request;
use pintle_wire::etcdserverpb::{DeleteRangeRequest, PutRequest, RangeRequest, TxnRequest};
use pintle_wire::pintle::command::Command;
use pintle_wire::pintle::command::command::Command as Body;
use prost::Message;
use std::time::Duration;

/// Maximum size in bytes of a command that members accept from each other. It is the upper limit of
/// `--max-request-bytes`.
const FORWARDED_BYTES_MAX: usize = 16 << 20;
/// Transactions with more operations than this are validated on a blocking thread.
const INLINE_OPS_MAX: usize = 1024;

/// Rejects a range without a key or with an invalid sort option.
pub(in crate::node) fn check_range_request(request: &RangeRequest) -> Result<(), NodeError> {
    check_key(&request.key)?;

    if SortOrder::try_from(request.sort_order).is_err() || SortTarget::try_from(request.sort_target).is_err()
    {
        return Err(NodeError::InvalidSortOption);
    }
    Ok(())
}

/// Like [`check_range_request`], and rejects the options that a stream does not support.
///
/// Upstream: v3rpc.checkRangeStreamRequest
pub(in crate::node) fn check_range_stream_request(request: &RangeRequest) -> Result<(), NodeError> {
    check_range_request(request)?;

    // etcd accepts another sort target without a sort order. It then sorts each chunk alone, and may repeat keys.
    if !is_ordered_by_key(request) {
        return Err(NodeError::UnsupportedByRangeStream("custom sort orders"));
    }
    if has_revision_filters(request) {
        return Err(NodeError::UnsupportedByRangeStream("revision filters"));
    }
    Ok(())
}

/// Rejects a put without a key, or with a value or lease that it says to ignore.
pub(in crate::node) fn check_put_request(request: &PutRequest) -> Result<(), NodeError> {
    check_key(&request.key)?;

    if request.ignore_value && !request.value.is_empty() {
        return Err(NodeError::ValueProvided);
    }
    if request.ignore_lease && request.lease != 0 {
        return Err(NodeError::LeaseProvided);
    }
    Ok(())
}

/// Rejects a deletion without a key.
pub(in crate::node) fn check_delete_request(request: &DeleteRangeRequest) -> Result<(), NodeError> {
    check_key(&request.key)
}

/// Validates a transaction with [`check_txn_request`]; a long one on a blocking thread.
pub(in crate::node) async fn checked_txn(
    request: TxnRequest,
    max_txn_ops: usize,
) -> Result<TxnRequest, NodeError> {
    if operations(&request) <= INLINE_OPS_MAX {
        return check_txn_request(&request, max_txn_ops).map(|()| request);
    }

    let checked = executor::blocking(move || check_txn_request(&request, max_txn_ops).map(|()| request));
    checked.await.map_err(|_| Error::NotApplied(Reason::Stopped))?
}

/// Rejects a transaction with more than `max_txn_ops` compares or operations (the path to a nested transaction
/// counts), with more levels than members can decode, or that changes a key twice.
fn check_txn_request(request: &TxnRequest, max_txn_ops: usize) -> Result<(), NodeError> {
    check_operations(request, max_txn_ops, NESTED_TXNS_MAX)?;
    check_changed_once(&request.success)?;
    check_changed_once(&request.failure)?;
    Ok(())
}

fn check_operations(request: &TxnRequest, max_txn_ops: usize, levels_max: usize) -> Result<(), NodeError> {
    let op_count = request.compare.len().max(request.success.len()).max(request.failure.len());
    let Some(remaining_ops) = max_txn_ops.checked_sub(op_count) else { return Err(Error::TooManyOps.into()) };

    request.compare.iter().try_for_each(|compare| check_key(&compare.key))?;
    request.success.iter().chain(&request.failure).try_for_each(|operation| match &operation.request {
        Some(Request::RequestRange(range)) => check_range_request(range),
        Some(Request::RequestPut(put)) => check_put_request(put),
        Some(Request::RequestDeleteRange(delete)) => check_delete_request(delete),
        Some(Request::RequestTxn(nested)) => {
            let levels = levels_max.checked_sub(1).ok_or(Error::TooManyOps)?;
            check_operations(nested, remaining_ops, levels)
        }
        // As in etcd, an empty operation is reported as a missing key.
        None => Err(NodeError::KeyNotFound),
    })
}

/// Validates a command that another member has encoded for its client. Once it is in the log, every member has to apply
/// it.
///
/// # Errors
/// The reason, for the log.
pub(in crate::node) async fn check_forwarded(command: &Bytes) -> Result<Body, String> {
    if command.len() > FORWARDED_BYTES_MAX {
        return Err(format!("the command has {} bytes, more than {FORWARDED_BYTES_MAX}", command.len()));
    }

    let command = Command::decode(command.clone()).map_err(|error| error.to_string())?;
    match command.command.ok_or("unknown type of command")? {
        // The client's member checks the number of operations.
        Body::Txn(txn) => {
            checked_txn(txn, usize::MAX).await.map(Body::Txn).map_err(|error| error.to_string())
        }
        Body::LeaseGrant(grant) if grant.id == 0 || !is_lease_ttl(grant.ttl) => {
            Err(format!("lease {:x}: invalid TTL of {} seconds", grant.id, grant.ttl))
        }
        Body::ClusterVersion(raised) if raised.version > CLUSTER_VERSION_MAX => {
            Err(format!("cluster version {} is not supported", raised.version))
        }
        Body::LeaseCheckpoint(_) => Err("only the leader decides on the remaining TTL of a lease".to_owned()),
        Body::FirstRevision(_) => Err("only the leader decides on the revision after a restore".to_owned()),
        Body::AuthChange(command) if command.change.is_none() => Err("unknown change of users".to_owned()),
        body @ (Body::Compact(_)
        | Body::LeaseGrant(_)
        | Body::LeaseRevoke(_)
        | Body::ClusterVersion(_)
        | Body::AuthChange(_)
        | Body::Login(_)) => Ok(body),
    }
}

fn is_lease_ttl(ttl: i64) -> bool {
    u64::try_from(ttl).is_ok_and(|ttl| Duration::from_secs(ttl) <= Lease::MAX_TTL)
}

pub(in crate::node) fn check_key(key: &Bytes) -> Result<(), NodeError> {
    if key.is_empty() { Err(Error::EmptyKey.into()) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_wire::etcdserverpb::RequestOp;

    fn put(key: &'static str) -> RequestOp {
        let put = PutRequest { key: Bytes::from_static(key.as_bytes()), ..PutRequest::default() };
        RequestOp { request: Some(Request::RequestPut(put)) }
    }

    fn delete(from: &'static str, to: &'static str) -> RequestOp {
        let delete =
            DeleteRangeRequest { key: from.into(), range_end: to.into(), ..DeleteRangeRequest::default() };
        RequestOp { request: Some(Request::RequestDeleteRange(delete)) }
    }

    fn nested_txn(success: Vec<RequestOp>, failure: Vec<RequestOp>) -> RequestOp {
        let nested_txn = TxnRequest { compare: Vec::new(), success, failure };
        RequestOp { request: Some(Request::RequestTxn(nested_txn)) }
    }

    fn rejection(success: Vec<RequestOp>) -> Option<String> {
        let request = TxnRequest { compare: Vec::new(), success, failure: Vec::new() };
        check_txn_request(&request, 128).err().map(|error| error.to_string())
    }

    #[test]
    fn rejects_two_changes_of_a_key() {
        let duplicate_key = Some("etcdserver: duplicate key given in txn request".to_owned());

        assert_eq!(rejection(vec![put("a"), put("b")]), None);
        assert_eq!(rejection(vec![put("a"), put("a")]), duplicate_key);
        assert_eq!(rejection(vec![put("b"), delete("a", "c")]), duplicate_key);
        assert_eq!(rejection(vec![put("c"), delete("a", "c"), delete("a", "")]), None);
        assert_eq!(rejection(vec![put("a"), nested_txn(vec![put("a")], vec![])]), duplicate_key);
        assert_eq!(rejection(vec![nested_txn(vec![put("a")], vec![put("a")])]), None, "both can run");
        assert_eq!(rejection(vec![nested_txn(vec![put("a")], vec![delete("a", "")])]), None);
        assert_eq!(
            rejection(vec![nested_txn(vec![put("a")], vec![]), nested_txn(vec![put("a")], vec![])]),
            duplicate_key
        );
        assert_eq!(rejection(vec![nested_txn(vec![delete("a", "z")], vec![]), put("b")]), duplicate_key);
        assert_eq!(
            rejection(vec![nested_txn(vec![put("b")], vec![]), nested_txn(vec![delete("a", "z")], vec![])]),
            duplicate_key
        );
    }

    #[test]
    fn counts_operations_along_the_path_to_nested_ones() {
        let nested = |depth: usize| (0..depth).fold(put("a"), |within, _| nested_txn(vec![within], vec![]));
        let request = |depth| TxnRequest { success: vec![nested(depth)], ..TxnRequest::default() };

        assert!(check_txn_request(&request(3), 4).is_ok());
        let error = check_txn_request(&request(4), 4).unwrap_err();
        assert_eq!(error.to_string(), "etcdserver: too many operations in txn request");

        let many = TxnRequest { failure: vec![put("a"); 5], ..TxnRequest::default() };
        assert!(check_txn_request(&many, 4).is_err());
    }

    #[test]
    fn reports_missing_and_unexpected_fields() {
        let range = RangeRequest { key: "k".into(), sort_order: 9, ..RangeRequest::default() };
        assert_eq!(check_range_request(&range).unwrap_err().to_string(), "etcdserver: invalid sort option");
        assert_eq!(
            check_range_request(&RangeRequest::default()).unwrap_err().to_string(),
            "etcdserver: key is not provided"
        );

        let put = PutRequest { key: "k".into(), ignore_lease: true, lease: 1, ..PutRequest::default() };
        assert_eq!(check_put_request(&put).unwrap_err().to_string(), "etcdserver: lease is provided");

        assert_eq!(
            rejection(vec![RequestOp { request: None }]),
            Some("etcdserver: key not found".to_owned())
        );
    }
}
