//! The Scale subresource: clients send and get a Scale, the later stages work on the whole object. For other
//! resources the document is the object.

use super::context::WriteContext;
use super::stages::live::LiveObject;
use super::stages::metadata;
use super::stages::mutating_admission::Mutated;
use pintle_meta::{Object, Status, Value};
use pintle_schema::managed_fields::ManagedFields;
use pintle_schema::object_meta;
use pintle_schema::resource::{ScalePaths, View};
use pintle_schema::scale::{self, Replicas};

/// Replicas in the Scale of a custom object that has none. A write must replace them.
const NO_REPLICAS: i64 = i32::MIN as i64;

/// The document that clients see of `live`, with its managed fields.
pub(super) fn live_document(ctx: &WriteContext, live: &LiveObject) -> Value {
    let View::Scale(paths) = ctx.endpoint.view() else { return live.object.clone() };
    let mut document = ctx.endpoint.document_of(live.object.clone());
    if !scale::has_replicas(paths, &live.object)
        && ctx.endpoint.resource.is_custom()
        && let Some(replicas) = document.entry_at(&["spec", "replicas"])
    {
        *replicas = Value::Int(NO_REPLICAS);
    }

    let managers = scale::managers_to_subresource(&replicas(ctx, paths), ManagedFields::of(&live.object));
    managers.write_to(ctx.endpoint.document_schema(), &mut document);
    document
}

/// [`live_document`] for an apply. It lacks the placeholder for missing replicas, which would be a conflict.
pub(super) fn document_before_apply(ctx: &WriteContext, live: &LiveObject, config: &Value) -> Value {
    const REPLICAS: &[&str] = &["spec", "replicas"];

    let mut document = live_document(ctx, live);
    let sets_replicas = matches!(ctx.endpoint.view(), View::Scale(_)) && config.at(REPLICAS).is_some();
    if sets_replicas && document.at(REPLICAS) == Some(&Value::Int(NO_REPLICAS)) {
        document.take_at(REPLICAS);
    }
    document
}

/// Applies a changed document to the whole object.
///
/// # Errors
/// Those of [`check_built_in`] and [`check_custom`].
pub(super) fn to_object(
    ctx: &WriteContext,
    mut mutated: Mutated,
    live: &LiveObject,
) -> Result<Mutated, Status> {
    let View::Scale(paths) = ctx.endpoint.view() else { return Ok(mutated) };
    let document = &mutated.document;

    if ctx.endpoint.resource.is_custom() {
        check_custom(paths, document)?;
    } else {
        check_built_in(ctx, document, live)?;
    }

    let schema = &ctx.endpoint.version().schema;
    let mut object = scale::apply(paths, schema, document, &live.object);
    // A Scale needs no resourceVersion, even if updates of its object do.
    if document.resource_version().is_empty() {
        object_meta::set_meta(schema, &mut object, "resourceVersion", live.object.resource_version());
    }

    let managers = scale::managers_to_parent(
        &replicas(ctx, paths),
        ManagedFields::of(&live.object),
        ManagedFields::of(document),
    );
    managers.write_to(schema, &mut object);
    mutated.document = object;
    Ok(mutated)
}

/// Checks the Scale of a built-in kind.
///
/// # Errors
/// 422 for an invalid Scale, 409 for the UID of another object.
fn check_built_in(ctx: &WriteContext, document: &Value, live: &LiveObject) -> Result<(), Status> {
    let errors = scale::validate(document, ctx.server.config.feature_gates);
    if !errors.is_empty() {
        let kind = ctx.endpoint.document_kind();
        return Err(Status::invalid(&kind.group, &kind.kind, &ctx.name, &errors));
    }

    let uid = document.uid();
    if !uid.is_empty() && uid != live.object.uid() {
        let mut scales = ctx.group_resource();
        scales.resource = format!("{}/scale", scales.resource).into();
        let why = metadata::precondition_failed("UID", uid, live.object.uid());
        return Err(Status::conflict(&scales, &ctx.name, &why));
    }
    Ok(())
}

/// Checks the Scale of a custom object. The number of replicas is validated in the whole object.
///
/// Upstream: customresource.scaleUpdatedObjectInfo.UpdatedObject
///
/// # Errors
/// 400 if neither the object nor the request has replicas.
fn check_custom(paths: &ScalePaths, document: &Value) -> Result<(), Status> {
    if document.at(&["spec", "replicas"]) == Some(&Value::Int(NO_REPLICAS)) {
        let path = paths.spec_replicas.join(".");
        return Err(Status::bad_request(format!("the spec replicas field \".{path}\" cannot be empty")));
    }
    Ok(())
}

/// Where the replicas of a Scale are in each version of the object.
fn replicas<'a>(ctx: &'a WriteContext, paths: &'a ScalePaths) -> Replicas<'a> {
    Replicas {
        resource: &ctx.endpoint.resource,
        version: ctx.endpoint.version(),
        path: &paths.spec_replicas,
        scale_api_version: ctx.endpoint.document_kind().group_version().to_string(),
    }
}
