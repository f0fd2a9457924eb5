//! Conditions of the write of a custom object: its CRD, and the storage cluster of its resource, are those that this
//! server knows.
//!
//! A transaction can't compare a CRD in another cluster. There it compares the fence, which has a revision of the CRD.
//! The first write after a change of the CRD advances it, and so stops the servers that are behind.

use crate::request::write::attempt;
use crate::request::write::context::WriteContext;
use bytes::Bytes;
use pintle_meta::Status;
use pintle_resources::storage_status;
use pintle_storage::{Compare, KeyRange, Op, RangeRequest, Relation, Revision, Target, Txn};
use pintle_watchcache::{Fence, Freshness, Placement};

/// Adds the conditions, if the resource is custom.
pub(super) fn add_conditions(ctx: &WriteContext, txn: &mut Txn) {
    let Some(prefix) = custom_prefix(ctx) else { return };
    let apis = &ctx.server.apis;
    let resource = &ctx.endpoint.resource;

    if let Placement::Override(fence) = ctx.view().placement() {
        // No fence has revision zero.
        let revision = apis.crds.revision_of(resource).unwrap_or(Revision::ZERO);
        let value = Target::Value(fence_value(revision));
        txn.compares.push(Compare::new(fence.key.clone(), Relation::Equal, value));
    } else {
        txn.compares.push(apis.crds.unchanged(resource));
        txn.compares.push(Compare::absent(apis.placements.records().key(None, prefix)));
    }
}

/// Prepares the next transaction after one in which the conditions may have failed.
///
/// # Errors
/// 503 if the resource is in another cluster now, and those of [`wait_for_crd`].
pub(super) async fn refresh_conditions(ctx: &WriteContext) -> Result<(), Status> {
    let Some(prefix) = custom_prefix(ctx) else { return Ok(()) };
    let placement = ctx.view().placement();

    if let Placement::Override(fence) = placement {
        return advance_fence(ctx, fence).await;
    }

    wait_for_crd(ctx).await?;
    ctx.server.apis.placements.check(prefix, placement, Freshness::Latest).await
}

/// Sets the fence to the revision of the latest CRD. That may be a lower one, after a restore of the main cluster.
async fn advance_fence(ctx: &WriteContext, fence: &Fence) -> Result<(), Status> {
    let storage = ctx.view().storage();

    // Before the CRD is read, so that the write below fails if someone has acted on a later one.
    let found = storage.range(RangeRequest::new(KeyRange::key(fence.key.clone()))).await;
    let found = found.map_err(|error| storage_status(&error))?;
    wait_for_crd(ctx).await?;

    // The fence is deleted with the CRD.
    let current = found.kvs.first().ok_or_else(attempt::changed_crd_error)?;
    let revision =
        ctx.server.apis.crds.revision_of(&ctx.endpoint.resource).ok_or_else(attempt::changed_crd_error)?;
    let value = fence_value(revision);
    if current.bytes() == Ok(&value) {
        return Ok(());
    }

    // If another write is faster, the next transaction shows whether that was enough.
    let is_unchanged = Compare::unchanged(fence.key.clone(), current.mod_revision);
    let txn = Txn::new().when(is_unchanged).then(Op::put(fence.key.clone(), value));
    storage.txn(txn).await.map_err(|error| storage_status(&error))?;
    Ok(())
}

/// Waits until this server knows the latest CRD of the resource. The object was prepared by an older one.
///
/// # Errors
/// 404 if the CRD was deleted, and 503 if the new one may reject the request, or make another object of it.
async fn wait_for_crd(ctx: &WriteContext) -> Result<(), Status> {
    let resource = &ctx.endpoint.resource;
    let has_crd = ctx.server.apis.crds.wait_for(&resource.group, &resource.names.plural).await?;
    if !has_crd {
        return Err(Status::no_such_path());
    }

    let served = ctx.server.served();
    let current = served.resource(&resource.group, &ctx.endpoint.version().name, &resource.names.plural);
    if current.is_some() && ctx.server.apis.crds.defines(resource) {
        return Ok(());
    }

    Err(attempt::changed_crd_error())
}

fn custom_prefix(ctx: &WriteContext) -> Option<&str> {
    let prefix = ctx.endpoint.storage_prefix()?;
    if ctx.endpoint.resource.is_custom() { Some(prefix.as_str()) } else { None }
}

fn fence_value(crd_revision: Revision) -> Bytes {
    Bytes::from(crd_revision.get().to_string())
}
