//! The quotas that a commit writes together with its object, encoded as an update of their status by the server.

use super::{WriteContext, commit, field_manager};
use bytes::Bytes;
use pintle_admission::QuotaReservation;
use pintle_meta::{Status, Value};
use pintle_schema::form;

/// The objects and bytes of [`QuotaReservation::charged`].
pub(super) fn encode(
    ctx: &WriteContext,
    reservation: &QuotaReservation<'_>,
) -> Result<Vec<(Value, Bytes)>, Status> {
    let each = reservation.charged().map(|(before, quota)| {
        let endpoint = ctx
            .server
            .served()
            .preferred("", "resourcequotas")
            .and_then(|quotas| quotas.with_subresource("status"));
        let ctx = WriteContext::loopback(&ctx.server, &endpoint.ok_or_else(Status::no_such_path)?, quota)?;
        let mut quota = quota.clone();
        field_manager::track_update(&ctx, &mut quota, &before.object);
        let stored =
            form::to_stored(&ctx.endpoint.resource, ctx.storage()?, ctx.endpoint.version(), quota.clone());
        Ok((quota, commit::stored_bytes(&ctx, &stored, Some(&before.bytes))?))
    });
    each.collect()
}
