//! Watches: from a resource version, resumed, with a selector, and through the watcher of kube's runtime.

use super::{config_maps, create};
use futures_util::{Stream, StreamExt, pin_mut};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::{DeleteParams, ListParams, Patch, PatchParams, WatchEvent, WatchParams};
use kube::runtime::watcher::{self, watcher};
use pintle_tests::Server;
use serde_json::json;
use std::time::Duration;
use tokio::time::timeout;

/// Time limit for an event; longer than any watch in these tests.
const EVENT_MAX: Duration = Duration::from_secs(60);

/// Type of an event with the name of its object, and its resource version.
fn summary(event: kube::Result<WatchEvent<ConfigMap>>) -> (String, String) {
    let object = |word: &str, object: ConfigMap| {
        let name = object.metadata.name.unwrap_or_default();
        (format!("{word} {name}"), object.metadata.resource_version.unwrap_or_default())
    };
    match event.unwrap() {
        WatchEvent::Added(added) => object("added", added),
        WatchEvent::Modified(modified) => object("modified", modified),
        WatchEvent::Deleted(deleted) => object("deleted", deleted),
        WatchEvent::Bookmark(bookmark) => ("bookmark".to_owned(), bookmark.metadata.resource_version),
        WatchEvent::Error(error) => (format!("error {}", error.code), String::new()),
    }
}

async fn next(
    events: &mut (impl Stream<Item = kube::Result<WatchEvent<ConfigMap>>> + Unpin),
) -> (String, String) {
    summary(timeout(EVENT_MAX, events.next()).await.expect("an event in time").expect("the stream is open"))
}

#[tokio::test]
async fn resumed_watch_neither_repeats_nor_skips_events() {
    let server = Server::start();
    let api = config_maps(&server).await;
    let from = api.list(&ListParams::default()).await.unwrap().metadata.resource_version.unwrap();
    let events = api.watch(&WatchParams::default(), &from).await.unwrap();
    pin_mut!(events);

    create(&api, "a").await.unwrap();
    let changed = Patch::Merge(json!({"data": {"k": "v"}}));
    api.patch("a", &PatchParams::default(), &changed).await.unwrap();
    assert_eq!(next(&mut events).await.0, "added a");
    let (what, seen) = next(&mut events).await;
    assert_eq!(what, "modified a");

    api.delete("a", &DeleteParams::default()).await.unwrap();
    create(&api, "b").await.unwrap();
    assert_eq!(next(&mut events).await.0, "deleted a");

    // A second watch resumes after the last event that the first one had received.
    let resumed = api.watch(&WatchParams::default(), &seen).await.unwrap();
    pin_mut!(resumed);
    assert_eq!(next(&mut resumed).await.0, "deleted a");
    assert_eq!(next(&mut resumed).await.0, "added b");
    assert_eq!(next(&mut events).await.0, "added b");
    server.stop().await;
}

#[tokio::test]
async fn watch_with_selector_sends_added_and_deleted_for_label_changes() {
    let server = Server::start();
    let api = config_maps(&server).await;
    let from = api.list(&ListParams::default()).await.unwrap().metadata.resource_version.unwrap();
    let events = api.watch(&WatchParams::default().labels("on=yes"), &from).await.unwrap();
    pin_mut!(events);

    create(&api, "a").await.unwrap();
    for value in ["yes", "no"] {
        let label = Patch::Merge(json!({"metadata": {"labels": {"on": value}}}));
        api.patch("a", &PatchParams::default(), &label).await.unwrap();
    }
    assert_eq!(next(&mut events).await.0, "added a");
    assert_eq!(next(&mut events).await.0, "deleted a");
    server.stop().await;
}

#[tokio::test]
async fn runtime_watcher_lists_and_watches() {
    for config in [watcher::Config::default(), watcher::Config::default().streaming_lists()] {
        let server = Server::start();
        let api = config_maps(&server).await;
        create(&api, "before").await.unwrap();

        let events = watcher(api.clone(), config);
        pin_mut!(events);

        // A streaming list may start at any version, so that the first object may also come after the initial
        // events.
        let mut seen = Vec::new();
        let mut is_initialized = false;
        while seen.last().is_none_or(|name| name != "after") {
            match timeout(EVENT_MAX, events.next()).await.unwrap().unwrap().unwrap() {
                watcher::Event::Init => {}
                watcher::Event::InitApply(object) => {
                    assert!(!is_initialized, "initial object after the end of the initial events");
                    seen.push(object.metadata.name.unwrap());
                }
                watcher::Event::InitDone => {
                    is_initialized = true;
                    create(&api, "after").await.unwrap();
                }
                watcher::Event::Apply(object) => seen.push(object.metadata.name.unwrap()),
                other @ watcher::Event::Delete(_) => panic!("nothing was deleted: {other:?}"),
            }
        }

        assert_eq!((seen, is_initialized), (vec!["before".to_owned(), "after".to_owned()], true));
        server.stop().await;
    }
}

/// A server ends its watches at once when it shuts down, so that clients reconnect to another one.
#[tokio::test]
async fn server_shutdown_ends_watches() {
    let server = Server::start();
    let api = config_maps(&server).await;
    let events = api.watch(&WatchParams::default().disable_bookmarks(), "0").await.unwrap();
    pin_mut!(events);
    create(&api, "a").await.unwrap();
    assert_eq!(next(&mut events).await.0, "added a");

    server.stop().await;
    assert!(timeout(EVENT_MAX, events.next()).await.unwrap().is_none_or(|event| event.is_err()));
}
