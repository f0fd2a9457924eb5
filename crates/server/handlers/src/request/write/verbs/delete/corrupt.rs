//! Unsafe DELETE of an object that can't be decrypted or decoded. No finalizer, precondition or admission
//! plugin sees it, and what it has allocated is left to the repair loops.
//!
//! Upstream: registry.corruptObjectDeleter

use super::options::{DeleteOptions, ignore_read_errors_error};
use crate::request::respond;
use crate::request::write::context::WriteContext;
use crate::request::write::stages::commit::author::{self, Author};
use crate::request::write::stages::{live, metadata};
use pintle_auth::{Attributes, Decision, Evaluation};
use pintle_config::Gate;
use pintle_meta::status::Details;
use pintle_meta::{Status, UngatedChange};
use pintle_resources::storage_status;
use pintle_storage::{Compare, KeyValue, Op, Revision, Txn};
use pintle_transport::Response;

const VERB: &str = "unsafe-delete-ignore-read-errors";
const AUDIT_ANNOTATION: &str = "apiserver.k8s.io/unsafe-delete-ignore-read-error";

/// Without the gate the option is ignored, as in kube-apiserver, unless the object is certainly corrupt. So
/// no restart is needed to get rid of one.
pub(super) fn is_gate_on(ctx: &WriteContext) -> bool {
    ctx.server.config.feature_gates.is_enabled(Gate::AllowUnsafeMalformedObjectDeletion)
}

/// Whether the server deletes as Kubernetes 1.37 does, where storage itself checks that the object is corrupt.
pub(super) fn is_one_step(ctx: &WriteContext) -> bool {
    UngatedChange::UnsafeDeleteInOneStep.applies(ctx.server.config.feature_gates)
}

/// Handles a delete with the option that ignores read errors; `None` if it is an ordinary delete.
///
/// # Errors
/// 422 for invalid options, 403, those of [`not_corrupt`], 409 if the object is written meanwhile, and those of
/// storage.
pub(super) async fn delete(ctx: &WriteContext, options: &DeleteOptions) -> Result<Option<Response>, Status> {
    let stored = live::read(ctx, &ctx.name).await?;
    let corrupt = match &stored {
        Some(kv) => corrupt_revision(ctx, kv).await?,
        None => None,
    };
    if corrupt.is_none() && !is_gate_on(ctx) {
        return Ok(None);
    }

    options.check_ignore_read_errors(ctx)?;
    ctx.annotations.add(AUDIT_ANNOTATION, || "");

    let resource = ctx.group_resource();
    // Its content would stay forever.
    if resource.group.is_empty() && resource.resource == "namespaces" {
        let why =
            "no unsafe deleter provided, can not honor ignoreStoreReadErrorWithClusterBreakingPotential";
        return Err(Status::internal(why));
    }
    authorize(ctx).await?;

    let revision = corrupt.ok_or_else(|| not_corrupt(ctx, stored.is_some()))?;
    if !options.dry_run {
        remove(ctx, revision).await?;
    }

    let kind = ctx.endpoint.version().kind.kind.clone();
    let status = Status::deleted(Details { name: ctx.name.clone(), kind, ..Details::default() });
    Ok(Some(respond::status_document(200, &ctx.negotiated, status)))
}

/// Error for an object that is readable or missing: 422, and since Kubernetes 1.37, 409 or 404.
fn not_corrupt(ctx: &WriteContext, exists: bool) -> Status {
    if !is_one_step(ctx) {
        let resource = ctx.group_resource();
        let detail = "is exclusively used to delete corrupt object(s), try again by removing this option";
        let errors = [ignore_read_errors_error(detail)];
        return Status::invalid(&resource.group, &resource.resource, &ctx.name, &errors);
    }

    if !exists {
        return ctx.not_found();
    }
    metadata::invalid_object(
        ctx,
        "unsafe deletion is not allowed because the object is decodable from storage",
    )
}

/// Revision of a stored value, if it can't be read.
async fn corrupt_revision(ctx: &WriteContext, kv: &KeyValue) -> Result<Option<Revision>, Status> {
    if !is_gate_on(ctx) && may_fail_by_an_outage(ctx, kv).await? {
        return Ok(None);
    }

    match live::from_storage(ctx, kv).await {
        Ok(_) => Ok(None),
        // The memory budget had no room to decode it.
        Err(status) if status.code == 429 => Err(status),
        Err(_) => Ok(Some(kv.mod_revision)),
    }
}

/// Whether an intact value may be unreadable, because a KMS plugin or a conversion webhook is down.
async fn may_fail_by_an_outage(ctx: &WriteContext, kv: &KeyValue) -> Result<bool, Status> {
    if kv.bytes().is_ok() {
        return Ok(ctx.endpoint.resource.strategy.conversion_webhook().is_some());
    }

    // Boxed, because this future is a part of every delete.
    let checked = Box::pin(ctx.server.storage.encryption.stays_undecryptable(ctx.view().cluster(), kv)).await;
    let stays_undecryptable = checked.map_err(|error| storage_status(&error))?;
    Ok(!stays_undecryptable)
}

/// Upstream: handlers.authorizeUnsafeDelete
async fn authorize(ctx: &WriteContext) -> Result<(), Status> {
    let attributes = Attributes { verb: VERB, ..Attributes::of_request(&ctx.caller, &ctx.info) };
    let why = match ctx.server.access.authorization.evaluate(&attributes).await {
        Evaluation { decision: Decision::Allow, .. } => return Ok(()),
        Evaluation { error: Some(error), .. } => {
            format!("error while checking permission for {VERB:?}, {error}")
        }
        Evaluation { reason, .. } => format!("not permitted to do {VERB:?}, reason: {reason}"),
    };
    Err(Status::forbidden(&ctx.group_resource(), &ctx.name, &why))
}

async fn remove(ctx: &WriteContext, revision: Revision) -> Result<(), Status> {
    let key = ctx.key(&ctx.name);
    let txn = Txn::new().when(Compare::unchanged(key.clone(), revision)).then(Op::delete(key.clone()));

    let response = ctx.stages.run("storage", author::txn(ctx, txn, Author::of_write(ctx))).await;
    let response = response.map_err(|error| storage_status(&error))?;
    if !response.succeeded {
        let why = "the object has changed; please try again";
        return Err(Status::conflict(&ctx.group_resource(), &ctx.name, why));
    }

    let key = String::from_utf8_lossy(&key);
    tracing::warn!(user = ctx.user.name, %key, "object that could not be read was deleted");
    Ok(())
}
