//! The requests that webhooks get: how many, and with which name, objects and options.

use super::{Backend, allow, configure, deployment, patch, respond, start};
use crate::fixtures::{
    CONFIG_MAPS, CRDS, DEPLOYMENTS, PODS, SERVICE_ACCOUNTS, crd_with_schema, named, plain_pod,
};
use pintle_meta::{Object, Value};
use pintle_testkit::pki::private_key;
use pintle_tests::{Cluster, Directory, Planned};
use serde_json::{Value as Json, json};

/// Starts a server with a validating webhook for all operations on these resources.
async fn observe(resources: &[&str]) -> (Cluster, Backend) {
    let mut cluster = start(&[]).await;
    let backend = Backend::start(Planned::Computed(allow)).await;
    let rules =
        json!([{"apiGroups": ["*"], "apiVersions": ["*"], "operations": ["*"], "resources": resources}]);
    configure(&mut cluster, "validating", "observer", backend.webhook("", &json!({"rules": rules}))).await;
    (cluster, backend)
}

/// Operation, resource and name of the requests since the last call.
fn calls(backend: &Backend) -> Vec<String> {
    let call = |request: &Value| {
        let resource = request.text_at(&["resource", "resource"]);
        let [operation, subresource, name] =
            ["operation", "subResource", "name"].map(|key| request.text_at(&[key]));
        format!("{operation} {resource}/{subresource} {name}")
    };
    backend.requests().iter().map(call).collect()
}

fn only_request(backend: &Backend) -> Value {
    let mut requests = backend.requests();
    assert_eq!(requests.len(), 1, "{requests:?}");
    requests.remove(0)
}

fn scheduled_pod(name: &str) -> String {
    json!({"metadata": {"name": name}, "spec": {"nodeName": "n", "containers": [{"name": "a", "image": "a"}]}})
        .to_string()
}

fn add(path: &str, value: &Json) -> Json {
    patch(&json!([{"op": "add", "path": path, "value": value}]))
}

#[tokio::test]
async fn eviction_is_neither_a_status_update_nor_a_delete() {
    let (mut cluster, backend) = observe(&["pods/*"]).await;
    cluster.ok("POST", PODS, &scheduled_pod("p")).await;
    backend.requests();

    let eviction = format!("{PODS}/p/eviction");
    cluster.error(400, "POST", &eviction, &named("other")).await;
    cluster.ok("POST", &eviction, &named("p")).await;
    assert_eq!(calls(&backend), ["CREATE pods/eviction p"]);

    let evicted = cluster.ok("GET", &format!("{PODS}/p"), "").await;
    assert!(evicted.deletion_timestamp().is_some());
    assert_eq!(evicted.items_at(&["status", "conditions"])[0].text_at(&["type"]), "DisruptionTarget");
}

#[tokio::test]
async fn invalid_bindings_and_reviews_do_not_reach_validating_admission() {
    let (mut cluster, backend) = observe(&["pods/binding", "bindings", "tokenreviews"]).await;
    cluster.ok("POST", PODS, &plain_pod("p")).await;
    cluster.error(500, "POST", &format!("{PODS}/p/binding"), &named("p")).await;
    let message = cluster.error(400, "POST", "/apis/authentication.k8s.io/v1/tokenreviews", "{}").await;
    assert_eq!(message, "token is required for TokenReview in authentication");

    let binding = json!({"metadata": {"name": "p"}, "target": {"name": "n"}});
    cluster.ok("POST", "/api/v1/namespaces/default/bindings", &binding).await;
    let request = only_request(&backend);
    assert_eq!(request.text_at(&["name"]), "p");
    assert_eq!(request["object"].meta_list("managedFields").len(), 1);
}

#[tokio::test]
async fn repeated_delete_is_admitted_unless_a_grace_period_runs() {
    let (mut cluster, backend) = observe(&["configmaps", "pods"]).await;
    cluster.ok("POST", CONFIG_MAPS, &named("c")).await;
    cluster.ok("POST", PODS, &scheduled_pod("p")).await;
    backend.requests();

    for (path, count) in [
        (format!("{CONFIG_MAPS}/c?propagationPolicy=Foreground"), 1),
        (format!("{CONFIG_MAPS}/c"), 1),
        (format!("{CONFIG_MAPS}/c?propagationPolicy=Background"), 2),
        (format!("{PODS}/p"), 1),
        (format!("{PODS}/p"), 0),
        (format!("{PODS}/p?gracePeriodSeconds=0"), 2),
    ] {
        let object = cluster.ok("DELETE", &path, "").await;
        assert_eq!(backend.requests().len(), count, "{path}");

        // An attempt that starts from an older object would be admitted, too.
        let resource = path.rsplit_once('/').unwrap().0;
        if !object.resource_version().is_empty() {
            cluster.ok("GET", &format!("{resource}?resourceVersion={}", object.resource_version()), "").await;
        }
    }
}

#[tokio::test]
async fn delete_of_a_collection_has_no_name_and_the_options_of_the_client() {
    let (mut cluster, backend) = observe(&["pods"]).await;
    for name in ["a", "b"] {
        cluster.ok("POST", PODS, &scheduled_pod(name)).await;
    }
    backend.requests();

    cluster.ok("DELETE", &format!("{PODS}/a?dryRun=All"), "").await;
    let single = only_request(&backend);
    assert_eq!(single.text_at(&["name"]), "a");
    assert_eq!(single["options"]["gracePeriodSeconds"].as_int(), Some(30));

    cluster.ok("DELETE", PODS, "").await;
    let requests = backend.requests();
    assert_eq!(requests.iter().map(|request| request["oldObject"].name()).collect::<Vec<_>>(), ["a", "b"]);
    for request in requests {
        assert_eq!(request.get("name"), None);
        assert_eq!(request["options"].get("gracePeriodSeconds"), None);
    }
}

#[tokio::test]
async fn validating_admission_sees_no_defaults_of_what_the_server_has_changed() {
    let (mut cluster, backend) = observe(&["jobs", "persistentvolumeclaims", "namespaces"]).await;
    let spec = json!({"restartPolicy": "Never", "containers": [{"name": "a", "image": "a"}]});
    let job = json!({"metadata": {"name": "j"}, "spec": {"template": {"spec": spec}}});
    let created = cluster.ok("POST", "/apis/batch/v1/namespaces/default/jobs", &job).await;

    assert_eq!(only_request(&backend)["object"].labels(), None);
    assert_eq!(created.text_at(&["metadata", "labels", "job-name"]), "j");

    let spec = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1"}}});
    let claim = json!({"metadata": {"name": "c"}, "spec": spec}).to_string();
    let created = cluster.ok("POST", "/api/v1/namespaces/default/persistentvolumeclaims", &claim).await;
    assert_eq!(only_request(&backend)["object"].text_at(&["status", "phase"]), "");
    assert_eq!(created.text_at(&["status", "phase"]), "Pending");

    // This label is no mere default: namespace selectors depend on it.
    let created = cluster.ok("POST", "/api/v1/namespaces", r#"{"metadata":{"generateName":"n"}}"#).await;
    let labels = only_request(&backend)["object"]["metadata"]["labels"].clone();
    assert_eq!(labels.text_at(&["kubernetes.io/metadata.name"]), created.name());
}

#[tokio::test]
async fn objects_have_no_members_that_go_omits() {
    let (mut cluster, backend) = observe(&["configmaps", "deployments/scale"]).await;
    cluster.ok("POST", CONFIG_MAPS, r#"{"metadata":{"name":"c"},"binaryData":{}}"#).await;
    assert_eq!(only_request(&backend)["object"].get("binaryData"), None);

    cluster.ok("POST", DEPLOYMENTS, &deployment("d", &json!({}))).await;
    cluster.ok("PATCH", &format!("{DEPLOYMENTS}/d/scale"), r#"{"spec":{"replicas":2}}"#).await;
    assert!(only_request(&backend)["oldObject"].meta_list("managedFields").is_empty());
}

#[tokio::test]
async fn request_keeps_the_name_that_the_client_has_sent() {
    let (mut cluster, observer) = observe(&["configmaps"]).await;
    let rename = |review: &str| respond(review, |_| add("/metadata/name", &json!("renamed")));
    let mutator = Backend::start(Planned::Computed(rename)).await;
    configure(&mut cluster, "mutating", "mutator", mutator.webhook("configmaps", &json!({}))).await;

    assert_eq!(cluster.ok("POST", CONFIG_MAPS, &named("sent")).await.name(), "renamed");
    assert_eq!(calls(&mutator), ["CREATE configmaps/ sent"]);
    assert_eq!(calls(&observer), ["CREATE configmaps/ sent"]);
}

#[tokio::test]
async fn custom_object_keeps_unknown_fields_until_it_is_stored() {
    let (mut cluster, observer) = observe(&["widgets"]).await;
    let extend = |review: &str| respond(review, |_| add("/unknown", &json!(1)));
    let mutator = Backend::start(Planned::Computed(extend)).await;
    configure(&mut cluster, "mutating", "mutator", mutator.webhook("widgets", &json!({}))).await;

    cluster
        .ok("POST", CRDS, &crd_with_schema("widgets", "Cluster", "Widget", &json!({"type": "object"})))
        .await;
    let widgets = "/apis/example.com/v1/widgets";
    cluster.until(widgets, |list| list.kind() == "WidgetList").await;

    let widget = json!({"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": "w"}});
    assert_eq!(cluster.ok("POST", widgets, &widget).await.get("unknown"), None);
    assert_eq!(observer.requests().pop().unwrap()["object"]["unknown"].as_int(), Some(1));
    assert_eq!(cluster.ok("GET", &format!("{widgets}/w"), "").await.get("unknown"), None);
}

#[tokio::test]
async fn patch_that_changes_nothing_causes_a_reinvocation_only_after_a_new_time() {
    let mut cluster = start(&[]).await;
    let first = Backend::start(Planned::Computed(allow)).await;
    let same_name =
        |review: &str| respond(review, |object| add("/metadata/name", &object["metadata"]["name"]));
    let second = Backend::start(Planned::Computed(same_name)).await;
    let if_needed = json!({"reinvocationPolicy": "IfNeeded"});
    configure(&mut cluster, "mutating", "a", first.webhook("configmaps", &if_needed)).await;
    configure(&mut cluster, "mutating", "b", second.webhook("configmaps", &json!({}))).await;

    cluster.ok("POST", CONFIG_MAPS, &named("unmanaged")).await;
    assert_eq!(first.requests().len(), 1);
    cluster.ok("POST", CONFIG_MAPS, r#"{"metadata":{"name":"managed"},"data":{"a":"b"}}"#).await;
    assert_eq!(first.requests().len(), 2);
}

#[tokio::test]
async fn token_request_gets_its_defaults_after_a_patch() {
    let files = Directory::new();
    let key = files.write("tokens.key", &private_key());
    let mut cluster = start(&[
        "--service-account-issuer=https://kubernetes.test",
        &format!("--service-account-key-file={}", key.display()),
        &format!("--service-account-signing-key-file={}", key.display()),
    ])
    .await;
    let remove = |review: &str| {
        respond(review, |_| patch(&json!([{"op": "remove", "path": "/spec/expirationSeconds"}])))
    };
    let mutator = Backend::start(Planned::Computed(remove)).await;
    configure(&mut cluster, "mutating", "mutator", mutator.webhook("serviceaccounts/token", &json!({})))
        .await;

    cluster.ok("POST", SERVICE_ACCOUNTS, &named("a")).await;
    let issued = cluster
        .ok("POST", &format!("{SERVICE_ACCOUNTS}/a/token"), r#"{"spec":{"expirationSeconds":700}}"#)
        .await;
    assert_eq!(issued["spec"]["expirationSeconds"].as_int(), Some(3600));
}
