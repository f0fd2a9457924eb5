//! `/debug/top` and `pintle top`: accounts, storage, who may see them, and several API servers.

mod command;

use crate::fixtures::{CONFIG_MAPS, grant, rule};
use pintle_meta::Value;
use pintle_tests::{Cluster, Directory, Protocol, TOKEN, request};
use serde_json::json;

const TOKENS: &str = "a-token-for-tests,admin,1,system:masters\nalice-token,alice,2\n";
const ALICE: (&str, &str) = ("authorization", "Bearer alice-token");

/// The longest window, so that a slow test loses nothing.
const CLIENTS: &str = "/debug/top?window=300";
const STORAGE: &str = "/debug/top?view=storage&window=300";

async fn start(directory: &Directory) -> Cluster {
    let tokens = directory.write_flag("--token-auth-file", "tokens.csv", TOKENS);
    Cluster::in_memory(&["--endpoint-reconciler-type=none", &tokens]).await
}

/// A number of the account with this user, user agent, verb and resource; 0 if there is none.
fn count(report: &Value, key: [&str; 4], number: &str) -> i64 {
    let has_key = |account: &&Value| {
        ["user", "agent", "verb", "resource"].map(|field| account.text_at(&[field])) == key
    };
    let account = report.items_at(&["accounts"]).iter().find(has_key);
    account.map_or(0, |account| account[number].as_int().unwrap())
}

fn names<'a>(report: &'a Value, ranking: &str, field: &str) -> Vec<&'a str> {
    report.items_at(&[ranking, "items"]).iter().map(|item| item.text_at(&[field])).collect()
}

#[tokio::test]
async fn server_reports_clients_and_storage_to_those_with_the_right() {
    let directory = Directory::new();
    let mut cluster = start(&directory).await;

    requests_are_charged_to_their_client(&mut cluster).await;
    open_watch_counts_its_events(&mut cluster).await;
    storage_is_ranked(&mut cluster).await;
    viewer_sees_only_what_it_may_read(&mut cluster).await;

    for query in ["window=0", "window=301", "window=1m", "view=other"] {
        assert_eq!(cluster.status("GET", &format!("/debug/top?{query}"), "").await, 400, "{query}");
    }
    assert_eq!(cluster.status("POST", "/debug/top", "").await, 405);
}

async fn requests_are_charged_to_their_client(cluster: &mut Cluster) {
    let mut client = cluster.server.connect(Protocol::H1).await;
    let agent = ("user-agent", "probe/1");
    let version = client.get("/version", &[ALICE, agent]).await;
    let scale = "/apis/apps/v1/namespaces/private/deployments/private/scale";
    assert_eq!(client.get(scale, &[ALICE, agent]).await.status, 403);
    assert_eq!(client.get("/api", &[ALICE, agent, ("impersonate-user", "bob")]).await.status, 403);
    assert_eq!(client.get("/api", &[("authorization", "Bearer private"), agent]).await.status, 401);

    let denied = [
        ["alice", "probe/1", "get", "deployments.apps/scale"],
        ["alice", "as bob: probe/1", "get", "/api"],
        ["(unauthenticated)", "probe/1", "get", "/api"],
    ];
    let allowed = ["alice", "probe/1", "get", "/version"];
    let has_all = |report: &Value| {
        denied.iter().all(|key| count(report, *key, "denied") == 1) && count(report, allowed, "requests") == 1
    };
    let report = cluster.until(CLIENTS, has_all).await;

    assert_eq!(count(&report, allowed, "bytes"), i64::try_from(version.body.len()).unwrap());
    assert_eq!(count(&report, allowed, "denied"), 0);
    assert!(count(&report, allowed, "cpuNanoseconds") > 0);
    assert!(!cluster.send("GET", CLIENTS, "").await.text().contains("private"));
}

async fn open_watch_counts_its_events(cluster: &mut Cluster) {
    let key = ["admin", "watcher", "watch", "configmaps"];
    let headers = [("authorization", TOKEN), ("user-agent", "watcher")];
    let path = format!("{CONFIG_MAPS}?watch=true&fieldSelector=metadata.name%3Dbusy");
    let mut client = cluster.server.connect(Protocol::H2).await;
    let watch = client.open(request("GET", &path, &headers, "")).await.unwrap();

    cluster.ok("POST", CONFIG_MAPS, r#"{"metadata":{"name":"busy"}}"#).await;
    for number in 0..4 {
        cluster
            .ok("PATCH", &format!("{CONFIG_MAPS}/busy"), &json!({"data": {"n": number.to_string()}}))
            .await;
    }
    let report = cluster.until(CLIENTS, |report| count(report, key, "events") == 5).await;
    assert_eq!(count(&report, key, "watches"), 1);
    assert!(count(&report, key, "bytes") > 0);

    drop(watch);
    let report = cluster.until(CLIENTS, |report| count(report, key, "watches") == 0).await;
    assert_eq!(count(&report, key, "events"), 5);
    assert_eq!(count(&report, key, "requests"), 1);
}

async fn storage_is_ranked(cluster: &mut Cluster) {
    let secret = json!({"metadata": {"name": "private"}, "stringData": {"a": "a".repeat(90_000)}});
    cluster.ok("POST", "/api/v1/namespaces", r#"{"metadata":{"name":"private"}}"#).await;
    cluster.ok("POST", "/api/v1/namespaces/private/secrets", &secret).await;
    let large = json!({"metadata": {"name": "large"}, "data": {"a": "a".repeat(50_000)}});
    cluster.ok("POST", CONFIG_MAPS, &large).await;

    let is_ranked = |report: &Value| names(report, "largest", "name").starts_with(&["private", "large"]);
    let report = cluster.until(STORAGE, is_ranked).await;

    assert!(names(&report, "namespaces", "namespace").starts_with(&["private", "default"]));
    assert_eq!(names(&report, "namespaces", "largestResource")[0], "secrets");
    let written = report.items_at(&["written", "items"]);
    let busy = written.iter().find(|object| object.text_at(&["name"]) == "busy").unwrap();
    assert_eq!(busy["writes"].as_int(), Some(5));
    let resources = report.items_at(&["resources"]);
    let secrets = resources.iter().find(|usage| usage.text_at(&["resource"]) == "secrets").unwrap();
    assert_eq!(secrets["objects"].as_int(), Some(1));
    assert!(secrets["bytes"].as_int().unwrap() > 90_000);
}

async fn viewer_sees_only_what_it_may_read(cluster: &mut Cluster) {
    let mut client = cluster.server.connect(Protocol::H2).await;
    grant(cluster, "ui", "alice", json!([{"verbs": ["get"], "nonResourceURLs": ["/ui", "/ui/*"]}])).await;
    assert_eq!(client.get(CLIENTS, &[ALICE]).await.status, 403);
    assert_eq!(client.get(STORAGE, &[ALICE]).await.status, 403);

    let page = json!({"verbs": ["get"], "nonResourceURLs": ["/debug/top"]});
    let objects = rule("get", "", "configmaps,namespaces", "large,default");
    grant(cluster, "top", "alice", json!([page, objects])).await;
    let reply = client.get(STORAGE, &[ALICE]).await;
    let report = reply.json();

    assert!(!reply.text().contains("private") && !reply.text().contains("busy"), "{}", reply.text());
    assert_eq!(names(&report, "largest", "name"), ["large"]);
    assert_eq!(report["largest"]["hidden"].as_int(), Some(49));
    assert_eq!(names(&report, "namespaces", "namespace"), ["default"]);
}
