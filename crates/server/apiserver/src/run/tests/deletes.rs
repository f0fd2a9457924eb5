//! Each part of a request that narrows a delete is honoured or refused.

use super::CONFIG_MAPS;
use super::cluster::{Cluster, SLOW_WRITE};
use super::server::TestServer;
use pintle_meta::Object;
use pintle_storage::{Op, Storage, Txn};
use serde_json::json;
use tokio::time::sleep;

const SHARD: &str = "shardRange(object.metadata.uid,'0x0000000000000000','0x0000000000000001')";

/// Starts a server with the ConfigMaps `a`, `b` and `c`. Each has its name in the label `name`.
async fn start(cluster: &Cluster) -> TestServer {
    let server = cluster.start(cluster.config(1)).await;
    for name in ["a", "b", "c"] {
        server.ok("POST", CONFIG_MAPS, json!({"metadata": {"name": name, "labels": {"name": name}}})).await;
    }
    server
}

async fn remaining(server: &TestServer) -> String {
    let list = server.ok("GET", CONFIG_MAPS, "").await;
    list.items_at(&["items"]).iter().map(|item| item.name()).collect()
}

#[tokio::test(flavor = "local", start_paused = true)]
async fn delete_that_would_drop_a_narrowing_option_deletes_nothing() {
    let cluster = Cluster::new();
    let server = start(&cluster).await;
    let sharded = format!("shardSelector={SHARD}");

    for (query, body, status, reason) in [
        (sharded.as_str(), "", 400, "ShardedListAndWatch"),
        ("labelSelector=name=x;timeout=5s", "", 400, "semicolon"),
        ("labelSelector=name=100%", "{}", 400, "invalid escape"),
        ("labelSelector=&labelSelector=name=x", "", 400, "several values"),
        ("limit=0&limit=1", "", 400, "several values"),
        ("labelSelector=%00name=x", "", 400, "NUL"),
        ("fieldSelector==", "", 400, "without a field"),
        ("label_selector=name=x", "", 400, "unknown parameter"),
        ("dry-run=server", "", 400, "unknown parameter"),
        ("", r#"{"labelSelector":"name=x"}"#, 400, "unknown field"),
        ("", r#"{"dry_run":["All"]}"#, 400, "unknown field"),
        ("", r#"{"preconditions":{"resource_version":"1"}}"#, 400, "unknown precondition"),
        ("dryRun=true", "{}", 422, "Unsupported value"),
        ("dryRun=All", "{}", 200, ""),
        ("uid=other", "{}", 409, "UID in the precondition"),
        ("uid=one", r#"{"preconditions":{"uid":"other"}}"#, 409, "different preconditions"),
    ] {
        for path in [CONFIG_MAPS.to_owned(), format!("{CONFIG_MAPS}/a")] {
            let reply = server.send("DELETE", &format!("{path}?{query}"), body).await;
            let is_expected = reply.status == status && reply.text.contains(reason);
            assert!(is_expected, "{path}?{query} {body}: {}", reply.text);
        }
    }
    assert_eq!(server.send("DELETE", &format!("{CONFIG_MAPS}/a?resourceVersion=1"), "{}").await.status, 409);
    assert_eq!(remaining(&server).await, "abc");

    let pods = "/api/v1/namespaces/default/pods?fieldSelector=status.podIPs!=10.0.0.1";
    assert_eq!(server.send("DELETE", pods, "").await.status, 400);
}

#[tokio::test(flavor = "local", start_paused = true)]
async fn harmless_oddities_of_clients_stay_allowed() {
    let cluster = Cluster::new();
    let server = start(&cluster).await;

    let query =
        "labelSelector=name=b&labelSelector=name=b&fieldSelector=,&shardSelector=&dryRun=&uid=&other=1&";
    let body =
        r#"{"dry_run":null,"propagation_policy":"Background","preconditions":{"resource_version":null}}"#;
    server.ok("DELETE", &format!("{CONFIG_MAPS}?{query}"), body).await;
    assert_eq!(remaining(&server).await, "ac");
}

#[tokio::test(flavor = "local", start_paused = true)]
async fn limit_counts_at_any_resource_version() {
    let cluster = Cluster::new();
    let server = start(&cluster).await;

    server.ok("DELETE", &format!("{CONFIG_MAPS}?limit=1&resourceVersion=0"), "{}").await;
    assert_eq!(remaining(&server).await, "bc");
}

#[tokio::test(flavor = "local", start_paused = true)]
async fn query_beside_a_body_can_orphan_dependents() {
    let cluster = Cluster::new();
    let server = start(&cluster).await;

    for request in ["a?propagationPolicy=Orphan", "b?orphanDependents=true"] {
        let marked = server.ok("DELETE", &format!("{CONFIG_MAPS}/{request}"), "{}").await;
        assert_eq!(marked.finalizers().collect::<Vec<_>>(), ["orphan"], "{request}");
    }
}

#[tokio::test(flavor = "local", start_paused = true)]
async fn selectors_beside_a_name_are_preconditions() {
    let cluster = Cluster::new();
    let server = start(&cluster).await;

    for selector in ["labelSelector=name=b", "fieldSelector=metadata.name=b"] {
        assert_eq!(server.send("DELETE", &format!("{CONFIG_MAPS}/a?{selector}"), "").await.status, 409);
        assert_eq!(remaining(&server).await, "abc");
    }
    server.ok("DELETE", &format!("{CONFIG_MAPS}/a?labelSelector=name=a"), "").await;
    assert_eq!(remaining(&server).await, "bc");

    // The field has another name in the stored version.
    let event = json!({"metadata": {"name": "e"}, "involvedObject": {"namespace": "default", "kind": "Pod"}});
    server.ok("POST", "/api/v1/namespaces/default/events", event).await;
    let path = "/apis/events.k8s.io/v1/namespaces/default/events/e?fieldSelector=regarding.kind";
    assert_eq!(server.send("DELETE", &format!("{path}!=Pod"), "").await.status, 409);
    server.ok("DELETE", &format!("{path}=Pod"), "").await;
}

#[tokio::test(flavor = "local", start_paused = true)]
async fn delete_of_a_collection_spares_a_new_object_with_a_listed_name() {
    const KEY_OF_B: &str = "/registry/configmaps/default/b";

    let cluster = Cluster::new();
    let server = start(&cluster).await;
    let replace_b = async {
        cluster.storage.until_write_to("/registry/configmaps/default/a").await;
        let metadata = json!({"namespace": "default", "name": "b", "uid": "new"});
        let new = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata});
        cluster.storage.txn(Txn::new().then(Op::put(KEY_OF_B, new.to_string()))).await.unwrap();
    };
    let delete = async {
        // The writes to `a` are slow by then.
        sleep(SLOW_WRITE).await;
        server.ok("DELETE", &format!("{CONFIG_MAPS}?labelSelector=name"), "").await;
    };

    tokio::join!(replace_b, delete);
    assert_eq!(remaining(&server).await, "b");
}
