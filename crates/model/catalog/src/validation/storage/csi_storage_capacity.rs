//! CSIStorageCapacity. Its topology and storage class are immutable.

use crate::validation::field_rules::matches_rule;
use crate::validation::node_labels;
use crate::validation::selectors;
use pintle_meta::names;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, non_negative_quantity, validate_immutable_field,
    validate_label_selector, validate_object_meta, validate_object_meta_update,
};

/// storage.k8s.io CSIStorageCapacity.
#[derive(Debug)]
pub(super) struct CsiStorageCapacity;

impl Validation for CsiStorageCapacity {
    /// Upstream: storage.ValidateCSIStorageCapacity
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_csi_storage_capacity(object, ctx, false, errors);
    }

    /// Upstream: storage.ValidateCSIStorageCapacityUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_csi_storage_capacity(object, ctx, selectors::is_invalid(&old.get("nodeTopology")), errors);
        validate_object_meta_update(object, old, errors);
        validate_immutable_field(&object.get("nodeTopology"), &old.get("nodeTopology"), errors);
        validate_immutable_field(&object.get("storageClassName"), &old.get("storageClassName"), errors);
    }

    fn warnings(&self, object: &FieldValue<'_>, _old: Option<&FieldValue<'_>>) -> Vec<String> {
        node_labels::selector_warnings(&object.get("nodeTopology"))
    }
}

fn validate_csi_storage_capacity(
    object: &FieldValue<'_>,
    ctx: &ValidationContext<'_>,
    allow_invalid_label_values: bool,
    errors: &mut ErrorList,
) {
    validate_object_meta(object, ctx, errors);
    validate_label_selector(&object.get("nodeTopology"), allow_invalid_label_values, errors);

    matches_rule(&object.get("storageClassName"), names::dns1123_subdomain, errors);

    let capacity = object.get("capacity");
    if capacity.is_set() {
        non_negative_quantity(&capacity, errors);
    }
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update, create_warnings};

    const KIND: &str = "storage.k8s.io/v1/CSIStorageCapacity";

    #[test]
    fn rejects_negative_capacity() {
        check_create(KIND, r#"{"storageClassName":"fast","capacity":"0"}"#, &[]);
        check_create(
            KIND,
            r#"{"storageClassName":"fast","capacity":"-1","nodeTopology":{"matchExpressions":[{"key":"a","operator":"In"}]}}"#,
            &[
                "nodeTopology.matchExpressions[0].values: Required value: must be specified when `operator` is 'In' or 'NotIn'",
                "capacity: Invalid value: \"-1\": must be greater than or equal to 0",
            ],
        );
    }

    #[test]
    fn class_and_topology_are_immutable() {
        check_update(
            KIND,
            "",
            r#"{"storageClassName":"fast","capacity":"1"}"#,
            r#"{"storageClassName":"slow","capacity":"2","nodeTopology":{"matchLabels":{"a":"b"}}}"#,
            &[
                "nodeTopology: Invalid value: {\"matchLabels\":{\"a\":\"b\"}}: field is immutable",
                "storageClassName: Invalid value: \"slow\": field is immutable",
            ],
        );
    }

    #[test]
    fn warns_about_deprecated_node_labels() {
        let object = r#"{"storageClassName":"a","nodeTopology":{"matchLabels":{"beta.kubernetes.io/os":"linux"},
            "matchExpressions":[{"key":"beta.kubernetes.io/arch","operator":"Exists"}]}}"#;
        assert_eq!(
            create_warnings(KIND, object),
            [
                "nodeTopology.matchExpressions[0].key: beta.kubernetes.io/arch is deprecated since v1.14; use \"kubernetes.io/arch\" instead",
                "nodeTopology.matchLabels.beta.kubernetes.io/os: deprecated since v1.14; use \"kubernetes.io/os\" instead",
            ]
        );
    }
}
