//! Metadata of all kinds: finalizers, owner references, annotations and resourceVersion on create and update.

use pintle_meta::Object;
use pintle_meta::value::parse;
use pintle_tests::{Connection, Protocol, Server, Who, request};

const MAPS: &str = "/api/v1/namespaces/default/configmaps";

async fn patch(connection: &mut Connection, path: &str, patch: &str) -> (u16, String) {
    let merge = [("content-type", "application/merge-patch+json")];
    let reply = connection.send(request("PATCH", path, &merge, patch.to_owned())).await.unwrap();
    (reply.status, reply.text().to_owned())
}

#[tokio::test]
async fn unqualified_finalizers_are_accepted_by_some_kinds_only() {
    let server = Server::in_memory();
    let mut connection = server.connect(Who::Admin, Protocol::H2).await;
    let metadata = r#""metadata":{"name":"plain","finalizers":["foo"]}"#;
    for (path, rest) in [
        ("/apis/coordination.k8s.io/v1/namespaces/default/leases", ""),
        ("/apis/node.k8s.io/v1/runtimeclasses", r#","handler":"h""#),
        ("/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations", ""),
        ("/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations", ""),
        ("/apis/policy/v1/namespaces/default/poddisruptionbudgets", r#","spec":{"minAvailable":1}"#),
    ] {
        let created = connection.post(path, format!("{{{metadata}{rest}}}")).await;
        assert_eq!(created.status, 201, "{path}: {}", created.text());
        // An update is not stricter than the create.
        let labelled = r#"{"metadata":{"labels":{"a":"b"}}}"#;
        assert_eq!(patch(&mut connection, &format!("{path}/plain"), labelled).await.0, 200, "{path}");
    }
    for (path, rest) in [
        (MAPS, ""),
        ("/apis/rbac.authorization.k8s.io/v1/clusterroles", ""),
        ("/apis/storage.k8s.io/v1/storageclasses", r#","provisioner":"p""#),
    ] {
        let rejected = connection.post(path, format!("{{{metadata}{rest}}}")).await;
        let expected = "metadata.finalizers[0]: Invalid value: \\\"foo\\\": name is neither a standard finalizer name nor is it fully qualified";
        assert_eq!(rejected.status, 422, "{path}");
        assert!(rejected.text().contains(expected), "{}", rejected.text());
    }
    server.stop().await;
}

#[tokio::test]
async fn update_validates_added_finalizers() {
    let server = Server::in_memory();
    let mut connection = server.connect(Who::Admin, Protocol::H2).await;
    for (path, status) in [
        (MAPS, 422),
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
    let server = Server::in_memory();
    let mut connection = server.connect(Who::Admin, Protocol::H2).await;
    let body = r#"{"metadata":{"name":"d","annotations":{"deprecated.daemonset.template.generation":"many"}},
        "spec":{"selector":{"matchLabels":{"a":"b"}},"template":{"metadata":{"labels":{"a":"b"}},
        "spec":{"containers":[{"name":"c","image":"i"}]}}}}"#;
    let rejected = connection.post("/apis/apps/v1/namespaces/default/daemonsets", body).await;
    assert_eq!(rejected.status, 400, "{}", rejected.text());
    let expected = "DaemonSet in version \\\"v1\\\" cannot be handled as a DaemonSet: \
                 strconv.ParseInt: parsing \\\"many\\\": invalid syntax";
    assert!(rejected.text().contains(expected), "{}", rejected.text());
    let created =
        connection.post("/apis/apps/v1/namespaces/default/daemonsets", body.replace("many", "1")).await;
    assert_eq!(created.status, 201, "{}", created.text());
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
    let server = Server::in_memory();
    let mut connection = server.connect(Who::Admin, Protocol::H2).await;
    let owner = |uid: &str| format!(r#"{{"apiVersion":"v1","kind":"ConfigMap","name":"o","uid":"{uid}"}}"#);
    let owners = [owner("u"), owner("v"), owner("u"), owner("u")].join(",");
    let body = format!(r#"{{"metadata":{{"name":"owned","ownerReferences":[{owners}]}}}}"#);
    let created = connection.post(MAPS, body).await;
    assert_eq!(created.status, 201, "{}", created.text());
    assert!(
        created.header("warning").ends_with("duplicate UID(s) observed: u, u\""),
        "{:?}",
        created.headers
    );
    assert_eq!(parse(&created.body).unwrap().owner_references().len(), 2);
    server.stop().await;
}

#[tokio::test]
async fn update_with_invalid_owner_reference_returns_422() {
    let server = Server::in_memory();
    let mut connection = server.connect(Who::Admin, Protocol::H2).await;
    assert_eq!(connection.post(MAPS, r#"{"metadata":{"name":"a"}}"#).await.status, 201);
    let path = format!("{MAPS}/a");
    let nameless = r#"{"metadata":{"ownerReferences":[{"apiVersion":"v1","kind":"K","name":"","uid":"u"}]}}"#;
    let (status, body) = patch(&mut connection, &path, nameless).await;
    assert_eq!(status, 422, "{body}");
    let causes = parse(body.as_bytes()).unwrap();
    let causes = causes.at(&["details", "causes"]).and_then(|causes| causes.as_list()).unwrap().len();
    assert_eq!(
        causes, 4,
        "ObjectMeta and its update are validated by the kind and again for all kinds: {body}"
    );
    server.stop().await;
}

#[tokio::test]
async fn create_with_resource_version_succeeds_only_as_dry_run() {
    let server = Server::in_memory();
    let mut connection = server.connect(Who::Admin, Protocol::H2).await;
    let body = r#"{"metadata":{"name":"dry","resourceVersion":"5"}}"#;
    let tried = connection.post(&format!("{MAPS}?dryRun=All"), body).await;
    assert_eq!(
        (tried.status, parse(&tried.body).unwrap().resource_version()),
        (201, "5"),
        "{}",
        tried.text()
    );
    let rejected = connection.post(MAPS, body).await;
    assert_eq!(rejected.status, 500);
    assert!(rejected.text().contains("resourceVersion should not be set on objects to be created"));
    server.stop().await;
}

#[tokio::test]
async fn claim_templates_cannot_have_empty_lists_in_their_metadata() {
    let server = Server::in_memory();
    let mut connection = server.connect(Who::Admin, Protocol::H2).await;
    let of_devices = r#"{"metadata":{"name":"t"},"spec":{"metadata":METADATA,"spec":{}}}"#;
    let of_volume = r#"{"metadata":{"name":"t"},"template":{"spec":{"containers":[{"name":"c","image":"i"}],
        "volumes":[{"name":"v","ephemeral":{"volumeClaimTemplate":{"metadata":METADATA,
        "spec":{"accessModes":["ReadWriteOnce"],"resources":{"requests":{"storage":"1Gi"}}}}}}]}}}"#;

    for (path, object) in [
        ("/apis/resource.k8s.io/v1/namespaces/default/resourceclaimtemplates", of_devices),
        ("/api/v1/namespaces/default/podtemplates", of_volume),
    ] {
        for field in ["ownerReferences", "finalizers", "managedFields"] {
            let body = object.replace("METADATA", &format!(r#"{{"{field}":[]}}"#));
            let rejected = connection.post(path, body).await;
            let expected = format!(".metadata.{field}: Forbidden: cannot be set");
            assert!(rejected.status == 422 && rejected.text().contains(&expected), "{}", rejected.text());
        }

        let body = object.replace("METADATA", r#"{"labels":{},"finalizers":null}"#);
        let created = connection.post(path, body).await;
        assert_eq!(created.status, 201, "{}", created.text());
        let labelled = r#"{"metadata":{"labels":{"a":"b"}}}"#;
        assert_eq!(patch(&mut connection, &format!("{path}/t"), labelled).await.0, 200, "{path}");
    }
    server.stop().await;
}
