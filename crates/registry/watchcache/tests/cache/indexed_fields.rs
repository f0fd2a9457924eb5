//! The indexed fields of a resource change while it is served, as those of a CRD do.

use futures_util::poll;
use pintle_watchcache::{
    Config, Delivery, EndReason, Error, EventKind, Freshness, IndexedField, ListRequest, ResourceView, Start,
    WatchRequest, WatchScope,
};
use serde_json::json;
use std::pin::pin;
use std::time::Duration;

use crate::fixture::{Fixture, config, drain, live, names, next_event, settle};

const WIDGETS: &str = "example.com/widgets";

fn fields(names: &[&str]) -> Vec<IndexedField> {
    let field =
        |name: &&str| IndexedField { name: (*name).into(), json: vec![(*name).into()], protobuf: Vec::new() };
    names.iter().map(field).collect()
}

fn key(path: &str) -> String {
    format!("/registry/{WIDGETS}/{path}")
}

fn widget(node: &str, padding: usize) -> String {
    json!({"metadata": {}, "node": node, "zone": "z", "padding": "x".repeat(padding)}).to_string()
}

async fn on_node(widgets: &ResourceView, node: &str) -> Vec<String> {
    let request =
        ListRequest::new(widgets.range(None), Freshness::Latest).field(Some(("node".into(), node.into())));
    names(&widgets.cached().unwrap().list(request).await.unwrap())
}

#[tokio::test(start_paused = true)]
async fn changes_while_an_index_is_built_are_in_it() {
    let fixture = Fixture::new().await;
    let widgets = fixture.cache.resource(WIDGETS);
    let start = widgets.current_revision().await.unwrap();
    for name in ["a", "b", "c", "d", "f"] {
        fixture.put(&key(&format!("ns/{name}")), widget("old", 300_000)).await;
    }
    settle(&widgets).await;

    let mut indexing = pin!(widgets.index_by(fields(&["zone", "node"])));
    assert!(poll!(&mut indexing).is_pending(), "other tasks can run in between");
    fixture.delete(&key("ns/a")).await;
    fixture.put(&key("ns/c"), widget("new", 0)).await;
    fixture.put(&key("ns/e"), widget("new", 0)).await;
    fixture.delete(&key("ns/f")).await;
    settle(&widgets).await;
    indexing.await;

    assert_eq!(on_node(&widgets, "old").await, ["ns/b", "ns/d"]);
    assert_eq!(on_node(&widgets, "new").await, ["ns/c", "ns/e"]);
    for (node, events) in [("old", 8), ("new", 2)] {
        let request = WatchRequest::new(Start::After(start)).scope(WatchScope::field("node", node));
        assert_eq!(drain(&mut widgets.watch(request).await.unwrap()).len(), events, "{node}");
    }

    // An index with a stale key would still have a value for it.
    for name in ["b", "d"] {
        fixture.delete(&key(&format!("ns/{name}"))).await;
    }
    settle(&widgets).await;
    assert_eq!(widgets.distinct_values("node"), Some(1));
}

#[tokio::test(start_paused = true)]
async fn new_index_knows_no_values_of_dropped_changes_but_still_their_namespaces() {
    let fixture = Fixture::with_config(Config { ring_bytes: 20_000, ..config() }).await;
    let widgets = fixture.cache.resource(WIDGETS);
    widgets.index_by(fields(&["zone"])).await;
    let listed = fixture.put(&key("noisy/w"), widget("n", 0)).await;
    fixture.put(&key("noisy/w"), widget("m", 0)).await;
    for _ in 0..200 {
        fixture.put(&key("noisy/other"), widget("o", 0)).await;
    }
    settle(&widgets).await;

    widgets.index_by(fields(&["node"])).await;
    let resumed = |scope| widgets.watch(WatchRequest::new(Start::After(listed)).scope(scope));
    assert!(resumed(WatchScope::namespace("quiet")).await.is_ok());
    assert!(matches!(resumed(WatchScope::field("node", "m")).await, Err(Error::Expired { .. })));
}

#[tokio::test(start_paused = true)]
async fn slow_watcher_of_a_removed_field_stops_and_others_deliver_their_changes() {
    let fixture = Fixture::new().await;
    let widgets = fixture.cache.resource(WIDGETS);
    widgets.index_by(fields(&["zone", "node"])).await;
    let mut by_node = widgets.watch(live().scope(WatchScope::field("node", "n"))).await.unwrap();
    let mut all = widgets.watch(live()).await.unwrap();
    fixture.put(&key("ns/w"), widget("n", 0)).await;
    settle(&widgets).await;

    widgets.index_by(fields(&["zone"])).await;
    assert_eq!(next_event(&mut all).await.0, EventKind::Added);
    for watcher in [&mut by_node, &mut all] {
        assert!(matches!(watcher.next().await, Delivery::Ended(EndReason::Stopped)));
    }
}

#[tokio::test(start_paused = true)]
async fn value_that_all_objects_have_wakes_only_the_watchers_of_one_namespace() {
    let fixture = Fixture::new().await;
    let widgets = fixture.cache.resource(WIDGETS);
    widgets.index_by(fields(&["zone"])).await;

    let mut watchers = Vec::new();
    for number in 0..50 {
        let scope =
            WatchScope { namespace: Some(format!("ns{number}").into()), ..WatchScope::field("zone", "z") };
        watchers.push(widgets.watch(live().scope(scope)).await.unwrap());
    }

    fixture.put(&key("ns7/w"), widget("n", 0)).await;
    assert_eq!(next_event(&mut watchers[7]).await.1, "ns7/w");
    assert_eq!(fixture.cache.stats().wakeups, 1);
}

#[tokio::test(start_paused = true)]
async fn values_of_indexed_fields_count_as_history() {
    let fixture = Fixture::new().await;
    let widgets = fixture.cache.resource(WIDGETS);
    fixture.put(&key("ns/w"), widget("n", 100_000)).await;
    settle(&widgets).await;
    let before = fixture.cache.stats().ring_bytes;

    widgets.index_by(fields(&["padding"])).await;
    assert!(fixture.cache.stats().ring_bytes >= before + 100_000);
    widgets.index_by(Vec::new()).await;
    assert_eq!(fixture.cache.stats().ring_bytes, before);
}

#[tokio::test(start_paused = true)]
async fn indexes_count_in_the_size_of_a_checkpoint() {
    let fixture = Fixture::new().await;
    let widgets = fixture.cache.resource(WIDGETS);
    widgets.index_by(fields(&["zone", "node", "padding"])).await;
    for node in ["a", "b"] {
        tokio::time::sleep(Duration::from_secs(1)).await;
        fixture.put(&key("ns/w"), widget(node, 0)).await;
        settle(&widgets).await;
    }

    let stats = fixture.cache.stats();
    assert!(stats.checkpoints == 1 && stats.checkpoint_bytes > 3 * 2000, "{stats:?}");
}
