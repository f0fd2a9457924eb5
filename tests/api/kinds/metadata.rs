//! Metadata of all kinds: finalizers, owner references, annotations and resourceVersion on create and update.

use crate::fixtures::{CONFIG_MAPS, with};
use pintle_meta::Object;
use pintle_meta::value::parse;
use pintle_tests::{Connection, Server, request};
use serde_json::{Value as Json, json};

async fn patch(connection: &mut Connection, path: &str, patch: &str) -> (u16, String) {
    let merge = [("content-type", "application/merge-patch+json")];
    let reply = connection.send(request("PATCH", path, &merge, patch.to_owned())).await.unwrap();
    (reply.status, reply.text().to_owned())
}

#[tokio::test]
async fn unqualified_finalizers_are_accepted_by_some_kinds_only() {
    let (server, mut connection) = Server::in_memory().with_admin().await;
    let object =
        |members: &Json| with(json!({"metadata": {"name": "plain", "finalizers": ["foo"]}}), members);
    for (path, members) in [
        ("/apis/coordination.k8s.io/v1/namespaces/default/leases", json!({})),
        ("/apis/node.k8s.io/v1/runtimeclasses", json!({"handler": "h"})),
        ("/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations", json!({})),
        ("/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations", json!({})),
        ("/apis/policy/v1/namespaces/default/poddisruptionbudgets", json!({"spec": {"minAvailable": 1}})),
    ] {
        connection.create(path, &object(&members)).await;
        // An update is not stricter than the create.
        let labelled = r#"{"metadata":{"labels":{"a":"b"}}}"#;
        assert_eq!(patch(&mut connection, &format!("{path}/plain"), labelled).await.0, 200, "{path}");
    }

    for (path, members) in [
        (CONFIG_MAPS, json!({})),
        ("/apis/rbac.authorization.k8s.io/v1/clusterroles", json!({})),
        ("/apis/storage.k8s.io/v1/storageclasses", json!({"provisioner": "p"})),
    ] {
        let expected = "metadata.finalizers[0]: Invalid value: \\\"foo\\\": name is neither a standard finalizer \
                        name nor is it fully qualified";
        connection.post(path, object(&members).to_string()).await.assert_contains(422, expected);
    }
    server.stop().await;
}

#[tokio::test]
async fn update_validates_added_finalizers() {
    let (server, mut connection) = Server::in_memory().with_admin().await;
    for (path, status) in [
        (CONFIG_MAPS, 422),
        ("/apis/coordination.k8s.io/v1/namespaces/default/leases", 200),
        ("/api/v1/namespaces", 422),
    ] {
        assert_eq!(connection.post(path, r#"{"metadata":{"name":"later"}}"#).await.status, 201, "{path}");
        let added = r#"{"metadata":{"finalizers":["foo"]}}"#;
        let (code, body) = patch(&mut connection, &format!("{path}/later"), added).await;
        assert_eq!(code, status, "{path}: {body}");
    }
    server.stop().await;
}

#[tokio::test]
async fn daemonset_template_generation_annotation_must_be_a_number() {
    let (server, mut connection) = Server::in_memory().with_admin().await;
    let body = r#"{"metadata":{"name":"d","annotations":{"deprecated.daemonset.template.generation":"many"}},
        "spec":{"selector":{"matchLabels":{"a":"b"}},"template":{"metadata":{"labels":{"a":"b"}},
        "spec":{"containers":[{"name":"c","image":"i"}]}}}}"#;

    let daemon_sets = "/apis/apps/v1/namespaces/default/daemonsets";
    let expected = "DaemonSet in version \\\"v1\\\" cannot be handled as a DaemonSet: \
                 strconv.ParseInt: parsing \\\"many\\\": invalid syntax";
    connection.post(daemon_sets, body).await.assert_contains(400, expected);
    connection.create(daemon_sets, &body.replace("many", "1")).await;

    let many = r#"{"metadata":{"annotations":{"deprecated.daemonset.template.generation":"many"}}}"#;
    let path = "/apis/apps/v1/namespaces/default/daemonsets/d";
    for (content_type, status) in
        [("application/merge-patch+json", 422), ("application/strategic-merge-patch+json", 500)]
    {
        let patch = request("PATCH", path, &[("content-type", content_type)], many.to_owned());
        let rejected = connection.send(patch).await.unwrap();
        assert_eq!(rejected.status, status, "{content_type}: {}", rejected.text());
        assert!(rejected.text().contains("strconv.ParseInt: parsing"), "{}", rejected.text());
    }
    server.stop().await;
}

#[tokio::test]
async fn duplicate_owner_references_return_a_warning() {
    let (server, mut connection) = Server::in_memory().with_admin().await;
    let owner = |uid: &str| json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "o", "uid": uid});
    let owners = ["u", "v", "u", "u"].map(owner);
    let body = json!({"metadata": {"name": "owned", "ownerReferences": owners}});

    let created = connection.post(CONFIG_MAPS, body.to_string()).await;
    assert_eq!(created.status, 201, "{}", created.text());
    let warning = created.header("warning");
    assert!(warning.ends_with("duplicate UID(s) observed: u, u\""), "{warning}");
    assert_eq!(created.json().owner_references().len(), 2);
    server.stop().await;
}

#[tokio::test]
async fn update_with_invalid_owner_reference_returns_422() {
    let (server, mut connection) = Server::in_memory().with_admin().await;
    assert_eq!(connection.post(CONFIG_MAPS, r#"{"metadata":{"name":"a"}}"#).await.status, 201);

    let path = format!("{CONFIG_MAPS}/a");
    let nameless = r#"{"metadata":{"ownerReferences":[{"apiVersion":"v1","kind":"K","name":"","uid":"u"}]}}"#;
    let (status, body) = patch(&mut connection, &path, nameless).await;
    assert_eq!(status, 422, "{body}");

    // ObjectMeta and its update are validated by the kind, and again for all kinds.
    assert_eq!(parse(body.as_bytes()).unwrap().items_at(&["details", "causes"]).len(), 4, "{body}");
    server.stop().await;
}

#[tokio::test]
async fn create_with_resource_version_succeeds_only_as_dry_run() {
    let (server, mut connection) = Server::in_memory().with_admin().await;
    let body = r#"{"metadata":{"name":"dry","resourceVersion":"5"}}"#;
    let dry_run = connection.create(&format!("{CONFIG_MAPS}?dryRun=All"), body).await;
    assert_eq!(dry_run.resource_version(), "5");

    let rejected = connection.post(CONFIG_MAPS, body).await;
    rejected.assert_contains(500, "resourceVersion should not be set on objects to be created");
    server.stop().await;
}

#[tokio::test]
async fn claim_templates_cannot_have_empty_lists_in_their_metadata() {
    let (server, mut connection) = Server::in_memory().with_admin().await;
    let of_devices = r#"{"metadata":{"name":"t"},"spec":{"metadata":METADATA,"spec":{}}}"#;
    let of_volume = r#"{"metadata":{"name":"t"},"template":{"spec":{"containers":[{"name":"c","image":"i"}],
        "volumes":[{"name":"v","ephemeral":{"volumeClaimTemplate":{"metadata":METADATA,
        "spec":{"accessModes":["ReadWriteOnce"],"resources":{"requests":{"storage":"1Gi"}}}}}}]}}}"#;

    for (path, object) in [
        ("/apis/resource.k8s.io/v1/namespaces/default/resourceclaimtemplates", of_devices),
        ("/api/v1/namespaces/default/podtemplates", of_volume),
    ] {
        for field in ["ownerReferences", "finalizers", "managedFields"] {
            let body = object.replace("METADATA", &json!({field: []}).to_string());
            let rejected = connection.post(path, body).await;
            let expected = format!(".metadata.{field}: Forbidden: cannot be set");
            rejected.assert_contains(422, &expected);
        }

        let body = object.replace("METADATA", r#"{"labels":{},"finalizers":null}"#);
        connection.create(path, &body).await;
        let labelled = r#"{"metadata":{"labels":{"a":"b"}}}"#;
        assert_eq!(patch(&mut connection, &format!("{path}/t"), labelled).await.0, 200, "{path}");
    }
    server.stop().await;
}
