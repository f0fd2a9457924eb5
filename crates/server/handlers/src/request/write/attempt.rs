//! Attempts to store an object. An attempt starts from the live object; if another write is faster, the next
//! one starts from what that stored. The deadline of the request ends them. No attempt follows one that may
//! have been stored.
//!
//! ```text
//! live object > update > mutating admission > escalation check > allocate
//!      ^                                                             v
//!      +-- conflict -- commit < validating admission < validate < prepare
//! ```
//!
//! Steps that few writes take are boxed: the future of a write is as large as its largest step, and is copied
//! once for each request.
//!
//! The CRD of a write may change before it is stored. If only its descriptions or checks have changed, the server
//! repeats the write itself, because many clients don't retry a 503.

use super::context::options::WriteOptions;
use super::context::{WriteContext, trace};
use super::scale;
use super::stages::allocator::{self, Allocation};
use super::stages::commit::{self, CommitOptions, CommitOutcome};
use super::stages::live::{self, LiveObject, Refreshed};
use super::stages::mutating_admission::{self, Mutated};
use super::stages::namespace::NamespaceCondition;
use super::stages::validating_admission::{self, Admitted};
use super::stages::{escalation, field_manager, initial_status, metadata, prepare, validate};
use pintle_auth::Attributes;
use pintle_context::check_object_name;
use pintle_meta::{Object, ResourceVersion, Status, Str, UngatedChange, Value};
use pintle_resources::ResourceEndpoint;
use pintle_schema::object_meta;
use pintle_transport::Response;
use std::sync::Arc;

/// How many generated names are tried.
///
/// Upstream: rest.maxNameGenerationCreateAttempts
const NAME_ATTEMPTS: usize = 8;

/// What an update, a patch, an apply or an action makes of an object.
///
/// Upstream: rest.UpdatedObjectInfo
pub(super) trait UpdatedObjectInfo: Send + Sync {
    /// The document that replaces the one of `live`, with its managed fields.
    ///
    /// # Errors
    /// Those of the client's document.
    fn updated(&self, ctx: &WriteContext, live: &LiveObject, options: &WriteOptions)
    -> Result<Value, Status>;

    /// The object to create where none exists.
    ///
    /// # Errors
    /// 404 unless the request may create an object.
    fn created(&self, ctx: &WriteContext, _options: &WriteOptions) -> Result<Value, Status> {
        Err(ctx.not_found())
    }

    /// Whether an object that is too large may be stored without its managed fields.
    fn may_drop_managed_fields(&self) -> bool {
        true
    }
}

/// Object after an update.
pub(super) struct Updated {
    pub(super) written: LiveObject,
    /// The update created it.
    pub(super) is_new: bool,
}

impl Updated {
    /// HTTP status code of the response.
    pub(super) fn code(&self) -> u16 {
        if self.is_new { 201 } else { 200 }
    }
}

/// What an attempt starts from.
#[derive(Clone, Copy)]
enum Base<'a> {
    /// Nothing: a create.
    Create,
    /// Nothing: an update or an apply that creates the object.
    CreateOnUpdate,
    /// The live object.
    Update(&'a LiveObject),
}

/// Creates an object, with a generated name if it has `generateName` and no name.
///
/// # Errors
/// 409 when the name exists; those of the stages.
pub(super) async fn create(
    ctx: &WriteContext,
    mutated: Mutated,
    options: CommitOptions,
) -> Result<LiveObject, Status> {
    escalation::check(ctx, &mutated.document, None).await?;

    let has_generate_name = !mutated.document.generate_name().is_empty();
    let is_generated = has_generate_name && mutated.document.name().is_empty();

    // Only kept for another name, since the stages copy what they change in a shared object.
    let unnamed = if is_generated { Some(mutated.clone()) } else { None };
    let mut next = mutated;
    let mut attempts = 0;
    loop {
        if is_generated {
            let name = metadata::generate_name(ctx, next.document.generate_name());
            object_meta::set_meta(&ctx.endpoint.version().schema, &mut next.document, "name", name);
        }
        let name = Str::from(next.document.name());

        let found = match allocate_and_commit(ctx, next, Base::Create, options).await? {
            CommitOutcome::Done(created) => return Ok(created),
            CommitOutcome::Unconfirmed(status) => return Err(status),
            CommitOutcome::Conflict(found) => found,
        };

        attempts += 1;
        next = match &unnamed {
            Some(unnamed) if attempts < NAME_ATTEMPTS => unnamed.clone(),
            _ => {
                let is_terminating = found.is_some_and(|live| live.object.deletion_timestamp().is_some());
                // An object with both a name and `generateName` gets the message about generated names.
                return Err(metadata::name_taken(ctx, &name, has_generate_name, is_terminating));
            }
        };
    }
}

/// Updates the object of the URL, or creates it if the request may do so.
///
/// # Errors
/// 404 when it does not exist; those of the stages.
pub(super) async fn update(
    ctx: &WriteContext,
    info: &dyn UpdatedObjectInfo,
    options: &WriteOptions,
) -> Result<Updated, Status> {
    check_object_name(&ctx.name)?;
    let commit_options =
        CommitOptions { dry_run: options.dry_run, may_drop_managed_fields: info.may_drop_managed_fields() };

    retry(ctx, &ctx.name, options.dry_run, |live| async move {
        let (mutated, base) = match &live {
            Some(live) => (mutate_existing(ctx, info, live, options).await?, Base::Update(live)),
            None => (mutate_new(ctx, info, options).await?, Base::CreateOnUpdate),
        };
        let outcome = allocate_and_commit(ctx, mutated, base, commit_options).await?;
        Ok(outcome.map(|written| Updated { written, is_new: live.is_none() }))
    })
    .await
}

/// The object that an update makes of `live`, after mutating admission.
async fn mutate_existing(
    ctx: &WriteContext,
    info: &dyn UpdatedObjectInfo,
    live: &LiveObject,
    options: &WriteOptions,
) -> Result<Mutated, Status> {
    let document = field_manager::with_conversions(ctx, || info.updated(ctx, live, options)).await?;
    trace::requested_update(ctx, live, &document);

    let mutated = mutating_admission::update(ctx, document, live, options.dry_run).await?;
    escalation::check(ctx, &mutated.document, Some(live)).await?;

    let mut mutated = scale::to_object(ctx, mutated, live)?;
    metadata::check_resource_version(ctx, &mut mutated.document, live)?;
    Ok(mutated)
}

/// The object that an update creates, after mutating admission.
async fn mutate_new(
    ctx: &WriteContext,
    info: &dyn UpdatedObjectInfo,
    options: &WriteOptions,
) -> Result<Mutated, Status> {
    // The status strategy of a Service inherits `AllowCreateOnUpdate`; no other such kind has a subresource.
    if ctx.endpoint.subresource().is_some() && !ctx.endpoint.resource.flags.create_on_update {
        return Err(ctx.not_found());
    }

    let object = field_manager::with_conversions(ctx, || info.created(ctx, options)).await?;

    let mut mutated = mutating_admission::create(ctx, object, options.dry_run).await?;
    if UngatedChange::CreateByUpdateWipesSystemFields.applies(ctx.server.config.feature_gates) {
        object_meta::wipe_system(&mut mutated.document);
    }

    metadata::check_name_in_url(ctx, &mutated.document)?;
    escalation::check(ctx, &mutated.document, None).await?;
    Ok(mutated)
}

/// Repeats `attempt` with the live object until no other write is faster.
///
/// # Errors
/// Those of `attempt`. If the object came from the watch cache, they are final only if storage has the same
/// revision.
pub(super) async fn retry<T, F>(
    ctx: &WriteContext,
    name: &str,
    is_dry_run: bool,
    attempt: impl Fn(Option<LiveObject>) -> F,
) -> Result<T, Status>
where
    F: Future<Output = Result<CommitOutcome<T>, Status>>,
{
    let mut live = live::get_for_first_attempt(ctx, name, is_dry_run).await?;
    loop {
        let version = live.as_ref().map(LiveObject::version);
        live = match attempt(live).await {
            Ok(CommitOutcome::Done(done)) => return Ok(done),
            Ok(CommitOutcome::Unconfirmed(status)) => return Err(status),
            Ok(CommitOutcome::Conflict(now)) => now,
            Err(status) => {
                let Some(version) = version else { return Err(status) };
                match live::refresh(ctx, name, version).await? {
                    Refreshed::Current => return Err(status),
                    Refreshed::Changed(now) => Some(now),
                    Refreshed::Deleted => None,
                }
            }
        };
    }
}

/// Allocates what the object needs, validates and commits it, and releases what is not used.
async fn allocate_and_commit(
    ctx: &WriteContext,
    mut mutated: Mutated,
    base: Base<'_>,
    options: CommitOptions,
) -> Result<CommitOutcome<LiveObject>, Status> {
    let live = match base {
        Base::Update(live) => Some(live),
        Base::Create | Base::CreateOnUpdate => None,
    };

    let mut allocation = if allocator::allocates(ctx) {
        Box::pin(allocate(ctx, &mut mutated.document, live, options.dry_run)).await?
    } else {
        Allocation::default()
    };

    let outcome = match live {
        Some(live) => commit_update(ctx, mutated, live, &mut allocation, options).await,
        None => commit_create(ctx, mutated, base, &mut allocation, options).await,
    };

    if let Ok(CommitOutcome::Done(LiveObject { object, .. })) = &outcome
        && ctx.tracer().is_on()
    {
        match live {
            Some(live) if finishes_deletion(ctx, object, live) => {
                trace::deleted(ctx, &live.object, options.dry_run);
            }
            _ => trace::written(ctx, live.map(|live| &live.object), object, options.dry_run),
        }
    }

    // Before the response: the client may request a released address at once.
    allocation.settle().await;
    outcome
}

/// Runs the allocation as a stage.
async fn allocate(
    ctx: &WriteContext,
    object: &mut Value,
    live: Option<&LiveObject>,
    is_dry_run: bool,
) -> Result<Allocation, Status> {
    let mut step = ctx.tracer().step("allocation", "cluster IPs and node ports");
    step.before(object);

    let allocated = ctx.stages.run("allocation", allocator::allocate(ctx, object, live, is_dry_run)).await;
    trace::if_notable(step, allocated.as_ref().map(|_| &*object));
    allocated
}

async fn commit_create(
    ctx: &WriteContext,
    mutated: Mutated,
    base: Base<'_>,
    allocation: &mut Allocation,
    options: CommitOptions,
) -> Result<CommitOutcome<LiveObject>, Status> {
    let status = initial_status::requested(ctx, &mutated.document);
    let prepared = trace::preparation(ctx, mutated, |mutated| prepare::create(ctx, mutated));

    let step = trace::begin_validation(ctx);
    let valid = trace::end_validation(step, validate::create(ctx, prepared).await)?;

    if matches!(base, Base::CreateOnUpdate) {
        Box::pin(authorize_create(ctx)).await?;
    }
    let mut admitted = validating_admission::create(ctx, valid, options.dry_run).await?;
    if let Some(status) = status {
        Box::pin(initial_status::add(ctx, &mut admitted, status, options.dry_run)).await?;
    }

    // Upstream checks it in storage, which a dry run does not reach.
    let version = ResourceVersion::parse(admitted.object.resource_version());
    let has_version = matches!(version, Ok(ResourceVersion::At(_)));
    if has_version && matches!(base, Base::Create) && !options.dry_run {
        return Err(Status::unclassified("resourceVersion should not be set on objects to be created"));
    }

    // Preparation may have set the name.
    let name = Str::from(admitted.object.name());
    let outcome = commit::create(ctx, &name, admitted, allocation, options).await?;

    // The next attempt would update the object that has the name, and that may belong to a later namespace.
    if matches!((base, &outcome), (Base::CreateOnUpdate, CommitOutcome::Conflict(_)))
        && let Some(namespace) = NamespaceCondition::of(ctx, &name)?
    {
        Box::pin(namespace.check()).await?;
    }
    Ok(outcome)
}

async fn commit_update(
    ctx: &WriteContext,
    mutated: Mutated,
    live: &LiveObject,
    allocation: &mut Allocation,
    options: CommitOptions,
) -> Result<CommitOutcome<LiveObject>, Status> {
    let prepared = trace::preparation(ctx, mutated, |mutated| prepare::update(ctx, mutated, live));

    let step = trace::begin_validation(ctx);
    let valid = trace::end_validation(step, validate::update(ctx, prepared, live).await)?;

    let admitted = validating_admission::update(ctx, valid, live, options.dry_run).await?;

    if finishes_deletion(ctx, &admitted.object, live) {
        return Box::pin(finish_deletion(ctx, admitted, live, options)).await;
    }

    let stored = commit::to_stored(ctx, admitted, Some(live)).await?;
    if stored.is_unchanged(live) {
        return commit::skip(ctx, &ctx.name, live).await;
    }
    commit::update(ctx, &ctx.name, stored, live, allocation, options).await
}

/// Whether the update removes the last finalizer of an object that is being deleted.
fn finishes_deletion(ctx: &WriteContext, object: &Value, live: &LiveObject) -> bool {
    let old = &live.object;
    object.finalizers().next().is_none()
        && old.deletion_timestamp().is_some()
        && old.deletion_grace_period_seconds().unwrap_or_default() == 0
        && ctx.endpoint.resource.strategy.may_finish_deletion(object)
}

/// Deletes the live object. The response has the updated one, although that is never stored.
async fn finish_deletion(
    ctx: &WriteContext,
    admitted: Admitted,
    live: &LiveObject,
    options: CommitOptions,
) -> Result<CommitOutcome<LiveObject>, Status> {
    let (object, permit) = admitted.into_deletion();
    let updated = LiveObject { object, is_served_as_stored: false, ..live.clone() };
    if options.dry_run {
        return Ok(CommitOutcome::Done(updated));
    }

    Ok(match commit::delete(ctx, &ctx.name, live, permit).await? {
        CommitOutcome::Conflict(Some(now)) => CommitOutcome::Conflict(Some(now)),
        CommitOutcome::Unconfirmed(status) => CommitOutcome::Unconfirmed(status),
        // If another request deleted it, the outcome is the same.
        CommitOutcome::Done(_) | CommitOutcome::Conflict(None) => CommitOutcome::Done(updated),
    })
}

/// Creating with an update or an apply needs permission to create, too.
async fn authorize_create(ctx: &WriteContext) -> Result<(), Status> {
    let attributes = Attributes { verb: "create", ..Attributes::of_request(&ctx.caller, &ctx.info) };
    ctx.server.access.authorization.check_traced(&attributes, ctx.tracer()).await
}

/// Error of a write that has stored nothing, because an older CRD prepared its object.
pub(super) fn changed_crd_error() -> Status {
    let text = "the definition of the custom resource has changed; please try again";
    Status::service_unavailable(text).retry_after(1)
}

/// Context in which a write with this outcome starts again; `None` if the outcome is final. Each repetition takes
/// another change of the CRD, and the deadline of the request stays.
pub(super) fn context_after_crd_change(
    ctx: &WriteContext,
    outcome: &Result<Response, Status>,
) -> Option<WriteContext> {
    if *outcome.as_ref().err()? != changed_crd_error() {
        return None;
    }

    let old = &ctx.endpoint.resource;
    let served = ctx.server.served();
    let (new, at) = served.resource(&old.group, &ctx.endpoint.version().name, &old.names.plural)?;
    // After other changes, the request may have another route.
    let has_same_route = new.generation == old.generation && new.validation.create_forbidden().is_none();
    if !has_same_route || new.spec_generation == old.spec_generation {
        return None;
    }

    let resource = ResourceEndpoint::new(Arc::clone(new), at);
    let endpoint = match ctx.subresource() {
        "" => resource,
        name => resource.with_subresource(name)?,
    };
    Some(WriteContext { endpoint, name: ctx.info.name.clone(), conversions: Arc::default(), ..ctx.clone() })
}
