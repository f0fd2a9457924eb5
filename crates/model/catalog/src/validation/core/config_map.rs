//! ConfigMap.

use pintle_meta::{base64, names};
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_object_meta, validate_object_meta_update,
};

/// Bytes of all values together.
const SIZE_MAX: usize = 1024 * 1024;

/// core ConfigMap.
#[derive(Debug)]
pub(super) struct ConfigMap;

impl Validation for ConfigMap {
    /// Upstream: core.ValidateConfigMap
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);

        let data = object.get("data");
        let binary_data = object.get("binaryData");
        let mut total_size = 0;
        for (key, value) in data.entries() {
            errors.extend(value.with_value(&key.into()).each_invalid(names::config_map_key(key)));
            if binary_data.key(key).is_set() {
                let detail = "duplicate of key present in binaryData";
                errors.push(value.with_value(&key.into()).invalid(detail));
            }
            total_size += value.byte_len();
        }
        for (key, value) in binary_data.entries() {
            errors.extend(value.with_value(&key.into()).each_invalid(names::config_map_key(key)));
            total_size += base64::decoded_len(value.text());
        }

        if total_size > SIZE_MAX {
            errors.push(object.too_long(SIZE_MAX));
        }
    }

    /// Upstream: core.ValidateConfigMapUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_object_meta_update(object, old, errors);

        if old.get("immutable").flag() {
            let detail = "field is immutable when `immutable` is set";
            if !object.get("immutable").flag() {
                errors.push(object.get("immutable").forbidden(detail));
            }
            for member in ["data", "binaryData"] {
                if object.get(member).value() != old.get(member).value() {
                    errors.push(object.get(member).forbidden(detail));
                }
            }
        }

        self.validate(object, ctx, errors);
    }
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update};

    const KIND: &str = "v1/ConfigMap";

    #[test]
    fn keys_are_valid_and_unique() {
        check_create(KIND, r#"{"data":{"a.b-c_D":"x"},"binaryData":{"x":"AA=="}}"#, &[]);
        check_create(
            KIND,
            r#"{"data":{"..":"x","a":"x"},"binaryData":{"a":"AA=="}}"#,
            &[
                "data[..]: Invalid value: \"..\": must not be '..'",
                "data[a]: Invalid value: \"a\": duplicate of key present in binaryData",
            ],
        );
    }

    #[test]
    fn immutable_config_map_rejects_changes() {
        let immutable = r#"{"immutable":true,"data":{"a":"x"}}"#;
        check_update(KIND, "", immutable, immutable, &[]);

        check_update(
            KIND,
            "",
            immutable,
            r#"{"data":{"a":"y"}}"#,
            &[
                "immutable: Forbidden: field is immutable when `immutable` is set",
                "data: Forbidden: field is immutable when `immutable` is set",
            ],
        );

        // For Go's reflect.DeepEqual an empty map differs from nil, and stored maps are never empty. But
        // SetDefaults_ConfigMap makes a missing `data` empty, in the stored object too.
        check_update(
            KIND,
            "",
            r#"{"immutable":true}"#,
            r#"{"immutable":true,"data":{},"binaryData":{}}"#,
            &["binaryData: Forbidden: field is immutable when `immutable` is set"],
        );
        check_update(KIND, "", r#"{"immutable":true}"#, r#"{"immutable":true,"data":null}"#, &[]);
    }
}
