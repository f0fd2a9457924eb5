//! The quotas that a commit writes together with its object, encoded as an update of their status by the server.

use super::{WriteContext, commit, field_manager};
use crate::admission::QuotaTurn;
use bytes::Bytes;
use pintle_meta::{Status, Value};
use pintle_schema::form;

/// The objects and bytes of [`QuotaTurn::charged`].
pub(super) fn encode(ctx: &WriteContext, turn: &QuotaTurn<'_>) -> Result<Vec<(Value, Bytes)>, Status> {
    let each = turn.charged().map(|(before, quota)| {
        let target = ctx
            .server
            .served()
            .preferred("", "resourcequotas")
            .and_then(|quotas| quotas.with_subresource("status"));
        let ctx = WriteContext::loopback(&ctx.server, &target.ok_or_else(Status::no_such_path)?, quota)?;
        let mut quota = quota.clone();
        field_manager::track_update(&ctx, &mut quota, &before.object);
        let stored =
            form::to_stored(&ctx.target.resource, ctx.storage()?, ctx.target.version(), quota.clone());
        Ok((quota, commit::stored_bytes(&ctx, &stored, Some(&before.bytes))?))
    });
    each.collect()
}
