//! Policies and webhooks in the files of `staticManifestsDir`.

use super::{Backend, configure, dead_webhook, patch, respond, rules, start};
use crate::fixtures::{ADMISSION, CONFIG_MAPS, SERVICES, named, with};
use pintle_testkit::eventually;
use pintle_tests::{Apiserver, Cluster, Directory, MEMORY, Planned};
use serde_json::{Value as Json, json};
use std::path::PathBuf;
use std::time::Duration;

const GATE: &str = "--feature-gates=ManifestBasedAdmissionControlConfig=true";
const METRICS: &str = "apiserver_manifest_admission_config_controller";
const RESERVED: &str = "are reserved for static manifest-based configurations";
const ENDPOINTS: &str = "/api/v1/namespaces/default/endpoints";
const TOKEN_TRACKING: &str =
    "/api/v1/namespaces/kube-system/configmaps/kube-apiserver-legacy-service-account-token-tracking";

/// Configuration file, and for each of the four plugins a directory with its name.
struct Manifests(Directory);

impl Manifests {
    fn new() -> Manifests {
        let directory = Directory::new();
        let plugins = [
            ("MutatingAdmissionPolicy", "MutatingAdmissionPolicyConfiguration"),
            ("MutatingAdmissionWebhook", "WebhookAdmissionConfiguration"),
            ("ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyConfiguration"),
            ("ValidatingAdmissionWebhook", "WebhookAdmissionConfiguration"),
        ];
        let version = "apiserver.config.k8s.io/v1";
        let plugins = plugins.map(|(name, kind)| {
            let path = directory.path().join(name);
            std::fs::create_dir(&path).unwrap();
            json!({"name": name, "configuration": {"apiVersion": version, "kind": kind, "staticManifestsDir": path}})
        });

        let file = json!({"apiVersion": version, "kind": "AdmissionConfiguration", "plugins": plugins});
        directory.write("admission.json", &file.to_string());
        Manifests(directory)
    }

    fn flag(&self) -> String {
        self.0.flag("--admission-control-config-file", "admission.json")
    }

    /// Replaces the file of a plugin by a rename, so that the server never reads a part of it.
    fn write(&self, plugin: &str, objects: &[Json]) -> PathBuf {
        let list = json!({"apiVersion": "v1", "kind": "List", "items": objects});
        let path = self.0.path().join(plugin).join("objects.JSON");
        std::fs::rename(self.0.write("new", &list.to_string()), &path).unwrap();
        path
    }
}

fn manifest(kind: &str, members: &Json) -> Json {
    let api_version = "admissionregistration.k8s.io/v1";
    with(
        json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": "guard.static.k8s.io"}}),
        members,
    )
}

/// Policy and binding that deny objects with this name.
fn deny(resource: &str, name: &str) -> [Json; 2] {
    let validation = json!({"expression": format!("object.metadata.name != '{name}'")});
    let policy = json!({"matchConstraints": {"resourceRules": rules(resource)}, "validations": [validation]});
    let binding = json!({"policyName": "guard.static.k8s.io", "validationActions": ["Deny"]});
    [
        manifest("ValidatingAdmissionPolicy", &json!({"spec": policy})),
        manifest("ValidatingAdmissionPolicyBinding", &json!({"spec": binding})),
    ]
}

/// Policy and binding that add a label to ConfigMaps.
fn add_label() -> [Json; 2] {
    let expression = "Object{metadata: Object.metadata{labels: {'by': 'policy'}}}";
    let policy = json!({
        "matchConstraints": {"resourceRules": rules("configmaps")}, "reinvocationPolicy": "Never",
        "mutations": [{"patchType": "ApplyConfiguration", "applyConfiguration": {"expression": expression}}],
    });
    [
        manifest("MutatingAdmissionPolicy", &json!({"spec": policy})),
        manifest("MutatingAdmissionPolicyBinding", &json!({"spec": {"policyName": "guard.static.k8s.io"}})),
    ]
}

/// Lines of a scrape that have all these parts.
async fn series(cluster: &mut Cluster, parts: &[&str]) -> Vec<String> {
    let scrape = cluster.send("GET", "/metrics", "").await;
    let has_all = |line: &&str| parts.iter().all(|part| line.contains(part));
    scrape.text().lines().filter(has_all).map(str::to_owned).collect()
}

/// Waits until ValidatingAdmissionPolicy has had this number of loads with a status.
async fn wait_for_loads(cluster: &mut Cluster, status: &str, count: u32) {
    let parts = [METRICS, "reloads_total", "ValidatingAdmissionPolicy", status, &format!("}} {count}")];
    eventually!(every = Duration::from_millis(500), !series(cluster, &parts).await.is_empty()).await;
}

#[tokio::test]
async fn manifests_apply_first_and_also_to_admission_configurations() {
    let annotate = |review: &str| {
        respond(review, |_| {
            patch(&json!([{"op": "add", "path": "/metadata/annotations", "value": {"by": "webhook"}}]))
        })
    };
    let backend = Backend::start(Planned::Computed(annotate)).await;
    let mutating = backend.webhook("validatingwebhookconfigurations", &json!({"timeoutSeconds": 30}));
    let validating = dead_webhook("*", &json!({"objectSelector": {"matchLabels": {"call": "static"}}}));

    let deletes = with(rules("endpoints")[0].clone(), &json!({"operations": ["DELETE"]}));
    let keeping = dead_webhook("endpoints", &json!({"name": "keep.example.com", "rules": [deletes]}));

    let manifests = Manifests::new();
    manifests.write("MutatingAdmissionPolicy", &add_label());
    manifests.write("ValidatingAdmissionPolicy", &deny("*", "denied"));
    for (phase, webhooks) in [("Mutating", vec![mutating]), ("Validating", vec![validating, keeping])] {
        let configuration = manifest(&format!("{phase}WebhookConfiguration"), &json!({"webhooks": webhooks}));
        manifests.write(&format!("{phase}AdmissionWebhook"), &[configuration]);
    }
    let mut cluster = start(&[&manifests.flag(), GATE]).await;

    let created = cluster.ok("POST", CONFIG_MAPS, &named("a")).await;
    assert_eq!(created.text_at(&["metadata", "labels", "by"]), "policy");

    // Manifests apply to bootstrap objects, but not to the Endpoints that go with their Service.
    let bootstrap_object = cluster.ok("GET", TOKEN_TRACKING, "").await;
    assert_eq!(bootstrap_object.text_at(&["metadata", "labels", "by"]), "policy");
    let service = json!({"metadata": {"name": "a"}, "spec": {"clusterIP": "None"}});
    cluster.ok("POST", SERVICES, &service).await;
    cluster.ok("POST", ENDPOINTS, &named("a")).await;
    cluster.error(500, "DELETE", &format!("{ENDPOINTS}/a"), "").await;
    cluster.ok("DELETE", &format!("{SERVICES}/a"), "").await;
    cluster.error(404, "GET", &format!("{ENDPOINTS}/a"), "").await;

    // Its name is before that of the manifest, and it fails wherever it is called.
    let selector = json!({"matchExpressions": [{"key": "call", "operator": "Exists"}]});
    let of_api = dead_webhook("*", &json!({"name": "api.example.com", "objectSelector": selector}));
    configure(&mut cluster, "validating", "api", of_api).await;
    let configurations = format!("{ADMISSION}/validatingwebhookconfigurations");
    let list = cluster.ok("GET", &configurations, "").await;
    assert_eq!(list.items_at(&["items"]).len(), 1);
    assert_eq!(list.items_at(&["items"])[0].text_at(&["metadata", "annotations", "by"]), "webhook");

    let bindings = format!("{ADMISSION}/validatingadmissionpolicybindings");
    let binding = json!({"spec": {"policyName": "a", "validationActions": ["Deny"]}});
    let mutating_configurations = format!("{ADMISSION}/mutatingwebhookconfigurations");
    for (path, members) in
        [(CONFIG_MAPS, json!({})), (&bindings, binding), (&mutating_configurations, json!({}))]
    {
        let object = |name: &str, call: &str| {
            with(json!({"metadata": {"name": name, "labels": {"call": call}}}), &members).to_string()
        };

        let message = cluster.error(422, "POST", path, &object("denied", "api")).await;
        assert!(message.contains("ValidatingAdmissionPolicy 'guard.static.k8s.io'"), "{message}");
        let message = cluster.error(500, "POST", path, &object("b", "static")).await;
        assert!(message.contains("test.example.com"), "{message}");
        let status = cluster.status("POST", path, &object("b", "api")).await;
        assert_eq!(status, if path == CONFIG_MAPS { 500 } else { 201 }, "{path}");
    }

    let message = cluster.error(422, "POST", &configurations, &named("a.static.k8s.io")).await;
    assert!(message.contains(RESERVED), "{message}");

    // No object of the API has these names, but the series are not stale.
    for parts in [
        ["apiserver_validating_admission_policy_check_total", "guard.static.k8s.io"],
        ["apiserver_admission_webhook_rejection_count", "test.example.com"],
    ] {
        assert!(!series(&mut cluster, &parts).await.is_empty(), "{parts:?}");
    }
}

#[tokio::test]
async fn valid_changes_are_loaded_and_invalid_ones_keep_the_previous_manifests() {
    let manifests = Manifests::new();
    manifests.write("ValidatingAdmissionPolicy", &deny("configmaps", "first"));
    manifests.0.write("ValidatingAdmissionPolicy/notes.txt", "not read");
    std::fs::create_dir(manifests.0.path().join("ValidatingAdmissionPolicy/old.yaml")).unwrap();
    let mut cluster = start(&[&manifests.flag(), GATE]).await;
    cluster.error(422, "POST", CONFIG_MAPS, &named("first")).await;

    let [_, binding] = deny("configmaps", "second");
    let file = manifests.write("ValidatingAdmissionPolicy", &[binding]);
    wait_for_loads(&mut cluster, "failure", 1).await;
    cluster.error(422, "POST", CONFIG_MAPS, &named("first")).await;

    let header = manifests.0.write("new", "# Licence\n");
    std::fs::rename(header, &file).unwrap();
    wait_for_loads(&mut cluster, "failure", 2).await;
    cluster.error(422, "POST", CONFIG_MAPS, &named("first")).await;

    std::fs::write(&file, "").unwrap();
    wait_for_loads(&mut cluster, "failure", 3).await;
    cluster.error(422, "POST", CONFIG_MAPS, &named("first")).await;

    manifests.write("ValidatingAdmissionPolicy", &deny("configmaps", "second"));
    wait_for_loads(&mut cluster, "success", 2).await;
    cluster.ok("POST", CONFIG_MAPS, &named("first")).await;
    cluster.error(422, "POST", CONFIG_MAPS, &named("second")).await;
    assert_eq!(series(&mut cluster, &[METRICS, "last_config_info{"]).await.len(), 4);

    // A read that has just listed the file would fail, and the next one succeed.
    std::fs::remove_file(file).unwrap();
    wait_for_loads(&mut cluster, "success", 3).await;
    cluster.ok("POST", CONFIG_MAPS, &named("second")).await;

    // Four scrapes still show their last values.
    for _ in 0..4 {
        series(&mut cluster, &[]).await;
    }
    assert_eq!(series(&mut cluster, &["guard.static.k8s.io"]).await, [""; 0]);
}

#[tokio::test]
async fn invalid_manifest_stops_the_start() {
    let manifests = Manifests::new();
    manifests.write("ValidatingAdmissionWebhook", &deny("configmaps", "a"));

    let ended = Apiserver::run(&[MEMORY, &manifests.flag(), GATE]).await;
    ended.assert_failure(r#"objects.JSON": unsupported resource type "ValidatingAdmissionPolicy""#);
}
