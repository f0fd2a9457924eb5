//! Validation of managed fields and field managers.

use crate::validation::ErrorList;
use pintle_meta::field::{FieldErrorKind, is_printable};
use pintle_meta::{FieldError, KubernetesVersion, Value};

/// The longest field manager, in bytes.
pub const FIELD_MANAGER_MAX: usize = 128;
/// The longest name of a subresource, in bytes.
const SUBRESOURCE_MAX: usize = 256;

/// Errors of `managedFields`.
///
/// Upstream: apimachinery/apis/meta/v1.ValidateManagedFields
pub(super) fn managed_fields_errors(metadata: &Value, version: KubernetesVersion) -> ErrorList {
    let mut errors = ErrorList::new();
    for (index, entry) in metadata.items_at(&["managedFields"]).iter().enumerate() {
        if errors.is_full() {
            break;
        }

        let text = |key: &str| entry.text_at(&[key]);
        let path = |key: &str| format!("metadata.managedFields[{index}].{key}");
        let operation = text("operation");
        let fields_type = text("fieldsType");

        if !matches!(operation, "Apply" | "Update") {
            errors.push(operation_error(path("operation"), operation, version));
        }
        if !matches!(fields_type, "" | "FieldsV1") {
            let detail = "must be `FieldsV1`";
            errors.push(FieldError::invalid(path("fieldsType"), &Value::from(fields_type), detail));
        }
        errors.extend(field_manager_errors(text("manager"), || path("manager")));
        if text("subresource").len() > SUBRESOURCE_MAX {
            errors.push(FieldError::too_long(path("subresource"), SUBRESOURCE_MAX));
        }
    }
    errors
}

fn operation_error(path: String, operation: &str, version: KubernetesVersion) -> FieldError {
    if version < KubernetesVersion::new(37) {
        FieldError::invalid(path, &Value::from(operation), "must be `Apply` or `Update`")
    } else if operation.is_empty() {
        FieldError::required(path, "must not be empty")
    } else {
        FieldError::not_supported(path, &Value::from(operation), &["Apply", "Update"])
    }
}

/// Errors of a field manager; "" is valid. `path` returns their field path.
///
/// Upstream: apimachinery/apis/meta/v1.ValidateFieldManager
pub fn field_manager_errors(manager: &str, path: impl Fn() -> String) -> Vec<FieldError> {
    let mut errors = ErrorList::new();
    if manager.len() > FIELD_MANAGER_MAX {
        errors.push(FieldError::too_long(path(), FIELD_MANAGER_MAX));
    }

    // Each error shows the whole name, so without the limit of the list their size would be quadratic.
    let unprintable = manager.char_indices().filter(|(_, c)| !is_printable(*c));
    errors.extend(unprintable.map(|(position, c)| {
        let detail = format!("invalid character U+{:04X} (at position {position})", u32::from(c));
        FieldError::new(FieldErrorKind::Invalid, path(), detail).showing(&Value::from(manager))
    }));
    errors.into_vec()
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    #[test]
    fn rejects_unknown_operation_and_unprintable_manager() {
        let object = parse(
            br#"{"metadata":{"managedFields":[{"manager":"a b","operation":"Update","fieldsType":"FieldsV1"},
                {"manager":"a\u200bb","operation":"Put","fieldsType":"FieldsV2"}]}}"#,
        );

        let errors = managed_fields_errors(&object.unwrap()["metadata"], KubernetesVersion::DEFAULT);
        let messages: Vec<String> = errors.iter().map(ToString::to_string).collect();
        let path = "metadata.managedFields[1]";
        assert_eq!(
            messages,
            [
                format!("{path}.operation: Invalid value: \"Put\": must be `Apply` or `Update`"),
                format!("{path}.fieldsType: Invalid value: \"FieldsV2\": must be `FieldsV1`"),
                format!(
                    "{path}.manager: Invalid value: \"a\\u200bb\": invalid character U+200B (at position 1)"
                ),
            ]
        );
    }
}
