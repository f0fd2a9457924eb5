//! The quotas that a commit writes together with its object. Each passes the stages as an update of its
//! status by the server.

use crate::request::write::context::WriteContext;
use crate::request::write::stages::live::LiveObject;
use crate::request::write::stages::{
    commit, field_manager, mutating_admission, prepare, validate, validating_admission,
};
use pintle_admission::{EncodedQuota, QuotaReservation, StoredQuota};
use pintle_meta::{Status, Value};
use pintle_storage::{Compare, Op, Txn};

/// Maximum number of quotas in one list of operations. etcd allows 128 operations on the path to a nested
/// transaction, so about as many groups as this fit into one request.
const GROUP_SIZE: usize = 64;

/// Admits and encodes the quotas of [`QuotaReservation::charged`], in their order.
///
/// # Errors
/// Those of the stages: a policy or webhook that rejects the new usage rejects the write that causes it.
pub(super) async fn encode(
    ctx: &WriteContext,
    reservation: &QuotaReservation<'_>,
) -> Result<Vec<EncodedQuota>, Status> {
    let charged: Vec<_> = reservation.charged().collect();
    let mut encoded = Vec::with_capacity(charged.len());
    for (before, quota) in charged {
        // Boxed, so that writes without quotas don't reserve memory for the stages.
        encoded.push(Box::pin(encode_one(ctx, before, quota)).await?);
        tokio::task::coop::consume_budget().await;
    }
    Ok(encoded)
}

async fn encode_one(ctx: &WriteContext, before: &StoredQuota, quota: &Value) -> Result<EncodedQuota, Status> {
    let quotas = ctx.server.served().preferred("", "resourcequotas");
    let status = quotas.and_then(|quotas| quotas.with_subresource("status"));
    let endpoint = status.ok_or_else(Status::no_such_path)?;

    let ctx =
        &WriteContext { deadline: ctx.deadline, ..WriteContext::loopback(&ctx.server, &endpoint, quota)? };
    let live = &LiveObject {
        stored: before.bytes.clone(),
        object: Value::clone(&before.object),
        revision: before.revision,
        stale: false,
        cached: true,
        is_served_as_stored: false,
    };

    let is_dry_run = false;
    let mut object = quota.clone();
    field_manager::track_update(ctx, &mut object, &live.object);
    let mutated = mutating_admission::update(ctx, object, live, is_dry_run).await?;
    let prepared = prepare::update(ctx, mutated, live);
    let valid = validate::update(ctx, prepared, live).await?;
    let admitted = validating_admission::update(ctx, valid, live, is_dry_run).await?;

    let object = admitted.object.clone();
    let stored = commit::to_stored(ctx, admitted, Some(live)).await?;
    Ok(EncodedQuota { object, bytes: stored.into_bytes() })
}

/// Adds the writes of `quotas` to `txn`, with their conditions. No quota that was deleted is written again.
pub(super) fn add_writes(txn: &mut Txn, reservation: &QuotaReservation<'_>, quotas: &[EncodedQuota]) {
    txn.compares.push(reservation.condition());
    let mut writes = reservation.charged().zip(quotas).map(|((before, _), quota)| {
        let unchanged = Compare::unchanged(before.key.clone(), before.revision);
        (unchanged, Op::put(before.key.clone(), quota.bytes.clone()))
    });

    if quotas.len() <= GROUP_SIZE {
        for (unchanged, put) in writes {
            txn.compares.push(unchanged);
            txn.success.push(put);
        }
        return;
    }

    // Too many for the lists of one transaction. Nested ones are as atomic, and skip a quota that is gone.
    for _ in 0..quotas.len().div_ceil(GROUP_SIZE) {
        let group = writes.by_ref().take(GROUP_SIZE);
        let success = group.map(|(unchanged, put)| Op::Txn(Txn::new().when(unchanged).then(put))).collect();
        txn.success.push(Op::Txn(Txn { success, ..Txn::new() }));
    }
}
