//! Commit of an object whose quotas are in another storage cluster. No transaction covers both, so the quotas
//! are charged first, as in kube-apiserver. If the object is not stored after that, the charge stays until a
//! controller counts again.
//!
//! Nothing holds the queue of the quotas while it waits for the object's cluster: the outage of that cluster
//! must not stop the other resources of the namespace.

use super::{CommitOutcome, Put, quota};
use crate::request::write::context::WriteContext;
use crate::request::write::stages::live;
use pintle_admission::{CountLimits, QuotaCharge};
use pintle_meta::Status;
use pintle_resources::storage_status;
use pintle_storage::{Compare, RangeRequest, Revision, Txn};
use std::ops::ControlFlow;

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
        let quotas = quota::encode(ctx, &reservation).await?;
        let mut txn = Txn::new();
        quota::add_writes(&mut txn, &reservation, &quotas);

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
            ControlFlow::Continue(revision) => put.refresh_conditions(None, revision).await?,
            ControlFlow::Break(outcome) => return Ok(outcome),
        }
    }
}
