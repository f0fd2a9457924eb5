//! Single events that create the series which an undisturbed cluster lacks. None of them makes an alert fire.

use pintle_meta::base64;
use pintle_testkit::eventually;
use pintle_testkit::pki::replace_file;
use pintle_tests::{Connection, Directory, Planned, WebhookServer};
use serde_json::json;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::time::timeout;

const TIMEOUT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

const ENCRYPTION_CONFIG: &str = "
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers:
  - secretbox: {keys: [{name: key, secret: MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE=}]}
";

const LEVEL_WITHOUT_SEATS: &str = r#"{"metadata": {"name": "blocked"}, "spec": {"type": "Limited", "limited": {
    "nominalConcurrencyShares": 0, "borrowingLimitPercent": 0, "limitResponse": {"type": "Queue", "queuing": {}}
}}}"#;
const FLOW_SCHEMA: &str = r#"{"metadata": {"name": "blocked"}, "spec": {
    "priorityLevelConfiguration": {"name": "blocked"},
    "rules": [{
        "subjects": [{"kind": "User", "user": {"name": "blocked"}}],
        "nonResourceRules": [{"verbs": ["*"], "nonResourceURLs": ["*"]}]
    }]
}}"#;

/// Writes the file for `--encryption-provider-config`.
pub(crate) fn write_encryption_config(directory: &Directory) -> PathBuf {
    directory.write("encryption.yaml", ENCRYPTION_CONFIG)
}

/// Causes each event, through the connection of an administrator.
pub(crate) async fn cause_all(admin: &mut Connection, encryption_config: &Path) {
    let incidents = async {
        store_secret_through_webhook(admin).await;
        reject_request(admin).await;
    };
    timeout(TIMEOUT, incidents).await.expect("the webhook and the FlowSchema take effect");

    // After the reload, the server counts the encrypted values again.
    replace_file(encryption_config, &format!("{ENCRYPTION_CONFIG}# changed\n"));
}

async fn store_secret_through_webhook(admin: &mut Connection) {
    let directory = Directory::new();
    let webhook = WebhookServer::start_with_tls(Planned::Body(500, String::new()), directory.path()).await;

    let url = format!("https://{}", webhook.address());
    let ca_bundle = base64::encode(&std::fs::read(directory.path().join("ca.crt")).unwrap());
    let configuration = json!({"metadata": {"name": "secrets"}, "webhooks": [{
        "name": "secrets.example.com", "clientConfig": {"url": url, "caBundle": ca_bundle},
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["secrets"]}],
        "failurePolicy": "Ignore", "sideEffects": "None", "admissionReviewVersions": ["v1"],
    }]});
    let path = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations";
    create(admin, path, &configuration.to_string()).await;

    eventually!(every = POLL_INTERVAL, {
        create(admin, "/api/v1/namespaces/default/secrets", r#"{"metadata": {"generateName": "a-"}}"#).await;
        !webhook.received().is_empty()
    })
    .await;
}

async fn reject_request(admin: &mut Connection) {
    let group = "/apis/flowcontrol.apiserver.k8s.io/v1";
    create(admin, &format!("{group}/prioritylevelconfigurations"), LEVEL_WITHOUT_SEATS).await;
    create(admin, &format!("{group}/flowschemas"), FLOW_SCHEMA).await;

    // It waits in the queue for a quarter of its timeout.
    eventually!(admin.get("/version?timeout=1s", &[("impersonate-user", "blocked")]).await.status == 429)
        .await;
}

async fn create(admin: &mut Connection, path: &str, object: &str) {
    let created = admin.post(path, object.to_owned()).await;
    assert_eq!(created.status, 201, "{}", created.text());
}
