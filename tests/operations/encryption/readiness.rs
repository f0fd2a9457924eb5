//! A server that starts without a key is not ready. One that starts with a damaged value is.

use super::{ConfigFile, RELOAD, SECRETS, UNSAFE, encryption, key, object, start_unready, until_text};
use crate::support::CONFIG_MAPS;
use pintle_tests::member::{self, ctl};
use pintle_tests::{Cluster, Directory};
use serde_json::json;

const WIDGETS: &str = "/apis/example.com/v1/widgets";

async fn define_widgets(api: &mut Cluster) {
    let schema = json!({"openAPIV3Schema": {"type": "object"}});
    let spec = json!({
        "group": "example.com",
        "scope": "Cluster",
        "names": {"plural": "widgets", "kind": "Widget"},
        "versions": [{"name": "v1", "served": true, "storage": true, "schema": schema}],
    });
    let crd = json!({"metadata": {"name": "widgets.example.com"}, "spec": spec});

    api.ok("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", &crd.to_string()).await;
    api.server.until(WIDGETS, 200).await;
}

/// Stored value that is long enough to be an object.
fn value_of_key(name: &str) -> String {
    format!("k8s:enc:aesgcm:v1:{name}:{}", "x".repeat(200))
}

#[tokio::test]
async fn server_without_the_flag_is_unready_until_the_values_are_deleted() {
    let directory = Directory::new();
    let (main, _main_member) = member::start_single(&directory).await;
    let other_directory = Directory::new();
    let (other, _other_member) = member::start_single(&other_directory).await;
    let servers = format!("--etcd-servers={}", main.clients[0]);
    let overrides = format!("--etcd-servers-overrides=/secrets#{}", other.clients[0]);

    let mut running = Cluster::start_with(&[&servers, &overrides]).await;
    define_widgets(&mut running).await;

    let lost = value_of_key("lost");
    other.ctl(&format!("put /registry/secrets/default/a {lost}")).await.assert_success();
    // Only the first of these counts.
    for key in
        ["example.com/widgets/a", "example.com/undefined/a", "secrets/default/left", "events/default/a"]
    {
        main.ctl(&format!("put /registry/{key} {lost}")).await.assert_success();
    }

    let mut api = start_unready(&[&servers, &overrides], "informer-sync").await;
    running.error(500, "GET", SECRETS, "").await;
    running.server.until("/readyz", 200).await;

    api.server.until(WIDGETS, 500).await;
    api.ok("DELETE", &format!("{WIDGETS}/a"), UNSAFE).await;
    until_text(&api.server, "/readyz/informer-sync", |text| text.contains("1 stored secrets")).await;
    // The probe that ignores an outage of the second cluster still finds its missing key.
    let probe = "/readyz?exclude=etcd-override-0&exclude=etcd-override-readiness-0";
    assert_eq!(api.server.get(probe).await.status, 500);

    api.ok("DELETE", &format!("{SECRETS}/a"), UNSAFE).await;
    api.server.until("/readyz", 200).await;
}

#[tokio::test]
async fn key_of_an_uncached_custom_resource_is_needed() {
    let directory = Directory::new();
    let storage = format!("--embedded-storage={}", directory.path().join("data").display());
    let config = ConfigFile(directory.path().join("keys.yaml"));
    let use_key = |name: &str| config.set_rules(&[("widgets.example.com", key("aesgcm", name))]);
    let config_flag = config.flag();
    let flags = [storage.as_str(), config_flag.as_str(), RELOAD, "--watch-cache-sizes=widgets.example.com#0"];

    use_key("right");
    let mut api = Cluster::start_with(&flags).await;
    define_widgets(&mut api).await;
    let widget = json!({"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": "a"}});
    api.ok("POST", WIDGETS, &widget.to_string()).await;
    drop(api);

    use_key("wrong");
    let api = start_unready(&flags, "informer-sync").await;
    use_key("right");
    api.server.until("/readyz", 200).await;
}

#[tokio::test]
async fn damaged_bootstrap_objects_do_not_stop_the_start() {
    const DAMAGED: [(&str, &str); 7] = [
        ("flowschemas/probes", "/apis/flowcontrol.apiserver.k8s.io/v1/flowschemas/probes"),
        (
            "clusterroles/system:aggregate-to-edit",
            "/apis/rbac.authorization.k8s.io/v1/clusterroles/system:aggregate-to-edit",
        ),
        (
            "priorityclasses/system-node-critical",
            "/apis/scheduling.k8s.io/v1/priorityclasses/system-node-critical",
        ),
        (
            "apiregistration.k8s.io/apiservices/v1.batch",
            "/apis/apiregistration.k8s.io/v1/apiservices/v1.batch",
        ),
        ("servicecidrs/kubernetes", "/apis/networking.k8s.io/v1/servicecidrs/kubernetes"),
        ("services/specs/default/kubernetes", "/api/v1/namespaces/default/services/kubernetes"),
        (
            "configmaps/kube-system/extension-apiserver-authentication",
            "/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication",
        ),
    ];

    let directory = Directory::new();
    let storage = format!("--embedded-storage={}", directory.path().join("data").display());
    let endpoints = format!("--endpoints=unix://{}", directory.path().join("data/etcd.sock").display());
    let config = ConfigFile(directory.path().join("keys.yaml"));
    config.set_rules(&[("'*.*'", key("aesgcm", "right"))]);

    let api = Cluster::start_with(&[&storage, &config.flag()]).await;
    for (key, _) in DAMAGED {
        ctl(&[&endpoints, "put", &format!("/registry/{key}"), &value_of_key("right")]).await.assert_success();
    }
    ctl(&[&endpoints, "put", "/registry/namespaces/kube-public", "garbage"]).await.assert_success();
    ctl(&[&endpoints, "del", "/registry/flowschemas/global-default"]).await.assert_success();
    drop(api);

    // If the server created the missing FlowSchema with the wrong key, it would reject the right file.
    config.set_rules(&[("'*.*'", key("aesgcm", "wrong"))]);
    let mut api = start_unready(&[&storage, &config.flag(), RELOAD], "informer-sync").await;
    config.set_rules(&[("'*.*'", key("aesgcm", "right"))]);
    api.server.until("/readyz", 200).await;
    api.server.until("/livez", 200).await;

    api.ok("POST", CONFIG_MAPS, &object("a")).await;
    let levels = api.send("GET", "/debug/api_priority_and_fairness/dump_priority_levels", "").await;
    assert!(levels.text().contains("workload-low"), "{}", levels.text());

    // An unsafe delete leaves the ClusterIP to the repair loop, which takes minutes.
    api.ok("DELETE", "/apis/networking.k8s.io/v1/ipaddresses", "").await;
    for (_, path) in DAMAGED {
        api.ok("DELETE", path, UNSAFE).await;
        api.server.until(path, 200).await;
    }
}

#[tokio::test]
async fn name_that_matches_no_resource_is_reported() {
    let directory = Directory::new();
    let config = ConfigFile(directory.path().join("keys.yaml"));
    config.set_rules(&[(
        "widget.example.com, pods, '*.apps', '*.example.org', widgets.example.com",
        key("aesgcm", "a"),
    )]);
    let mut api = Cluster::start_with(&["--embedded-storage=memory", &config.flag(), RELOAD]).await;

    let status = encryption(&api.server, "status").await;
    let warning = "warning: `widget.example.com` in the configuration matches no resource";
    assert!(status.stderr.contains(warning), "{status:?}");
    api.server.until_logged("matches no resource", 3).await;
    until_unmatched(&api, &["*.example.org", "widget.example.com", "widgets.example.com"]).await;

    define_widgets(&mut api).await;
    config.set_rules(&[("secrets, '*.example.org', widgets.example.com", key("aesgcm", "a"))]);
    until_unmatched(&api, &["*.example.org"]).await;
}

async fn until_unmatched(api: &Cluster, expected: &[&str]) {
    until_text(&api.server, "/metrics", |metrics| {
        let series = metrics.lines().filter(|line| line.starts_with("pintle_encryption_unmatched_resources"));
        let mut names: Vec<&str> = series.filter_map(|line| line.split('"').nth(1)).collect();
        names.sort_unstable();
        names == expected
    })
    .await;
}
