//! Keys of unregistered resources, and their registration.

use pintle_storage::Revision;
use pintle_watchcache::{
    Config, Delivery, EndReason, Error, EventKind, Freshness, Placement, ResourceConfig, Start, WatchRequest,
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
    for prefix in ["widgets", "example.com/widgets"] {
        let fixture = fixture_with_large_resource(prefix).await;
        fixture.cache.remove_unused_prefixes(|_| true);
        let stats = fixture.cache.stats();
        assert_eq!(stats.entries, 50);
        assert!(stats.entry_bytes < 35_000, "{stats:?}");

        fixture.put(&format!("/registry/{prefix}/ns/w49"), "{}").await;
        settle(&fixture.pods()).await;
        let widgets = fixture.cache.resource(prefix);
        let written = fixture.put(&format!("/registry/{prefix}/ns/w48"), "{}").await;

        let snapshot = list_all(&widgets, Freshness::NotOlderThan(written)).await;
        assert_eq!(snapshot.count(), 50);
        for entry in snapshot.iter() {
            let length = entry.value().unwrap().len();
            assert_eq!(length, if entry.name() >= "w48" { 2 } else { 1000 }, "{}", entry.name());
        }
    }
}

/// A cache whose limit for unregistered keys is below the size of the objects with this prefix.
async fn fixture_with_large_resource(prefix: &str) -> Fixture {
    let storage = TestStorage::new();
    for number in 0..50 {
        storage.put(&format!("/registry/{prefix}/ns/w{number:02}"), vec![b' '; 1000]).await;
    }
    Fixture::on(storage, Config { unregistered_bytes: 20_000, ..config() }).await
}

#[tokio::test(start_paused = true)]
async fn custom_resources_keep_their_history_before_they_are_read() {
    let fixture = fixture_with_large_resource("example.com/widgets").await;
    let listed = fixture.put("/registry/pods/ns/p", "{}").await;
    let gadget = fixture.put("/registry/example.com/gadgets/ns/g", "{}").await;
    let widget = fixture.put("/registry/example.com/widgets/ns/w49", "{}").await;

    // This change can't be kept, because its previous value exceeds the limit for unregistered keys.
    fixture.put("/registry/unknown/large", vec![b' '; 30_000]).await;
    fixture.put("/registry/unknown/large", "{}").await;
    settle(&fixture.pods()).await;

    for (prefix, changed) in [("gadgets", Some(gadget)), ("widgets", Some(widget)), ("empty", None)] {
        let view = fixture.cache.resource(&format!("example.com/{prefix}"));
        let mut watcher = view.watch(WatchRequest::new(Start::After(listed))).await.unwrap();
        if let Some(changed) = changed {
            assert_eq!(next_event(&mut watcher).await.2, changed);
        }
        assert!(watcher.try_next().is_none());
    }
}

/// A move of the keys would drop the checkpoints of those that stay.
#[tokio::test(start_paused = true)]
async fn first_read_of_a_custom_resource_leaves_the_others_alone() {
    let fixture = Fixture::new().await;
    for _ in 0..600 {
        fixture.put("/registry/example.com/widgets/ns/w", "{}").await;
        fixture.put("/registry/unknown/key", "{}").await;
    }
    settle(&fixture.pods()).await;

    let before = fixture.cache.stats();
    assert!(before.checkpoints > 0);
    drop(fixture.cache.resource("example.com/gadgets"));
    assert_eq!(fixture.cache.stats(), before);
}

#[tokio::test(start_paused = true)]
async fn watch_never_resumes_without_the_deletions_of_a_resource_that_was_away() {
    let fixture = Fixture::new().await;
    let listed = fixture.put("/registry/example.com/widgets/a", "{}").await;
    let deleted = fixture.delete("/registry/example.com/widgets/a").await;
    settle(&fixture.cache.resource("example.com/widgets")).await;
    let resume =
        async |prefix| fixture.cache.resource(prefix).watch(WatchRequest::new(Start::After(listed))).await;

    fixture.cache.place("example.com/widgets", Placement::Unreachable("outage".into()));
    fixture.cache.place("example.com/widgets", Placement::Default);
    let event = resume("example.com/widgets").await.unwrap().try_next();
    assert!(matches!(event, Some(Delivery::Event(event)) if event.revision == deleted));

    fixture.cache.remove_prefix("example.com/widgets");
    assert!(matches!(resume("example.com/widgets").await, Err(Error::Expired { .. })));
    assert!(resume("example.com/gadgets").await.is_ok());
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
