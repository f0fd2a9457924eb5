//! IngressClass.

use super::validate_typed_reference;
use pintle_meta::names;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_immutable_field, validate_object_meta,
    validate_object_meta_update,
};

/// Bytes of a controller's name.
const CONTROLLER_MAX: usize = 250;

/// networking.k8s.io IngressClass.
#[derive(Debug)]
pub(super) struct IngressClass;

impl Validation for IngressClass {
    /// Upstream: networking.ValidateIngressClass, networking.validateIngressClassSpec
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);

        let controller = object.get("spec.controller");
        let parameters = object.get("spec.parameters");
        if controller.byte_len() > CONTROLLER_MAX {
            errors.push(controller.too_long(CONTROLLER_MAX));
        }
        errors.extend(names::domain_prefixed_path(&controller.path(), controller.text()));

        if parameters.is_set() {
            validate_parameters_reference(&parameters, errors);
        }
    }

    /// Upstream: networking.ValidateIngressClassUpdate, networking.validateIngressClassSpecUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_object_meta_update(object, old, errors);
        validate_immutable_field(&object.get("spec.controller"), &old.get("spec.controller"), errors);
        self.validate(object, ctx, errors);
    }
}

/// Upstream: networking.validateIngressClassParametersReference
fn validate_parameters_reference(parameters: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_typed_reference(parameters, errors);

    let scope = parameters.get("scope");
    let namespace = parameters.get("namespace");
    match scope.text() {
        _ if !scope.is_set() => errors.push(scope.required("")),
        "Namespace" if !namespace.is_set() => {
            errors.push(namespace.required("`parameters.scope` is set to 'Namespace'"));
        }
        "Namespace" => errors.extend(namespace.each_invalid(names::dns1123_label(namespace.text()))),
        "Cluster" if namespace.is_set() => {
            errors.push(namespace.forbidden("`parameters.scope` is set to 'Cluster'"));
        }
        "Cluster" => {}
        _ => errors.push(scope.not_supported(&["Cluster", "Namespace"])),
    }
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update};

    const KIND: &str = "networking.k8s.io/v1/IngressClass";

    #[test]
    fn controller_is_required_and_immutable() {
        check_create(KIND, r#"{"spec":{"controller":"a.b/c","parameters":{"kind":"K","name":"n"}}}"#, &[]);
        check_create(
            KIND,
            r#"{"spec":{"parameters":{"kind":"a/b","name":"","namespace":"n"}}}"#,
            &[
                "spec.controller: Required value",
                "spec.parameters.kind: Invalid value: \"a/b\": may not contain '/'",
                "spec.parameters.name: Required value",
                "spec.parameters.namespace: Forbidden: `parameters.scope` is set to 'Cluster'",
            ],
        );

        check_update(
            KIND,
            "",
            r#"{"spec":{"controller":"a.b/c"}}"#,
            r#"{"spec":{"controller":"a.b/d"}}"#,
            &["spec.controller: Invalid value: \"a.b/d\": field is immutable"],
        );
    }
}
