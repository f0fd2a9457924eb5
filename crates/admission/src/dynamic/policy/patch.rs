//! The two types of mutations: ApplyConfiguration and JSONPatch.
//!
//! Upstream: patch.applyConfigPatcher, patch.jsonPatcher

use crate::dynamic::context::VersionedAttributes;
use crate::dynamic::expression::{Evaluation, Expression, OUT_OF_BUDGET, OutOfBudget};
use pintle_catalog::admission_expressions::Purpose;
use pintle_cel::{Key, Val};
use pintle_meta::{Map, Value};
use pintle_resources::ResourceEndpoint;
use pintle_schema::managed_fields::merge_configuration;
use pintle_schema::patch::PatchError;
use pintle_schema::patch::json::JsonPatch;

/// Maximum size of a patch, about in bytes of JSON: that of a request. An expression can repeat a long text
/// at little cost.
const PATCH_MAX: usize = 3 * 1024 * 1024;

/// Why a mutation has no result.
pub(super) enum PatchFailure {
    /// The failure policy decides.
    Policy(String),
    /// The patched object can't be decoded, which always fails the request.
    Object(String),
}

impl From<String> for PatchFailure {
    fn from(why: String) -> PatchFailure {
        PatchFailure::Policy(why)
    }
}

/// The object after a mutation.
pub(super) fn patched<'a>(
    evaluation: &Evaluation<'a>,
    purpose: Purpose,
    expression: &'a Expression,
    versioned: &VersionedAttributes,
) -> Result<Value, PatchFailure> {
    if let Err(compile_error) = &expression.0 {
        return Err(PatchFailure::Policy(compile_error.clone()));
    }

    let value = evaluation.run(expression).map_err(|OutOfBudget| OUT_OF_BUDGET.to_owned())??;
    let patch = value.to_json().map_err(|error| format!("the patch is not JSON: {error}"))?;
    if room_after(&patch, PATCH_MAX).is_none() {
        return Err(format!("the patch is larger than {PATCH_MAX} bytes").into());
    }

    if purpose == Purpose::JsonPatch {
        return apply_json_patch(&value, &patch, versioned);
    }
    apply_configuration(&value, patch, versioned)
}

fn apply_configuration(
    value: &Val<'_>,
    mut patch: Value,
    versioned: &VersionedAttributes,
) -> Result<Value, PatchFailure> {
    check_type_names(value)?;
    if let Value::Map(members) = &mut patch {
        members.extend(["apiVersion", "kind"].map(|name| (name.into(), versioned.object[name].clone())));
    }

    let merged = merge_configuration(versioned.endpoint.document_schema(), &versioned.object, &patch)
        .map_err(|why| format!("error applying patch: {why}"))?;
    let (object, _unknown_fields) = versioned.decode(merged)?;
    Ok(versioned.defaulted(object))
}

/// Checks that an object that was patched in the version of `matched` can return to that of the request. kube-apiserver
/// converts it directly, which it can't between two versions of a built-in kind.
///
/// Upstream: mutating.dispatcher.dispatchOne
pub(super) fn check_conversion(
    matched: &ResourceEndpoint,
    requested: &ResourceEndpoint,
) -> Result<(), PatchFailure> {
    let from = matched.document_kind();
    let to = requested.document_kind();
    if from == to || requested.resource.is_custom() {
        return Ok(());
    }

    let source = format!("{}.{}", from.version, from.kind);
    let why = if from.group == to.group {
        format!("converting ({source}) to ({}.{}): unknown conversion", to.version, to.kind)
    } else {
        let target = to.group_version();
        format!(
            r#"{source} is not suitable for converting to "{target}" in scheme "pkg/api/legacyscheme/scheme.go:30""#
        )
    };
    Err(PatchFailure::Policy(why))
}

fn apply_json_patch(
    value: &Val<'_>,
    patch: &Value,
    versioned: &VersionedAttributes,
) -> Result<Value, PatchFailure> {
    let Val::List(operations) = value else {
        return Err("type mismatch: JSONPatchType.expression should evaluate to array".to_owned().into());
    };
    for operation in operations.iter().flatten() {
        if let Val::Map(fields) = operation
            && let Ok(Some(value)) = fields.get(&Key::String("value".into()))
        {
            check_type_names(&value)?;
        }
    }

    let patched = match JsonPatch::from_document(patch).and_then(|patch| patch.apply(&versioned.object)) {
        Ok(patched) => patched,
        // This is how a patch makes itself depend on the object.
        Err(PatchError::TestFailed(_)) => return Ok(versioned.object.clone()),
        Err(error) => return Err(format!("JSON Patch: {error}").into()),
    };

    let (object, unknown) = versioned.decode(patched).map_err(PatchFailure::Object)?;
    if unknown.is_empty() {
        return Ok(versioned.defaulted(object));
    }
    Err(PatchFailure::Object(format!("strict decoding error: {}", unknown.join(", "))))
}

fn check_type_names(value: &Val<'_>) -> Result<(), String> {
    let errors = value.misnamed_objects();
    if errors.is_empty() { Ok(()) } else { Err(format!("type mismatch: {}", errors.join("\n"))) }
}

/// What is left of `room` bytes after `value`; `None` as soon as it does not fit.
fn room_after(value: &Value, room: usize) -> Option<usize> {
    // One more byte for each value and name, so that empty ones count.
    let mut room = room.checked_sub(value.as_str().map_or(0, str::len) + 1)?;

    for item in value.items_at(&[]) {
        room = room_after(item, room)?;
    }
    for (name, member) in value.as_map().into_iter().flat_map(Map::iter) {
        room = room.checked_sub(name.len() + 1)?;
        room = room_after(member, room)?;
    }
    Some(room)
}
