//! Encryption at rest, with the configuration in a Secret.

use super::cli;
use super::release::{Cluster, MEMBERS};
use pintle_tests::member::good;

const CONFIG: &str = "apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
  - resources: [secrets]
    providers:
      - secretbox: {keys: [{name: first, secret: MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=}]}
";
const SECRET: &str = r#"{"metadata": {"name": "a"}, "stringData": {"password": "plain-text"}}"#;

#[tokio::test]
async fn secrets_are_stored_encrypted() {
    if !cli::is_here().await {
        return;
    }
    let mut cluster = Cluster::new().await;
    cluster.node.secret("keys", "encryption.yaml", CONFIG);
    cluster.render(&["--set=storage.replicas=1,apiserver.encryption.secretName=keys"]).await;
    let pods = [MEMBERS[0], "apiserver"];
    cluster.start(&pods);
    cluster.ready(&pods).await;

    assert_eq!(cluster.send("POST", "/api/v1/namespaces/default/secrets", SECRET).await.status, 201);
    let stored = good(cluster.ctl(&["get", "/registry/secrets/default/a", "--print-value-only"]).await);
    assert!(stored.starts_with("k8s:enc:secretbox:v1:first:"), "{stored}");
}
