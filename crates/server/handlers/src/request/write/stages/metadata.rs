//! Metadata of requested objects: names, namespaces, owner references, and preconditions on UID and
//! resourceVersion.

use super::live::LiveObject;
use crate::request::write::context::WriteContext;
use pintle_meta::{FieldError, GroupResource, Object, ObjectMut, ResourceVersion, Status, Value};
use pintle_schema::object_meta;

/// The longest name that is generated, in bytes.
const GENERATED_MAX: usize = 63;

/// UID and resourceVersion that an object must have. Upstream: metav1.Preconditions
#[derive(Clone, Debug, Default)]
pub(crate) struct Preconditions {
    pub(crate) uid: Option<String>,
    pub(crate) resource_version: Option<String>,
}

/// Sets the namespace of the request on the object.
///
/// # Errors
/// 400 when the object names another one.
pub(crate) fn set_namespace(ctx: &WriteContext, object: &mut Value) -> Result<(), Status> {
    if !ctx.endpoint.is_namespaced() {
        object.remove_meta("namespace");
        return Ok(());
    }

    if object.namespace().is_empty() {
        let schema = &ctx.endpoint.version().schema;
        object_meta::set_meta(schema, object, "namespace", ctx.namespace.clone());
    }

    if object.namespace() == ctx.namespace.as_str() {
        return Ok(());
    }
    let text = "the namespace of the provided object does not match the namespace sent on the request";
    Err(Status::bad_request(text))
}

/// Who has last changed an object.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Source {
    Client,
    Admission,
}

/// Removes duplicate owner references, with a warning.
pub(crate) fn dedup_owner_references(ctx: &WriteContext, object: &mut Value, source: Source) {
    let when = match source {
        Source::Client => "",
        Source::Admission => " after mutating admission happens",
    };

    let removed = object_meta::dedup_owner_references(object);
    if !removed.is_empty() {
        ctx.warnings.add(format!(
            ".metadata.ownerReferences contains duplicate entries{when}; API server dedups owner references \
             in 1.20+, and may reject such requests as early as 1.24; please fix your requests; duplicate \
             UID(s) observed: {}",
            removed.join(", ")
        ));
    }
}

/// Name made of `generateName` and a random suffix. Upstream: names.SimpleNameGenerator
pub(crate) fn generate_name(ctx: &WriteContext, base: &str) -> String {
    let suffix = ctx.server.sources.name_suffix();
    let room = GENERATED_MAX - suffix.len();
    let end = base.floor_char_boundary(room);
    format!("{}{suffix}", &base[..end])
}

/// 409 for a name that exists. `has_base` is true if the object has a `generateName`.
pub(crate) fn name_taken(ctx: &WriteContext, name: &str, has_base: bool, is_terminating: bool) -> Status {
    let mut status = if has_base {
        Status::generate_name_conflict(&ctx.group_resource(), name)
    } else {
        Status::already_exists(&ctx.group_resource(), name)
    };
    if is_terminating {
        status.message = format!("object is being deleted: {}", status.message);
    }
    status
}

/// Checks that the object has the name of the URL.
///
/// # Errors
/// 400.
pub(crate) fn check_name_in_url(ctx: &WriteContext, object: &Value) -> Result<(), Status> {
    let name = object.name();
    if name.is_empty() {
        return Err(name_undeterminable(ctx));
    }

    if name != ctx.name.as_str() {
        let text =
            format!("the name of the object ({name}) does not match the name on the URL ({})", ctx.name);
        return Err(Status::bad_request(text));
    }
    Ok(())
}

/// 400 for an object without a name, or whose name kube-apiserver can't read.
pub(crate) fn name_undeterminable(ctx: &WriteContext) -> Status {
    Status::bad_request(format!(
        "the name of the object ({} based on URL) was undeterminable: name must be provided",
        ctx.name
    ))
}

/// Checks the UID or resourceVersion in a requested object against the live one; "" matches any.
///
/// # Errors
/// 409.
pub(crate) fn check_precondition(
    ctx: &WriteContext,
    what: &str,
    requested: &str,
    have: &str,
) -> Result<(), Status> {
    if requested.is_empty() || requested == have {
        return Ok(());
    }

    Err(invalid_object(ctx, &precondition_failed(what, requested, have)))
}

/// 409 with the message of upstream's storage.
///
/// Upstream: storage.NewInvalidObjError
pub(crate) fn invalid_object(ctx: &WriteContext, detail: &str) -> Status {
    let key = String::from_utf8_lossy(&ctx.key(&ctx.name)).into_owned();
    let why = format!(
        "StorageError: invalid object, Code: 4, Key: {key}, ResourceVersion: 0, AdditionalErrorMsg: {detail}"
    );
    Status::conflict(&ctx.group_resource(), &ctx.name, &why)
}

/// Checks the resourceVersion of an updated object against the live one (optimistic locking). Without one the
/// live one is set, if the resource allows unconditional updates.
///
/// # Errors
/// 409 for another resourceVersion, 422 for a missing one.
pub(crate) fn check_resource_version(
    ctx: &WriteContext,
    object: &mut Value,
    live: &LiveObject,
) -> Result<(), Status> {
    let requested = ResourceVersion::parse(object.resource_version()).map_err(Status::unclassified)?;

    match requested {
        ResourceVersion::At(revision) if revision == live.revision.get() => Ok(()),
        ResourceVersion::At(_) => {
            let why =
                "the object has been modified; please apply your changes to the latest version and try again";
            Err(Status::conflict(&ctx.group_resource(), &ctx.name, why))
        }
        _ if ctx.endpoint.resource.allows_unconditional_update(ctx.endpoint.version()) => {
            let revision = live.revision.to_string();
            object_meta::set_meta(&ctx.endpoint.version().schema, object, "resourceVersion", revision);
            Ok(())
        }
        _ => {
            let error = FieldError::invalid(
                "metadata.resourceVersion",
                &Value::Int(0),
                "must be specified for an update",
            );
            let resource = ctx.group_resource();
            Err(Status::invalid(&resource.group, &resource.resource, &ctx.name, &[error]))
        }
    }
}

/// Message of storage for a failed precondition on `what`.
pub(crate) fn precondition_failed(what: &str, requested: &str, have: &str) -> String {
    format!("Precondition failed: {what} in precondition: {requested}, {what} in object meta: {have}")
}

/// Checks the preconditions of a delete.
///
/// # Errors
/// 409.
pub(crate) fn check_preconditions(
    ctx: &WriteContext,
    object: &Value,
    preconditions: &Preconditions,
) -> Result<(), Status> {
    if let Some(uid) = &preconditions.uid
        && uid != object.uid()
    {
        let hint = "The object might have been deleted and then recreated";
        return Err(failed_precondition(ctx, object, "UID", uid, object.uid(), hint));
    }

    let current = object.resource_version();
    if let Some(version) = &preconditions.resource_version
        && version != current
    {
        let hint = "The object might have been modified";
        return Err(failed_precondition(ctx, object, "ResourceVersion", version, current, hint));
    }
    Ok(())
}

fn failed_precondition(
    ctx: &WriteContext,
    object: &Value,
    what: &str,
    requested: &str,
    have: &str,
    hint: &str,
) -> Status {
    if ctx.endpoint.resource.strategy.has_custom_delete() {
        let why = precondition_failed(what, requested, have);
        return Status::conflict(&ctx.group_resource(), object.name(), &why);
    }

    let kind = ctx.endpoint.storage_kind();
    let named = GroupResource::new(kind.group.clone(), kind.kind.clone());
    let why = format!(
        "the {what} in the precondition ({requested}) does not match the {what} in record ({have}). {hint}"
    );
    Status::conflict(&named, object.name(), &why)
}
