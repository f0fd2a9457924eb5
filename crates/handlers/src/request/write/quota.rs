//! The quotas that a commit writes together with its object, encoded as an update of their status by the
//! server.

use super::{WriteContext, commit, field_manager};
use pintle_admission::{EncodedQuota, QuotaReservation, StoredQuota};
use pintle_meta::{Status, Value};
use pintle_schema::form;

/// Encodes the quotas of [`QuotaReservation::charged`], in their order.
pub(super) fn encode(
    ctx: &WriteContext,
    reservation: &QuotaReservation<'_>,
) -> Result<Vec<EncodedQuota>, Status> {
    reservation.charged().map(|(before, quota)| encode_one(ctx, before, quota)).collect()
}

fn encode_one(ctx: &WriteContext, before: &StoredQuota, quota: &Value) -> Result<EncodedQuota, Status> {
    let quotas = ctx.server.served().preferred("", "resourcequotas");
    let status = quotas.and_then(|quotas| quotas.with_subresource("status"));
    let endpoint = status.ok_or_else(Status::no_such_path)?;
    let ctx = WriteContext::loopback(&ctx.server, &endpoint, quota)?;

    let mut object = quota.clone();
    field_manager::track_update(&ctx, &mut object, &before.object);

    let stored = form::to_stored(&endpoint.resource, ctx.storage()?, endpoint.version(), object.clone());
    let bytes = commit::stored_bytes(&ctx, &stored, Some(&before.bytes))?;
    Ok(EncodedQuota { object, bytes })
}
