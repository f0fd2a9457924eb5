//! PriorityClass.

use pintle_meta::Object;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_immutable_field, validate_object_meta,
    validate_object_meta_update,
};

/// Highest value of classes that users create.
const VALUE_MAX: i64 = 1_000_000_000;

/// Prefix of system classes.
const SYSTEM: &str = "system-";
/// System classes and their values. None of them is the default.
const SYSTEM_CLASSES: [(&str, i64); 2] =
    [("system-node-critical", 2_000_001_000), ("system-cluster-critical", 2_000_000_000)];

/// scheduling.k8s.io PriorityClass.
#[derive(Debug)]
pub(super) struct PriorityClass;

impl Validation for PriorityClass {
    /// Upstream: scheduling.ValidatePriorityClass
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);

        let value = object.get("value");
        let policy = object.get("preemptionPolicy");
        if object.value().name().starts_with(SYSTEM) {
            if let Some(error) = system_class_error(object) {
                errors.push(object.get("metadata.name").forbidden(format!(
"priority class names with '{SYSTEM}' prefix are reserved for system use only. error: {error}"
)));
            }
        } else if value.int() > VALUE_MAX {
            let detail = format!("maximum allowed value of a user defined priority is {VALUE_MAX}");
            errors.push(value.forbidden(detail));
        }

        match policy.text() {
            _ if !policy.is_set() => {}
            "PreemptLowerPriority" | "Never" => {}
            "" => errors.push(policy.required("")),
            _ => errors.push(policy.not_supported(&["PreemptLowerPriority", "Never"])),
        }
    }

    /// Upstream: scheduling.ValidatePriorityClassUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        _ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_object_meta_update(object, old, errors);
        let value = object.get("value");
        if value.int() != old.get("value").int() {
            errors.push(value.forbidden("may not be changed in an update."));
        }
        validate_immutable_field(&object.get("preemptionPolicy"), &old.get("preemptionPolicy"), errors);
    }

    fn delete_forbidden(&self, name: &str) -> Option<&'static str> {
        let is_system = SYSTEM_CLASSES.iter().any(|(known, _)| *known == name);
        if is_system { Some("this is a system priority class and cannot be deleted") } else { None }
    }
}

/// Difference between a class with a system prefix and the known system classes.
fn system_class_error(class: &FieldValue<'_>) -> Option<String> {
    let name = class.value().name();
    let Some((_, value)) = SYSTEM_CLASSES.iter().find(|(known, _)| *known == name) else {
        return Some(format!("{name} is not a known system priority class"));
    };

    if class.get("value").int() != *value {
        return Some(format!("value of {name} PriorityClass must be {value}"));
    }
    if class.get("globalDefault").flag() {
        return Some(format!("globalDefault of {name} PriorityClass must be false"));
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::validation::testing::{check_create, check_update};

    const KIND: &str = "scheduling.k8s.io/v1/PriorityClass";

    #[test]
    fn rejects_unknown_system_classes() {
        check_create(KIND, r#"{"metadata":{"name":"system-node-critical"},"value":2000001000}"#, &[]);
        for (object, error) in [
            (r#"{"metadata":{"name":"system-a"}}"#, "system-a is not a known system priority class"),
            (
                r#"{"metadata":{"name":"system-node-critical"},"value":1}"#,
                "value of system-node-critical PriorityClass must be 2000001000",
            ),
            (
                r#"{"metadata":{"name":"system-cluster-critical"},"value":2000000000,"globalDefault":true}"#,
                "globalDefault of system-cluster-critical PriorityClass must be false",
            ),
        ] {
            let detail = "metadata.name: Forbidden: priority class names with 'system-' prefix are reserved for system use only. error:";
            check_create(KIND, object, &[&format!("{detail} {error}")]);
        }

        check_create(
            KIND,
            r#"{"value":1000000001,"preemptionPolicy":"Odd"}"#,
            &[
                "value: Forbidden: maximum allowed value of a user defined priority is 1000000000",
                "preemptionPolicy: Unsupported value: \"Odd\": supported values: \"PreemptLowerPriority\", \"Never\"",
            ],
        );
    }

    #[test]
    fn system_classes_cannot_be_deleted() {
        assert!(PriorityClass.delete_forbidden("system-node-critical").is_some());
        assert!(PriorityClass.delete_forbidden("system-other").is_none());
    }

    #[test]
    fn value_is_immutable() {
        check_update(
            KIND,
            "",
            r#"{"value":1}"#,
            r#"{"value":2,"preemptionPolicy":"Never"}"#,
            &[
                "value: Forbidden: may not be changed in an update.",
                "preemptionPolicy: Invalid value: \"Never\": field is immutable",
            ],
        );
    }
}
