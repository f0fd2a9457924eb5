//! Beta rules, compared with the handwritten errors that they replace.

use super::Rule;
use super::kinds::rules_of;
use crate::catalog;
use crate::feature_gates::Gate;
use crate::validation::testing::{check_create_with, check_update_with, context_as, create_errors};
use pintle_meta::Value;
use pintle_schema::validation::{FieldValue, ValidationContext};
use pintle_testkit::{json_text, quoted};

const ROLE: &str = "rbac.authorization.k8s.io/v1/ClusterRole";
const CLAIM: &str = "resource.k8s.io/v1/ResourceClaim";

/// Reads each field that `rules` name. `FieldValue::get` panics in debug builds if the schema lacks it.
fn read_fields(field: &FieldValue<'_>, rules: &[Rule]) {
    for rule in rules {
        match *rule {
            Rule::Field(path, rules) => read_fields(&field.get(path), rules),
            Rule::EachItem(rules) => read_fields(&field.item(0), rules),
            Rule::EachValue(rules) => read_fields(&field.key("key"), rules),
            Rule::Unique(keys) => {
                keys.split_terminator(',').for_each(|key| read_fields(&field.item(0).get(key), &[]));
            }
            _ => {}
        }
    }
}

#[test]
fn rules_name_existing_kinds_and_fields() {
    let mut kinds = 0;
    for resource in catalog().resources() {
        let Some(kind) = rules_of(&resource.group, &resource.names.kind) else { continue };
        let storage = resource.storage.as_ref().unwrap();
        read_fields(&FieldValue::root(&Value::Null, &storage.schema), kind.rules);
        kinds += 1;
    }
    assert_eq!(kinds, 22);
}

#[test]
fn errors_replace_handwritten_ones_and_come_last() {
    const VERBS: &str = "rules[0].verbs: Required value: verbs must contain at least one value";
    const GROUPS: &str =
        "rules[0].apiGroups: Required value: resource rules must supply at least one api group";
    let role = r#"{"rules":[{"resources":["pods"]}]}"#;
    let ctx = context_as(37);

    check_create_with(ctx, ROLE, role, &[GROUPS, "rules[0].verbs: Required value"]);

    let gates = ctx.gates.with(Gate::DeclarativeValidationBeta, false);
    check_create_with(ValidationContext { gates, ..ctx }, ROLE, role, &[VERBS, GROUPS]);
    check_create_with(context_as(36), ROLE, role, &[VERBS, GROUPS]);
}

#[test]
fn other_errors_of_the_same_field_stay() {
    check_create_with(
        context_as(37),
        "autoscaling/v2/HorizontalPodAutoscaler",
        r#"{"spec":{"scaleTargetRef":{"apiVersion":"apps/v1","kind":"Deployment","name":"d"},"maxReplicas":-1}}"#,
        &[
            "spec.maxReplicas: Invalid value: -1: must be greater than or equal to `minReplicas`",
            "spec.maxReplicas: Invalid value: -1: must be greater than or equal to 1",
        ],
    );
}

#[test]
fn error_replaces_that_of_the_same_rule() {
    check_update_with(
        context_as(37),
        "node.k8s.io/v1/RuntimeClass",
        r#"{"handler":"a"}"#,
        r#"{"handler":"a.b"}"#,
        &[
            "handler: Invalid value: \"a.b\": must not contain dots",
            "handler: Invalid value: null: field is immutable",
        ],
    );
}

#[test]
fn only_changed_fields_are_immutable() {
    check_update_with(
        context_as(37),
        "storage.k8s.io/v1/StorageClass",
        r#"{"provisioner":"a","parameters":{"k":"v"}}"#,
        r#"{"provisioner":"b","parameters":{"k":"v"}}"#,
        &["provisioner: Invalid value: null: field is immutable"],
    );
}

#[test]
fn rules_add_errors_to_handwritten_ones() {
    check_create_with(
        context_as(37),
        "flowcontrol.apiserver.k8s.io/v1/PriorityLevelConfiguration",
        r#"{"spec":{"type":"Limited","limited":{"limitResponse":{"queuing":{}}}}}"#,
        &[
            r#"spec.limited.limitResponse.type: Unsupported value: "": supported values: "Queue", "Reject""#,
            "spec.limited.limitResponse.queuing: Forbidden",
            "spec.limited.limitResponse.type: Required value",
        ],
    );
}

#[test]
fn new_claims_need_a_lower_case_domain_in_constraints() {
    let claim = r#"{"spec":{"devices":{"constraints":[{"matchAttribute":"Example.com/model"}]}}}"#;
    check_create_with(context_as(36), CLAIM, claim, &[]);
    check_update_with(context_as(37), CLAIM, claim, claim, &[]);
    check_create_with(context_as(37), CLAIM, &claim.replace("Example", "example"), &[]);

    let errors = create_errors(context_as(37), CLAIM, claim);
    let start =
        r#"spec.devices.constraints[0].matchAttribute: Invalid value: "Example.com": prefix: a lowercase"#;
    assert!(errors.len() == 1 && errors[0].starts_with(start), "{errors:?}");
}

#[test]
fn allocation_has_the_messages_of_formats() {
    let claim = |status: &str| {
        let request = r#"{"name":"r","exactly":{"deviceClassName":"c"}}"#;
        json_text!({"spec": {"devices": {"requests": [request]}}, "status": status})
    };
    let driver = "d".repeat(64);
    let result = json_text!({
        "request": "r", "driver": quoted!("{driver}"), "pool": "p/", "device": "x", "shareID": "1"
    });
    let allocated = claim(&json_text!({"allocation": {"devices": {"results": [result]}}}));
    let ctx = ValidationContext { subresource: "status", ..context_as(37) };

    check_update_with(
        ctx,
        CLAIM,
        &claim("{}"),
        &allocated,
        &[
            "status.allocation.devices.results[0].driver: Too long: may not be more than 63 characters",
            r#"status.allocation.devices.results[0].pool: Invalid value: "p/": segment 1: must not be empty"#,
            r#"status.allocation.devices.results[0].shareID: Invalid value: "1": must be a lowercase UUID in 8-4-4-4-12 format"#,
        ],
    );
    check_update_with(
        ctx,
        CLAIM,
        &claim(r#"{"allocation":{}}"#),
        &allocated,
        &["status.allocation: Invalid value: null: field cannot be modified once set"],
    );
}

#[test]
fn unions_and_duplicates_show_what_the_client_sent() {
    check_create_with(
        context_as(37),
        "resource.k8s.io/v1/ResourceSlice",
        r#"{"spec":{"driver":"d","pool":{"name":"p","resourceSliceCount":1},"allNodes":true,"devices":[{"name":"a",
            "attributes":{"x":{"int":1,"bool":true}},
            "consumesCounters":[{"counterSet":"s","counters":{"c":{"value":"1"}}},{"counterSet":"s"}]}]}}"#,
        &[
            r#"spec.devices[0].attributes[x]: Invalid value: "{int, bool}": must specify exactly one of: `int`, `bool`, `string`, `version`, `ints`, `bools`, `strings`, `versions`"#,
            r#"spec.devices[0].consumesCounters[1]: Duplicate value: {"counterSet":"s"}"#,
            "spec.devices[0].consumesCounters[1].counters: Required value",
        ],
    );
}
