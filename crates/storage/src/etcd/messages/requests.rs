//! Requests in etcd's format.

use pintle_wire::etcdserverpb as wire;
use pintle_wire::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use pintle_wire::etcdserverpb::request_op::Request;
use pintle_wire::pintle::scan::ScanRequest;

use crate::{
    Compare, Consistency, KeyRange, LeaseId, Op, RangeRequest, Relation, Revision, Select, Target, Txn,
};

/// Converts a range request.
pub fn range_request(request: RangeRequest) -> wire::RangeRequest {
    let (key, range_end) = request.range.to_etcd();
    wire::RangeRequest {
        key,
        range_end,
        limit: wire_number(request.limit),
        revision: request.revision.map_or(0, wire_revision),
        serializable: request.consistency == Consistency::Serializable,
        keys_only: request.select == Select::Keys,
        count_only: request.select == Select::Count,
        ..wire::RangeRequest::default()
    }
}

/// Converts a scan request.
pub fn scan_request(range: &KeyRange, revision: Revision) -> ScanRequest {
    let (key, range_end) = range.to_etcd();
    ScanRequest { key, range_end, revision: wire_revision(revision) }
}

/// Converts a transaction.
pub fn txn_request(txn: Txn) -> wire::TxnRequest {
    wire::TxnRequest {
        compare: txn.compares.into_iter().map(compare).collect(),
        success: txn.success.into_iter().map(op).collect(),
        failure: txn.failure.into_iter().map(op).collect(),
    }
}

/// Creates a watch request with the ID `id`. `fragment` allows large responses to be split.
pub fn watch_create(
    id: i64,
    range: &KeyRange,
    from: Option<Revision>,
    prev: bool,
    fragment: bool,
) -> wire::WatchCreateRequest {
    let (key, range_end) = range.to_etcd();
    wire::WatchCreateRequest {
        key,
        range_end,
        start_revision: from.map_or(0, wire_revision),
        progress_notify: true,
        filters: Vec::new(),
        prev_kv: prev,
        watch_id: id,
        fragment,
    }
}

/// Converts to etcd's signed numbers.
pub fn wire_number(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

/// Converts a revision. Revision 0 reads an empty store, but means the current revision in etcd. Revision 1 is also
/// empty.
fn wire_revision(revision: Revision) -> i64 {
    wire_number(revision.get()).max(1)
}

fn compare(compare: Compare) -> wire::Compare {
    let (target, union) = match compare.target {
        Target::ModRevision(revision) => {
            (CompareTarget::Mod, TargetUnion::ModRevision(wire_number(revision.get())))
        }
        Target::CreateRevision(revision) => {
            (CompareTarget::Create, TargetUnion::CreateRevision(wire_number(revision.get())))
        }
        Target::Version(version) => (CompareTarget::Version, TargetUnion::Version(wire_number(version))),
        Target::Value(value) => (CompareTarget::Value, TargetUnion::Value(value)),
        Target::Lease(lease) => (CompareTarget::Lease, TargetUnion::Lease(lease_number(lease))),
    };

    let result = match compare.relation {
        Relation::Equal => CompareResult::Equal,
        Relation::NotEqual => CompareResult::NotEqual,
        Relation::Greater => CompareResult::Greater,
        Relation::Less => CompareResult::Less,
    };

    let (key, range_end) = compare.range.to_etcd();
    wire::Compare { result: result.into(), target: target.into(), key, range_end, target_union: Some(union) }
}

fn op(op: Op) -> wire::RequestOp {
    let request = match op {
        Op::Put { key, value, lease } => Request::RequestPut(wire::PutRequest {
            key,
            value,
            lease: lease_number(lease),
            ..wire::PutRequest::default()
        }),
        Op::Delete { range } => {
            let (key, range_end) = range.to_etcd();
            Request::RequestDeleteRange(wire::DeleteRangeRequest { key, range_end, prev_kv: false })
        }
        Op::Range(request) => Request::RequestRange(range_request(request)),
        Op::Txn(nested) => Request::RequestTxn(txn_request(nested)),
    };
    wire::RequestOp { request: Some(request) }
}

fn lease_number(lease: Option<LeaseId>) -> i64 {
    lease.map_or(0, LeaseId::get)
}
