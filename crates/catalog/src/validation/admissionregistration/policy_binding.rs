//! ValidatingAdmissionPolicyBinding and MutatingAdmissionPolicyBinding.

use super::{matching, optional_enum};
use pintle_meta::names;
use pintle_schema::Lookup;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, label_selector, metadata_with_any_finalizer,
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
        metadata_with_any_finalizer(object, ctx, errors);
        let spec = object.get("spec");
        binding_spec(&spec, errors);
        validation_actions(&spec.get("validationActions"), errors);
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
        metadata_with_any_finalizer(object, ctx, errors);
        let spec = object.get("spec");
        binding_spec(&spec, errors);
        matching::mutating_operations(&spec.get("matchResources"), errors);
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
fn binding_spec(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let policy = spec.get("policyName");
    if policy.is_empty() {
        errors.push(policy.required(""));
    } else {
        errors.extend(policy.each_invalid(names::dns1123_subdomain(policy.text())));
    }
    if spec.get("paramRef").is_set() {
        param_ref(&spec.get("paramRef"), errors);
    }
    if spec.get("matchResources").is_set() {
        matching::match_resources(&spec.get("matchResources"), errors);
    }
}

/// `paramRef`: parameters by name or by label selector.
///
/// Upstream: admissionregistration.validateParamRef
fn param_ref(reference: &FieldValue<'_>, errors: &mut ErrorList) {
    const BOTH: &str = "name and selector are mutually exclusive";
    let name = reference.get("name");
    let selector = reference.get("selector");
    if !name.is_empty() {
        errors.extend(name.each_invalid(names::path_segment_name(name.text())));
        errors.extend(selector.is_set().then(|| name.forbidden(BOTH)));
    }
    if selector.is_set() {
        label_selector(&selector, false, errors);
        errors.extend((!name.is_empty()).then(|| selector.forbidden(BOTH)));
    }
    if name.is_empty() && !selector.is_set() {
        errors.push(reference.required("one of name or selector must be specified"));
    }
    let missing = reference.get("parameterNotFoundAction");
    match missing.text() {
        "" => errors.push(missing.required("")),
        "Deny" | "Allow" => {}
        _ => errors.push(missing.not_supported(&["Deny", "Allow"])),
    }
}

/// Upstream: admissionregistration.validateValidationActions
fn validation_actions(actions: &FieldValue<'_>, errors: &mut ErrorList) {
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

    #[test]
    fn param_ref_needs_name_or_selector() {
        let kind = "admissionregistration.k8s.io/v1/ValidatingAdmissionPolicyBinding";
        let with = |parameters: &str| {
            format!(r#"{{"spec":{{"policyName":"p","validationActions":["Deny"],"paramRef":{parameters}}}}}"#)
        };
        check_create(kind, &with(r#"{"name":"a","parameterNotFoundAction":"Deny"}"#), &[]);
        check_create(
            kind,
            &with(r#"{"name":"a/b","selector":{}}"#),
            &[
                r#"spec.paramRef.name: Invalid value: "a/b": may not contain '/'"#,
                "spec.paramRef.name: Forbidden: name and selector are mutually exclusive",
                "spec.paramRef.selector: Forbidden: name and selector are mutually exclusive",
                "spec.paramRef.parameterNotFoundAction: Required value",
            ],
        );
        let missing = |action: &str| with(&format!(r#"{{"name":"a","parameterNotFoundAction":"{action}"}}"#));
        check_create(kind, &missing(""), &["spec.paramRef.parameterNotFoundAction: Required value"]);
        check_create(
            kind,
            &missing("x"),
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
