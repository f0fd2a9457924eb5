//! Mutating admission: plugins, policies and webhooks change the object. After field management, so that what
//! they add belongs to no manager; before preparation.

use super::live::LiveObject;
use super::{metadata, namespace};
use crate::request::receive::reserve_for_document;
use crate::request::write::context::WriteContext;
use crate::request::write::scale;
use pintle_admission::Operation;
use pintle_meta::{Object, Status, Value};

/// Object, or document of a subresource, after mutating admission. Only this stage makes one.
#[derive(Clone, Debug)]
pub(crate) struct Mutated {
    pub(crate) document: Value,
    _proof: (),
}

/// Mutates a new object, whose name may not be generated yet.
///
/// # Errors
/// 403 if no objects of the resource can be created, 429 if the memory budget has no room, and those of the
/// plugins.
pub(crate) async fn create(ctx: &WriteContext, object: Value, is_dry_run: bool) -> Result<Mutated, Status> {
    begin_create(ctx, &object, is_dry_run).await?;
    namespace::look_up(ctx).await?;
    mutate(ctx, Operation::Create, object, is_dry_run).await
}

/// Mutates a document that is not stored: a review, or that of an action such as a Binding.
///
/// # Errors
/// As for [`create`].
pub(crate) async fn document(ctx: &WriteContext, document: Value, is_dry_run: bool) -> Result<Value, Status> {
    begin_create(ctx, &document, is_dry_run).await?;
    Ok(mutate(ctx, Operation::Create, document, is_dry_run).await?.document)
}

/// What precedes the plugins for the operation CREATE.
async fn begin_create(ctx: &WriteContext, document: &Value, is_dry_run: bool) -> Result<(), Status> {
    if let Some(why) = ctx.endpoint.resource.validation.create_forbidden() {
        return Err(Status::forbidden(&ctx.group_resource(), document.name(), why));
    }
    reserve_for_document(&ctx.head, document)?;

    if ctx.server.access.admission.provisions_namespaces() && !ctx.namespace.is_empty() && !is_dry_run {
        Box::pin(provision_namespace(ctx, document)).await?;
    }
    Ok(())
}

/// The plugin NamespaceAutoProvision: creates the namespace of the request if it does not exist.
async fn provision_namespace(ctx: &WriteContext, document: &Value) -> Result<(), Status> {
    let server = &ctx.server;
    let namespaces = server.served().preferred("", "namespaces").ok_or_else(Status::no_such_path)?;
    let namespace = Value::from([("metadata", Value::from([("name", ctx.namespace.clone().into())]))]);
    if server.network.loopback.get(server, &namespaces, &namespace).await?.is_some() {
        return Ok(());
    }

    match server.network.loopback.create(server, &namespaces, namespace).await {
        Err(status) if status.code != 409 => {
            Err(Status::forbidden(&ctx.group_resource(), document.name(), &status.message))
        }
        Ok(_) | Err(_) => Ok(()),
    }
}

/// Mutates an update of `live`.
///
/// # Errors
/// 429 if the memory budget has no room, and those of the plugins.
pub(crate) async fn update(
    ctx: &WriteContext,
    document: Value,
    live: &LiveObject,
    is_dry_run: bool,
) -> Result<Mutated, Status> {
    reserve_for_document(&ctx.head, &document)?;

    let old = scale::live_document(ctx, live);
    mutate(ctx, Operation::Update { old: &old }, document, is_dry_run).await
}

async fn mutate(
    ctx: &WriteContext,
    operation: Operation<'_>,
    mut document: Value,
    is_dry_run: bool,
) -> Result<Mutated, Status> {
    let request = ctx.admission_request(operation, is_dry_run);
    ctx.stages.run("mutating admission", ctx.server.access.admission.mutate(&request, &mut document)).await?;

    // The user is only authorized for the namespace of the URL, and a webhook may have set another.
    metadata::set_namespace(ctx, &mut document)?;
    metadata::dedup_owner_references(ctx, &mut document, metadata::Source::Admission);
    Ok(Mutated { document, _proof: () })
}
