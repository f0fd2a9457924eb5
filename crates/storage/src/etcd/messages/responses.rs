//! Responses in etcd's format.

use std::borrow::Cow;
use std::time::Duration;

use pintle_wire::etcdserverpb as wire;
use pintle_wire::etcdserverpb::response_op::Response;
use pintle_wire::mvccpb;
use pintle_wire::mvccpb::event::EventType;
use pintle_wire::pintle::scan::ScanResponse;

use crate::{
    Event, KeyValue, Lease, LeaseId, OpResponse, Payload, RangeResponse, Revision, Status, TxnResponse,
};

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
