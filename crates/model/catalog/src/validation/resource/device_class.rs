//! DeviceClass.

use super::requests::{ITEMS_MAX, validate_device_configuration};
use super::selectors::{gates_of_stored_selectors, validate_selectors};
use super::validate_slice;
use crate::feature_gates::FeatureGates;
use crate::validation::pod::is_extended;
use pintle_meta::{UngatedChange, Value};
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_object_meta_update,
    validate_object_meta_with_generated_name,
};

/// resource.k8s.io DeviceClass.
#[derive(Debug)]
pub(super) struct DeviceClass;

impl Validation for DeviceClass {
    /// Upstream: resource.ValidateDeviceClass, resource.validateDeviceClass
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta_with_generated_name(object, ctx, errors);
        validate_device_class_spec(&object.get("spec"), None, Some(ctx.gates), errors);
    }

    /// Upstream: resource.ValidateDeviceClassUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_object_meta_with_generated_name(object, ctx, errors);
        validate_object_meta_update(object, old, errors);

        let is_stored = object.get("spec.selectors").is_equal(&old.get("spec.selectors"));
        let gates = if !is_stored {
            Some(ctx.gates)
        } else if UngatedChange::UnchangedDeviceSelectorsAreNotCompiled.applies(ctx.gates) {
            None
        } else {
            Some(gates_of_stored_selectors())
        };
        validate_device_class_spec(&object.get("spec"), Some(old.value()), gates, errors);
    }
}

/// Selectors are compiled with `gates`, and not at all without them.
///
/// Upstream: resource.validateDeviceClassSpec, resource.validateDeviceClassConfiguration
fn validate_device_class_spec(
    spec: &FieldValue<'_>,
    old: Option<&Value>,
    gates: Option<FeatureGates>,
    errors: &mut ErrorList,
) {
    if let Some(gates) = gates {
        validate_selectors(&spec.get("selectors"), old, gates, errors);
    }
    validate_slice(&spec.get("config"), ITEMS_MAX, errors, validate_device_configuration);

    let extended_resource_name = spec.get("extendedResourceName");
    if extended_resource_name.is_set() && !is_extended(extended_resource_name.text()) {
        errors.push(extended_resource_name.invalid("must be a valid extended resource name"));
    }
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, create_errors, update_errors};
    use pintle_schema::ValidationContext;
    use pintle_testkit::{json_text, quoted};

    #[test]
    fn accepts_generate_name_that_is_no_subdomain() {
        let kind = "resource.k8s.io/v1/DeviceClass";
        check_create(kind, r#"{"metadata":{"name":"a","generateName":"A_"}}"#, &[]);
    }

    #[test]
    fn long_generate_name_does_not_hide_invalid_name() {
        // Two errors that show it would exceed the size of a list of errors.
        let prefix = "\u{7f}".repeat(1_100_000);
        let class = json_text!({"metadata": {"name": "A_", "generateName": quoted!("{prefix}")}});

        let errors = create_errors(ValidationContext::default(), "resource.k8s.io/v1/DeviceClass", &class);
        assert_eq!(errors.len(), 1);
        assert!(errors[0].starts_with("metadata.name: Invalid value"));
    }

    #[test]
    fn stored_selectors_survive_a_gate_that_is_turned_off() {
        let kind = "resource.k8s.io/v1/DeviceClass";
        let class =
            r#"{"spec":{"selectors":[{"cel":{"expression":"device.attributes['a'].b.includes(1)"}}]}}"#;

        assert_eq!(update_errors(kind, class, class), [""; 0]);
        assert_eq!(update_errors(kind, "{}", class).len(), 1);
    }

    #[test]
    fn requires_selectors_and_drivers() {
        check_create(
            "resource.k8s.io/v1/DeviceClass",
            r#"{"spec":{"selectors":[{}],"config":[{}],"extendedResourceName":"cpu"}}"#,
            &[
                "spec.selectors[0].cel: Required value",
                "spec.config[0].opaque: Required value",
                r#"spec.extendedResourceName: Invalid value: "cpu": must be a valid extended resource name"#,
            ],
        );
    }
}
