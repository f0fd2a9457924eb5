//! ValidatingAdmissionPolicyBinding and MutatingAdmissionPolicyBinding.

use super::matching;
use crate::validation::field_rules::{optional_enum, required_enum, required_name};
use pintle_meta::names;
use pintle_schema::Lookup;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_label_selector,
    validate_object_meta_with_any_finalizer,
};

const ACTIONS: [&str; 3] = ["Audit", "Deny", "Warn"];

/// ValidatingAdmissionPolicyBinding.
#[derive(Debug)]
pub(super) struct ValidatingAdmissionPolicyBinding;

impl Validation for ValidatingAdmissionPolicyBinding {
    /// Upstream: admissionregistration.ValidateValidatingAdmissionPolicyBinding
    /// Upstream: admissionregistration.validateValidatingAdmissionPolicyBinding
    /// Upstream: admissionregistration.validateValidatingAdmissionPolicyBindingSpec
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta_with_any_finalizer(object, ctx, errors);
        let spec = object.get("spec");
        validate_binding_spec(&spec, errors);
        validate_validation_actions(&spec.get("validationActions"), errors);
    }

    /// Upstream: admissionregistration.ValidateValidatingAdmissionPolicyBindingUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        _old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        self.validate(object, ctx, errors);
    }
}

/// MutatingAdmissionPolicyBinding.
#[derive(Debug)]
pub(super) struct MutatingAdmissionPolicyBinding;

impl Validation for MutatingAdmissionPolicyBinding {
    /// Upstream: admissionregistration.ValidateMutatingAdmissionPolicyBinding
    /// Upstream: admissionregistration.validateMutatingAdmissionPolicyBinding
    /// Upstream: admissionregistration.validateMutatingAdmissionPolicyBindingSpec
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta_with_any_finalizer(object, ctx, errors);
        let spec = object.get("spec");
        validate_binding_spec(&spec, errors);
        matching::validate_mutating_operations(&spec.get("matchResources"), errors);
    }

    /// Upstream: admissionregistration.ValidateMutatingAdmissionPolicyBindingUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        _old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        self.validate(object, ctx, errors);
    }
}

/// Fields that both kinds of binding have.
fn validate_binding_spec(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    required_name(&spec.get("policyName"), names::dns1123_subdomain, errors);

    if spec.get("paramRef").is_set() {
        validate_param_ref(&spec.get("paramRef"), errors);
    }
    if spec.get("matchResources").is_set() {
        matching::validate_match_resources(&spec.get("matchResources"), errors);
    }
}

/// `paramRef`: parameters by name or by label selector.
///
/// Upstream: admissionregistration.validateParamRef
fn validate_param_ref(reference: &FieldValue<'_>, errors: &mut ErrorList) {
    const EXCLUSIVE: &str = "name and selector are mutually exclusive";
    let name = reference.get("name");
    let selector = reference.get("selector");

    if !name.is_empty() {
        errors.extend(name.each_invalid(names::path_segment_name(name.text())));
        if selector.is_set() {
            errors.push(name.forbidden(EXCLUSIVE));
        }
    }
    if selector.is_set() {
        validate_label_selector(&selector, false, errors);
        if !name.is_empty() {
            errors.push(selector.forbidden(EXCLUSIVE));
        }
    }
    if name.is_empty() && !selector.is_set() {
        errors.push(reference.required("one of name or selector must be specified"));
    }

    required_enum(&reference.get("parameterNotFoundAction"), &["Deny", "Allow"], errors);
}

/// Upstream: admissionregistration.validateValidationActions
fn validate_validation_actions(actions: &FieldValue<'_>, errors: &mut ErrorList) {
    let mut seen = Lookup::new();
    for (action, value) in actions.items().zip(actions.list()) {
        optional_enum(&action, &ACTIONS, errors);
        if !seen.add(value.as_str().unwrap_or_default()) {
            errors.push(action.duplicate());
        }
    }

    if seen.has("Deny") && seen.has("Warn") {
        errors.push(actions.invalid(
            "must not contain both Deny and Warn (repeating the same validation failure information in the API response and headers serves no purpose)",
        ));
    }
    if actions.is_empty() {
        errors.push(actions.required("at least one validation action is required"));
    }
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::check_create;
    use pintle_testkit::{json_text, quoted};

    #[test]
    fn param_ref_needs_name_or_selector() {
        let kind = "admissionregistration.k8s.io/v1/ValidatingAdmissionPolicyBinding";
        let with_param_ref = |parameters: &str| {
            json_text!({
                "spec": {"policyName": "p", "validationActions": ["Deny"], "paramRef": parameters}
            })
        };
        check_create(kind, &with_param_ref(r#"{"name":"a","parameterNotFoundAction":"Deny"}"#), &[]);
        check_create(
            kind,
            &with_param_ref(r#"{"name":"a/b","selector":{}}"#),
            &[
                r#"spec.paramRef.name: Invalid value: "a/b": may not contain '/'"#,
                "spec.paramRef.name: Forbidden: name and selector are mutually exclusive",
                "spec.paramRef.selector: Forbidden: name and selector are mutually exclusive",
                "spec.paramRef.parameterNotFoundAction: Required value",
            ],
        );

        let with_action = |action: &str| {
            with_param_ref(&json_text!({"name": "a", "parameterNotFoundAction": quoted!("{action}")}))
        };
        check_create(kind, &with_action(""), &["spec.paramRef.parameterNotFoundAction: Required value"]);
        check_create(
            kind,
            &with_action("x"),
            &[
                r#"spec.paramRef.parameterNotFoundAction: Unsupported value: "x": supported values: "Deny", "Allow""#,
            ],
        );

        check_create(
            kind,
            r#"{"spec":{"policyName":"p","validationActions":["Deny","Deny","Odd"]}}"#,
            &[
                r#"spec.validationActions[1]: Duplicate value: "Deny""#,
                r#"spec.validationActions[2]: Unsupported value: "Odd": supported values: "Audit", "Deny", "Warn""#,
            ],
        );
    }
}
