//! The Scale subresource: clients send and get a Scale, the later stages work on the whole object. For other
//! resources the document is the object.

use super::live::LiveObject;
use super::mutating_admission::Mutated;
use super::{WriteContext, metadata};
use pintle_meta::{Object, Status, Value};
use pintle_schema::managed_fields::ManagedFields;
use pintle_schema::resource::{ScalePaths, View};
use pintle_schema::scale::{self, Replicas};

/// The document that clients see of `live`, with its managed fields.
pub(super) fn live_document(ctx: &WriteContext, live: &LiveObject) -> Value {
    let View::Scale(paths) = ctx.endpoint.view() else { return live.object.clone() };
    let mut document = ctx.endpoint.document_of(live.object.clone());
    let managers = scale::owners_shown(&replicas(ctx, paths), ManagedFields::of(&live.object));
    managers.write_to(ctx.endpoint.document_schema(), &mut document);
    document
}

/// Applies a changed document to the whole object.
///
/// # Errors
/// 422 for an invalid Scale, 409 for the UID of another object.
pub(super) fn to_object(
    ctx: &WriteContext,
    mut mutated: Mutated,
    live: &LiveObject,
) -> Result<Mutated, Status> {
    let View::Scale(paths) = ctx.endpoint.view() else { return Ok(mutated) };
    let document = &mutated.document;

    // Custom resources validate the replicas in the whole object.
    let errors = if ctx.endpoint.version().schema.is_open() { Vec::new() } else { scale::validate(document) };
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

    let schema = &ctx.endpoint.version().schema;
    let mut object = scale::apply(paths, schema, document, &live.object);
    let managers = scale::owners_of_object(
        &replicas(ctx, paths),
        ManagedFields::of(&live.object),
        ManagedFields::of(document),
    );
    managers.write_to(schema, &mut object);
    mutated.document = object;
    Ok(mutated)
}

/// Where the replicas of a Scale are in each version of the object.
fn replicas<'a>(ctx: &'a WriteContext, paths: &'a ScalePaths) -> Replicas<'a> {
    let resource = &ctx.endpoint.resource;
    let current = resource.versions.iter().map(|version| &version.kind);
    // A write of the Scale keeps the managers of removed versions, unless they are of another group.
    let removed = resource.removed_versions().iter().map(|removed| &removed.kind);
    let kinds = current.chain(removed.filter(|kind| kind.group == resource.group));
    Replicas {
        version: ctx.endpoint.version().group_version().to_string(),
        versions: kinds.map(|kind| kind.group_version().to_string()).collect(),
        path: &paths.spec_replicas,
        shown_version: ctx.endpoint.document_kind().group_version().to_string(),
    }
}
