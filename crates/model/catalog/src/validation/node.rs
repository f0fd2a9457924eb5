//! Validation of RuntimeClass, in node.k8s.io.

use super::field_rules::required_name;
use crate::validation::node_labels;
use crate::validation::pod::{PodOptions, validate_overhead, validate_tolerations};
use pintle_meta::names;
use pintle_schema::Lookup;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_immutable_field, validate_labels,
    validate_object_meta_update_with_any_finalizer, validate_object_meta_with_any_finalizer,
};

/// Validation of a kind in this group; `None` if only its metadata is validated.
pub(super) fn of(kind: &str) -> Option<Box<dyn Validation>> {
    match kind {
        "RuntimeClass" => Some(Box::new(RuntimeClass)),
        _ => None,
    }
}

/// node.k8s.io RuntimeClass.
#[derive(Debug)]
struct RuntimeClass;

impl Validation for RuntimeClass {
    /// Upstream: node.ValidateRuntimeClass, node.validateOverhead, node.validateScheduling
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta_with_any_finalizer(object, ctx, errors);

        required_name(&object.get("handler"), names::dns1123_label, errors);

        let pod_fixed = object.get("overhead.podFixed");
        if pod_fixed.is_set() {
            let overhead_field = object.get("overhead");
            validate_overhead(
                &overhead_field.with_value(pod_fixed.value()),
                &PodOptions::new(ctx, None),
                errors,
            );
        }

        validate_labels(&object.get("scheduling.nodeSelector"), errors);
        validate_unique_tolerations(&object.get("scheduling.tolerations"), errors);
    }

    /// The object is validated as a new one first.
    ///
    /// Upstream: node.ValidateRuntimeClassUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        self.validate(object, ctx, errors);
        validate_object_meta_update_with_any_finalizer(object, old, errors);
        validate_immutable_field(&object.get("handler"), &old.get("handler"), errors);
    }

    fn warnings(&self, object: &FieldValue<'_>, _old: Option<&FieldValue<'_>>) -> Vec<String> {
        let selector = object.get("scheduling.nodeSelector");
        let deprecations = selector.entries().filter_map(|(key, _)| node_labels::deprecation(key));
        deprecations.map(|text| format!("{}: {text}", selector.path())).collect()
    }
}

/// Tolerations that differ in more than `tolerationSeconds`.
///
/// Upstream: node.validateTolerations
fn validate_unique_tolerations(list: &FieldValue<'_>, errors: &mut ErrorList) {
    // kube-apiserver allows no operators here that need a feature gate.
    validate_tolerations(list, &PodOptions::default(), errors);

    let mut seen = Lookup::new();
    for toleration in list.items() {
        let key = ["key", "operator", "value", "effect"].map(|member| toleration.value().text_at(&[member]));
        if !seen.add(key) {
            errors.push(toleration.duplicate());
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update, create_warnings};

    const KIND: &str = "node.k8s.io/v1/RuntimeClass";

    #[test]
    fn handler_is_required_and_immutable() {
        check_create(KIND, r#"{"handler":"h","overhead":{"podFixed":{"cpu":"1"}}}"#, &[]);
        check_create(
            KIND,
            r#"{"handler":"a.b","overhead":{"podFixed":{"memory":"-1"}},
                "scheduling":{"tolerations":[{"operator":"Exists"},{"operator":"Exists","effect":"NoExecute","tolerationSeconds":1},
                {"operator":"Exists","effect":"NoExecute"}]}}"#,
            &[
                "handler: Invalid value: \"a.b\": must not contain dots",
                "overhead.limits[memory]: Invalid value: \"-1\": must be greater than or equal to 0",
                "scheduling.tolerations[2]: Duplicate value: {\"Key\":\"\",\"Operator\":\"Exists\",\"Value\":\"\",\"Effect\":\"NoExecute\",\"TolerationSeconds\":null}",
            ],
        );

        check_update(
            KIND,
            "",
            r#"{"handler":"a"}"#,
            r#"{"handler":"b","overhead":{"podFixed":{"memory":"-1"}}}"#,
            &[
                "overhead.limits[memory]: Invalid value: \"-1\": must be greater than or equal to 0",
                "handler: Invalid value: \"b\": field is immutable",
            ],
        );
    }

    #[test]
    fn warns_about_deprecated_node_labels() {
        assert_eq!(
            create_warnings(
                KIND,
                r#"{"handler":"h","scheduling":{"nodeSelector":{"beta.kubernetes.io/os":"linux"}}}"#
            ),
            [r#"scheduling.nodeSelector: deprecated since v1.14; use "kubernetes.io/os" instead"#]
        );
    }
}
