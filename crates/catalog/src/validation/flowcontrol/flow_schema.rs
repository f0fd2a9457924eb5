//! FlowSchema.

use super::{mandatory, policy_rules, validate_conditions};
use pintle_meta::{Object, Value, names};
use pintle_schema::validation::{ErrorList, FieldValue, Validation, ValidationContext, validate_object_meta};

/// Highest `matchingPrecedence`.
const PRECEDENCE_MAX: i64 = 10_000;

/// flowcontrol.apiserver.k8s.io FlowSchema.
#[derive(Debug)]
pub(super) struct FlowSchema;

impl Validation for FlowSchema {
    /// Upstream: flowcontrol.ValidateFlowSchema, flowcontrol.ValidateFlowSchemaSpec
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);

        let name = object.value().name();
        let spec = object.get("spec");
        validate_matching_precedence(&spec.get("matchingPrecedence"), name, errors);
        validate_distinguisher_method(&spec.get("distinguisherMethod"), errors);

        let priority_level = spec.get("priorityLevelConfiguration.name");
        if priority_level.text().is_empty() {
            errors.push(priority_level.required("must reference a priority level"));
        } else {
            errors.extend(priority_level.each_invalid(names::dns1123_subdomain(priority_level.text())));
        }

        spec.get("rules").items().for_each(|rule| policy_rules::validate_rules_with_subjects(&rule, errors));

        if mandatory::mandatory_spec("flowschemas", name).is_some_and(|fixed| fixed != spec.value()) {
            errors.push(spec.invalid(format!("spec of '{name}' must equal the fixed value")));
        }
        validate_conditions(&object.get("status.conditions"), errors);
    }

    /// Upstream: flowcontrol.ValidateFlowSchemaUpdate, flowcontrol.ValidateFlowSchemaStatusUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        _old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        if ctx.subresource == "status" {
            validate_conditions(&object.get("status.conditions"), errors);
        } else {
            self.validate(object, ctx, errors);
        }
    }
}

fn validate_matching_precedence(field: &FieldValue<'_>, name: &str, errors: &mut ErrorList) {
    match field.int() {
        ..=0 => errors.push(field.invalid("must be a positive value")),
        1 if name != "exempt" => {
            errors.push(field.invalid("only the schema named 'exempt' may have matchingPrecedence 1"));
        }
        1..=PRECEDENCE_MAX => {}
        _ => errors.push(field.invalid(format!("must not be greater than {PRECEDENCE_MAX}"))),
    }
}

fn validate_distinguisher_method(method: &FieldValue<'_>, errors: &mut ErrorList) {
    let ty = method.get("type");
    if method.is_set() && !matches!(ty.text(), "ByNamespace" | "ByUser") {
        // kube-apiserver shows the struct that has the type.
        let method_value: Value = [("Type", ty.text().into())].into();
        errors.push(ty.with_value(&method_value).not_supported(&["ByNamespace", "ByUser"]));
    }
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update};
    use pintle_testkit::json_text;

    const KIND: &str = "flowcontrol.apiserver.k8s.io/v1/FlowSchema";

    #[test]
    fn schema_needs_priority_level() {
        check_create(KIND, r#"{"spec":{"priorityLevelConfiguration":{"name":"a"}}}"#, &[]);
        check_create(
            KIND,
            r#"{"spec":{"matchingPrecedence":10001,"distinguisherMethod":{"type":"Odd"},"priorityLevelConfiguration":{"name":""}}}"#,
            &[
                "spec.matchingPrecedence: Invalid value: 10001: must not be greater than 10000",
                "spec.distinguisherMethod.type: Unsupported value: {\"Type\":\"Odd\"}: supported values: \"ByNamespace\", \"ByUser\"",
                "spec.priorityLevelConfiguration.name: Required value: must reference a priority level",
            ],
        );
    }

    #[test]
    fn catch_all_schema_is_fixed() {
        let object = r#"{"metadata":{"name":"exempt"},"spec":{"matchingPrecedence":1,"priorityLevelConfiguration":{"name":"exempt"}}}"#;
        check_create(
            KIND,
            object,
            &[
                "spec: Invalid value: {\"PriorityLevelConfiguration\":{\"Name\":\"exempt\"},\"MatchingPrecedence\":1,\"DistinguisherMethod\":null,\"Rules\":null}: spec of 'exempt' must equal the fixed value",
            ],
        );

        let fixed = super::mandatory::mandatory_spec("flowschemas", "catch-all").expect("there is one");
        let json = String::from_utf8(pintle_meta::value::to_json(fixed)).expect("JSON is text");
        check_create(KIND, &json_text!({"metadata": {"name": "catch-all"}, "spec": json}), &[]);
    }

    #[test]
    fn condition_types_are_unique() {
        check_update(
            KIND,
            "status",
            "{}",
            r#"{"status":{"conditions":[{"type":"a"},{"type":"a"},{}]}}"#,
            &[
                "status.conditions[1].type: Duplicate value: \"a\"",
                "status.conditions[2].type: Required value",
            ],
        );
    }
}
