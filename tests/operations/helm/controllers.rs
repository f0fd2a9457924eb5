//! The stock controller manager and scheduler, with the flags, kubeconfigs and certificates of the chart.

use super::cli;
use super::release::{Cluster, MEMBERS};
use pintle_tests::ControlPlane;
use serde_json::json;

const NODE: &str = r#"{"metadata": {"name": "worker"}, "status": {
    "capacity": {"cpu": "2", "memory": "4Gi", "pods": "10"},
    "conditions": [{"type": "Ready", "status": "True"}]
}}"#;
const POD: &str = r#"{"metadata": {"name": "web"}, "spec": {
    "containers": [{"name": "web", "image": "web:1"}],
    "tolerations": [{"operator": "Exists"}]
}}"#;

/// Enables a program on a free port. Unlike a kubelet, the probes of the test verify the serving certificate, so the
/// program gets that of the API server. Its Lease is long, because it exits if a busy machine delays a renewal.
fn enabled(section: &str, port: u16) -> String {
    let items = json!([{"key": "tls.crt", "path": "tls.crt"}, {"key": "tls.key", "path": "tls.key"}]);
    let values = json!({
        "enabled": true,
        "extraArgs": {
            "bind-address": "127.0.0.1", "secure-port": port,
            "leader-elect-lease-duration": "10m", "leader-elect-renew-deadline": "9m",
            "tls-cert-file": "/serving/tls.crt", "tls-private-key-file": "/serving/tls.key",
        },
        "extraVolumeMounts": [{"name": "serving", "mountPath": "/serving"}],
        "extraVolumes": [{"name": "serving", "secret": {"secretName": "pintle-apiserver", "items": items}}],
    });
    format!("--set-json={section}={values}")
}

#[tokio::test]
async fn node_gets_a_range_and_a_pod() {
    if !cli::is_installed().await || !ControlPlane::is_installed() {
        return;
    }

    let mut cluster = Cluster::new().await;
    let controller_manager =
        enabled("controllerManager", cluster.node.address("controller-manager", 10257).port());
    let scheduler = enabled("scheduler", cluster.node.address("scheduler", 10259).port());
    let values = "--set=storage.replicas=1,controllerManager.clusterCIDR=10.244.0.0/16";
    cluster.render(&[&controller_manager, &scheduler, values]).await;

    for pods in [&[MEMBERS[0], "apiserver"], &["controller-manager", "scheduler"]] {
        cluster.start_ready(pods).await;
    }

    assert_eq!(cluster.send("POST", "/api/v1/nodes", NODE).await.status, 201);
    cluster.until("/api/v1/nodes/worker", r#""podCIDR":"10.244.0.0/24""#).await;
    cluster.until("/api/v1/namespaces/default/configmaps/kube-root-ca.crt", "BEGIN CERTIFICATE").await;
    cluster.until("/api/v1/namespaces/default/serviceaccounts/default", "ServiceAccount").await;
    assert_eq!(cluster.send("POST", "/api/v1/namespaces/default/pods", POD).await.status, 201);
    cluster.until("/api/v1/namespaces/default/pods/web", r#""nodeName":"worker""#).await;
}
