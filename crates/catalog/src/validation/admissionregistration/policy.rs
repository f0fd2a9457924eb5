//! ValidatingAdmissionPolicy and MutatingAdmissionPolicy.

use super::conditions::{compile_error, match_conditions, required_expression, variable};
use super::{FAILURE_POLICIES, REINVOCATION_POLICIES, matching, required_enum, required_enum_pointer};
use crate::admission_expressions::{Compiler, Purpose};
use pintle_meta::{GroupVersion, Object, Value, names};
use pintle_schema::JsonPath;
use pintle_schema::Lookup;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, conditions as of_status,
    metadata_with_any_finalizer,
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
    /// Upstream: admissionregistration.validateValidatingAdmissionPolicy
    /// Upstream: admissionregistration.validateValidatingAdmissionPolicySpec
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        metadata_with_any_finalizer(object, ctx, errors);
        let spec = object.get("spec");
        let compiler = policy_spec(&spec, |_, _| {}, errors);
        let validations = spec.get("validations");
        let annotations = spec.get("auditAnnotations");
        if validations.is_empty() && annotations.is_empty() {
            let words = "validations or auditAnnotations must contain at least one item";
            errors.push(validations.required(words));
            errors.push(annotations.required(words));
            return;
        }
        validations.items().for_each(|one| validation(&one, &compiler, errors));
        audit_annotations(&annotations, object.value().name(), &compiler, errors);
    }

    /// Upstream: admissionregistration.ValidateValidatingAdmissionPolicyUpdate
    /// Upstream: admissionregistration.ValidateValidatingAdmissionPolicyStatusUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        _old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        match ctx.subresource {
            "status" => status(&object.get("status"), errors),
            _ => self.validate(object, ctx, errors),
        }
    }
}

/// MutatingAdmissionPolicy.
#[derive(Debug)]
pub(super) struct MutatingAdmissionPolicy;

impl Validation for MutatingAdmissionPolicy {
    /// Upstream: admissionregistration.ValidateMutatingAdmissionPolicy
    /// Upstream: admissionregistration.validateMutatingAdmissionPolicy
    /// Upstream: admissionregistration.validateMutatingAdmissionPolicySpec
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        metadata_with_any_finalizer(object, ctx, errors);
        let spec = object.get("spec");
        let compiler = policy_spec(&spec, matching::mutating_operations, errors);
        let mutations = spec.get("mutations");
        if mutations.is_empty() {
            errors.push(mutations.required("mutations must contain at least one item"));
        }
        mutations.items().for_each(|one| mutation(&one, &compiler, errors));
        required_enum(&spec.get("reinvocationPolicy"), &REINVOCATION_POLICIES, errors);
    }

    /// Upstream: admissionregistration.ValidateMutatingAdmissionPolicyUpdate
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

/// Fields that both kinds of policy have; `matches` checks `matchConstraints` further. Returns the compiler for
/// the other expressions.
fn policy_spec(
    spec: &FieldValue<'_>,
    matches: fn(&FieldValue<'_>, &mut ErrorList),
    errors: &mut ErrorList,
) -> Compiler {
    required_enum_pointer(&spec.get("failurePolicy"), &FAILURE_POLICIES, errors);
    if spec.get("paramKind").is_set() {
        param_kind(&spec.get("paramKind"), errors);
    }
    let constraints = spec.get("matchConstraints");
    if constraints.is_set() {
        matching::match_resources(&constraints, errors);
        // The types in expressions follow from the rules.
        let requests = constraints.get("resourceRules");
        errors.extend((requests.is_empty()).then(|| requests.required("")));
        matches(&constraints, errors);
    } else {
        errors.push(constraints.required(""));
    }
    let has_params = spec.get("paramKind").is_set();
    let variables = spec.get("variables");
    match_conditions(&spec.get("matchConditions"), has_params, errors);
    let mut compiler = Compiler::new(has_params);
    if !variables.is_empty() {
        compiler = compiler.with_variables();
    }
    variables.items().for_each(|one| variable(&one, &mut compiler, errors));
    compiler
}

/// Upstream: admissionregistration.validateParamKind
fn param_kind(field: &FieldValue<'_>, errors: &mut ErrorList) {
    let api_version = field.get("apiVersion");
    let kind = field.get("kind");
    let mut part = |text: &str, messages: Vec<String>| {
        if !messages.is_empty() {
            errors.push(api_version.with_value(&Value::from(text)).invalid(messages.join(",")));
        }
    };
    match GroupVersion::parse(api_version.text()) {
        _ if api_version.is_empty() => errors.push(api_version.required("")),
        Err(error) => errors.push(api_version.invalid(error)),
        Ok(parsed) => {
            if !parsed.group.is_empty() {
                part(&parsed.group, names::dns1123_subdomain(&parsed.group));
            }
            if parsed.version.is_empty() {
                part(api_version.text(), vec!["version must be specified".to_owned()]);
            } else {
                part(&parsed.version, names::dns1035_label(&parsed.version));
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
fn validation(validation: &FieldValue<'_>, compiler: &Compiler, errors: &mut ErrorList) {
    let expression = validation.get("expression");
    if expression.text().trim().is_empty() {
        errors.push(expression.required("expression is not specified"));
    } else {
        // Unlike others, this expression is not trimmed, which shows in the positions of errors.
        errors.extend(
            compiler
                .compile(expression.text(), Purpose::Condition)
                .err()
                .map(|error| compile_error(&expression, error)),
        );
    }
    let is_blank = |field: &FieldValue<'_>| !field.is_empty() && field.text().trim().is_empty();
    let computed = validation.get("messageExpression");
    let message = validation.get("message");
    if is_blank(&computed) {
        errors.push(computed.invalid("must be non-empty if specified"));
    } else if !computed.is_empty() {
        errors.extend(
            compiler
                .compile(computed.text(), Purpose::Message)
                .err()
                .map(|error| compile_error(&computed, error)),
        );
    }
    if is_blank(&message) {
        errors.push(message.invalid("must be non-empty if specified"));
    } else if message.text().trim().contains(['\n', '\r']) {
        errors.push(message.invalid("must not contain line breaks"));
    }
    super::optional_enum(&validation.get("reason"), &REASONS, errors);
}

/// Upstream: admissionregistration.validateAuditAnnotation
fn audit_annotations(
    annotations: &FieldValue<'_>,
    policy: &str,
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
        if policy.is_empty() {
            errors.push(key.invalid("requires metadata.name be non-empty"));
        } else {
            let whole = format!("{policy}/{}", key.text());
            errors.extend(
                key.with_value(&Value::from(whole.as_str())).each_invalid(names::qualified_name(&whole)),
            );
        }
        match expression.text().trim().len() {
            0 => errors.push(expression.required("valueExpression is not specified")),
            1..=VALUE_MAX => {
                let error = compiler.compile(expression.text().trim(), Purpose::AuditValue).err();
                errors.extend(error.map(|error| compile_error(&expression, error)));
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
fn status(status: &FieldValue<'_>, errors: &mut ErrorList) {
    for warning in status.get("typeChecking.expressionWarnings").items() {
        let text = warning.get("warning");
        let field = warning.get("fieldRef");
        if text.is_empty() {
            errors.push(text.required(""));
        }
        match field.text().trim() {
            "" => errors.push(field.required("")),
            path => {
                let error = JsonPath::parse(path).err().map(|error| format!("invalid JSONPath: {error}"));
                errors.extend(error.map(|error| field.with_value(&Value::from(path)).invalid(error)));
            }
        }
    }
    of_status(&status.get("conditions"), errors);
}

/// Upstream: admissionregistration.validateMutation, admissionregistration.validateJSONPatch
/// Upstream: admissionregistration.validateApplyConfiguration
fn mutation(mutation: &FieldValue<'_>, compiler: &Compiler, errors: &mut ErrorList) {
    let patch_type = mutation.get("patchType");
    let (wanted, other, purpose) = match patch_type.text() {
        "JSONPatch" => ("jsonPatch", "applyConfiguration", Purpose::JsonPatch),
        "ApplyConfiguration" => ("applyConfiguration", "jsonPatch", Purpose::ApplyConfiguration),
        _ => return required_enum(&patch_type, &["ApplyConfiguration", "JSONPatch"], errors),
    };
    if mutation.get(wanted).is_set() {
        required_expression(&mutation.get(wanted), (compiler, purpose), errors);
    } else {
        let detail = format!("must be specified when patchType is {}", patch_type.text());
        errors.push(mutation.get(wanted).required(detail));
    }
    if mutation.get(other).is_set() {
        let detail = format!("must not be specified when patchType is {}", patch_type.text());
        errors.push(mutation.get(other).with_value(&Value::from(format!("{{{other}}}"))).invalid(detail));
    }
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update};

    const RULES: &str = r#""matchConstraints":{"resourceRules":[{"operations":["DELETE"],"apiGroups":[""],"apiVersions":["v1"],"resources":["pods"]}]}"#;

    #[test]
    fn reports_policy_errors_in_order() {
        check_create(
            "admissionregistration.k8s.io/v1/ValidatingAdmissionPolicy",
            &format!(
                r#"{{"spec":{{"paramKind":{{"apiVersion":"a/b/c","kind":"X"}},{RULES},"variables":[{{"name":"if","expression":"1"}}],
                    "validations":[{{"expression":"true","message":"a\nb","reason":"Odd"}}],
                    "auditAnnotations":[{{"key":"a b","valueExpression":" "}}]}}}}"#
            ),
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
            &format!(
                r#"{{"spec":{{{RULES},"reinvocationPolicy":"Never","mutations":[{{"patchType":"JSONPatch","applyConfiguration":{{"expression":"1"}}}}]}}}}"#
            ),
            &[
                r#"spec.matchConstraints.resourceRules.operations: Unsupported value: "DELETE": supported values: "*", "CONNECT", "CREATE", "UPDATE""#,
                "spec.mutations[0].jsonPatch: Required value: must be specified when patchType is JSONPatch",
                r#"spec.mutations[0].applyConfiguration: Invalid value: "{applyConfiguration}": must not be specified when patchType is JSONPatch"#,
            ],
        );
    }

    #[test]
    fn status_update_validates_only_status() {
        let old = format!(r#"{{"spec":{{{RULES},"validations":[{{"expression":"true"}}]}}}}"#);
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
        let policy = format!(r#"{{"spec":{{{RULES},"validations":[{{"expression":"true ||\n false"}}]}}}}"#);
        check_create(kind, &policy, &[]);
        let status = |warning: &str| {
            format!(r#"{{"spec":{{}},"status":{{"typeChecking":{{"expressionWarnings":[{warning}]}}}}}}"#)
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
