//! ValidatingAdmissionPolicy and MutatingAdmissionPolicy.

use super::conditions::{compile_error, validate_expression, validate_match_conditions, validate_variable};
use super::{FAILURE_POLICIES, REINVOCATION_POLICIES, matching, required_enum_pointer};
use crate::admission_expressions::{Compiler, Purpose};
use crate::validation::expressions::compatibility;
use crate::validation::field_rules::{optional_enum, required, required_enum};
use pintle_cel::Compatibility;
use pintle_meta::{GroupVersion, Object, Value, names};
use pintle_schema::JsonPath;
use pintle_schema::Lookup;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_conditions,
    validate_object_meta_with_any_finalizer,
};

const ANNOTATIONS_MAX: usize = 20;
/// Bytes of a `valueExpression`.
const VALUE_MAX: usize = 5 * 1024;
const REASONS: [&str; 3] = ["Forbidden", "Invalid", "RequestEntityTooLarge"];

/// ValidatingAdmissionPolicy.
#[derive(Debug)]
pub(super) struct ValidatingAdmissionPolicy;

impl Validation for ValidatingAdmissionPolicy {
    /// Upstream: admissionregistration.ValidateValidatingAdmissionPolicy
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_validating_policy(object, None, ctx, errors);
    }

    /// Upstream: admissionregistration.ValidateValidatingAdmissionPolicyUpdate
    /// Upstream: admissionregistration.ValidateValidatingAdmissionPolicyStatusUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        match ctx.subresource {
            "status" => validate_policy_status(&object.get("status"), errors),
            _ => validate_validating_policy(object, Some(old.value()), ctx, errors),
        }
    }
}

/// Upstream: admissionregistration.validateValidatingAdmissionPolicy
/// Upstream: admissionregistration.validateValidatingAdmissionPolicySpec
fn validate_validating_policy(
    object: &FieldValue<'_>,
    old: Option<&Value>,
    ctx: &ValidationContext<'_>,
    errors: &mut ErrorList,
) {
    validate_object_meta_with_any_finalizer(object, ctx, errors);

    let spec = object.get("spec");
    let compiler = validate_policy_spec(&spec, &compatibility(ctx.gates, old), |_, _| {}, errors);

    let validations = spec.get("validations");
    let annotations = spec.get("auditAnnotations");
    if validations.is_empty() && annotations.is_empty() {
        let detail = "validations or auditAnnotations must contain at least one item";
        errors.push(validations.required(detail));
        errors.push(annotations.required(detail));
        return;
    }

    validations.items().for_each(|validation| validate_validation(&validation, &compiler, errors));
    validate_audit_annotations(&annotations, object.value().name(), &compiler, errors);
}

/// MutatingAdmissionPolicy.
#[derive(Debug)]
pub(super) struct MutatingAdmissionPolicy;

impl Validation for MutatingAdmissionPolicy {
    /// Upstream: admissionregistration.ValidateMutatingAdmissionPolicy
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_mutating_policy(object, None, ctx, errors);
    }

    /// Upstream: admissionregistration.ValidateMutatingAdmissionPolicyUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_mutating_policy(object, Some(old.value()), ctx, errors);
    }
}

/// Upstream: admissionregistration.validateMutatingAdmissionPolicy
/// Upstream: admissionregistration.validateMutatingAdmissionPolicySpec
fn validate_mutating_policy(
    object: &FieldValue<'_>,
    old: Option<&Value>,
    ctx: &ValidationContext<'_>,
    errors: &mut ErrorList,
) {
    validate_object_meta_with_any_finalizer(object, ctx, errors);

    let spec = object.get("spec");
    let compiler = validate_policy_spec(
        &spec,
        &compatibility(ctx.gates, old),
        matching::validate_mutating_operations,
        errors,
    );

    let mutations = spec.get("mutations");
    if mutations.is_empty() {
        errors.push(mutations.required("mutations must contain at least one item"));
    }
    mutations.items().for_each(|mutation| validate_mutation(&mutation, &compiler, errors));

    required_enum(&spec.get("reinvocationPolicy"), &REINVOCATION_POLICIES, errors);
}

/// Fields that both kinds of policy have; `validate_constraints` adds the rules of one kind for `matchConstraints`.
/// Returns the compiler for the other expressions.
fn validate_policy_spec(
    spec: &FieldValue<'_>,
    compatibility: &Compatibility,
    validate_constraints: fn(&FieldValue<'_>, &mut ErrorList),
    errors: &mut ErrorList,
) -> Compiler {
    required_enum_pointer(&spec.get("failurePolicy"), &FAILURE_POLICIES, errors);
    if spec.get("paramKind").is_set() {
        validate_param_kind(&spec.get("paramKind"), errors);
    }

    let constraints = spec.get("matchConstraints");
    if constraints.is_set() {
        matching::validate_match_resources(&constraints, errors);
        // The types in expressions follow from the rules.
        required(&constraints.get("resourceRules"), errors);
        validate_constraints(&constraints, errors);
    } else {
        errors.push(constraints.required(""));
    }

    let has_params = spec.get("paramKind").is_set();
    validate_match_conditions(&spec.get("matchConditions"), has_params, compatibility, errors);

    let variables = spec.get("variables");
    let mut compiler = Compiler::new(has_params).with_compatibility(compatibility);
    if !variables.is_empty() {
        compiler = compiler.with_variables();
    }
    variables.items().for_each(|variable| validate_variable(&variable, &mut compiler, errors));
    compiler
}

/// Upstream: admissionregistration.validateParamKind
fn validate_param_kind(field: &FieldValue<'_>, errors: &mut ErrorList) {
    let api_version = field.get("apiVersion");
    let kind = field.get("kind");
    let mut report_part = |text: &str, messages: Vec<String>| {
        if !messages.is_empty() {
            errors.push(api_version.with_value(&Value::from(text)).invalid(messages.join(",")));
        }
    };
    match GroupVersion::parse(api_version.text()) {
        _ if api_version.is_empty() => errors.push(api_version.required("")),
        Err(error) => errors.push(api_version.invalid(error)),
        Ok(parsed) => {
            if !parsed.group.is_empty() {
                report_part(&parsed.group, names::dns1123_subdomain(&parsed.group));
            }
            if parsed.version.is_empty() {
                report_part(api_version.text(), vec!["version must be specified".to_owned()]);
            } else {
                report_part(&parsed.version, names::dns1035_label(&parsed.version));
            }
        }
    }

    let messages = names::dns1035_label(&kind.text().to_lowercase());
    if kind.is_empty() {
        errors.push(kind.required(""));
    } else if !messages.is_empty() {
        let detail = format!("may have mixed case, but should otherwise match: {}", messages.join(","));
        errors.push(kind.invalid(detail));
    }
}

/// Upstream: admissionregistration.validateValidation
fn validate_validation(validation: &FieldValue<'_>, compiler: &Compiler, errors: &mut ErrorList) {
    let expression = validation.get("expression");
    // This expression and `messageExpression` are compiled untrimmed, which shows in the positions of errors.
    if expression.text().trim().is_empty() {
        errors.push(expression.required("expression is not specified"));
    } else if let Err(error) = compiler.compile(expression.text(), Purpose::Condition) {
        errors.push(compile_error(&expression, error));
    }

    let is_blank = |field: &FieldValue<'_>| !field.is_empty() && field.text().trim().is_empty();
    let message_expression = validation.get("messageExpression");
    if is_blank(&message_expression) {
        errors.push(message_expression.invalid("must be non-empty if specified"));
    } else if !message_expression.is_empty()
        && let Err(error) = compiler.compile(message_expression.text(), Purpose::Message)
    {
        errors.push(compile_error(&message_expression, error));
    }

    let message = validation.get("message");
    if is_blank(&message) {
        errors.push(message.invalid("must be non-empty if specified"));
    } else if message.text().trim().contains(['\n', '\r']) {
        errors.push(message.invalid("must not contain line breaks"));
    }

    optional_enum(&validation.get("reason"), &REASONS, errors);
}

/// Upstream: admissionregistration.validateAuditAnnotation
fn validate_audit_annotations(
    annotations: &FieldValue<'_>,
    policy_name: &str,
    compiler: &Compiler,
    errors: &mut ErrorList,
) {
    if annotations.len() > ANNOTATIONS_MAX {
        let detail = format!("must not have more than {ANNOTATIONS_MAX} auditAnnotations");
        errors.push(annotations.invalid(detail));
    }

    let mut seen = Lookup::new();
    for (annotation, value) in annotations.items().zip(annotations.list()) {
        let key = annotation.get("key");
        let expression = annotation.get("valueExpression");

        if policy_name.is_empty() {
            errors.push(key.invalid("requires metadata.name be non-empty"));
        } else {
            let qualified_key = format!("{policy_name}/{}", key.text());
            let messages = names::qualified_name(&qualified_key);
            errors.extend(key.with_value(&Value::from(qualified_key.as_str())).each_invalid(messages));
        }

        match expression.text().trim().len() {
            0 => errors.push(expression.required("valueExpression is not specified")),
            1..=VALUE_MAX => {
                if let Err(error) = compiler.compile(expression.text().trim(), Purpose::AuditValue) {
                    errors.push(compile_error(&expression, error));
                }
            }
            _ => errors.push(expression.required(format!("must not exceed {VALUE_MAX} bytes in length"))),
        }

        if !seen.add(value.text_at(&["key"])) {
            errors.push(key.duplicate());
        }
    }
}

/// Results of type checking, and conditions.
///
/// Upstream: admissionregistration.validateValidatingAdmissionPolicyStatus, admissionregistration.validateTypeChecking
/// Upstream: admissionregistration.validateExpressionWarnings, admissionregistration.validateExpressionWarning
/// Upstream: admissionregistration.validateFieldRef
fn validate_policy_status(status: &FieldValue<'_>, errors: &mut ErrorList) {
    for warning in status.get("typeChecking.expressionWarnings").items() {
        required(&warning.get("warning"), errors);

        let field_ref = warning.get("fieldRef");
        let path = field_ref.text().trim();
        if path.is_empty() {
            errors.push(field_ref.required(""));
        } else if let Err(error) = JsonPath::parse(path) {
            errors
                .push(field_ref.with_value(&Value::from(path)).invalid(format!("invalid JSONPath: {error}")));
        }
    }

    validate_conditions(&status.get("conditions"), errors);
}

/// Upstream: admissionregistration.validateMutation, admissionregistration.validateJSONPatch
/// Upstream: admissionregistration.validateApplyConfiguration
fn validate_mutation(mutation: &FieldValue<'_>, compiler: &Compiler, errors: &mut ErrorList) {
    let patch_type = mutation.get("patchType");
    let (patch_field, other_field, purpose) = match patch_type.text() {
        "JSONPatch" => ("jsonPatch", "applyConfiguration", Purpose::JsonPatch),
        "ApplyConfiguration" => ("applyConfiguration", "jsonPatch", Purpose::ApplyConfiguration),
        _ => {
            required_enum(&patch_type, &["ApplyConfiguration", "JSONPatch"], errors);
            return;
        }
    };

    if mutation.get(patch_field).is_set() {
        validate_expression(&mutation.get(patch_field), compiler, purpose, errors);
    } else {
        let detail = format!("must be specified when patchType is {}", patch_type.text());
        errors.push(mutation.get(patch_field).required(detail));
    }

    if mutation.get(other_field).is_set() {
        let detail = format!("must not be specified when patchType is {}", patch_type.text());
        let placeholder = Value::from(format!("{{{other_field}}}"));
        errors.push(mutation.get(other_field).with_value(&placeholder).invalid(detail));
    }
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update};
    use pintle_testkit::json_text;

    const RULES: &str = r#""matchConstraints":{"resourceRules":[{"operations":["DELETE"],"apiGroups":[""],"apiVersions":["v1"],"resources":["pods"]}]}"#;

    #[test]
    fn reports_policy_errors_in_order() {
        check_create(
            "admissionregistration.k8s.io/v1/ValidatingAdmissionPolicy",
            &json_text!({"spec": {
                "paramKind": {"apiVersion": "a/b/c", "kind": "X"}, ..RULES,
                "variables": [{"name": "if", "expression": "1"}],
                "validations": [{"expression": "true", "message": "a\nb", "reason": "Odd"}],
                "auditAnnotations": [{"key": "a b", "valueExpression": " "}]
            }}),
            &[
                r#"spec.paramKind.apiVersion: Invalid value: "a/b/c": unexpected GroupVersion string: a/b/c"#,
                r#"spec.variables[0].name: Invalid value: "if": must be a valid CEL identifier"#,
                r#"spec.validations[0].message: Invalid value: "a\nb": must not contain line breaks"#,
                r#"spec.validations[0].reason: Unsupported value: "Odd": supported values: "Forbidden", "Invalid", "RequestEntityTooLarge""#,
                r#"spec.auditAnnotations[0].key: Invalid value: "a/a b": name part must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyName',  or 'my.name',  or '123-abc', regex used for validation is '([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]')"#,
                "spec.auditAnnotations[0].valueExpression: Required value: valueExpression is not specified",
            ],
        );
    }

    #[test]
    fn mutating_policy_rejects_delete_operation() {
        check_create(
            "admissionregistration.k8s.io/v1/MutatingAdmissionPolicy",
            &json_text!({"spec": {
                ..RULES, "reinvocationPolicy": "Never",
                "mutations": [{"patchType": "JSONPatch", "applyConfiguration": {"expression": "1"}}]
            }}),
            &[
                r#"spec.matchConstraints.resourceRules.operations: Unsupported value: "DELETE": supported values: "*", "CONNECT", "CREATE", "UPDATE""#,
                "spec.mutations[0].jsonPatch: Required value: must be specified when patchType is JSONPatch",
                r#"spec.mutations[0].applyConfiguration: Invalid value: "{applyConfiguration}": must not be specified when patchType is JSONPatch"#,
            ],
        );
    }

    #[test]
    fn status_update_validates_only_status() {
        let old = json_text!({"spec": {..RULES, "validations": [{"expression": "true"}]}});
        let new =
            r#"{"spec":{},"status":{"typeChecking":{"expressionWarnings":[{"fieldRef":"a","warning":""}]}}}"#;

        check_update(
            "admissionregistration.k8s.io/v1/ValidatingAdmissionPolicy",
            "status",
            &old,
            new,
            &["status.typeChecking.expressionWarnings[0].warning: Required value"],
        );
    }

    #[test]
    fn accepts_multiline_expression_and_blank_warning() {
        let kind = "admissionregistration.k8s.io/v1/ValidatingAdmissionPolicy";
        let policy = json_text!({"spec": {..RULES, "validations": [{"expression": "true ||\n false"}]}});
        check_create(kind, &policy, &[]);

        let status = |warning: &str| {
            json_text!({
                "spec": {}, "status": {"typeChecking": {"expressionWarnings": [warning]}}
            })
        };
        check_update(
            kind,
            "status",
            &policy,
            &status(r#"{"fieldRef":" spec.validations[0].expression ","warning":" "}"#),
            &[],
        );
        check_update(
            kind,
            "status",
            &policy,
            &status(r#"{"fieldRef":"spec.validations[","warning":"w"},{"fieldRef":" ","warning":"w"}"#),
            &[
                r#"status.typeChecking.expressionWarnings[0].fieldRef: Invalid value: "spec.validations[": invalid JSONPath: unterminated array"#,
                "status.typeChecking.expressionWarnings[1].fieldRef: Required value",
            ],
        );
    }
}
