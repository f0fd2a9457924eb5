//! DELETE of one object: at once, after its grace period, or when its last finalizer is removed.

mod collection;
mod options;
mod plan;

pub(super) use collection::delete_collection;
pub(super) use options::DeleteOptions;

use super::allocator::Allocation;
use super::attempt::retry;
use super::commit::{self, CommitOptions, CommitOutcome};
use super::live::{self, LiveObject};
use super::metadata::{self, Preconditions};
use super::{WriteContext, validating_admission};
use crate::request::respond;
use pintle_meta::status::Details;
use pintle_meta::{Object, Status, Value};
use pintle_resources::check_object_name;
use pintle_schema::object_meta;
use pintle_transport::{Incoming, Response};
use plan::Plan;

pub(super) async fn delete(ctx: WriteContext, body: Incoming) -> Result<Response, Status> {
    let body = ctx.read_body(body).await?;
    let options = DeleteOptions::read(&ctx, &body)?;
    warn_of_dependents(&ctx, &options);

    check_object_name(&ctx.name)?;
    if let Some(why) = ctx.endpoint.resource.validation.delete_forbidden(&ctx.name) {
        return Err(Status::forbidden(&ctx.group_resource(), &ctx.name, why));
    }

    let deleted = delete_object(&ctx, &ctx.name, &options).await?;
    match deleted {
        Deleted::Pending(object) if options.orphan_dependents == Some(false) => ctx.respond(202, object),
        Deleted::Pending(object) => ctx.respond(200, object),
        Deleted::Gone(object) if ctx.endpoint.resource.flags.returns_deleted_object => {
            ctx.respond(200, object)
        }
        Deleted::Gone(object) => Ok(respond::status_document(200, &ctx.negotiated, success(&ctx, &object))),
    }
}

/// Object after a delete.
pub(super) enum Deleted {
    /// Deleted: its last state.
    Gone(Value),
    /// Marked with a deletionTimestamp: it waits for its grace period or for finalizers.
    Pending(Value),
}

/// Adds a warning for kinds that orphan their dependents by default, unless the request has a propagation
/// policy.
fn warn_of_dependents(ctx: &WriteContext, options: &DeleteOptions) {
    let has_policy = options.orphan_dependents.is_some() || options.propagation.is_some();
    if !has_policy && let Some(warning) = ctx.endpoint.resource.strategy.delete_warning() {
        ctx.warnings.add(warning);
    }
}

/// Deletes the object with this UID.
pub(super) async fn delete_exact(ctx: &WriteContext, object: &Value) -> Result<(), Status> {
    let preconditions = Preconditions { uid: Some(object.uid().to_owned()), ..Preconditions::default() };
    let options = DeleteOptions { preconditions, ..DeleteOptions::default() };
    delete_object(ctx, object.name(), &options).await.map(drop)
}

/// Deletes the object of this name.
///
/// # Errors
/// 404, 409 for a failed precondition, and those of admission.
pub(super) async fn delete_object(
    ctx: &WriteContext,
    name: &str,
    options: &DeleteOptions,
) -> Result<Deleted, Status> {
    retry(ctx, name, |live| async move {
        let live = live.ok_or_else(|| Status::not_found(&ctx.group_resource(), name))?;
        delete_attempt(ctx, name, &live, options).await
    })
    .await
}

async fn delete_attempt(
    ctx: &WriteContext,
    name: &str,
    live: &LiveObject,
    options: &DeleteOptions,
) -> Result<CommitOutcome<Deleted>, Status> {
    metadata::check_preconditions(ctx, &live.object, &options.preconditions)?;

    match plan::plan(ctx, &live.object, options) {
        Plan::Wait => Ok(commit::skip(ctx, name, live).await?.map(Deleted::Pending)),
        Plan::Remove => remove(ctx, name, live, options).await,
        Plan::Mark(object) => mark(ctx, name, live, object, options).await,
        Plan::MarkAndRemove(object) => match mark(ctx, name, live, object, options).await? {
            CommitOutcome::Done(Deleted::Pending(object)) if options.dry_run => {
                Ok(CommitOutcome::Done(Deleted::Gone(object)))
            }
            CommitOutcome::Done(Deleted::Pending(object)) => {
                let removed = remove_marked(ctx, name, object, options).await;
                Ok(removed.unwrap_or_else(CommitOutcome::failed_after_store))
            }
            outcome => Ok(outcome),
        },
    }
}

async fn remove(
    ctx: &WriteContext,
    name: &str,
    live: &LiveObject,
    options: &DeleteOptions,
) -> Result<CommitOutcome<Deleted>, Status> {
    let permit = admit(ctx, live, options, Some(0)).await?;
    if options.dry_run {
        return Ok(CommitOutcome::Done(Deleted::Gone(live.object.clone())));
    }

    let outcome = commit::delete(ctx, name, live, permit).await?;
    Ok(outcome.map(|revision| {
        // The watch event of the deletion has the same resourceVersion.
        let schema = &ctx.endpoint.version().schema;
        let mut object = live.object.clone();
        object_meta::set_meta(schema, &mut object, "resourceVersion", revision.to_string());
        Deleted::Gone(object)
    }))
}

async fn mark(
    ctx: &WriteContext,
    name: &str,
    live: &LiveObject,
    object: Value,
    options: &DeleteOptions,
) -> Result<CommitOutcome<Deleted>, Status> {
    let permit = admit(ctx, live, options, object.deletion_grace_period_seconds()).await?;
    let stored = commit::to_stored(ctx, permit.admit(object), Some(live)).await?;

    let commit_options = CommitOptions { dry_run: options.dry_run, may_drop_managed_fields: false };
    let outcome = commit::update(ctx, name, stored, live, &mut Allocation::default(), commit_options).await?;
    Ok(outcome.map(Deleted::Pending))
}

/// Runs admission. For kinds with graceful deletion, it sees the grace period that applies instead of the
/// requested one.
async fn admit(
    ctx: &WriteContext,
    live: &LiveObject,
    options: &DeleteOptions,
    grace_period_seconds: Option<i64>,
) -> Result<validating_admission::AdmissionPermit, Status> {
    let mut options = options.clone();
    if ctx.endpoint.resource.flags.graceful_deletion {
        options.grace_period_seconds = grace_period_seconds;
    }
    validating_admission::delete(ctx, live, &options, options.dry_run).await
}

/// Deletes an object that was marked with no grace period left and no finalizers. The mark has fulfilled the
/// preconditions and changed the resourceVersion, so a conflict does not start the whole delete again.
async fn remove_marked(
    ctx: &WriteContext,
    name: &str,
    marked: Value,
    options: &DeleteOptions,
) -> Result<CommitOutcome<Deleted>, Status> {
    let mut found = live::get_stored(ctx, name).await?;
    while let Some(live) = found
        && live.object.uid() == marked.uid()
    {
        found = match remove(ctx, name, &live, options).await? {
            CommitOutcome::Conflict(now) => now,
            outcome => return Ok(outcome),
        };
    }

    // Another request deleted it, and may have created another one with its name.
    Ok(CommitOutcome::Done(Deleted::Gone(marked)))
}

fn success(ctx: &WriteContext, object: &Value) -> Status {
    let resource = ctx.group_resource();
    Status::deleted(Details {
        name: object.name().into(),
        group: resource.group,
        kind: resource.resource,
        uid: object.uid().into(),
        ..Details::default()
    })
}
