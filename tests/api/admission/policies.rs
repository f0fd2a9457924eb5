//! ValidatingAdmissionPolicy and MutatingAdmissionPolicy.

use super::{deployment, rules, start};
use crate::fixtures::{ADMISSION, CONFIG_MAPS, CRDS, DEPLOYMENTS, crd_with_schema, named, open_schema, with};
use pintle_tests::Cluster;
use serde_json::{Value as Json, json};

/// Creates a policy for a resource. `phase` is `mutating` or `validating`.
async fn policy(cluster: &mut Cluster, phase: &str, resource: &str, spec: &Json) {
    let spec = with(json!({"matchConstraints": {"resourceRules": rules(resource)}}), spec);
    let policy = json!({"metadata": {"name": "p"}, "spec": spec});
    cluster.ok("POST", &format!("{ADMISSION}/{phase}admissionpolicies"), &policy).await;
}

async fn bind(cluster: &mut Cluster, phase: &str, spec: &Json) {
    let binding = json!({"metadata": {"name": "b"}, "spec": with(json!({"policyName": "p"}), spec)});
    cluster.ok("POST", &format!("{ADMISSION}/{phase}admissionpolicybindings"), &binding).await;
}

#[tokio::test]
async fn validating_policy_requires_a_label_once_it_is_bound() {
    let mut cluster = start(&[]).await;
    let expression = "has(object.metadata.labels) && 'app.kubernetes.io/name' in object.metadata.labels";
    let spec = json!({"validations": [{"expression": expression, "message": "the name label is missing"}]});
    policy(&mut cluster, "validating", "deployments", &spec).await;
    cluster.ok("POST", DEPLOYMENTS, &deployment("unbound", &json!({}))).await;

    bind(&mut cluster, "validating", &json!({"validationActions": ["Deny"]})).await;
    assert_eq!(
        cluster.error(422, "POST", DEPLOYMENTS, &deployment("d", &json!({}))).await,
        r#"deployments.apps "d" is forbidden: ValidatingAdmissionPolicy 'p' with binding 'b' denied request: the name label is missing"#
    );
    cluster.ok("POST", DEPLOYMENTS, &deployment("d", &json!({"app.kubernetes.io/name": "d"}))).await;
}

#[tokio::test]
async fn policy_that_ignores_failures_is_not_skipped_for_the_limit_of_steps() {
    // Lists double in each step, at almost no cost.
    let many_steps = format!("[[1]]{}.size() == 1", ".map(x, x + x)".repeat(22));
    let conditions = json!([{"name": "c", "expression": format!("object.metadata.name == 'cost' ? \
        lists.range(2000000).size() > 0 : {many_steps}")}]);
    let patch = "[JSONPatch{op: 'add', path: '/data', value: {'a': 'b'}}]";
    let mutation = json!({"patchType": "JSONPatch", "jsonPatch": {"expression": patch}});

    for (phase, spec, binding) in [
        (
            "validating",
            json!({"validations": [{"expression": "true"}]}),
            json!({"validationActions": ["Deny"]}),
        ),
        ("mutating", json!({"reinvocationPolicy": "Never", "mutations": [mutation]}), json!({})),
    ] {
        let mut cluster = start(&[]).await;
        let spec = with(spec, &json!({"failurePolicy": "Ignore", "matchConditions": conditions}));
        policy(&mut cluster, phase, "configmaps", &spec).await;
        bind(&mut cluster, phase, &binding).await;

        assert_eq!(cluster.status("POST", CONFIG_MAPS, &named("cost")).await, 201, "{phase}");
        assert!(cluster.status("POST", CONFIG_MAPS, &named("steps")).await >= 400, "{phase}");
    }
}

#[tokio::test]
async fn parameters_come_from_the_namespace_that_the_binding_names() {
    let mut cluster = start(&[]).await;
    for namespace in ["default", "kube-public"] {
        cluster.ok("POST", &format!("/api/v1/namespaces/{namespace}/configmaps"), &named("limits")).await;
    }
    let spec = json!({
        "paramKind": {"apiVersion": "v1", "kind": "ConfigMap"},
        "validations": [{"expression": "false", "messageExpression": "string(params.metadata.namespace)"}],
    });
    policy(&mut cluster, "validating", "deployments", &spec).await;
    let reference = json!({"name": "limits", "namespace": "kube-public", "parameterNotFoundAction": "Deny"});
    bind(&mut cluster, "validating", &json!({"validationActions": ["Deny"], "paramRef": reference})).await;

    let error = cluster.error(422, "POST", DEPLOYMENTS, &deployment("d", &json!({}))).await;
    assert!(error.ends_with("denied request: kube-public"), "{error}");
}

#[tokio::test]
async fn variable_that_fails_is_not_missing() {
    let mut cluster = start(&[]).await;
    let spec = json!({
        "variables": [
            {"name": "small", "expression": "int(object.data.size) < 10"},
            {"name": "unused", "expression": "object.data.other"},
        ],
        "validations": [{"expression": "variables.?small.orValue(true)"}],
    });
    policy(&mut cluster, "validating", "configmaps", &spec).await;
    bind(&mut cluster, "validating", &json!({"validationActions": ["Deny"]})).await;

    for (size, status) in [("99", 422), ("1e9", 422), ("1", 201)] {
        let object = json!({"metadata": {"name": "a"}, "data": {"size": size}}).to_string();
        assert_eq!(cluster.status("POST", CONFIG_MAPS, &object).await, status, "{size}");
    }
}

#[tokio::test]
async fn validations_see_the_namespace_without_its_kind_and_managed_fields() {
    let mut cluster = start(&[]).await;
    let expression = "namespaceObject.metadata.name == 'default' && !has(dyn(namespaceObject).kind) \
                      && !has(dyn(namespaceObject).metadata.managedFields)";
    policy(&mut cluster, "validating", "configmaps", &json!({"validations": [{"expression": expression}]}))
        .await;
    bind(&mut cluster, "validating", &json!({"validationActions": ["Deny"]})).await;
    cluster.ok("POST", CONFIG_MAPS, &named("a")).await;
}

#[tokio::test]
async fn mutating_policy_adds_a_missing_label() {
    let mut cluster = start(&[]).await;
    let expression = "Object{metadata: Object.metadata{labels: {'team': 'default'}}}";
    let spec = json!({
        "reinvocationPolicy": "IfNeeded",
        "matchConditions": [{"name": "no-team", "expression": "!object.metadata.?labels.team.hasValue()"}],
        "mutations": [{"patchType": "ApplyConfiguration", "applyConfiguration": {"expression": expression}}],
    });
    policy(&mut cluster, "mutating", "deployments", &spec).await;
    bind(&mut cluster, "mutating", &json!({})).await;

    for (name, labels, team) in
        [("a", json!({}), "default"), ("b", json!({"c": "d"}), "default"), ("c", json!({"team": "x"}), "x")]
    {
        let created = cluster.ok("POST", DEPLOYMENTS, &deployment(name, &labels)).await;
        assert_eq!(created.text_at(&["metadata", "labels", "team"]), team);
        assert_eq!(created.text_at(&["metadata", "labels", "c"]), labels["c"].as_str().unwrap_or_default());
    }
}

#[tokio::test]
async fn parameters_of_a_new_crd_work_at_once_and_after_the_binding_is_recreated() {
    let mut cluster = start(&[]).await;
    cluster.ok("POST", CRDS, &crd_with_schema("bans", "Cluster", "Ban", &open_schema())).await;
    let ban =
        json!({"apiVersion": "example.com/v1", "kind": "Ban", "metadata": {"name": "ban"}, "word": "a"});
    cluster.ok("POST", "/apis/example.com/v1/bans", &ban).await;

    let spec = json!({
        "paramKind": {"apiVersion": "example.com/v1", "kind": "Ban"},
        "validations": [{"expression": "object.metadata.name != params.word", "messageExpression": "params.word + ' is banned'"}],
    });
    policy(&mut cluster, "validating", "configmaps", &spec).await;

    for (banned, next) in [("a", "b"), ("b", "c")] {
        let binding = json!({
            "validationActions": ["Deny"], "paramRef": {"name": "ban", "parameterNotFoundAction": "Deny"},
        });
        bind(&mut cluster, "validating", &binding).await;
        let message = cluster.error(422, "POST", CONFIG_MAPS, &named(banned)).await;
        assert!(message.ends_with(&format!("{banned} is banned")), "{message}");
        cluster.ok("POST", &format!("{CONFIG_MAPS}?dryRun=All"), &named(next)).await;

        cluster.ok("DELETE", &format!("{ADMISSION}/validatingadmissionpolicybindings/b"), "").await;
        cluster.ok("POST", CONFIG_MAPS, &named(banned)).await;
        cluster.ok("PATCH", "/apis/example.com/v1/bans/ban", &json!({"word": next})).await;
    }
}

#[tokio::test]
async fn patch_without_room_in_the_memory_budget_gets_429_although_failures_are_ignored() {
    let mut cluster = start(&["--memory-limit-bytes=1"]).await;
    let value = "[lists.range(500)].map(row, row.map(item, row))";
    let patch = format!("[JSONPatch{{op: 'test', path: '/data', value: {value}}}]");
    let mutation = json!({"patchType": "JSONPatch", "jsonPatch": {"expression": patch}});
    let spec = json!({"failurePolicy": "Ignore", "reinvocationPolicy": "Never", "mutations": [mutation]});
    policy(&mut cluster, "mutating", "configmaps", &spec).await;
    bind(&mut cluster, "mutating", &json!({})).await;

    assert!(cluster.error(429, "POST", CONFIG_MAPS, &named("a")).await.contains("need more memory"));
    assert_eq!(cluster.status("GET", &format!("{CONFIG_MAPS}/a"), "").await, 404);
}

#[tokio::test]
async fn rules_without_room_in_the_memory_budget_get_429_for_objects_and_for_defaults() {
    let mut cluster = start(&["--memory-limit-bytes=1"]).await;
    let rule = json!({"rule": "self == 0 || [1, 2, 3, 4].map(i, lists.range(100000)).size() > 0"});
    let crd = |default: u8| {
        let size = json!({"type": "integer", "default": default, "x-kubernetes-validations": [rule]});
        crd_with_schema("bans", "Cluster", "Ban", &json!({"type": "object", "properties": {"size": size}}))
    };
    let ban = |size: u8| json!({"apiVersion": "example.com/v1", "kind": "Ban", "metadata": {"name": "a"}, "size": size});
    let bans = "/apis/example.com/v1/bans";

    let mut messages = vec![cluster.error(429, "POST", &format!("{CRDS}?timeout=8s"), &crd(1)).await];
    cluster.ok("POST", CRDS, &crd(0)).await;
    messages.push(cluster.error(429, "POST", &format!("{bans}?timeout=8s"), &ban(1)).await);
    cluster.ok("POST", bans, &ban(0)).await;
    messages.push(cluster.error(429, "PATCH", &format!("{bans}/a?timeout=8s"), &json!({"size": 1})).await);

    assert!(messages.iter().all(|message| message.contains("need more memory")), "{messages:?}");
}
