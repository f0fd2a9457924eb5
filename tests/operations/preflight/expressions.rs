//! Stored expressions that do not compile: preflight lists them, and a server logs and counts those of admission.

use super::{Installation, SECRET, assert_messages, report};
use pintle_tests::{Cluster, Etcd};
use serde_json::{Value, json};

const ADMISSION: &str = "admissionregistration.k8s.io";

/// The undeclared name is in the compiler's error, which the report must not quote.
const INVALID: &str = SECRET;

/// Key and value of an object named `a`, with these fields.
fn stored(prefix: &str, group: &str, kind: &str, mut object: Value) -> (String, String) {
    object["apiVersion"] = json!(format!("{group}/v1"));
    object["kind"] = json!(kind);
    object["metadata"] = json!({"name": "a", "uid": "1"});
    (format!("/registry/{prefix}/a"), object.to_string())
}

fn admission_objects() -> [(String, String); 4] {
    let second_invalid = json!([{"name": "a", "expression": "true"}, {"name": "b", "expression": INVALID}]);
    let validating = json!({"spec": {
        "matchConditions": second_invalid,
        "variables": second_invalid,
        "validations": [{"expression": "variables.a", "messageExpression": INVALID}, {"expression": INVALID}],
        "auditAnnotations": [{"key": "a", "valueExpression": INVALID}],
    }});
    let mutating = json!({"spec": {"mutations": [
        {"patchType": "ApplyConfiguration", "applyConfiguration": {"expression": "Object{}"}},
        {"patchType": "JSONPatch", "jsonPatch": {"expression": INVALID}},
    ]}});
    let webhooks = json!({"webhooks": [{"name": "a"}, {"name": "b", "matchConditions": second_invalid}]});

    [
        stored("validatingadmissionpolicies", ADMISSION, "ValidatingAdmissionPolicy", validating),
        stored("mutatingadmissionpolicies", ADMISSION, "MutatingAdmissionPolicy", mutating),
        stored(
            "validatingwebhookconfigurations",
            ADMISSION,
            "ValidatingWebhookConfiguration",
            webhooks.clone(),
        ),
        stored("mutatingwebhookconfigurations", ADMISSION, "MutatingWebhookConfiguration", webhooks),
    ]
}

fn other_objects() -> [(String, String); 4] {
    let rules = json!([{"rule": "self != ''", "messageExpression": INVALID}, {"rule": INVALID}]);
    let schema = json!({"type": "object", "properties": {
        "list": {"type": "array", "items": {"type": "string", "pattern": "^a", "x-kubernetes-validations": rules}},
        "text": {"type": "string", "anyOf": [{"pattern": "("}]},
    }});
    let crd = json!({"spec": {"versions": [
        {"name": "v1", "storage": true, "schema": {"openAPIV3Schema": schema}},
        {"name": "v2", "schema": {"openAPIV3Schema": {"$ref": "other"}}},
    ]}});

    let selectors =
        json!([{"cel": {"expression": "device.driver == 'a'"}}, {"cel": {"expression": INVALID}}]);
    let request = json!({"name": "a", "exactly": {"deviceClassName": "a", "selectors": selectors}});
    let claim = json!({"spec": {"devices": {"requests": [request]}}});

    [
        stored(
            "apiextensions.k8s.io/customresourcedefinitions",
            "apiextensions.k8s.io",
            "CustomResourceDefinition",
            crd,
        ),
        stored("deviceclasses", "resource.k8s.io", "DeviceClass", json!({"spec": {"selectors": selectors}})),
        stored(
            "resourceclaimtemplates/default",
            "resource.k8s.io",
            "ResourceClaimTemplate",
            json!({"spec": claim}),
        ),
        stored("resourceclaims/default", "resource.k8s.io", "ResourceClaim", claim),
    ]
}

#[tokio::test]
async fn each_field_is_an_error() {
    if !Etcd::is_installed() {
        return;
    }

    let installation = Installation::start().await;
    installation.put(&admission_objects()).await;
    installation.put(&other_objects()).await;

    let errors = [
        "spec.matchConditions[1].expression",
        "spec.variables[1].expression",
        "spec.validations[0].messageExpression",
        "spec.validations[1].expression",
        "spec.auditAnnotations[0].valueExpression",
        "spec.mutations[1]",
        "validatingwebhookconfigurations.admissionregistration.k8s.io (1): Pintle can't compile webhooks[1].matchConditions[1]",
        "mutatingwebhookconfigurations.admissionregistration.k8s.io (1): Pintle can't compile webhooks[1].matchConditions[1]",
        "properties[list].items.x-kubernetes-validations[0].messageExpression",
        "properties[list].items.x-kubernetes-validations[1].rule",
        "properties[text].anyOf[0].pattern",
        "spec.versions[1].schema.openAPIV3Schema",
        "compile spec.selectors[1].cel.expression",
        "compile spec.devices.requests[0].exactly.selectors[1].cel.expression",
        "compile spec.spec.devices.requests[0].exactly.selectors[1].cel.expression",
    ];
    assert_messages(&report(&installation.preflight(&["--output=json"], &[]).await), "error", &errors);
}

#[tokio::test]
async fn server_warns_once_and_counts_them_until_they_are_gone() {
    if !Etcd::is_installed() {
        return;
    }

    let installation = Installation::start().await;
    installation.put(&admission_objects()).await;
    let flags = installation.etcd_flags();
    let mut cluster = Cluster::start_with(&flags.iter().map(String::as_str).collect::<Vec<_>>()).await;

    let counts = [
        ("validatingadmissionpolicies", 5),
        ("mutatingadmissionpolicies", 1),
        ("validatingwebhookconfigurations", 1),
        ("mutatingwebhookconfigurations", 1),
    ];
    for (resource, count) in counts {
        assert_count(&mut cluster, resource, count).await;
        cluster.ok("DELETE", &format!("/apis/{ADMISSION}/v1/{resource}/a"), "").await;
        assert_count(&mut cluster, resource, 0).await;
    }

    cluster.server.terminate();
    drop(cluster.client);
    let (_, log) = cluster.server.ended().await;
    assert_eq!(log.matches("does not compile").count(), 8, "{log}");
    assert!(log.contains("spec.validations[1].expression"), "{log}");
}

async fn assert_count(cluster: &mut Cluster, resource: &str, count: usize) {
    // The first write after a change compiles it.
    let config_map = json!({"metadata": {"generateName": "a"}}).to_string();
    cluster.ok("POST", "/api/v1/namespaces/default/configmaps", &config_map).await;

    let metrics = cluster.send("GET", "/metrics", "").await;
    let expected = format!("pintle_admission_compilation_errors{{resource=\"{resource}\"}} {count}");
    assert!(metrics.text().lines().any(|line| line == expected), "no {expected}");
}
