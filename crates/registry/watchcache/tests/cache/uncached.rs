//! Resources that are not cached: gets and lists from storage, watches from the ring buffer.

use std::sync::atomic::Ordering;

use pintle_storage::Revision;
use pintle_watchcache::{
    Config, Delivery, Error, EventKind, Freshness, ListRequest, Start, WatchRequest, WatchScope,
};

use crate::fixture::{Fixture, TestStorage, config, next_event};

#[tokio::test(start_paused = true)]
async fn events_are_read_from_storage_and_watched_from_cache() {
    let storage = TestStorage::new();
    let first = storage.put("/registry/events/ns/e", r#"{"v":1}"#).await;
    let fixture = Fixture::on(storage, config()).await;

    let events = fixture.cache.resource("events");
    assert!(!events.is_cached());
    let found = events.get(&events.key(Some("ns"), "e"), Freshness::Any).await.unwrap();
    assert_eq!(found.entry.as_ref().map(|entry| entry.mod_revision()), Some(first));
    assert_eq!(found.entry.unwrap().id(), None);

    let start = Start::InitialThenLive(Freshness::Latest);
    let mut watcher = events.watch(WatchRequest::new(start)).await.unwrap();
    let mut other =
        events.watch(WatchRequest::new(start).scope(WatchScope::namespace("other"))).await.unwrap();
    assert_eq!(next_event(&mut watcher).await, (EventKind::Added, "ns/e".into(), first, first));
    assert!(matches!(watcher.next().await, Delivery::InitialEventsEnd(_)));
    assert!(matches!(other.next().await, Delivery::InitialEventsEnd(_)));

    let changed = fixture.put("/registry/events/ns/e", r#"{"v":2}"#).await;
    let deleted = fixture.delete("/registry/events/ns/e").await;
    assert_eq!(next_event(&mut watcher).await, (EventKind::Modified, "ns/e".into(), changed, changed));
    assert_eq!(next_event(&mut watcher).await, (EventKind::Deleted, "ns/e".into(), deleted, changed));
    assert!(other.try_next().is_none());
    assert_eq!(fixture.cache.stats().entries, 0);

    let mut past = events.watch(WatchRequest::new(Start::After(first))).await.unwrap();
    assert_eq!(next_event(&mut past).await, (EventKind::Modified, "ns/e".into(), changed, changed));
}

#[tokio::test(start_paused = true)]
async fn lists_of_events_read_only_the_limit() {
    let storage = TestStorage::new();
    for number in 0..50 {
        storage.put(&format!("/registry/events/ns/e{number:02}"), "{}").await;
    }

    let fixture = Fixture::on(storage, Config { page_size: 8, ..config() }).await;
    let events = fixture.cache.resource("events");
    let all = ListRequest::new(events.range(None), Freshness::Latest);
    let ranges = || fixture.storage.ranges.load(Ordering::SeqCst);

    assert!(events.cached().is_none());

    let before = ranges();
    let mut reader = events.read_list(&all, None).await.unwrap();
    for number in 0..50 {
        assert_eq!(reader.next().await.unwrap().unwrap().name(), format!("e{number:02}"));
    }
    assert!(reader.next().await.unwrap().is_none());
    assert_eq!(ranges() - before, 7);

    let before = ranges();
    let reader = events.read_list(&all.clone().limit(5), None).await.unwrap();
    assert_eq!(ranges() - before, 1);
    assert_eq!(reader.page(5).await.unwrap().next.unwrap().remaining, Some(45));

    let reader = events.read_list(&all.limit(20), None).await.unwrap();
    assert_eq!(reader.page(20).await.unwrap().next.unwrap().remaining, Some(30));
}

#[tokio::test(start_paused = true)]
async fn exact_revisions_of_events_are_read_from_storage() {
    let fixture = Fixture::new().await;
    let events = fixture.cache.resource("events");
    let list =
        async |freshness| events.read_list(&ListRequest::new(events.range(None), freshness), None).await;

    let first = fixture.put("/registry/events/ns/e", "{}").await;
    let second = fixture.delete("/registry/events/ns/e").await;
    assert!(list(Freshness::Exact(first)).await.unwrap().next().await.unwrap().is_some());
    assert_eq!(events.count(events.range(None), Freshness::Exact(first)).await.unwrap().objects, 1);
    assert_eq!(list(Freshness::Exact(second)).await.unwrap().revision(), second);

    let requested = Revision::new(1 << 40);
    for freshness in [Freshness::Exact(requested), Freshness::NotOlderThan(requested)] {
        assert!(matches!(list(freshness).await, Err(Error::TooLargeRevision { .. })));
    }

    fixture.storage.compact().await;
    assert_eq!(list(Freshness::Exact(first)).await.unwrap_err(), Error::Expired { oldest: second });
}
