//! Stored configurations that can't be decoded.

use super::{configure, rules};
use crate::fixtures::{ADMISSION, CONFIG_MAPS, SECRETS, json_text, named, to_meta, webhook_for};
use pintle_storage::{Op, Storage, Txn};
use pintle_testkit::eventually;
use pintle_tests::member::{self, Plan};
use pintle_tests::{Apiserver, Cluster, Directory};
use serde_json::json;

async fn put(storage: &Plan, key: &str, value: &str) {
    let put = Op::put(format!("/registry/{key}"), value.to_owned());
    storage.storage().txn(Txn::new().then(put)).await.unwrap();
}

/// Damages an object twice, and waits until the server has seen that.
async fn damage(storage: &Plan, cluster: &Cluster, key: &str) {
    put(storage, key, "damaged").await;
    put(storage, key, "damaged again").await;
    cluster.server.until(&format!("{ADMISSION}/{key}?resourceVersion=0"), 500).await;
}

#[tokio::test]
async fn running_server_keeps_the_last_readable_version() {
    let directory = Directory::new();
    let (storage, _member) = member::start_single(&directory).await;
    let mut cluster = Cluster::start_with(&[&storage.etcd_servers()]).await;

    let spec = json!({"matchConstraints": {"resourceRules": rules("secrets")}, "validations": [{"expression": "true"}]});
    let policy = json!({"metadata": {"name": "p"}, "spec": spec});
    let mut policy = cluster.ok("POST", &format!("{ADMISSION}/validatingadmissionpolicies"), &policy).await;
    let binding =
        json!({"metadata": {"name": "b"}, "spec": {"policyName": "p", "validationActions": ["Deny"]}});
    cluster.ok("POST", &format!("{ADMISSION}/validatingadmissionpolicybindings"), &binding).await;
    let client = json!({"clientConfig": {"service": {"namespace": "default", "name": "absent"}}});
    configure(&mut cluster, "mutating", "w", webhook_for("podtemplates", &client)).await;
    cluster.ok("POST", SECRETS, &named("before")).await;

    // No request compiles this version before it is damaged.
    *policy.entry_at(&["spec", "validations"]).unwrap() = to_meta(&json!([{"expression": "false"}]));
    put(&storage, "validatingadmissionpolicies/p", &json_text(&policy)).await;
    let keys = [
        "validatingadmissionpolicies/p",
        "validatingadmissionpolicybindings/b",
        "mutatingwebhookconfigurations/w",
        "validatingwebhookconfigurations/never-readable",
    ];
    for key in keys {
        damage(&storage, &cluster, key).await;
    }

    cluster.ok("POST", CONFIG_MAPS, &named("a")).await;
    assert!(cluster.error(422, "POST", SECRETS, &named("a")).await.contains("failed expression: false"));
    let templates = "/api/v1/namespaces/default/podtemplates";
    assert!(cluster.error(500, "POST", templates, &named("a")).await.contains("failed calling webhook"));

    // A server that starts now can't admit any write, so a rollout has to stop at it.
    let late = Apiserver::start(&[&storage.etcd_servers()]);
    late.until("/readyz?exclude=informer-sync", 200).await;
    eventually!(late.post(SECRETS, named("b")).await.status == 500).await;
    eventually!(late.get("/readyz/informer-sync").await.text().contains("webhook configuration")).await;
    assert_eq!(cluster.status("GET", "/readyz/informer-sync", "").await, 200);

    storage
        .storage()
        .txn(Txn::new().then(Op::delete("/registry/validatingadmissionpolicybindings/b")))
        .await
        .unwrap();
    eventually!(cluster.status("POST", SECRETS, &named("a")).await == 201).await;

    for key in keys {
        storage.storage().txn(Txn::new().then(Op::delete(format!("/registry/{key}")))).await.unwrap();
    }
    late.until("/readyz", 200).await;
}
