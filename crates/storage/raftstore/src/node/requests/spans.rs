//! Spans of requests, with the names and attributes of etcd. They contain keys, never values.
//!
//! Upstream: server/etcdserver/v3_server.go

use pintle_storage::trace::{STAGE, shorten};
use pintle_wire::etcdserverpb::request_op::Request;
use pintle_wire::etcdserverpb::{DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, TxnRequest};
use tracing::{Span, info_span};

pub(in crate::node) fn range(request: &RangeRequest) -> Span {
    info_span!(
        target: STAGE,
        "range",
        range_begin = text(&request.key),
        range_end = text(&request.range_end),
        rev = request.revision,
        limit = request.limit,
        count_only = request.count_only,
        keys_only = request.keys_only,
    )
}

/// It ends with the first chunk.
pub(in crate::node) fn range_stream(request: &RangeRequest) -> Span {
    info_span!(
        target: STAGE,
        "range_streaming",
        range_begin = text(&request.key),
        range_end = text(&request.range_end),
        rev = request.revision,
        limit = request.limit,
        count_only = request.count_only,
    )
}

pub(in crate::node) fn put(request: &PutRequest) -> Span {
    info_span!(target: STAGE, "put", key = text(&request.key))
}

pub(in crate::node) fn delete_range(request: &DeleteRangeRequest) -> Span {
    info_span!(
        target: STAGE,
        "delete_range",
        range_begin = text(&request.key),
        range_end = text(&request.range_end),
    )
}

pub(in crate::node) fn txn(request: &TxnRequest, read_only: impl Fn(&TxnRequest) -> bool) -> Span {
    let first = || request.success.first().map(operation).unwrap_or_default();
    info_span!(
        target: STAGE,
        "txn",
        compare_first_key = request.compare.first().map(|compare| text(&compare.key)).unwrap_or_default(),
        success_first_key = first().1,
        success_first_type = first().0,
        compare_len = request.compare.len(),
        success_len = request.success.len(),
        failure_len = request.failure.len(),
        read_only = read_only(request),
    )
}

/// Wait until this member has all acknowledged writes.
pub(in crate::node) fn read_index() -> Span {
    info_span!(target: STAGE, "agreement among raft nodes before linearized reading")
}

/// Replication and application of a command.
pub(in crate::node) fn raft_request() -> Span {
    info_span!(target: STAGE, "process raft request")
}

/// Type and key of an operation.
fn operation(operation: &RequestOp) -> (&'static str, String) {
    match &operation.request {
        Some(Request::RequestRange(range)) => ("range", text(&range.key)),
        Some(Request::RequestPut(put)) => ("put", text(&put.key)),
        Some(Request::RequestDeleteRange(delete)) => ("delete_range", text(&delete.key)),
        Some(Request::RequestTxn(_)) => ("txn", String::new()),
        None => ("", String::new()),
    }
}

fn text(key: &[u8]) -> String {
    shorten(&String::from_utf8_lossy(key)).to_owned()
}
