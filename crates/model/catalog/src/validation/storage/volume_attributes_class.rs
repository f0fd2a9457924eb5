//! VolumeAttributesClass. Its driver and parameters are immutable.

use super::{validate_parameters, validate_provisioner};
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_object_meta, validate_object_meta_update,
};

/// storage.k8s.io VolumeAttributesClass.
#[derive(Debug)]
pub(super) struct VolumeAttributesClass;

impl Validation for VolumeAttributesClass {
    /// Upstream: storage.ValidateVolumeAttributesClass
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);
        validate_provisioner(&object.get("driverName"), errors);

        let parameters = object.get("parameters");
        validate_parameters(&parameters, errors);
        if parameters.is_empty() {
            errors.push(parameters.required("must contain at least one key/value pair"));
        }
    }

    /// Upstream: storage.ValidateVolumeAttributesClassUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_object_meta_update(object, old, errors);
        for member in ["driverName", "parameters"] {
            let field = object.get(member);
            if field.value() != old.get(member).value() {
                errors.push(field.forbidden(format!("updates to {member} are forbidden.")));
            }
        }
        self.validate(object, ctx, errors);
    }
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update};

    const KIND: &str = "storage.k8s.io/v1/VolumeAttributesClass";

    #[test]
    fn driver_and_parameters_are_required_and_immutable() {
        let valid = r#"{"driverName":"d.example.com","parameters":{"iops":"5"}}"#;
        check_create(KIND, valid, &[]);
        check_create(
            KIND,
            "{}",
            &[
                "driverName: Required value",
                "parameters: Required value: must contain at least one key/value pair",
            ],
        );

        check_update(
            KIND,
            "",
            valid,
            r#"{"driverName":"e","parameters":{"iops":"6"}}"#,
            &[
                "driverName: Forbidden: updates to driverName are forbidden.",
                "parameters: Forbidden: updates to parameters are forbidden.",
            ],
        );

        // The new value itself is validated once, after this check.
        check_update(
            KIND,
            "",
            valid,
            r#"{"driverName":"","parameters":{"iops":"5"}}"#,
            &["driverName: Forbidden: updates to driverName are forbidden.", "driverName: Required value"],
        );
    }
}
