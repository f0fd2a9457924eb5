//! Tests of the validation of resource quotas.

use crate::validation::testing::{check_create, check_update};
use pintle_testkit::json_text;

const KIND: &str = "v1/ResourceQuota";

#[test]
fn only_countable_resources_are_allowed() {
    check_create(
        KIND,
        r#"{"spec":{"hard":{"pods":"1","a.b/c":"1","requests.a.b/c":"1","limits.cpu":"1500m"}}}"#,
        &[],
    );

    check_create(
        KIND,
        r#"{"spec":{"hard":{"pods":"1500m","storage":"1","cpu":"-1"}}}"#,
        &[
            "spec.hard[cpu]: Invalid value: \"-1\": must be greater than or equal to 0",
            "spec.hard[pods]: Invalid value: \"1500m\": must be an integer",
            "spec.hard[storage]: Invalid value: \"storage\": must be a standard resource for quota",
        ],
    );
}

#[test]
fn conflicting_scopes_are_rejected() {
    check_create(KIND, r#"{"spec":{"hard":{"pods":"1"},"scopes":["BestEffort","Terminating"]}}"#, &[]);

    check_create(
        KIND,
        r#"{"spec":{"hard":{"cpu":"1"},"scopes":["BestEffort","NotBestEffort"]}}"#,
        &[
            "spec.scopes: Invalid value: [\"BestEffort\",\"NotBestEffort\"]: unsupported scope applied to resource",
            "spec.scopes: Invalid value: [\"BestEffort\",\"NotBestEffort\"]: conflicting scopes",
        ],
    );

    check_update(
        KIND,
        "",
        r#"{"spec":{"scopes":["BestEffort"]}}"#,
        "{}",
        &["spec.scopes: Invalid value: null: field is immutable"],
    );
}

#[test]
fn scope_selectors_need_matching_operators() {
    let select = |expression: &str| {
        json_text!({
            "spec": {"hard": {"services": "1"}, "scopeSelector": {"matchExpressions": [expression]}}
        })
    };
    let path = "spec.scopeSelector.matchExpressions";

    check_create(
        KIND,
        &select(r#"{"scopeName":"PriorityClass","operator":"In","values":["a"]}"#),
        &[&format!(
            "{path}: Invalid value: {{\"MatchExpressions\":[{{\"ScopeName\":\"PriorityClass\",\"Operator\":\"In\",\"Values\":[\"a\"]}}]}}: unsupported scope applied to resource"
        )],
    );

    check_create(
        KIND,
        &select(r#"{"scopeName":"Odd","operator":"Near"}"#),
        &[
            &format!("{path}.scopeName: Invalid value: \"Odd\": unsupported scope"),
            &format!("{path}.operator: Invalid value: \"Near\": not a valid selector operator"),
        ],
    );
}
