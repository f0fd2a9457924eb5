//! Policies see objects in the version of their rules.

use super::{V1, V2, converted, start_with_webhook, start_without_webhook, tab, version};
use crate::fixtures::{ADMISSION, CRDS, json_text};
use pintle_tests::{Cluster, Planned};
use serde_json::{Value as Json, json};

/// Creates a policy for tabs in v2, and its binding. `phase` is `mutating` or `validating`; `policy` and
/// `binding` are members of their specs.
async fn bind(cluster: &mut Cluster, phase: &str, mut policy: Json, mut binding: Json) {
    let rule = json!({
        "apiGroups": ["example.com"], "apiVersions": ["v2"], "operations": ["CREATE"], "resources": ["tabs"],
    });
    policy["matchConstraints"] = json!({"resourceRules": [rule]});
    let policy = json!({"metadata": {"name": "p"}, "spec": policy});
    cluster.ok("POST", &format!("{ADMISSION}/{phase}admissionpolicies"), &policy).await;

    binding["policyName"] = json!("p");
    let binding = json!({"metadata": {"name": "b"}, "spec": binding});
    cluster.ok("POST", &format!("{ADMISSION}/{phase}admissionpolicybindings"), &binding).await;
}

/// Binds a policy that sets a field of the spec to the value of an expression.
async fn bind_mutation(cluster: &mut Cluster, field: &str, value: &str) {
    let patch = format!("[JSONPatch{{op: 'add', path: '/spec/{field}', value: {value}}}]");
    let mutation = json!({"patchType": "JSONPatch", "jsonPatch": {"expression": patch}});
    bind(cluster, "mutating", json!({"reinvocationPolicy": "Never", "mutations": [mutation]}), json!({}))
        .await;
}

#[tokio::test]
async fn conditions_validations_and_parameters_are_converted() {
    let (mut cluster, _webhook) = start_with_webhook().await;
    cluster.ok("POST", V1, &tab("v1", "forbidden", r#"{"a":"x"}"#)).await;
    let policy = json!({
        "paramKind": {"apiVersion": "example.com/v2", "kind": "Tab"},
        "matchConditions": [{"name": "has-b", "expression": "has(object.spec.b)"}],
        "validations": [{"expression": "object.spec.b != params.spec.b", "message": "taken"}],
    });
    let param_ref = json!({"name": "forbidden", "parameterNotFoundAction": "Deny"});
    let binding = json!({"validationActions": ["Deny"], "paramRef": param_ref});
    bind(&mut cluster, "validating", policy, binding).await;

    assert!(cluster.error(422, "POST", V1, &tab("v1", "one", r#"{"a":"x"}"#)).await.ends_with("taken"));
    cluster.ok("POST", V1, &tab("v1", "one", r#"{"a":"y"}"#)).await;
}

#[tokio::test]
async fn parameters_are_selected_and_read_by_the_current_conversion() {
    let (mut cluster, webhook) = start_with_webhook().await;
    cluster.ok("POST", V1, &tab("v1", "limit", r#"{"a":"old"}"#)).await;
    fn labeled(review: &str) -> String {
        converted(review).replace(r#""name":"limit""#, r#""name":"limit","labels":{"new":"yes"}"#)
    }
    webhook.plan(&[Planned::Computed(labeled)]);

    let policy = json!({
        "paramKind": {"apiVersion": "example.com/v2", "kind": "Tab"},
        "validations": [{"expression": "false", "messageExpression": "'limit ' + params.spec.b"}],
    });
    let param_ref = json!({"selector": {"matchLabels": {"new": "yes"}}, "parameterNotFoundAction": "Deny"});
    let binding = json!({"validationActions": ["Deny"], "paramRef": param_ref});
    bind(&mut cluster, "validating", policy, binding).await;
    let one = tab("v1", "one", "{}");
    assert!(cluster.error(422, "POST", V1, &one).await.ends_with("limit old"));

    webhook.plan(&[Planned::Computed(|review| labeled(review).replace(r#""b":"old""#, r#""b":"new""#))]);
    let patch = r#"{"spec":{"conversion":{"webhook":{"conversionReviewVersions":["v1","v1beta1"]}}}}"#;
    cluster.ok("PATCH", &format!("{CRDS}/tabs.example.com"), patch).await;
    cluster.until(&format!("{V2}/limit"), |object| object.text_at(&["spec", "b"]) == "new").await;
    assert!(cluster.error(422, "POST", V1, &one).await.ends_with("limit new"));
}

#[tokio::test]
async fn mutation_is_converted_back() {
    let (mut cluster, _webhook) = start_with_webhook().await;
    bind_mutation(&mut cluster, "b", "object.spec.b + '!'").await;

    let created = cluster.ok("POST", V1, &tab("v1", "one", r#"{"a":"x"}"#)).await;
    assert_eq!(json_text(&created["spec"]), r#"{"a":"x!"}"#);
}

#[tokio::test]
async fn mutation_keeps_fields_that_its_version_lacks() {
    let mut cluster = start_without_webhook(&[version("v1", "a"), version("v2", "b")]).await;
    cluster.ok("GET", V2, "").await;
    bind_mutation(&mut cluster, "b", "'unknown in v1'").await;

    let created = cluster.ok("POST", V1, &tab("v1", "one", r#"{"a":"x"}"#)).await;
    assert_eq!(json_text(&created["spec"]), r#"{"a":"x"}"#);
}
