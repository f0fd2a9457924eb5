//! Conversion between our types and etcd's messages. Keys and values are not copied: they are slices of the received
//! message, so copy a small value before you keep it.

use crate::{
    Compare, Consistency, Event, KeyRange, KeyValue, Lease, LeaseId, Op, OpResponse, Payload, RangeRequest,
    RangeResponse, Relation, Revision, Select, Status, Target, Txn, TxnResponse,
};
use pintle_wire::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use pintle_wire::etcdserverpb::request_op::Request;
use pintle_wire::etcdserverpb::response_op::Response;
use pintle_wire::mvccpb::event::EventType;
use pintle_wire::pintle::scan::{ScanRequest, ScanResponse};
use pintle_wire::{etcdserverpb as wire, mvccpb};
use std::borrow::Cow;
use std::time::Duration;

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

/// Response that violates the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid etcd response: missing {0}")]
pub struct MalformedResponse(&'static str);

impl MalformedResponse {
    /// Granted lease without ID or TTL.
    pub const LEASE: MalformedResponse = MalformedResponse("lease");
}

/// Converts a range response.
///
/// # Errors
/// [`MalformedResponse`].
pub fn range_response(response: wire::RangeResponse) -> Result<RangeResponse, MalformedResponse> {
    Ok(RangeResponse {
        revision: header_revision(response.header.as_ref())?,
        kvs: response.kvs.into_iter().map(kv).collect(),
        more: response.more,
        count: count(response.count),
    })
}

/// Converts a part of a scan.
pub fn scan_response(part: ScanResponse) -> Vec<KeyValue> {
    part.kvs.into_iter().map(kv).collect()
}

/// Converts a transaction response.
///
/// # Errors
/// [`MalformedResponse`].
pub fn txn_response(response: wire::TxnResponse) -> Result<TxnResponse, MalformedResponse> {
    let responses: Result<_, _> = response.responses.into_iter().map(op_response).collect();
    Ok(TxnResponse {
        succeeded: response.succeeded,
        revision: header_revision(response.header.as_ref())?,
        responses: responses?,
    })
}

/// Revision in a response header.
///
/// # Errors
/// [`MalformedResponse`].
pub fn header_revision(header: Option<&wire::ResponseHeader>) -> Result<Revision, MalformedResponse> {
    header.map(|header| revision(header.revision)).ok_or(MalformedResponse("header"))
}

/// Converts a status response.
///
/// # Errors
/// [`MalformedResponse`].
pub fn status(response: wire::StatusResponse) -> Result<Status, MalformedResponse> {
    Ok(Status {
        revision: header_revision(response.header.as_ref())?,
        cluster: response.header.as_ref().map_or(0, |header| header.cluster_id),
        member: response.header.map_or(0, |header| header.member_id),
        version: Cow::Owned(response.version),
        size: count(response.db_size),
        size_in_use: count(response.db_size_in_use),
        leader: if response.leader == 0 { None } else { Some(response.leader) },
        learner: response.is_learner,
    })
}

/// Converts watch events.
///
/// # Errors
/// [`MalformedResponse`].
pub fn events(events: Vec<mvccpb::Event>) -> Result<Vec<Event>, MalformedResponse> {
    events.into_iter().map(event).collect()
}

/// Converts a lease. `None` if it has no ID, or a TTL of 0 or less.
pub fn lease(id: i64, ttl: i64) -> Option<Lease> {
    let ttl = u64::try_from(ttl).ok().filter(|ttl| *ttl > 0)?;
    Some(Lease { id: LeaseId::new(id)?, ttl: Duration::from_secs(ttl) })
}

fn kv(kv: mvccpb::KeyValue) -> KeyValue {
    KeyValue {
        key: kv.key,
        payload: Payload::Bytes(kv.value),
        stale: false,
        create_revision: revision(kv.create_revision),
        mod_revision: revision(kv.mod_revision),
        version: count(kv.version),
        lease: LeaseId::new(kv.lease),
    }
}

fn event(event: mvccpb::Event) -> Result<Event, MalformedResponse> {
    let is_delete = event.r#type() == EventType::Delete;
    let changed = event.kv.ok_or(MalformedResponse("key"))?;
    let prev = event.prev_kv.map(kv);

    Ok(if is_delete {
        Event::Delete { revision: revision(changed.mod_revision), key: changed.key, prev }
    } else {
        Event::Put { kv: kv(changed), prev }
    })
}

fn op_response(response: wire::ResponseOp) -> Result<OpResponse, MalformedResponse> {
    match response.response {
        Some(Response::ResponseRange(response)) => range_response(response).map(OpResponse::Range),
        Some(Response::ResponsePut(_)) => Ok(OpResponse::Put),
        Some(Response::ResponseDeleteRange(response)) => {
            Ok(OpResponse::Delete { deleted: count(response.deleted) })
        }
        Some(Response::ResponseTxn(nested)) => {
            let responses = nested.responses.into_iter().map(op_response).collect::<Result<_, _>>()?;
            Ok(OpResponse::Txn { succeeded: nested.succeeded, responses })
        }
        None => Err(MalformedResponse("operation")),
    }
}

/// Converts a signed number that is never negative.
fn count(number: i64) -> u64 {
    u64::try_from(number).unwrap_or(0)
}

fn revision(number: i64) -> Revision {
    Revision::new(count(number))
}
