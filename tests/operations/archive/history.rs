//! `/debug/history` after storage has compacted: from the archive, across a gap, without an archive, and with one
//! that hangs.

use super::Archive;
use crate::support::run;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use pintle_meta::{Value, base64};
use pintle_storage::Storage;
use pintle_tests::member::start_single;
use pintle_tests::{Cluster, Directory, Reply, TOKEN};
use serde_json::json;
use std::time::Duration;

const NAMESPACES: &str = "/api/v1/namespaces";
const SHOP: &str = "/api/v1/namespaces/shop";
const RBAC: &str = "/apis/rbac.authorization.k8s.io/v1";
const SECRET: &str = "/debug/history?resource=secrets&namespace=shop&name=db";
const DELETED_SHOP: &str = "/debug/history?view=deleted&resource=namespaces&name=shop";
/// Values of the Secret, in base64.
const FIRST: &str = "Zmlyc3Qh";
const SECOND: &str = "c2Vjb25k";

impl Archive {
    pub(super) fn apiserver_flags(&self) -> [String; 2] {
        [format!("--archive-url={}", self.url), format!("--archive-key-file={}", self.key_file.display())]
    }
}

fn encryption_flag(directory: &Directory) -> String {
    let provider = json!({"aesgcm": {"keys": [{"name": "a", "secret": base64::encode(&[7; 32])}]}});
    let config = json!({
        "apiVersion": "apiserver.config.k8s.io/v1", "kind": "EncryptionConfiguration",
        "resources": [{"resources": ["secrets"], "providers": [provider]}],
    });
    directory.write_flag("--encryption-provider-config", "encryption.json", &config.to_string())
}

fn actions(report: &Value) -> Vec<&str> {
    report.items_at(&["changes"]).iter().map(|change| change.text_at(&["action"])).collect()
}

async fn get_as_bob(api: &mut Cluster, path: &str) -> Reply {
    api.client.get(path, &[("authorization", TOKEN), ("impersonate-user", "bob")]).await
}

#[tokio::test]
async fn history_outlasts_compaction_and_names_what_it_lacks() {
    let directory = Directory::new();
    let archive = Archive::in_directory(&directory);
    let (plan, _member) = start_single(&directory).await;
    let storage = plan.storage();
    let mut archiver = archive.start(&plan.clients, &[], directory.path().join("archiver.log"));
    archive.until(1).await;

    let servers = plan.etcd_servers();
    let encryption = encryption_flag(&directory);
    let [url, key_file] = archive.apiserver_flags();
    let mut api = Cluster::start_with(&[&servers, &encryption, &url, &key_file, "--controllers=true"]).await;

    api.ok("POST", NAMESPACES, &json!({"metadata": {"name": "shop"}})).await;
    let secret = json!({"metadata": {"name": "db"}, "data": {"key": FIRST}});
    api.ok("POST", &format!("{SHOP}/secrets"), &secret).await;
    archive.until(storage.revision().await.unwrap().get()).await;
    let between = jiff::Timestamp::now().as_millisecond();
    // The next change must not have the same millisecond.
    tokio::time::sleep(Duration::from_millis(2)).await;

    api.ok("PATCH", &format!("{SHOP}/secrets/db"), &json!({"data": {"key": SECOND}})).await;
    api.ok("DELETE", SHOP, "").await;
    api.until(SHOP, |response| response["code"].as_int() == Some(404)).await;
    let archived = storage.revision().await.unwrap();
    archive.until(archived.get()).await;
    storage.compact(archived).await.unwrap();

    archive_has_the_values(&mut api, between).await;
    earlier_namespace_is_hidden_from_its_successor(&mut api).await;

    archiver.kill();
    for name in ["first", "second"] {
        api.ok("POST", NAMESPACES, &json!({"metadata": {"name": name}})).await;
    }
    storage.compact(storage.revision().await.unwrap()).await.unwrap();
    api.send("GET", SECRET, "").await.assert_contains(200, "they were not archived");

    let mut without_archive = Cluster::start_with(&[&servers, &encryption]).await;
    for (path, status) in [(SECRET, 200), ("/debug/history?namespace=shop&since=0", 200), (DELETED_SHOP, 410)]
    {
        without_archive.send("GET", path, "").await.assert_contains(status, "has no --archive-url");
    }
}

async fn archive_has_the_values(api: &mut Cluster, between: i64) {
    let masked = api.send("GET", SECRET, "").await;
    assert_eq!(actions(&masked.json()), ["created", "changed", "deleted"]);
    assert!(!masked.text().contains(FIRST) && !masked.text().contains(SECOND), "{}", masked.text());
    api.send("GET", DELETED_SHOP, "").await.assert_contains(200, "(hidden)");

    // The version that the diff begins with is older than the requested time.
    for (path, value) in [
        (format!("/debug/history?namespace=shop&since={between}"), FIRST),
        (format!("{DELETED_SHOP}&at={between}"), FIRST),
        (DELETED_SHOP.to_owned(), SECOND),
    ] {
        api.send("GET", &format!("{path}&secrets=true"), "").await.assert_contains(200, value);
    }
}

async fn earlier_namespace_is_hidden_from_its_successor(api: &mut Cluster) {
    api.ok("POST", NAMESPACES, &json!({"metadata": {"name": "shop"}})).await;
    let rule = json!({"verbs": ["get"], "nonResourceURLs": ["/debug/history"]});
    let role = json!({"metadata": {"name": "history"}, "rules": [rule]});
    api.ok("POST", &format!("{RBAC}/clusterroles"), &role).await;

    for (bindings, role) in
        [("clusterrolebindings", "history"), ("namespaces/shop/rolebindings", "cluster-admin")]
    {
        let binding = json!({
            "metadata": {"name": "bob"}, "roleRef": {"kind": "ClusterRole", "name": role},
            "subjects": [{"kind": "User", "name": "bob"}],
        });
        api.ok("POST", &format!("{RBAC}/{bindings}"), &binding).await;
    }

    let in_namespace = get_as_bob(api, "/debug/history?namespace=shop&since=0").await;
    in_namespace.assert_contains(200, "rolebindings.rbac.authorization.k8s.io/bob");
    assert!(!in_namespace.text().contains("secrets/db"), "{}", in_namespace.text());
    get_as_bob(api, DELETED_SHOP).await.assert_contains(410, "earlier namespace");

    api.ok("POST", &format!("{SHOP}/secrets"), &json!({"metadata": {"name": "db"}})).await;
    assert_eq!(actions(&get_as_bob(api, SECRET).await.json()), ["created"]);
    assert_eq!(actions(&api.ok("GET", SECRET, "").await), ["created", "changed", "deleted", "created"]);
}

#[tokio::test]
async fn archive_that_hangs_stalls_only_a_few_requests_for_history() {
    let directory = Directory::new();
    let archive = Archive::in_directory(&directory);
    // Nobody writes to this pipe.
    std::fs::remove_file(&archive.key_file).unwrap();
    run("mkfifo", &[archive.key_file.to_str().unwrap()]).await.assert_success();
    let [url, key_file] = archive.apiserver_flags();
    let api = Cluster::in_memory(&[&url, &key_file]).await;

    let path = "/debug/history?resource=namespaces&name=default";
    let mut replies: FuturesUnordered<_> = (0..5).map(|_| api.server.get(path)).collect();
    replies.next().await.unwrap().assert_contains(429, "too many requests for history");
    assert_eq!(api.server.get(NAMESPACES).await.status, 200);

    while let Some(reply) = replies.next().await {
        assert_eq!(actions(&reply.json()), ["created"], "{}", reply.text());
    }
}
