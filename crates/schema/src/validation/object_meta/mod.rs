//! Validation of object metadata, by the rules of apimachinery's ObjectMeta validation.

mod managed_fields;
mod validate;
mod validate_update;

pub use managed_fields::{FIELD_MANAGER_MAX, field_manager_errors};
pub(crate) use validate::{ANNOTATIONS_MAX, annotation_errors, label_errors, name_errors};
pub use validate::{NameCheck, unqualified_finalizer_errors, validate};
pub use validate_update::validate_update;

use pintle_meta::{FieldError, KubernetesVersion, Value, names};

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
        Some(old) if errors.is_empty() => errors = validate_update::change_errors(object, old),
        Some(old) => errors.extend(validate_update(object, old, version)),
    }
    errors
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::validation::{ErrorList, error_size};
    use pintle_meta::Str;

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
}
