//! Storage without progress notifications, like some versions of etcd.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use pintle_storage::{KeyRange, RangeRequest, Revision, Storage};
use pintle_watchcache::{Delivery, EventKind, Freshness, Start, WatchRequest};
use tokio::time::{Instant, sleep};

use crate::fixture::{Fixture, TestStorage, config, list_all, names, next_event, pod};

/// A store with one pod that was written twice, and the revision of the first write.
async fn silent() -> (Arc<TestStorage>, Revision) {
    let storage = TestStorage::new();
    storage.sends_progress.store(false, Ordering::SeqCst);
    let first = storage.put("/registry/pods/ns/p", pod("a", "n")).await;
    storage.put("/registry/pods/ns/p", pod("b", "n")).await;
    (storage, first)
}

async fn fixture_on_silent() -> Fixture {
    let (storage, _) = silent().await;
    Fixture::on(storage, config()).await
}

#[tokio::test(start_paused = true)]
async fn cache_is_ready_with_history_without_progress() {
    let (storage, first) = silent().await;
    // The last change belongs to a key that the cache does not watch.
    let other = storage.put("/elsewhere", "").await;

    let begun = Instant::now();
    let fixture = Fixture::on(storage, config()).await;
    assert!(begun.elapsed() < Duration::from_secs(1), "{:?}", begun.elapsed());

    let mut watcher = fixture.pods().watch(WatchRequest::new(Start::After(first))).await.unwrap();
    let (kind, name, revision, _) = next_event(&mut watcher).await;
    assert_eq!((kind, name, revision.next()), (EventKind::Modified, "ns/p".into(), other));
    assert!(watcher.try_next().is_none());
}

#[tokio::test(start_paused = true)]
async fn cache_of_empty_storage_is_ready_at_once() {
    let storage = TestStorage::new();
    storage.sends_progress.store(false, Ordering::SeqCst);
    let begun = Instant::now();
    Fixture::on(storage, config()).await;
    assert!(begun.elapsed() < Duration::from_secs(1), "{:?}", begun.elapsed());
}

#[tokio::test(start_paused = true)]
async fn consistent_list_includes_writes_that_were_not_delivered() {
    let fixture = fixture_on_silent().await;
    fixture.storage.deliver(false);
    let written = fixture.put("/registry/pods/ns/q", pod("a", "n")).await;

    let list = list_all(&fixture.pods(), Freshness::Latest).await;
    assert_eq!(names(&list), ["ns/p", "ns/q"]);
    assert!(list.revision() >= written);
}

/// The revision belongs to a key outside of the reflector's range, but without progress notifications it watches all
/// keys.
#[tokio::test(start_paused = true)]
async fn consistent_list_does_not_wait_for_progress() {
    let fixture = fixture_on_silent().await;
    let other = fixture.put("/registry/events/ns/e", "{}").await;

    let begun = Instant::now();
    let list = list_all(&fixture.pods(), Freshness::Latest).await;
    assert_eq!((names(&list), list.revision()), (vec!["ns/p".to_owned()], other));
    assert!(begun.elapsed() < Duration::from_secs(1), "{:?}", begun.elapsed());
}

#[tokio::test(start_paused = true)]
async fn silent_storage_watch_counts_as_connected() {
    let fixture = fixture_on_silent().await;
    let mut watcher = fixture.watch_pods().await;

    for _ in 0..600 {
        sleep(Duration::from_secs(1)).await;
        assert!(fixture.cache.is_ready());
    }
    assert!(watcher.try_next().is_none());

    let written = fixture.put("/registry/pods/ns/q", pod("a", "n")).await;
    assert_eq!(next_event(&mut watcher).await, (EventKind::Added, "ns/q".into(), written, written));
}

/// No event shows the end of the outage.
#[tokio::test(start_paused = true)]
async fn cache_is_ready_after_outage_without_events() {
    let fixture = fixture_on_silent().await;
    for _ in 0..3 {
        let mut watcher = fixture.watch_pods().await;
        fixture.storage.memory.lose_leader();
        sleep(Duration::from_secs(120)).await;
        assert!(fixture.cache.is_ready());
        assert!(watcher.try_next().is_none());

        fixture.put("/registry/pods/ns/p", pod("c", "n")).await;
        assert!(matches!(watcher.next().await, Delivery::Event(_)));
    }
}

/// Controllers wait until the cache of every resource has reached a revision.
#[tokio::test(start_paused = true)]
async fn quiet_resource_advances_without_permission_for_all_keys() {
    let (storage, _) = silent().await;
    storage.denies_all_keys.store(true, Ordering::SeqCst);
    let fixture = Fixture::on(storage, config()).await;

    let other = fixture.put("/registry/events/ns/e", "{}").await;

    fixture.pods().wait_for_revision(other).await.unwrap();
}

/// The cache of a user who may only read the storage prefix, after a write of another one.
async fn tenant() -> (Fixture, Revision) {
    let (storage, _) = silent().await;
    storage.denies_all_keys.store(true, Ordering::SeqCst);
    let fixture = Fixture::on(storage, config()).await;
    sleep(Duration::from_secs(1)).await;

    let written = fixture.put("/neighbour/key", "").await;
    (fixture, written)
}

#[tokio::test(start_paused = true)]
async fn tenant_lists_without_waiting_or_writing() {
    let (fixture, written) = tenant().await;
    let begun = Instant::now();

    let list = list_all(&fixture.pods(), Freshness::Latest).await;

    assert_eq!(names(&list), ["ns/p"]);
    assert_eq!(list.revision(), written);
    assert_eq!(begun.elapsed(), Duration::ZERO);
}

/// Further pages, authorizers and controllers wait for such revisions.
#[tokio::test(start_paused = true)]
async fn tenant_reaches_the_revision_of_a_neighbour() {
    let (fixture, written) = tenant().await;
    fixture.pods().wait_for_revision(written).await.unwrap();

    // A revision that does not exist causes no writes, and no marker stays.
    fixture.pods().wait_for_revision(Revision::new(1000)).await.unwrap_err();
    let stored = fixture.storage.range(RangeRequest::new(KeyRange::prefix("/registry/"))).await.unwrap();
    assert_eq!(stored.count, 1);
    assert_eq!(stored.revision, written.next().next());
}

#[tokio::test(start_paused = true)]
async fn tenant_reopens_only_a_watch_that_has_missed_a_marker() {
    let (fixture, written) = tenant().await;
    let opened = || fixture.storage.watches.lock().len();
    let at_start = opened();

    fixture.pods().wait_for_revision(written).await.unwrap();
    let written = fixture.put("/neighbour/key", "").await;
    sleep(Duration::from_secs(120)).await;
    assert_eq!(opened(), at_start);

    fixture.storage.deliver(false);
    fixture.pods().wait_for_revision(written).await.unwrap_err();
    sleep(Duration::from_secs(60)).await;
    assert!(opened() > at_start);
}

#[tokio::test(start_paused = true)]
async fn tenant_starts_with_history() {
    let (storage, first) = silent().await;
    storage.denies_all_keys.store(true, Ordering::SeqCst);
    storage.put("/neighbour/key", "").await;
    let fixture = Fixture::on(storage, config()).await;

    let mut watcher = fixture.pods().watch(WatchRequest::new(Start::After(first))).await.unwrap();
    assert_eq!(next_event(&mut watcher).await.0, EventKind::Modified);
}
