//! The two types of mutations: ApplyConfiguration and JSONPatch.
//!
//! Upstream: patch.applyConfigPatcher, patch.jsonPatcher

use crate::dynamic::context::{InvalidObject, VersionedAttributes};
use crate::dynamic::expression::{Evaluation, Expression, ExpressionError, OutOfBudget};
use crate::dynamic::metrics::ErrorType;
use pintle_catalog::admission_expressions::Purpose;
use pintle_cel::{EvalError, Key, Val};
use pintle_meta::{Map, Value};
use pintle_schema::managed_fields::merge_configuration;
use pintle_schema::patch::PatchError;
use pintle_schema::patch::json::JsonPatch;

/// Maximum size of a patch, about in bytes of JSON: that of a request. An expression can repeat a long text
/// at little cost.
const PATCH_MAX: usize = 3 * 1024 * 1024;

/// Why a mutation has no result.
#[derive(Debug, thiserror::Error)]
pub(super) enum MutationError {
    #[error("{0}")]
    Compile(String),
    #[error(transparent)]
    OutOfBudget(#[from] OutOfBudget),
    #[error(transparent)]
    Expression(#[from] ExpressionError),
    #[error("the patch is not JSON: {0}")]
    NoJson(EvalError),
    #[error("the patch is larger than {PATCH_MAX} bytes")]
    TooLarge,
    #[error("type mismatch: {}", .0.join("\n"))]
    TypeNames(Vec<String>),

    #[error("error applying patch: {0}")]
    Merge(String),
    #[error(transparent)]
    MergedObject(InvalidObject),

    #[error("type mismatch: JSONPatchType.expression should evaluate to array")]
    NoOperations,
    #[error("JSON Patch: {0}")]
    JsonPatch(PatchError),
    #[error(transparent)]
    PatchedObject(InvalidObject),
    #[error("strict decoding error: {}", .0.join(", "))]
    UnknownFields(Vec<String>),
}

impl MutationError {
    /// Whether it fails the request whatever the failure policy is.
    pub(super) fn is_fatal(&self) -> bool {
        matches!(self, MutationError::PatchedObject(_) | MutationError::UnknownFields(_))
    }

    pub(super) fn error_type(&self) -> ErrorType {
        match self {
            MutationError::Compile(_) => ErrorType::Compile,
            MutationError::OutOfBudget(_) => ErrorType::OutOfBudget,
            _ => ErrorType::Invalid,
        }
    }
}

/// The object after a mutation.
pub(super) fn patched<'a>(
    evaluation: &Evaluation<'a>,
    purpose: Purpose,
    expression: &'a Expression,
    versioned: &VersionedAttributes,
) -> Result<Value, MutationError> {
    if let Err(compile_error) = &expression.0 {
        return Err(MutationError::Compile(compile_error.clone()));
    }

    let value = evaluation.run(expression)??;
    let patch = value.to_json().map_err(MutationError::NoJson)?;
    if room_after(&patch, PATCH_MAX).is_none() {
        return Err(MutationError::TooLarge);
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
) -> Result<Value, MutationError> {
    check_type_names(value)?;
    if let Value::Map(members) = &mut patch {
        members.extend(["apiVersion", "kind"].map(|name| (name.into(), versioned.object[name].clone())));
    }

    let merged = merge_configuration(versioned.endpoint.document_schema(), &versioned.object, &patch)
        .map_err(MutationError::Merge)?;
    let (object, _unknown_fields) = versioned.decode(merged).map_err(MutationError::MergedObject)?;
    Ok(versioned.defaulted(object))
}

fn apply_json_patch(
    value: &Val<'_>,
    patch: &Value,
    versioned: &VersionedAttributes,
) -> Result<Value, MutationError> {
    let Val::List(operations) = value else {
        return Err(MutationError::NoOperations);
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
        Err(error) => return Err(MutationError::JsonPatch(error)),
    };

    let (object, unknown) = versioned.decode(patched).map_err(MutationError::PatchedObject)?;
    if unknown.is_empty() {
        return Ok(versioned.defaulted(object));
    }
    Err(MutationError::UnknownFields(unknown))
}

fn check_type_names(value: &Val<'_>) -> Result<(), MutationError> {
    let errors = value.misnamed_objects();
    if errors.is_empty() { Ok(()) } else { Err(MutationError::TypeNames(errors)) }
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
