//! The ConfigMap from which extension servers learn whom to trust.

use pintle_meta::Value;
use pintle_tests::{Cluster, Directory, issue};
use std::time::Duration;

const CONFIG_MAP: &str = "/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication";
/// Less than the interval at which the ConfigMap is updated without a reason.
const TIMEOUT: Duration = Duration::from_secs(45);

#[tokio::test]
async fn new_client_ca_is_published_and_a_deleted_config_map_returns() {
    let directory = Directory::new();
    issue(directory.path(), &[]);
    let flag = directory.flag("--client-ca-file", "ca.crt");
    let mut cluster = Cluster::in_memory(&[&flag]).await;
    let count =
        |found: &Value| found.text_at(&["data", "client-ca-file"]).matches("BEGIN CERTIFICATE").count();

    let changes = async {
        issue(directory.path(), &[]);
        cluster.until(CONFIG_MAP, |found| count(found) == 2).await;
        cluster.ok("DELETE", CONFIG_MAP, "").await;
        cluster.until(CONFIG_MAP, |found| count(found) == 1).await;
    };
    tokio::time::timeout(TIMEOUT, changes).await.expect("changes cause an update");
}
