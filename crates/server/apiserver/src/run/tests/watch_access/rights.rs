//! Rights by RBAC and by the authorizer of nodes, and the right to impersonate.

use super::{Cluster, END_MAX, ENDED, RBAC, SECRETS, Watch, config, grant, revoke};
use pintle_config::AuthorizationMode;
use serde_json::json;
use std::time::Duration;
use tokio::time::sleep;

#[tokio::test(flavor = "local", start_paused = true)]
async fn watch_ends_with_its_last_binding_or_rule() {
    let cluster = Cluster::new();
    let server = cluster.start(config(&cluster)).await;
    grant(&server, "first", "User/alice", "watch", "secrets").await;
    grant(&server, "of-bob", "User/bob", "watch", "secrets").await;
    let mut watch = Watch::open(&server, "alice", SECRETS).await;
    let old_path = Watch::open(&server, "alice", "/api/v1/watch/namespaces/default/secrets").await;
    let mut of_bob = Watch::open(&server, "bob", SECRETS).await;

    grant(&server, "second", "Group/system:authenticated", "watch", "secrets").await;
    revoke(&server, "first").await;
    watch.assert_stays().await;

    server.ok("PATCH", &format!("{RBAC}/clusterroles/second"), json!({"rules": []})).await;
    tokio::join!(watch.assert_ends(), old_path.assert_ends());
    of_bob.assert_stays().await;
    assert_eq!(cluster.log.count(ENDED), 2);
    assert_eq!(cluster.log.count("no authorizer allows the watch any more"), 2);
}

#[tokio::test(flavor = "local", start_paused = true)]
async fn role_that_is_replaced_ends_nothing() {
    let cluster = Cluster::new();
    let server = cluster.start(config(&cluster)).await;
    grant(&server, "reader", "User/alice", "watch", "secrets").await;
    let mut watch = Watch::open(&server, "alice", SECRETS).await;

    // The gaps cover each moment of a round.
    for _ in 0..4 {
        revoke(&server, "reader").await;
        sleep(Duration::from_millis(4500)).await;
        grant(&server, "reader", "User/alice", "watch", "secrets").await;
        sleep(Duration::from_millis(5500)).await;
    }
    watch.assert_stays().await;
}

#[tokio::test(flavor = "local", start_paused = true)]
async fn client_that_stops_reading_gets_no_later_change() {
    let cluster = Cluster::new();
    let server = cluster.start(config(&cluster)).await;
    grant(&server, "reader", "User/alice", "watch", "secrets").await;
    let mut watch = Watch::open(&server, "alice", SECRETS).await;

    // They fill the window of the stream, and all buffers behind it.
    for name in ["a", "b", "c"] {
        let large = json!({"metadata": {"name": name}, "stringData": {"key": "x".repeat(300_000)}});
        server.ok("POST", SECRETS, large).await;
    }
    revoke(&server, "reader").await;
    sleep(END_MAX).await;
    server.ok("POST", SECRETS, json!({"metadata": {"name": "of-the-next-team"}})).await;

    assert!(!watch.read_to_end().await.contains("of-the-next-team"));
}

#[tokio::test(flavor = "local", start_paused = true)]
async fn impersonated_watch_needs_the_rights_of_both_users() {
    let cluster = Cluster::new();
    let server = cluster.start(config(&cluster)).await;
    let as_bob = async || {
        Watch::open_on(server.connect().await, "alice", SECRETS, &[("impersonate-user", "bob")]).await
    };
    grant(&server, "reader", "User/bob", "watch", "secrets").await;
    grant(&server, "legacy", "User/alice", "impersonate", "users").await;

    // Another mode takes over.
    let mut watch = as_bob().await;
    grant(&server, "on-user", "User/alice", "impersonate:user-info", "users").await;
    grant(&server, "on-secrets", "User/alice", "impersonate-on:user-info:watch", "secrets").await;
    revoke(&server, "legacy").await;
    watch.assert_stays().await;

    revoke(&server, "on-secrets").await;
    watch.assert_ends().await;
    assert_eq!(cluster.log.count("the user may no longer impersonate"), 1);

    grant(&server, "legacy", "User/alice", "impersonate", "users").await;
    let watch = as_bob().await;
    revoke(&server, "reader").await;
    watch.assert_ends().await;
    assert_eq!(cluster.log.count("no authorizer allows the watch any more"), 1);
}

#[tokio::test(flavor = "local", start_paused = true)]
async fn watch_of_a_kubelet_ends_with_the_last_pod_or_volume_that_needs_it() {
    const PODS: &str = "/api/v1/namespaces/default/pods";
    let cluster = Cluster::new();
    let mut config = config(&cluster);
    config.authorization.modes = vec![AuthorizationMode::Node, AuthorizationMode::Rbac];
    let server = cluster.start(config).await;

    server
        .ok("POST", "/api/v1/namespaces/default/serviceaccounts", json!({"metadata": {"name": "default"}}))
        .await;
    for name in ["a", "b"] {
        let volumes = json!([
            {"name": "s", "secret": {"secretName": "mounted"}}, {"name": "c", "persistentVolumeClaim": {"claimName": "c"}},
        ]);
        let spec = json!({"nodeName": "n1", "containers": [{"name": "c", "image": "i"}], "volumes": volumes});
        server.ok("POST", PODS, json!({"metadata": {"name": name}, "spec": spec})).await;
    }
    let secret = json!({"namespace": "default", "name": "of-volume"});
    let spec = json!({
        "capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "claimRef": {"namespace": "default", "name": "c"},
        "csi": {"driver": "d", "volumeHandle": "h", "nodeStageSecretRef": secret},
    });
    server.ok("POST", "/api/v1/persistentvolumes", json!({"metadata": {"name": "v"}, "spec": spec})).await;

    let watch = async |path: &str, selector: &str| {
        Watch::open(&server, "kubelet", &format!("{path}?fieldSelector={selector}")).await
    };
    let mut mounted = watch(SECRETS, "metadata.name=mounted").await;
    let of_volume = watch(SECRETS, "metadata.name=of-volume").await;
    let one_pod = watch(PODS, "metadata.name=a").await;
    let mut own_pods = watch(PODS, "spec.nodeName=n1").await;

    server.ok("DELETE", &format!("{PODS}/a?gracePeriodSeconds=0"), "").await;
    one_pod.assert_ends().await;
    mounted.assert_stays().await;
    assert_eq!(cluster.log.count(ENDED), 1);

    server.ok("PATCH", "/api/v1/persistentvolumes/v", json!({"spec": {"claimRef": null}})).await;
    of_volume.assert_ends().await;
    server.ok("DELETE", &format!("{PODS}/b?gracePeriodSeconds=0"), "").await;
    mounted.assert_ends().await;
    own_pods.assert_stays().await;
}
