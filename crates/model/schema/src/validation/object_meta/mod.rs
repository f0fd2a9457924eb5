//! Validation of object metadata, by the rules of apimachinery's ObjectMeta validation, and of managed fields and field
//! managers.

mod validate;

pub(crate) use validate::{ANNOTATIONS_MAX, annotation_errors, label_errors, name_errors};
pub use validate::{NameCheck, unqualified_finalizer_errors, validate, validate_update};

use crate::validation::ErrorList;
use pintle_meta::field::{FieldErrorKind, is_printable};
use pintle_meta::{FieldError, KubernetesVersion, UngatedChange, Value, names};

/// Errors of metadata that the server reports for all kinds, besides those of the kind. `old` is the object
/// that an update replaces.
///
/// See upstream: rest.BeforeCreate, rest.validateCommonFields
pub fn common_errors(
    object: &Value,
    old: Option<&Value>,
    namespaced: bool,
    version: KubernetesVersion,
) -> Vec<FieldError> {
    let mut errors = validate(object, namespaced, names::name_is_path_segment, version);
    match old {
        None => {}
        // The other errors of an update are among those that `validate` finds.
        Some(old) if errors.is_empty() => errors = validate::change_errors(object, old),
        Some(old) => errors.extend(validate_update(object, old, version)),
    }
    errors
}

/// The longest field manager, in bytes.
pub const FIELD_MANAGER_MAX: usize = 128;
/// The longest name of a subresource, in bytes.
const SUBRESOURCE_MAX: usize = 256;

/// Errors of `managedFields`.
///
/// Upstream: apimachinery/apis/meta/v1.ValidateManagedFields
fn managed_fields_errors(metadata: &Value, version: KubernetesVersion) -> ErrorList {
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
    if !UngatedChange::MetadataErrorsAreDeclarative.applies(version) {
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
    use crate::validation::error_size;
    use pintle_meta::Str;
    use pintle_meta::value::parse;

    fn assert_fit_one_list(errors: Vec<FieldError>) {
        let size: usize = errors.iter().map(error_size).sum();
        let mut list = ErrorList::new();
        list.extend(errors);
        assert!(!list.is_empty() && !list.is_full(), "errors of {size} bytes");
    }

    #[test]
    fn errors_of_many_invalid_members_have_a_limit() {
        let invalid_keys: Value =
            Value::Map((0..40_000).map(|n| (Str::from(format!("!{n:05}")), Value::from(""))).collect());
        let invalid_names: Value = std::iter::repeat_n(Value::from("!"), 80_000).collect();
        let object_with =
            |name: &str, value: &Value| Value::from([("metadata", Value::from([(name, value.clone())]))]);

        for name in ["labels", "annotations"] {
            let object = object_with(name, &invalid_keys);
            assert_fit_one_list(common_errors(&object, None, false, KubernetesVersion::DEFAULT));
            assert_fit_one_list(validate_update(&object, &object, KubernetesVersion::DEFAULT));
        }

        let object = object_with("finalizers", &invalid_names);
        assert_fit_one_list(common_errors(&object, None, false, KubernetesVersion::DEFAULT));
        assert_fit_one_list(unqualified_finalizer_errors(&object));
    }

    #[test]
    fn errors_have_the_words_of_the_version() {
        let object = pintle_meta::value::parse(
            br#"{"metadata":{"name":"a","ownerReferences":[{"apiVersion":"v1","kind":"Pod","name":"p"},
                {"apiVersion":"a/b/c","kind":"Pod","name":"p","uid":"1"}],
                "managedFields":[{"operation":"Put"}]}}"#,
        );
        let object = object.unwrap();
        let messages = |minor: u8| {
            let errors = common_errors(&object, None, false, KubernetesVersion::new(minor));
            errors.iter().map(|error| error.to_string().replace("metadata.", "")).collect::<Vec<_>>()
        };

        assert_eq!(
            messages(36),
            [
                r#"ownerReferences.uid: Invalid value: "": must not be empty"#,
                r#"ownerReferences.apiVersion: Invalid value: "a/b/c": version must not be empty"#,
                r#"managedFields[0].operation: Invalid value: "Put": must be `Apply` or `Update`"#,
            ]
        );
        assert_eq!(
            messages(37),
            [
                "ownerReferences[0].uid: Required value: must not be empty",
                "ownerReferences[1].apiVersion: Invalid value: \"a/b/c\": must be <group>/<version> or \
                 <version>",
                "managedFields[0].operation: Unsupported value: \"Put\": supported values: \"Apply\", \
                 \"Update\"",
            ]
        );
    }

    #[test]
    fn errors_of_a_long_unprintable_manager_have_a_limit() {
        assert_fit_one_list(field_manager_errors(&"\u{1}".repeat(2_000), || "fieldManager".to_owned()));
    }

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
