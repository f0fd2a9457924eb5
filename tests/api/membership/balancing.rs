//! `--balance-connections`: what the clients of a loaded server see when another server starts.

use super::cluster::Cluster;
use crate::fixtures::{CONFIG_MAPS, named};
use pintle_meta::{Object, Value};
use pintle_tests::{Connection, JsonLines, Protocol, TOKEN, request};

async fn watch(connection: &mut Connection, query: &str) -> JsonLines {
    let path = format!("{CONFIG_MAPS}?watch=true&timeoutSeconds=300&{query}");
    JsonLines::new(connection.open(request("GET", &path, &[("authorization", TOKEN)], "")).await.unwrap())
}

#[tokio::test]
async fn informer_moves_after_a_bookmark_and_other_watches_stay() {
    let cluster = Cluster::start("balancing").await;
    let loaded = cluster.apiserver(1, &["--balance-connections"]);
    loaded.until("/readyz", 200).await;
    loaded.until("/api/v1/namespaces/default", 200).await;

    let mut older = loaded.connect(Protocol::H2).await;
    let mut informer = watch(&mut older, "allowWatchBookmarks=true").await;
    informer.next().await.unwrap().expect("the bookmark after the initial events");
    let without_bookmarks = watch(&mut older, "").await;
    let mut newer = loaded.connect(Protocol::H2).await;
    let _keeps_it_open = watch(&mut newer, "").await;

    let new = cluster.apiserver(2, &[]);
    new.until("/readyz", 200).await;

    let mut last = Value::Null;
    while let Some(event) = informer.next().await.unwrap() {
        last = event;
    }
    assert_eq!(last.text_at(&["type"]), "BOOKMARK");
    assert!(older.send(request("GET", "/version", &[("authorization", TOKEN)], "")).await.is_err());

    assert_eq!(newer.send_as_admin("POST", CONFIG_MAPS, &named("a")).await.status, 201);
    let mut moved = new.connect(Protocol::H2).await;
    let resumed = watch(&mut moved, &format!("resourceVersion={}", last["object"].resource_version())).await;

    for mut events in [without_bookmarks, resumed] {
        let event = events.next().await.unwrap().unwrap();
        assert_eq!((event.text_at(&["type"]), event["object"].name()), ("ADDED", "a"));
    }
}
