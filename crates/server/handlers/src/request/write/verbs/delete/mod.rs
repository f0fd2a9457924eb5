//! DELETE of one object: at once, after its grace period, or when its last finalizer is removed. DELETE of a collection
//! deletes the objects of a list in this way.

mod corrupt;
mod narrowing;
mod options;
mod plan;

pub(crate) use options::DeleteOptions;

use crate::request::read::{ListOptions, ListQuery, SelectionPredicate};
use crate::request::respond::{self, ListPage};
use crate::request::write::attempt::retry;
use crate::request::write::context::{WriteContext, trace};
use crate::request::write::stages::allocator::Allocation;
use crate::request::write::stages::commit::{self, CommitOptions, CommitOutcome};
use crate::request::write::stages::live::LiveObject;
use crate::request::write::stages::metadata::{self, Preconditions};
use crate::request::write::stages::validating_admission::{self, AdmissionPermit};
use futures_util::stream::{FuturesUnordered, StreamExt};
use options::{ignore_read_errors_error, invalid_options};
use pintle_context::check_object_name;
use pintle_meta::status::Details;
use pintle_meta::{Object, Status, Value};
use pintle_resources::cache_status;
use pintle_schema::object_meta;
use pintle_transport::{Incoming, Response};
use pintle_watchcache::Entry;
use plan::Plan;
use std::sync::Arc;

pub(crate) async fn delete(ctx: WriteContext, body: Incoming) -> Result<Response, Status> {
    let body = ctx.read_body(body).await?;
    let options = DeleteOptions::read(&ctx, &body)?;
    warn_of_dependents(&ctx, &options);

    check_object_name(&ctx.name)?;
    let selectors = narrowing::selectors_beside_name(&ctx)?;
    if options.ignores_read_errors && selectors.is_some() {
        return Err(invalid_options(&[ignore_read_errors_error("cannot be set together with a selector")]));
    }
    if options.ignores_read_errors
        && let Some(response) = Box::pin(corrupt::delete(&ctx, &options)).await?
    {
        return Ok(response);
    }
    if let Some(why) = ctx.endpoint.resource.validation.delete_forbidden(&ctx.name) {
        return Err(Status::forbidden(&ctx.group_resource(), &ctx.name, why));
    }

    let target = selectors.as_ref().map_or(Target::Any, Target::Selected);
    let deleted =
        Deletion { ctx: &ctx, name: &ctx.name, target, options: &options, permit: None }.run().await?;
    match deleted {
        Deleted::Pending(marked) if options.orphan_dependents == Some(false) => {
            ctx.respond_with_live(202, marked)
        }
        Deleted::Pending(marked) => ctx.respond_with_live(200, marked),
        Deleted::Gone(last) if ctx.endpoint.resource.returns_deleted_object(ctx.endpoint.version()) => {
            ctx.respond_with_live(200, last)
        }
        Deleted::Gone(last) => {
            Ok(respond::status_document(200, &ctx.negotiated, success(&ctx, &last.object)))
        }
    }
}

/// Object after a delete.
pub(crate) enum Deleted {
    /// Deleted: its last state.
    Gone(LiveObject),
    /// Marked with a deletionTimestamp: it waits for its grace period or for finalizers.
    Pending(LiveObject),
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
pub(crate) async fn delete_exact(ctx: &WriteContext, object: &Value) -> Result<(), Status> {
    let preconditions = Preconditions { uid: Some(object.uid().to_owned()), ..Preconditions::default() };
    let options = DeleteOptions { preconditions, ..DeleteOptions::default() };
    delete_object(ctx, object.name(), &options).await.map(drop)
}

/// Deletes the object of this name. For admission it is part of a collection if `ctx` has no name.
///
/// # Errors
/// 404, 409 for a failed precondition, and those of admission.
pub(crate) async fn delete_object(
    ctx: &WriteContext,
    name: &str,
    options: &DeleteOptions,
) -> Result<Deleted, Status> {
    Deletion { ctx, name, target: Target::Any, options, permit: None }.run().await
}

/// Deletes the object of the URL for an action that has passed admission.
///
/// # Errors
/// 404, and 409 for a failed precondition.
pub(crate) async fn delete_admitted(
    ctx: &WriteContext,
    options: &DeleteOptions,
    permit: AdmissionPermit,
) -> Result<(), Status> {
    Deletion { ctx, name: &ctx.name, target: Target::Any, options, permit: Some(permit) }
        .run()
        .await
        .map(drop)
}

/// Delete of one object. Admission runs before each write that kube-apiserver attempts, so twice for an
/// object that is marked and then removed.
///
/// Upstream: registry.Store.Delete
struct Deletion<'a> {
    ctx: &'a WriteContext,
    name: &'a str,
    target: Target<'a>,
    options: &'a DeleteOptions,
    /// With it, admission does not run.
    permit: Option<AdmissionPermit>,
}

/// Which object of its name a delete is for. Unlike preconditions, admission does not see it.
#[derive(Clone, Copy)]
enum Target<'a> {
    Any,
    /// One that the selectors match.
    Selected(&'a SelectionPredicate),
    /// The one that a list has found with this UID. A later one with its name may not match the list's selectors.
    Listed(&'a str),
}

impl Deletion<'_> {
    async fn run(&self) -> Result<Deleted, Status> {
        retry(self.ctx, self.name, self.options.dry_run, |live| async move {
            let live = self.check_target(live)?;
            let outcome = self.attempt(&live).await?;

            let is_dry_run = self.options.dry_run;
            match &outcome {
                CommitOutcome::Done(Deleted::Gone(_)) => trace::deleted(self.ctx, &live.object, is_dry_run),
                CommitOutcome::Done(Deleted::Pending(marked)) => {
                    trace::written(self.ctx, Some(&live.object), &marked.object, is_dry_run);
                }
                CommitOutcome::Conflict(_) | CommitOutcome::Unconfirmed(_) => {}
            }
            Ok(outcome)
        })
        .await
    }

    /// Returns the live object if the delete is for it.
    fn check_target(&self, live: Option<LiveObject>) -> Result<LiveObject, Status> {
        let not_found = || Status::not_found(&self.ctx.group_resource(), self.name);
        let live = live.ok_or_else(not_found)?;
        match self.target {
            Target::Selected(selectors) if !selectors.matches_served(&live.object) => {
                let why = "the object does not match the selectors of the request";
                Err(Status::conflict(&self.ctx.group_resource(), self.name, why))
            }
            Target::Listed(uid) if uid != live.object.uid() => Err(not_found()),
            _ => Ok(live),
        }
    }

    async fn attempt(&self, live: &LiveObject) -> Result<CommitOutcome<Deleted>, Status> {
        let Deletion { ctx, name, options, .. } = *self;
        metadata::check_preconditions(ctx, &live.object, &options.preconditions)?;
        let seen = options.seen_by_admission(ctx, &live.object);

        match plan::plan(ctx, &live.object, options) {
            Plan::Wait => {
                if waits_only_for_finalizers(ctx, &live.object) {
                    self.admit(live, &seen).await?;
                }
                Ok(commit::skip(ctx, name, live).await?.map(Deleted::Pending))
            }
            Plan::Remove => {
                // kube-apiserver starts an update before it finds that the options remove the last finalizer.
                if live.object.finalizers().next().is_some() && !options.dry_run {
                    self.admit(live, &seen).await?;
                }
                self.remove(live, &seen).await
            }
            Plan::Mark(object) => Ok(self.mark(live, object, &seen).await?.map(Deleted::Pending)),
            Plan::MarkAndRemove(object) => match self.mark(live, object, &seen).await? {
                CommitOutcome::Done(marked) if !options.dry_run => {
                    let removed = self.remove_marked(marked, &seen).await;
                    Ok(removed.unwrap_or_else(CommitOutcome::failed_after_store))
                }
                outcome => Ok(outcome.map(Deleted::Gone)),
            },
        }
    }

    /// Runs admission, which gets the options `seen`.
    async fn admit(&self, live: &LiveObject, seen: &DeleteOptions) -> Result<AdmissionPermit, Status> {
        match self.permit {
            Some(permit) => Ok(permit),
            None => validating_admission::delete(self.ctx, live, seen, seen.dry_run).await,
        }
    }

    async fn remove(
        &self,
        live: &LiveObject,
        seen: &DeleteOptions,
    ) -> Result<CommitOutcome<Deleted>, Status> {
        let permit = self.admit(live, seen).await?;
        if self.options.dry_run {
            return Ok(CommitOutcome::Done(Deleted::Gone(live.clone())));
        }

        let outcome = commit::delete(self.ctx, self.name, live, permit).await?;
        Ok(outcome.map(|revision| {
            // The watch event of the deletion has the same resourceVersion.
            let schema = &self.ctx.endpoint.version().schema;
            let mut last = LiveObject { revision, ..live.clone() };
            object_meta::set_meta(schema, &mut last.object, "resourceVersion", revision.to_string());
            Deleted::Gone(last)
        }))
    }

    async fn mark(
        &self,
        live: &LiveObject,
        object: Value,
        seen: &DeleteOptions,
    ) -> Result<CommitOutcome<LiveObject>, Status> {
        let permit = self.admit(live, seen).await?;
        let stored = commit::to_stored(self.ctx, permit.admit(object), Some(live)).await?;

        let options = CommitOptions { dry_run: self.options.dry_run, may_drop_managed_fields: false };
        commit::update(self.ctx, self.name, stored, live, &mut Allocation::default(), options).await
    }

    /// Deletes an object that was marked with no grace period left and no finalizers. The mark has fulfilled
    /// the preconditions and changed the resourceVersion, so a conflict does not start the whole delete
    /// again.
    async fn remove_marked(
        &self,
        marked: LiveObject,
        seen: &DeleteOptions,
    ) -> Result<CommitOutcome<Deleted>, Status> {
        let mut found = Some(marked.clone());
        while let Some(live) = found
            && live.object.uid() == marked.object.uid()
        {
            found = match self.remove(&live, seen).await? {
                CommitOutcome::Conflict(now) => now,
                outcome => return Ok(outcome),
            };
        }

        // Another request deleted it, and may have created another one with its name.
        Ok(CommitOutcome::Done(Deleted::Gone(marked)))
    }
}

/// Whether nothing but `metadata.finalizers` keeps an object that is being deleted. Only then does a delete
/// that changes nothing pass admission: not during a grace period, and not while a namespace has content.
fn waits_only_for_finalizers(ctx: &WriteContext, object: &Value) -> bool {
    object.deletion_grace_period_seconds().unwrap_or_default() == 0
        && ctx.endpoint.resource.strategy.may_finish_deletion(object)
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

/// Page size if the client sets no limit, in objects. Only the metadata of the response depends on it.
///
/// Upstream: deleteCollectionPageSize
const PAGE_SIZE: i64 = 10_000;

/// Deletes the objects of a list, `--delete-collection-workers` at a time.
pub(crate) async fn delete_collection(ctx: WriteContext, body: Incoming) -> Result<Response, Status> {
    let list_options = narrowing::list_options(&ctx)?;
    let body = ctx.read_body(body).await?;
    let options = DeleteOptions::read(&ctx, &body)?;
    warn_of_dependents(&ctx, &options);

    let encoder = ctx.encoder()?;
    let deleted = delete_listed(&ctx, list_options, &options).await?;
    encoder.list(deleted).await
}

/// Deletes the listed objects: one page if the client sets a limit, else all. Returns the deleted objects
/// with the metadata of the first page. They are read from the same revision again, so that they are not kept
/// in memory.
async fn delete_listed(
    ctx: &WriteContext,
    mut list_options: ListOptions,
    options: &DeleteOptions,
) -> Result<ListPage, Status> {
    let is_one_page = list_options.limit > 0;
    if list_options.limit == 0 {
        list_options.limit = PAGE_SIZE;
    }

    let query = ListQuery::new(&ctx.server, ctx.view(), &ctx.endpoint, ctx.namespace(), &list_options)?;
    let all = query.read().await?;
    let page = query.page(all.clone()).await?;
    let listed = if is_one_page { page } else { ListPage { objects: all, ..page } };

    delete_all(ctx, &listed, options).await?;
    Ok(listed)
}

/// Each object that can't be deleted ends one worker; the others go on. Returns the first error.
///
/// Upstream: registry.Store.DeleteCollection
async fn delete_all(ctx: &WriteContext, listed: &ListPage, options: &DeleteOptions) -> Result<(), Status> {
    let mut objects = listed.objects.clone();
    let mut workers = ctx.server.config.deletion.collection_workers;
    let mut running = FuturesUnordered::new();
    let mut outcome = Ok(());

    loop {
        while running.len() < workers {
            match objects.next().await {
                Ok(Some(entry)) => running.push(delete_entry(ctx, entry, options)),
                // The deletes that have begun still finish.
                Ok(None) => workers = 0,
                Err(error) => {
                    outcome = outcome.and(Err(cache_status(error)));
                    workers = 0;
                }
            }
        }

        let Some(deleted) = running.next().await else { return outcome };
        if deleted.is_err() {
            workers = workers.saturating_sub(1);
        }
        outcome = outcome.and(deleted);
    }
}

async fn delete_entry(ctx: &WriteContext, entry: Arc<Entry>, options: &DeleteOptions) -> Result<(), Status> {
    pintle_flowcontrol::cpu::check_slice();

    let ctx = WriteContext {
        namespace: entry.namespace().into(),
        listed_key: Some(entry.key().to_vec().into()),
        ..ctx.clone()
    };
    let uid = entry.uid();
    // A scan does not read every UID that the decoder does.
    let target = if uid.is_empty() || uid.contains('\\') { Target::Any } else { Target::Listed(&uid) };
    let deletion = Deletion { ctx: &ctx, name: entry.name(), target, options, permit: None };
    match deletion.run().await {
        Err(status) if status.code != 404 => Err(status),
        _ => Ok(()),
    }
}
