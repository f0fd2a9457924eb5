//! The pods of the chart form a working cluster. Each test repeats a fault that other deployments of etcd
//! had.

use super::cli::{self, find};
use super::release::{Cluster, MEMBERS};
use crate::support::probe_http;
use pintle_testkit::eventually;

const SECRET: &str = r#"{"metadata": {"name": "a"}, "stringData": {"password": "plain-text"}}"#;
const ENCRYPTION: &str = "apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
  - resources: [secrets]
    providers:
      - secretbox: {keys: [{name: first, secret: MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=}]}
";

#[tokio::test]
async fn encrypted_data_survives_the_deletion_of_all_pods() {
    if !cli::is_installed().await {
        return;
    }

    let mut cluster = Cluster::new().await;
    cluster.node.secret("keys", "encryption.yaml", ENCRYPTION);
    let encryption = "--set=apiserver.encryption.secretName=keys";
    cluster.render(&[encryption]).await;

    // A member that waits for the others must not be restarted.
    cluster.start(&MEMBERS[..1]);
    eventually!(cluster.passes(MEMBERS[0], "startupProbe").await, "a waiting member is not alive").await;
    assert!(cluster.passes(MEMBERS[0], "livenessProbe").await);
    assert!(!cluster.passes(MEMBERS[0], "readinessProbe").await);

    cluster.start(&MEMBERS[1..]);
    cluster.start(&["apiserver"]);
    cluster.ready(&MEMBERS).await;
    cluster.ready(&["apiserver"]).await;

    assert_eq!(cluster.send("POST", "/api/v1/namespaces/default/secrets", SECRET).await.status, 201);
    let trust = "/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication";
    cluster.until(trust, "requestheader-client-ca-file\":\"-----BEGIN").await;
    let metrics = cluster.node.address(MEMBERS[0], 2381);
    assert_eq!(probe_http(metrics, "/metrics").await.unwrap(), 200, "the ServiceMonitor reads this path");

    cluster.stop(&MEMBERS).await;
    assert!(cluster.passes("apiserver", "livenessProbe").await, "a restart would not repair the storage");

    cluster.render(&["--is-upgrade", encryption]).await;
    cluster.start_ready(&MEMBERS).await;
    cluster.ready(&["apiserver"]).await;
    cluster.until("/api/v1/namespaces/default/secrets/a", "password").await;

    let get = ["get", "/registry/secrets/default/a", "--consistency=s", "--print-value-only"];
    let stored = cluster.ctl(&get).await.assert_success();
    assert!(stored.starts_with("k8s:enc:secretbox:v1:first:"), "{stored}");
}

/// Starts the members of a new cluster, and waits until all have published their client URLs. The hook needs these, and a
/// member can be ready a moment earlier.
async fn start_members(cluster: &mut Cluster) {
    cluster.start_ready(&MEMBERS).await;
    eventually!(cluster.ctl(&["endpoint", "status", "--cluster"]).await.code == Some(0)).await;
}

#[tokio::test]
async fn hook_stops_upgrades_while_a_member_is_down() {
    if !cli::is_installed().await {
        return;
    }

    let mut cluster = Cluster::new().await;
    start_members(&mut cluster).await;
    cluster.run("storage-health").await.assert_success();

    cluster.stop(&MEMBERS[2..]).await;
    let checked = cluster.run("storage-health").await;
    assert_eq!(checked.code, Some(1), "{checked:?}");
}

#[tokio::test]
async fn members_are_added_and_removed_one_by_one() {
    if !cli::is_installed().await {
        return;
    }
    const ADDED: &str = "pintle-storage-3";

    let mut cluster = Cluster::new().await;
    start_members(&mut cluster).await;

    let url = "--peer-urls=https://pintle-storage-3.pintle-storage.default.svc.cluster.local:2380";
    let added = cluster.ctl(&["member", "add", ADDED, url, "--learner"]).await.assert_success();
    let id = added.split_whitespace().nth(1).unwrap();
    // The hook runs before the new pod exists.
    cluster.run("storage-health").await.assert_success();

    cluster.render(&["--is-upgrade", "--set", "storage.replicas=4"]).await;
    let config_map = find(&cluster.objects, "ConfigMap", "pintle-storage");
    assert_eq!(config_map.text_at(&["data", "ETCD_INITIAL_CLUSTER_STATE"]), "existing");
    cluster.start(&[ADDED]);
    eventually!(cluster.ctl(&["member", "promote", id]).await.code == Some(0)).await;
    cluster.ready(&[ADDED]).await;

    cluster.ctl(&["member", "remove", id]).await.assert_success();
    cluster.render(&["--is-upgrade"]).await;
    cluster.run("storage-health").await.assert_success();
}

#[tokio::test]
async fn emptied_members_do_not_bootstrap_a_new_cluster() {
    if !cli::is_installed().await {
        return;
    }

    let mut cluster = Cluster::new().await;
    cluster.start_ready(&MEMBERS).await;

    cluster.stop(&MEMBERS).await;
    cluster.node.empty(&cluster.pod(MEMBERS[0]));
    cluster.node.empty(&cluster.pod(MEMBERS[1]));

    cluster.start(&MEMBERS);
    for name in &MEMBERS[..2] {
        let logs_reason = || cluster.running[*name].log().contains("waits for a majority of the voters");
        eventually!(logs_reason(), "{name} does not log why it can't start").await;
    }

    // The member with the data waits for the decision of an operator.
    assert!(cluster.passes(MEMBERS[2], "livenessProbe").await);
    assert!(!cluster.passes(MEMBERS[2], "readinessProbe").await);
}

/// Argo CD renders each sync as an installation.
#[tokio::test]
async fn empty_member_founds_no_cluster_without_consent() {
    if !cli::is_installed().await {
        return;
    }

    let mut cluster = Cluster::new().await;
    for until in ["", "2001-01-01T00:00:00Z"] {
        cluster.render(&[&format!("--set=storage.replicas=1,storage.newClusterUntil={until}")]).await;
        cluster.run(MEMBERS[0]).await.assert_failure("the value newClusterUntil");
    }
}
