//! Changes of Kubernetes 1.37 that have no gate: one request to a server of each version. The responses of 1.37 were
//! read from its sources.

use crate::fixtures::{CONFIG_MAPS, SERVICE_ACCOUNTS, SERVICES, named};
use pintle_meta::Object;
use pintle_testkit::pki::private_key;
use pintle_tests::{Cluster, Directory};
use serde_json::json;

#[tokio::test]
async fn responses_are_those_of_the_version() {
    let files = Directory::new();
    let key = files.write("tokens.key", &private_key());

    for (version, is_new) in [("1.36", false), ("1.37", true)] {
        let mut cluster = Cluster::in_memory(&[
            &format!("--emulated-version={version}"),
            "--feature-gates=AllowUnsafeMalformedObjectDeletion=true",
            "--service-account-issuer=https://kubernetes.test",
            &format!("--service-account-key-file={}", key.display()),
            &format!("--service-account-signing-key-file={}", key.display()),
        ])
        .await;

        create_by_update(&mut cluster, is_new).await;
        errors_of_metadata_and_conditions(&mut cluster, is_new).await;
        malformed_patches(&mut cluster, is_new).await;
        unsafe_delete(&mut cluster, is_new).await;
        attestations(&mut cluster, is_new).await;

        let proxied = cluster.send_once("GET", &format!("{SERVICES}/missing/proxy/"), "").await;
        assert_eq!(proxied.status, if is_new { 503 } else { 404 }, "{}", proxied.text());
    }
}

async fn create_by_update(cluster: &mut Cluster, is_new: bool) {
    let lease = json!({"metadata": {"name": "a", "deletionTimestamp": "2026-01-01T00:00:00Z"}});
    let created = cluster.ok("PUT", "/apis/coordination.k8s.io/v1/namespaces/default/leases/a", &lease).await;
    assert_eq!(created.deletion_timestamp().is_none(), is_new);
}

async fn errors_of_metadata_and_conditions(cluster: &mut Cluster, is_new: bool) {
    let owner = json!({"apiVersion": "v1", "kind": "Pod", "name": "p"});
    let owned = json!({"metadata": {"name": "a", "ownerReferences": [owner]}});
    let message = cluster.error(422, "POST", CONFIG_MAPS, &owned).await;
    let expected = if is_new { "ownerReferences[0].uid: Required" } else { "ownerReferences.uid: Invalid" };
    assert!(message.contains(expected), "{message}");

    let budgets = "/apis/policy/v1/namespaces/default/poddisruptionbudgets";
    cluster.ok("POST", budgets, &named("a")).await;
    let condition = json!({"type": "A", "reason": "B", "lastTransitionTime": "2026-01-01T00:00:00Z"});
    let status = json!({"status": {"conditions": [condition, condition]}});
    let message = cluster.error(422, "PATCH", &format!("{budgets}/a/status"), &status).await;
    assert_eq!(message.contains("conditions[0].status: Required value"), is_new, "{message}");
    assert_eq!(message.contains(r#"conditions[1]: Duplicate value: "A""#), is_new, "{message}");
}

async fn malformed_patches(cluster: &mut Cluster, is_new: bool) {
    let path = format!("{CONFIG_MAPS}/missing");
    assert_eq!(cluster.status("PATCH", &path, "{").await, if is_new { 400 } else { 404 });

    let message = cluster.apply(&format!("{path}?fieldManager=m"), "a: b: c").await.message();
    let expected = if is_new { "error encoding patch: yaml: " } else { "error decoding YAML: " };
    assert!(message.starts_with(expected), "{message}");
}

async fn unsafe_delete(cluster: &mut Cluster, is_new: bool) {
    cluster.ok("POST", CONFIG_MAPS, &named("readable")).await;
    let options = json!({"ignoreStoreReadErrorWithClusterBreakingPotential": true, "dryRun": ["All"]});

    for (name, code) in [("readable", 409), ("missing", 404)] {
        let status = cluster.status("DELETE", &format!("{CONFIG_MAPS}/{name}"), &options).await;
        assert_eq!(status, if is_new { code } else { 422 }, "{name}");
    }
}

async fn attestations(cluster: &mut Cluster, is_new: bool) {
    cluster.ok("POST", SERVICE_ACCOUNTS, &named("a")).await;
    let path = format!("{SERVICE_ACCOUNTS}/a/token");
    let mut request =
        json!({"spec": {"audiences": ["w"], "attestations": {"admissionReviewAPIGroups": ["*"]}}});

    let reply = cluster.send("POST", &path, &request).await;
    assert_eq!(reply.status, if is_new { 422 } else { 201 }, "{}", reply.text());
    assert!(reply.json().at(&["spec", "attestations"]).is_none());

    request["spec"]["boundObjectRef"] = json!({
        "apiVersion": "admissionregistration.k8s.io/v1", "kind": "MutatingWebhookConfiguration", "name": "w",
    });
    let message = cluster.error(400, "POST", &path, &request).await;
    assert_eq!(message.contains("APIServerWebhookAuthenticationToken is disabled"), is_new, "{message}");
}
