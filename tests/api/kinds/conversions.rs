//! Responses that show what kube-apiserver does to a document before it validates it.

use crate::fixtures::{CRDS, crd_with_schema, pod_spec, with};
use pintle_meta::value::parse;
use pintle_tests::{Connection, Identity, Protocol, Server, request};
use serde_json::{Value as Json, json};

const MERGE_PATCH: &[(&str, &str)] = &[("content-type", "application/merge-patch+json")];

async fn connect_with_namespace(server: &Server) -> Connection {
    let mut connection = server.connect(Identity::Admin, Protocol::H2).await;
    assert_eq!(connection.post("/api/v1/namespaces", r#"{"metadata":{"name":"a"}}"#).await.status, 201);
    connection
}

#[tokio::test]
async fn status_of_v1_autoscaler_manages_the_derived_annotation() {
    let server = Server::in_memory();
    let mut connection = connect_with_namespace(&server).await;
    let path = "/apis/autoscaling/v1/namespaces/a/horizontalpodautoscalers";
    let autoscaler = r#"{"metadata":{"name":"a"},
        "spec":{"maxReplicas":3,"scaleTargetRef":{"apiVersion":"apps/v1","kind":"Deployment","name":"a"}}}"#;
    assert_eq!(connection.post(path, autoscaler).await.status, 201);

    let patch = r#"{"status":{"currentCPUUtilizationPercentage":7}}"#;
    let patch = request("PATCH", &format!("{path}/a/status"), MERGE_PATCH, patch);
    let reply = connection.send(patch).await.unwrap();
    assert!(reply.text().contains("f:autoscaling.alpha.kubernetes.io/current-metrics"), "{}", reply.text());

    // The annotation has a value of zero, which is not stored.
    let reply = connection.get("/apis/autoscaling/v2/namespaces/a/horizontalpodautoscalers/a", &[]).await;
    let stored = reply.json();
    let current = &stored.items_at(&["status", "currentMetrics"])[0]["resource"]["current"];
    assert_eq!(*current, parse(br#"{"averageUtilization":7}"#).unwrap());
    server.stop().await;
}

#[tokio::test]
async fn wrong_type_in_nested_schema_of_crd_is_rejected() {
    let (server, mut connection) = Server::in_memory().with_admin().await;
    let object = format!("{CRDS}/widgets.example.com");
    let crd = |property: &Json| {
        let schema = json!({"type": "object", "properties": {"a": property}});
        crd_with_schema("widgets", "Cluster", "Widget", &schema).to_string()
    };
    let valid = crd(&json!({"type": "array", "items": {"type": "object", "additionalProperties": true}}));
    assert_eq!(connection.post(CRDS, valid).await.status, 201);

    // Go converts the results of two kinds of patches by reflection, so their errors have shorter paths.
    for (property, error, short_error) in [
        (
            json!({"type": "array", "items": {"type": "array", "items": {"type": "string", "maxLength": "1"}}}),
            "JSONSchemaProps.spec.versions.schema.openAPIV3Schema.properties.items.items.maxLength of type int64",
            "json: cannot unmarshal string into Go struct field JSONSchemaProps.items.maxLength of type int64",
        ),
        (
            json!({"type": "object", "additionalProperties": "a"}),
            "boolean or JSON schema expected",
            "boolean or JSON schema expected",
        ),
    ] {
        let apply_error = format!("Kind=CustomResourceDefinition: {short_error}");
        for (method, path, content_type, status, error) in [
            ("POST", CRDS.to_owned(), "application/json", 400, error),
            ("PATCH", object.clone(), "application/merge-patch+json", 422, error),
            ("PATCH", object.clone(), "application/strategic-merge-patch+json", 422, short_error),
            (
                "PATCH",
                format!("{object}?fieldManager=a&force=true"),
                "application/apply-patch+yaml",
                500,
                apply_error.as_str(),
            ),
        ] {
            let write = request(method, &path, &[("content-type", content_type)], crd(&property));
            let reply = connection.send(write).await.unwrap();
            assert_eq!(reply.status, status, "{}", reply.text());
            assert!(reply.text().contains(error), "{}", reply.text());
        }
    }
    server.stop().await;
}

#[tokio::test]
async fn duplicate_owners_of_a_review_are_removed_before_admission() {
    let (server, mut connection) = Server::in_memory().with_admin().await;
    let owner = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "a", "uid": "b"});
    let review = json!({"metadata": {"ownerReferences": [owner, owner]}, "spec": {"token": "a"}}).to_string();

    let reply = connection.post("/apis/authentication.k8s.io/v1/tokenreviews", review).await;
    assert!(reply.header("warning").contains("duplicate entries; "), "{:?}", reply.headers);
    server.stop().await;
}

#[tokio::test]
async fn error_about_job_template_has_host_namespaces_in_security_context() {
    let server = Server::in_memory();
    let mut connection = connect_with_namespace(&server).await;
    let path = "/apis/batch/v1/namespaces/a/jobs";

    for suspend in [false, true] {
        let template = json!({"spec": with(pod_spec(), &json!({"restartPolicy": "Never"}))});
        let job = json!({
            "metadata": {"name": suspend.to_string()}, "spec": {"suspend": suspend, "template": template},
        });
        connection.create(path, &job).await;

        let patch = r#"{"spec":{"template":{"spec":{"hostIPC":true,"shareProcessNamespace":false}}}}"#;
        let patch = request("PATCH", &format!("{path}/{suspend}"), MERGE_PATCH, patch);
        let message = connection.send(patch).await.unwrap().message();
        assert!(message.contains(r#""HostIPC":true,"ShareProcessNamespace":false"#), "{message}");
    }
    server.stop().await;
}
