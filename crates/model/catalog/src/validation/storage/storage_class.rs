//! StorageClass. Its provisioner, parameters, reclaim policy and binding mode are immutable.

use super::{validate_parameters, validate_provisioner};
use crate::validation::field_rules::required;
use crate::validation::node_labels::deprecation;
use pintle_meta::{Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_immutable_field, validate_object_meta,
    validate_object_meta_update,
};
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// storage.k8s.io StorageClass.
#[derive(Debug)]
pub(super) struct StorageClass;

impl Validation for StorageClass {
    /// Upstream: storage.ValidateStorageClass, storage.validateReclaimPolicy, storage.validateVolumeBindingMode
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);
        validate_provisioner(&object.get("provisioner"), errors);
        validate_parameters(&object.get("parameters"), errors);

        let policy = object.get("reclaimPolicy");
        let mode = object.get("volumeBindingMode");
        if !matches!(policy.text(), "" | "Delete" | "Retain") {
            errors.push(policy.not_supported(&["Delete", "Retain"]));
        }

        if !mode.is_set() {
            errors.push(mode.required(""));
        } else if !matches!(mode.text(), "Immediate" | "WaitForFirstConsumer") {
            errors.push(mode.not_supported(&["Immediate", "WaitForFirstConsumer"]));
        }

        validate_allowed_topologies(&object.get("allowedTopologies"), errors);
    }

    /// Upstream: storage.ValidateStorageClassUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        self.validate(object, ctx, errors);
        validate_object_meta_update(object, old, errors);
        for member in ["parameters", "provisioner", "reclaimPolicy", "volumeBindingMode"] {
            validate_immutable_field(&object.get(member), &old.get(member), errors);
        }
    }

    fn warnings(&self, object: &FieldValue<'_>, _old: Option<&FieldValue<'_>>) -> Vec<String> {
        let mut warnings = Vec::new();
        for term in object.get("allowedTopologies").items() {
            for expression in term.get("matchLabelExpressions").items() {
                let key = expression.get("key");
                if let Some(text) = deprecation(key.text()) {
                    warnings.push(format!("{}: {text}", key.path()));
                }
            }
        }
        warnings
    }
}

/// Errors for one duplicate term. kube-apiserver reports one for each other term that equals it.
const DUPLICATES_MAX: usize = 10;

/// Requirements of a term without their order: values by key.
type Requirements<'v> = BTreeMap<&'v str, BTreeSet<&'v str>>;

/// `allowedTopologies`, whose terms are unique.
///
/// Upstream: storage.validateAllowedTopologies, core.ValidateTopologySelectorTerm
fn validate_allowed_topologies(terms: &FieldValue<'_>, errors: &mut ErrorList) {
    let mut seen: HashMap<Requirements<'_>, usize> = HashMap::new();
    for (term, value) in terms.items().zip(terms.list()) {
        let expressions = term.get("matchLabelExpressions");
        validate_label_requirements(&expressions, errors);

        let occurrences = seen.entry(requirements(value)).or_default();
        // kube-apiserver also compares with one empty term for each term of the list.
        let duplicates = *occurrences + if expressions.is_empty() { terms.len() } else { 0 };
        *occurrences += 1;
        let duplicate = || expressions.with_value(&"".into()).duplicate();
        errors.extend(std::iter::repeat_with(duplicate).take(duplicates.min(DUPLICATES_MAX)));
    }
}

/// Upstream: core.validateTopologySelectorLabelRequirement
fn validate_label_requirements(expressions: &FieldValue<'_>, errors: &mut ErrorList) {
    let mut keys = Lookup::new();
    for (expression, value) in expressions.items().zip(expressions.list()) {
        let key = expression.get("key");
        let values = expression.get("values");
        required(&values, errors);

        let mut seen = Lookup::new();
        for value in values.items() {
            if !seen.add(value.text()) {
                errors.push(value.duplicate());
            }
        }

        errors.extend(key.each_invalid(names::qualified_name(key.text())));
        if !keys.add(value.text_at(&["key"])) {
            errors.push(key.duplicate());
        }
    }
}

fn requirements(term: &Value) -> Requirements<'_> {
    let expressions = term.items_at(&["matchLabelExpressions"]).iter();
    expressions
        .map(|expression| (expression.text_at(&["key"]), expression.texts_at(&["values"]).collect()))
        .collect()
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update, create_warnings};
    use pintle_testkit::json_text;

    const KIND: &str = "storage.k8s.io/v1/StorageClass";

    #[test]
    fn rejects_unknown_enums_and_duplicate_topologies() {
        let term = r#"{"matchLabelExpressions":[{"key":"z","values":["a","b"]}]}"#;
        let reordered = r#"{"matchLabelExpressions":[{"key":"z","values":["b","a"]}]}"#;

        check_create(KIND, &json_text!({"provisioner": "A.b/C", "allowedTopologies": [term]}), &[]);
        check_create(
            KIND,
            &json_text!({
                "provisioner": "", "parameters": {"": "x"}, "reclaimPolicy": "Recycle",
                "volumeBindingMode": "Odd",
                "allowedTopologies": [
                    term, reordered,
                    {"matchLabelExpressions": [{"key": "a"}, {"key": "a", "values": ["x", "x"]}]}
                ]
            }),
            &[
                "provisioner: Required value",
                "parameters: Invalid value: \"\": field can not be empty.",
                "reclaimPolicy: Unsupported value: \"Recycle\": supported values: \"Delete\", \"Retain\"",
                "volumeBindingMode: Unsupported value: \"Odd\": supported values: \"Immediate\", \"WaitForFirstConsumer\"",
                "allowedTopologies[1].matchLabelExpressions: Duplicate value: \"\"",
                "allowedTopologies[2].matchLabelExpressions[0].values: Required value",
                "allowedTopologies[2].matchLabelExpressions[1].values[1]: Duplicate value: \"x\"",
                "allowedTopologies[2].matchLabelExpressions[1].key: Duplicate value: \"a\"",
            ],
        );
    }

    #[test]
    fn provisioner_and_parameters_are_immutable() {
        check_update(
            KIND,
            "",
            r#"{"provisioner":"a","parameters":{"a":"b"}}"#,
            r#"{"provisioner":"b","reclaimPolicy":"Retain","allowVolumeExpansion":true}"#,
            &[
                "parameters: Invalid value: null: field is immutable",
                "provisioner: Invalid value: \"b\": field is immutable",
                "reclaimPolicy: Invalid value: \"Retain\": field is immutable",
            ],
        );
    }

    #[test]
    fn warns_about_deprecated_node_labels() {
        let object = r#"{"provisioner":"a","allowedTopologies":[{"matchLabelExpressions":[
            {"key":"failure-domain.beta.kubernetes.io/zone","values":["a"]}]}]}"#;
        assert_eq!(
            create_warnings(KIND, object),
            [
                "allowedTopologies[0].matchLabelExpressions[0].key: deprecated since v1.17; use \"topology.kubernetes.io/zone\" instead"
            ]
        );
    }
}
