//! Validation of object metadata, by the rules of apimachinery's ObjectMeta validation.

mod managed_fields;
mod validate;
mod validate_update;

pub use managed_fields::{FIELD_MANAGER_MAX, field_manager_errors};
pub(crate) use validate::{ANNOTATIONS_MAX, annotation_errors, label_errors, name_errors};
pub use validate::{NameCheck, unqualified_finalizer_errors, validate};
pub use validate_update::validate_update;

use pintle_meta::{FieldError, Value, names};

/// Errors of metadata that the server reports for all kinds, besides those of the kind. `old` is the object
/// that an update replaces.
///
/// See upstream: rest.BeforeCreate, rest.validateCommonFields
pub fn common_errors(object: &Value, old: Option<&Value>, namespaced: bool) -> Vec<FieldError> {
    let mut errors = validate(object, namespaced, names::name_is_path_segment);
    match old {
        None => {}
        // The other errors of an update are among those that `validate` finds.
        Some(old) if errors.is_empty() => errors = validate_update::change_errors(object, old),
        Some(old) => errors.extend(validate_update(object, old)),
    }
    errors
}
