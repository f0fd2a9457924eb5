//! Secrets with tokens of ServiceAccounts.

use super::create;
use crate::fixtures::{SECRETS, SERVICE_ACCOUNTS};
use pintle_meta::{Object, Value, base64};
use pintle_tests::{Cluster, Directory, issue};
use serde_json::{Value as Json, json};

/// Creates a Secret for a token of `account`, and returns its path.
async fn create_secret(cluster: &mut Cluster, name: &str, account: &str) -> String {
    let metadata = json!({"name": name, "annotations": {"kubernetes.io/service-account.name": account}});
    let secret = json!({"metadata": metadata, "type": "kubernetes.io/service-account-token"});
    cluster.ok("POST", SECRETS, &secret).await;
    format!("{SECRETS}/{name}")
}

fn data(secret: &Value, key: &str) -> String {
    String::from_utf8(base64::decode(secret.text_at(&["data", key]).as_bytes()).unwrap()).unwrap()
}

#[tokio::test]
async fn secret_gets_a_valid_token_and_goes_with_its_service_account() {
    let keys = Directory::new();
    issue(keys.path(), &["signer"]);
    let key = keys.path().join("signer.key");
    let mut cluster = Cluster::in_memory(&[
        "--controllers",
        "--service-account-issuer=https://kubernetes.default.svc",
        &format!("--service-account-key-file={}", key.display()),
        &format!("--service-account-signing-key-file={}", key.display()),
    ])
    .await;
    let account = create(&mut cluster, SERVICE_ACCOUNTS, json!({"name": "app"}), Json::Null).await;

    let path = create_secret(&mut cluster, "token", "app").await;
    let secret = cluster.until(&path, |secret| secret["data"].get("token").is_some()).await;
    assert_eq!(data(&secret, "namespace"), "default");
    assert_eq!(data(&secret, "ca.crt"), std::fs::read_to_string(cluster.server.certificate()).unwrap());
    let annotations = &secret["metadata"]["annotations"];
    assert_eq!(annotations.text_at(&["kubernetes.io/service-account.uid"]), account.uid());

    let bearer = format!("Bearer {}", data(&secret, "token"));
    let reply = cluster.client.get(SECRETS, &[("authorization", &bearer)]).await;
    assert!(reply.text().contains("system:serviceaccount:default:app"), "{}", reply.text());

    let listed = create_secret(&mut cluster, "listed", "app").await;
    let secrets = json!({"secrets": [{"name": "listed"}, {"name": "other"}]});
    cluster.ok("PATCH", &format!("{SERVICE_ACCOUNTS}/app"), &secrets).await;
    cluster.ok("DELETE", &listed, "").await;
    cluster
        .until(&format!("{SERVICE_ACCOUNTS}/app"), |account| account.items_at(&["secrets"]).len() == 1)
        .await;

    let misspelled = create_secret(&mut cluster, "misspelled", "default/app").await;
    let of_nobody = create_secret(&mut cluster, "of-nobody", "absent").await;
    cluster.server.until(&of_nobody, 404).await;
    cluster.ok("DELETE", &format!("{SERVICE_ACCOUNTS}/app"), "").await;
    cluster.server.until(&path, 404).await;
    cluster.ok("GET", &misspelled, "").await;
}
