//! The quotas that a commit writes together with its object. Each passes the stages as an update of its
//! status by the server.
//!
//! An object may be in another storage cluster than its quotas. No transaction covers both, so the quotas are charged
//! first, as in kube-apiserver. If the object is not stored after that, the charge stays until a controller counts
//! again. Nothing holds the queue of the quotas while it waits for the object's cluster: the outage of that cluster
//! must not stop the other resources of the namespace.

use super::{CommitOutcome, Put};
use crate::request::write::context::WriteContext;
use crate::request::write::stages::live::{self, LiveObject};
use crate::request::write::stages::{
    commit, field_manager, mutating_admission, prepare, validate, validating_admission,
};
use pintle_admission::{CountLimits, EncodedQuota, QuotaCharge, QuotaReservation, StoredQuota};
use pintle_meta::{Status, Value};
use pintle_resources::storage_status;
use pintle_storage::{Compare, Op, RangeRequest, Revision, Txn};
use std::ops::ControlFlow;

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

/// Charges the quotas, and then stores the object.
pub(super) async fn store_after_quotas(
    put: &mut Put<'_>,
    charge: &QuotaCharge,
) -> Result<CommitOutcome<Revision>, Status> {
    let is_charged = charge.reserve().await?.charged().next().is_some();
    if !is_charged {
        return put.store(None).await;
    }

    let _lock = if charge.only_counts() { Some(charge.lock_creates().await) } else { None };

    // Most writes that will fail are noticed here, before they cost anything: the name is taken, the object
    // has changed, or its cluster is down.
    let now = live::get_stored(put.ctx, put.name).await?;
    if now.as_ref().map(|now| now.revision) != put.expected {
        return Ok(CommitOutcome::Conflict(now));
    }

    match write_quotas(put.ctx, charge).await? {
        Some(limits) => store_within(put, &limits).await,
        None => put.store(None).await,
    }
}

/// Writes the new usage in a transaction of its own. Whatever its outcome is, the object is not stored yet.
async fn write_quotas<'a>(
    ctx: &WriteContext,
    charge: &'a QuotaCharge,
) -> Result<Option<CountLimits<'a>>, Status> {
    let mut reservation = charge.reserve().await?;
    loop {
        let quotas = encode(ctx, &reservation).await?;
        let mut txn = Txn::new();
        add_writes(&mut txn, &reservation, &quotas);

        let response = ctx.stages.run("storage", charge.quotas().storage().txn(txn)).await;
        let response = response.map_err(|error| storage_status(&error))?;
        if response.succeeded {
            let limits = reservation.count_limits();
            reservation.committed(response.revision, quotas);
            return Ok(limits);
        }
        reservation.recharge(response.revision).await?;
    }
}

/// Stores the object if those in storage leave room for it, and no other one was created since their count.
async fn store_within(
    put: &mut Put<'_>,
    limits: &CountLimits<'_>,
) -> Result<CommitOutcome<Revision>, Status> {
    let ctx = put.ctx;
    let namespace = ctx.view().range(ctx.namespace());
    loop {
        let counting = ctx.view().storage().range(RangeRequest::new(namespace.clone()).count_only());
        let counted = ctx.stages.run("storage", counting).await.map_err(|error| storage_status(&error))?;
        limits.check(counted.count)?;

        let is_count_current = Compare::not_created_after(namespace.clone(), counted.revision);
        let txn = put.transaction(None, &[]).when(is_count_current);
        match put.try_store(&txn).await? {
            ControlFlow::Continue(revision) => {
                put.refresh_conditions(None, revision).await?;
            }
            ControlFlow::Break(outcome) => return Ok(outcome),
        }
    }
}
