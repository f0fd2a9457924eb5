//! `shardSelector`: complementary shards divide the objects of lists, watches and deletes between them.

use super::EVENTS;
use crate::fixtures::{CONFIG_MAPS, CRDS, PROTOBUF, crd_with_schema, named, open_schema};
use pintle_meta::{Object, Value};
use pintle_tests::{Apiserver, Connection, JsonLines, Protocol, TOKEN, request};
use serde_json::json;

const WIDGETS: &str = "/apis/example.com/v1/namespaces/default/widgets";
/// Objects of each resource. All of them are in one shard about once in 2^39 runs.
const COUNT: usize = 40;
const MIDDLE: u64 = 1 << 63;
const LOWER: &str = "shardRange(object.metadata.uid, '0x0000000000000000', '0x8000000000000000')";
const UPPER: &str = "shardRange(object.metadata.uid, '0x8000000000000000', '0x10000000000000000')";

/// 64-bit FNV-1a, as a client computes it.
fn hash(text: &str) -> u64 {
    let add = |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3);
    text.bytes().fold(0xcbf2_9ce4_8422_2325, add)
}

fn sharded(path: &str, selector: &str) -> String {
    format!("{path}?shardSelector={}", selector.replace(' ', "%20").replace('\'', "%27"))
}

fn names(list: &Value) -> Vec<String> {
    list.items_at(&["items"]).iter().map(|item| item.name().to_owned()).collect()
}

async fn watch(connection: &mut Connection, path: &str, query: &str) -> JsonLines {
    let path = format!("{path}&watch=true&timeoutSeconds=60{query}");
    JsonLines::new(connection.open(request("GET", &path, &[("authorization", TOKEN)], "")).await.unwrap())
}

async fn shards_divide_the_objects(server: &Apiserver, path: &str, kind: &str) {
    let mut connection = server.connect(Protocol::H2).await;
    let before = server.get(path).await.json();
    let since = format!("&resourceVersion={}", before.resource_version());

    let mut lower = Vec::new();
    let mut upper = Vec::new();
    for index in 0..COUNT {
        let mut object = json!({"apiVersion": before.text_at(&["apiVersion"]), "kind": kind});
        object["metadata"] = json!({"name": format!("o{index:02}")});
        if path == EVENTS {
            object["involvedObject"] = json!({"namespace": "default", "name": "a"});
        }

        let created = connection.send_as_admin("POST", path, &object).await.json();
        let shard = if hash(created.uid()) < MIDDLE { &mut lower } else { &mut upper };
        shard.push(created.name().to_owned());
    }

    let lower_path = sharded(path, LOWER);
    let upper_path = sharded(path, UPPER);
    let list = server.get(&lower_path).await.json();
    assert_eq!(names(&list), lower, "{path}");
    assert_eq!(list.text_at(&["metadata", "shardInfo", "selector"]), LOWER);

    let page = server.get(&format!("{upper_path}&limit=1")).await.json();
    assert_eq!(names(&page), upper[..1], "{path}");
    assert_eq!(page.at(&["metadata", "remainingItemCount"]), None);

    // All are open at the same time, because only watches with equal selectors may share their filter.
    let watches = [
        (watch(&mut connection, &lower_path, &since).await, &lower),
        (watch(&mut connection, &upper_path, &since).await, &upper),
        (watch(&mut connection, &upper_path, "").await, &upper),
    ];
    for (mut events, shard) in watches {
        for name in shard {
            let event = events.next().await.unwrap().unwrap();
            assert_eq!(event["object"].name(), name.as_str(), "{path}");
        }
    }

    assert_eq!(connection.send_as_admin("DELETE", &lower_path, "").await.status, 200);
    assert_eq!(names(&server.get(path).await.json()), upper, "{path}");
}

#[tokio::test]
async fn built_in_and_custom_resources_are_sharded() {
    let server = Apiserver::in_memory(&["--feature-gates=ShardedListAndWatch=true"]).await;
    server.create(CRDS, &crd_with_schema("widgets", "Namespaced", "Widget", &open_schema())).await;
    server.until(WIDGETS, 200).await;

    tokio::join!(
        shards_divide_the_objects(&server, CONFIG_MAPS, "ConfigMap"),
        shards_divide_the_objects(&server, EVENTS, "Event"),
        shards_divide_the_objects(&server, WIDGETS, "Widget"),
    );

    let of_namespace = |namespace: &str| {
        let start = hash(namespace);
        format!("shardRange(object.metadata.namespace, '0x{start:016x}', '0x{:016x}')", start + 1)
    };
    let in_default = server.get(&sharded("/api/v1/configmaps", &of_namespace("default"))).await.json();
    assert_eq!(names(&in_default), names(&server.get(CONFIG_MAPS).await.json()));
    assert!(names(&server.get(&sharded(CONFIG_MAPS, &of_namespace("other"))).await.json()).is_empty());

    let mut connection = server.connect(Protocol::H2).await;
    let headers = [("authorization", TOKEN), ("accept", PROTOBUF)];
    let in_protobuf = connection.get(&sharded(CONFIG_MAPS, LOWER), &headers).await;
    assert!(in_protobuf.body.windows(LOWER.len()).any(|part| part == LOWER.as_bytes()));

    let invalid = connection.send_as_admin("DELETE", &sharded(CONFIG_MAPS, "true"), "").await;
    invalid.assert_contains(500, "invalid shard selector: unexpected expression kind 5");

    let metrics = server.get("/metrics").await;
    metrics.assert_contains(200, "apiserver_watch_shards_total{");
    metrics.assert_contains(200, "apiserver_watch_filtered_events_total{");
    server.stop().await;
}

#[tokio::test]
async fn selector_is_ignored_without_the_gate() {
    let server = Apiserver::in_memory(&[]).await;
    server.create(CONFIG_MAPS, &named("a")).await;

    let list = server.get(&sharded(CONFIG_MAPS, "invalid")).await.json();
    assert_eq!(names(&list), ["a"]);
    assert_eq!(list.at(&["metadata", "shardInfo"]), None);
    server.stop().await;
}
