//! Keys of unregistered resources, and their registration.

use pintle_storage::Revision;
use pintle_watchcache::{
    Config, Delivery, EndReason, EventKind, Freshness, ResourceConfig, Start, WatchRequest,
};

use crate::fixture::{Fixture, TestStorage, config, list_all, names, next_event, settle};

#[tokio::test(start_paused = true)]
async fn registered_resource_keeps_objects_and_history() {
    let storage = TestStorage::new();
    storage.put("/registry/example.com/widgets/ns/a", "{}").await;
    let fixture = Fixture::on(storage, config()).await;
    let before = fixture.put("/registry/example.com/widgets/ns/b", r#"{"v":1}"#).await;
    let changed = fixture.put("/registry/example.com/widgets/ns/b", r#"{"v":2}"#).await;
    fixture.put("/registry/example.com/others/ns/c", "{}").await;
    settle(&fixture.pods()).await;

    let widgets = fixture.cache.add_prefix(ResourceConfig::new("example.com/widgets"));
    assert_eq!(names(&list_all(&widgets, Freshness::Any).await), ["ns/a", "ns/b"]);

    let mut watcher = widgets.watch(WatchRequest::new(Start::After(before))).await.unwrap();
    assert_eq!(next_event(&mut watcher).await, (EventKind::Modified, "ns/b".into(), changed, changed));
    let live = fixture.put("/registry/example.com/widgets/c", "{}").await;
    assert_eq!(next_event(&mut watcher).await, (EventKind::Added, "/c".into(), live, live));

    let others = fixture.cache.resource("example.com/others");
    assert_eq!(names(&list_all(&others, Freshness::Any).await), ["ns/c"]);
}

#[tokio::test(start_paused = true)]
async fn dropped_values_are_loaded_on_registration() {
    let storage = TestStorage::new();
    for number in 0..50 {
        storage.put(&format!("/registry/example.com/widgets/ns/w{number:02}"), vec![b' '; 1000]).await;
    }

    let fixture = Fixture::on(storage, Config { unregistered_bytes: 20_000, ..config() }).await;
    let stats = fixture.cache.stats();
    assert_eq!(stats.entries, 50);
    assert!(stats.entry_bytes < 35_000, "{stats:?}");

    fixture.put("/registry/example.com/widgets/ns/w49", "{}").await;
    settle(&fixture.pods()).await;
    let widgets = fixture.cache.resource("example.com/widgets");
    let written = fixture.put("/registry/example.com/widgets/ns/w48", "{}").await;

    let snapshot = list_all(&widgets, Freshness::NotOlderThan(written)).await;
    assert_eq!(snapshot.count(), 50);
    for entry in snapshot.iter() {
        let length = entry.value().unwrap().len();
        assert_eq!(length, if entry.name() >= "w48" { 2 } else { 1000 }, "{}", entry.name());
    }
}

#[tokio::test(start_paused = true)]
async fn changed_indexed_fields_end_watches() {
    let fixture = Fixture::new().await;
    let first = fixture.put("/registry/pods/ns/p", "{}").await;
    settle(&fixture.pods()).await;
    let mut watcher = fixture.watch_pods().await;

    let same = fixture.cache.add_prefix(config().resources.remove(0));
    assert!(watcher.try_next().is_none(), "the same fields change nothing");
    drop(same);

    let pods = fixture.cache.add_prefix(ResourceConfig::new("pods"));
    assert!(matches!(watcher.next().await, Delivery::Ended(EndReason::Stopped)));

    let start = Start::After(Revision::new(first.get() - 1));
    let mut watcher = pods.watch(WatchRequest::new(start)).await.unwrap();
    assert_eq!(next_event(&mut watcher).await.2, first);
}

#[tokio::test(start_paused = true)]
async fn only_resources_that_are_gone_empty_and_unread_are_forgotten() {
    let fixture = Fixture::new().await;
    let changes_after_cleanup = |is_gone: bool| {
        fixture.cache.remove_unused_prefixes(|_| is_gone);
        fixture.cache.stats().changes
    };

    // Each has two changes.
    for prefix in ["pods", "example.com/empty", "example.com/read", "example.com/stored"] {
        drop(fixture.cache.resource(prefix));
        let key = format!("/registry/{prefix}/a");
        fixture.put(&key, "{}").await;
        if prefix.ends_with("stored") {
            fixture.put(&key, "{ }").await;
        } else {
            fixture.delete(&key).await;
        }
    }
    let reader = fixture.cache.resource("example.com/read");
    settle(&fixture.pods()).await;

    assert_eq!(changes_after_cleanup(false), 8);
    assert_eq!(changes_after_cleanup(true), 6);
    drop(reader);
    assert_eq!(changes_after_cleanup(true), 4);

    fixture.put("/registry/example.com/empty/b", "{}").await;
    settle(&fixture.pods()).await;
    assert_eq!(fixture.cache.resource("example.com/empty").stats().objects, 1);
}
