//! Beside kube-apiserver on one etcd with TLS, with every provider.

use super::{ConfigFile, SECRETS, key, kms_provider, marker, object};
use crate::support::CONFIG_MAPS;
use pintle_meta::Object;
use pintle_testkit::kms_plugin::KmsPlugin;
use pintle_tests::Implementation::{Pintle, Stock};
use pintle_tests::{Cluster, ControlPlane, ControlPlaneServer, Etcd, files_contain};
use serde_json::json;

type Api = Cluster<ControlPlaneServer>;

const SERVICES: &str = "/api/v1/namespaces/default/services";
const QUOTAS: &str = "/api/v1/namespaces/default/resourcequotas";

/// One collection for each rule.
const COLLECTIONS: [&str; 4] =
    [SECRETS, CONFIG_MAPS, "/apis/coordination.k8s.io/v1/namespaces/default/leases", "/api/v1/nodes"];

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn each_reads_what_the_other_wrote() {
    if !ControlPlane::is_installed() || !Etcd::is_installed() {
        return;
    }

    let plane = ControlPlane::new().await;
    let _plugin = KmsPlugin::start(&plane.path("kms.sock"));
    let config = ConfigFile(plane.path("keys.yaml"));
    config.set_rules(&[
        ("secrets", kms_provider(&plane.path("kms.sock"), "1m")),
        ("configmaps", key("aescbc", "cbc")),
        ("'*.coordination.k8s.io'", key("secretbox", "box")),
        ("'*.*'", key("aesgcm", "gcm")),
    ]);

    let _etcd = plane.start_storage(Stock).await;
    let mut stock = plane.start_apiserver(Stock, &[&config.flag()]).await;
    let mut pintle = plane.start_apiserver(Pintle, &[&config.flag(), "--emulated-version=1.36"]).await;

    objects_are_read_as_written(&mut stock, &mut pintle, "stock").await;
    objects_are_read_as_written(&mut pintle, &mut stock, "pintle").await;
    quota_and_node_ports_are_shared(&mut pintle, &mut stock).await;

    assert!(files_contain(&plane.path("data"), "k8s:enc:kms:v2:plugin:"));
    assert!(!files_contain(&plane.path("data"), &marker("")));
}

async fn objects_are_read_as_written(writer: &mut Api, reader: &mut Api, name: &str) {
    for collection in COLLECTIONS {
        let created = writer.ok("POST", collection, &object(name)).await;
        assert_eq!(reader.ok("GET", &format!("{collection}/{name}"), "").await, created, "{collection}");
    }
}

/// Pintle writes the quota in the transaction of the Service. Neither server encrypts the bitmap of node ports.
async fn quota_and_node_ports_are_shared(pintle: &mut Api, stock: &mut Api) {
    let quota = r#"{"metadata": {"name": "q"}, "spec": {"hard": {"services": "5"}}}"#;
    let status = r#"{"status": {"hard": {"services": "5"}, "used": {"services": "0"}}}"#;
    pintle.ok("POST", QUOTAS, quota).await;
    pintle.ok("PATCH", &format!("{QUOTAS}/q/status"), status).await;

    let service = |name: &str| {
        let spec = json!({"type": "NodePort", "ports": [{"port": 80, "nodePort": 30080}]});
        json!({"metadata": {"name": name}, "spec": spec}).to_string()
    };
    assert_eq!(pintle.ok("POST", SERVICES, &service("first")).await.name(), "first");
    let quota = stock.ok("GET", &format!("{QUOTAS}/q"), "").await;
    assert_eq!(quota.text_at(&["status", "used", "services"]), "1");

    let message = stock.error(422, "POST", SERVICES, &service("second")).await;
    assert!(message.contains("provided port is already allocated"), "{message}");
}
