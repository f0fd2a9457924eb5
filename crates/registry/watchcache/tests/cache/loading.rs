//! Initial list, broken storage watches, and listing again.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::FutureExt;
use pintle_storage::{ClusterIndex, Revision, Storage};
use pintle_watchcache::{
    Config, Delivery, EndReason, Error, EventKind, Freshness, Start, WatchRequest, WatchScope,
};
use tokio::time::sleep;

use crate::fixture::{Fixture, TestStorage, config, list_all, live, names, next_event, pod, settle};

#[tokio::test(start_paused = true)]
async fn initial_list_in_pages_is_followed_by_watch() {
    let storage = TestStorage::new();
    for number in 0..25 {
        storage.put(&format!("/registry/pods/ns/p{number:02}"), pod("a", "n")).await;
        storage.put(&format!("/registry/services/specs/ns/s{number:02}"), "{}").await;
    }

    let fixture = Fixture::on(storage, Config { page_size: 3, ..config() }).await;
    assert_eq!(list_all(&fixture.pods(), Freshness::Any).await.count(), 25);

    let services = fixture.cache.resource("services/specs");
    let found = services.get(&services.key(Some("ns"), "s07"), Freshness::Any).await.unwrap();
    assert_eq!(found.entry.unwrap().namespace(), "ns");

    let revision = fixture.put("/registry/pods/ns/p25", pod("a", "n")).await;
    let snapshot = list_all(&fixture.pods(), Freshness::NotOlderThan(revision)).await;
    assert_eq!((snapshot.count(), snapshot.revision()), (26, revision));
}

#[tokio::test(start_paused = true)]
async fn initial_list_uses_scan_if_offered() {
    let storage = TestStorage::new();
    storage.scans.store(true, Ordering::SeqCst);
    for number in 0..300 {
        storage.put(&format!("/registry/pods/ns/p{number:03}"), pod("a", "n")).await;
    }

    let fixture = Fixture::on(Arc::clone(&storage), config()).await;
    let initial = list_all(&fixture.pods(), Freshness::Any).await;
    assert_eq!((initial.count(), storage.ranges.load(Ordering::SeqCst)), (300, 0));

    // Dropped revisions are read from storage, and sorted by key.
    for number in 0..300 {
        fixture.put(&format!("/registry/pods/ns/p{number:03}"), pod("b", "n")).await;
    }
    let past = list_all(&fixture.pods(), Freshness::Exact(initial.revision())).await;
    assert!(names(&past).is_sorted() && past.count() == 300);
    assert_eq!(names(&past), names(&initial));
}

#[tokio::test(start_paused = true)]
async fn compaction_during_initial_list_restarts_it() {
    let storage = TestStorage::new();
    for number in 0..10 {
        storage.put(&format!("/registry/pods/ns/p{number}"), "{}").await;
    }
    *storage.compact_after.lock() = Some(2);

    let fixture = Fixture::on(storage, Config { page_size: 2, pages_in_flight: 1, ..config() }).await;
    assert_eq!(list_all(&fixture.pods(), Freshness::Any).await.count(), 10);
    let late = fixture.cache.resource("configmaps");
    assert!(late.get(&late.key(Some("ns"), "late"), Freshness::Any).await.unwrap().entry.is_some());
}

#[tokio::test(start_paused = true)]
async fn broken_storage_watch_resumes_without_loss() {
    let fixture = Fixture::new().await;
    let mut watcher = fixture.watch_pods().await;

    for number in 0..20 {
        fixture.put("/registry/pods/ns/p", pod("a", &number.to_string())).await;
        fixture.storage.memory.lose_leader();
        fixture.put("/registry/pods/ns/q", pod("a", &number.to_string())).await;
    }

    let mut last = Revision::ZERO;
    for _ in 0..40 {
        let (_, _, revision, _) = next_event(&mut watcher).await;
        assert!(last == Revision::ZERO || revision == last.next(), "{last} then {revision}");
        last = revision;
    }
}

#[tokio::test(start_paused = true)]
async fn compaction_during_disconnection_expires_watches_and_lists_again() {
    let fixture = Fixture::new().await;
    fixture.put("/registry/pods/ns/same", pod("a", "n")).await;
    fixture.put("/registry/pods/ns/gone", pod("a", "n")).await;
    settle(&fixture.pods()).await;
    let before = list_all(&fixture.pods(), Freshness::Any).await;
    let mut quiet = fixture.watch_pods().await;

    fixture.storage.deliver(false);
    fixture.delete("/registry/pods/ns/gone").await;
    fixture.put("/registry/pods/ns/new", pod("a", "n")).await;
    tokio::task::yield_now().await;
    fixture.put("/registry/pods/ns/new", pod("b", "n")).await;
    let new = fixture.put("/registry/pods/ns/new", pod("c", "n")).await;
    fixture.storage.memory.lose_leader();
    fixture.storage.compact().await;

    // The broken watch first delivers the updates that it holds.
    fixture.storage.deliver(true);
    let after = list_all(&fixture.pods(), Freshness::Latest).await;
    assert_eq!(names(&after), ["ns/new", "ns/same"]);
    assert_eq!(after.revision(), new);

    let same = b"/registry/pods/ns/same";
    assert_eq!(before.get(same).unwrap().id(), after.get(same).unwrap().id());

    loop {
        match quiet.next().await {
            Delivery::Event(_) => {}
            Delivery::Ended(EndReason::Expired) => break,
            other => panic!("{other:?}"),
        }
    }

    let too_old = fixture.pods().watch(WatchRequest::new(Start::After(Revision::FIRST))).await;
    assert!(matches!(too_old, Err(Error::Expired { .. })), "{too_old:?}");
}

#[tokio::test(start_paused = true)]
async fn watch_expires_if_a_whole_life_of_an_object_was_compacted() {
    let fixture = Fixture::new().await;
    fixture.put("/registry/pods/ns/p", pod("a", "n")).await;
    settle(&fixture.pods()).await;
    let mut pods = fixture.watch_pods().await;

    // The broken watch still delivers the updates that it holds, so those are of another resource.
    fixture.storage.deliver(false);
    for _ in 0..3 {
        fixture.put("/registry/configmaps/ns/c", "{}").await;
        tokio::task::yield_now().await;
    }
    fixture.storage.memory.lose_leader();
    fixture.put("/registry/pods/ns/brief", pod("a", "n")).await;
    fixture.delete("/registry/pods/ns/brief").await;
    fixture.put("/registry/configmaps/ns/c", "{}").await;
    fixture.storage.compact().await;
    fixture.storage.deliver(true);

    settle(&fixture.pods()).await;
    assert!(matches!(pods.try_next(), Some(Delivery::Ended(EndReason::Expired))));
}

#[tokio::test(start_paused = true)]
async fn watch_can_start_before_the_cache() {
    let storage = TestStorage::new();
    let start = storage.put("/registry/pods/ns/p", pod("a", "n1")).await;
    let changed = storage.put("/registry/pods/ns/p", pod("a", "n2")).await;
    let deleted = storage.delete("/registry/pods/ns/p").await;
    storage.put("/registry/configmaps/ns/c", "{}").await;

    let fixture = Fixture::on(storage, config()).await;
    let mut watcher = fixture.pods().watch(WatchRequest::new(Start::After(start))).await.unwrap();
    assert_eq!(next_event(&mut watcher).await, (EventKind::Modified, "ns/p".into(), changed, changed));
    assert_eq!(next_event(&mut watcher).await, (EventKind::Deleted, "ns/p".into(), deleted, changed));
    assert!(watcher.try_next().is_none());
}

#[tokio::test(start_paused = true)]
async fn backfill_is_repeated_after_its_member_fails() {
    let storage = TestStorage::new();
    let start = storage.put("/registry/pods/ns/p", pod("a", "n1")).await;
    let changed = storage.put("/registry/pods/ns/p", pod("a", "n2")).await;
    // The events alone do not complete the backfill.
    storage.put("/other", "{}").await;
    storage.deliver(false);

    let fail_member = async {
        sleep(Duration::from_secs(1)).await;
        storage.memory.lose_leader();
        storage.deliver(true);
    };
    let (fixture, ()) = tokio::join!(Fixture::on(Arc::clone(&storage), config()), fail_member);

    let mut watcher = fixture.pods().watch(WatchRequest::new(Start::After(start))).await.unwrap();
    assert_eq!(next_event(&mut watcher).await, (EventKind::Modified, "ns/p".into(), changed, changed));
}

#[tokio::test(start_paused = true)]
async fn backfill_reaches_back_to_compacted_revision() {
    let storage = TestStorage::new();
    let first = storage.put("/registry/pods/ns/p", pod("a", "n1")).await;
    let second = storage.put("/registry/pods/ns/p", pod("a", "n2")).await;
    Storage::compact(&*storage, second).await.unwrap();
    let third = storage.put("/registry/pods/ns/p", pod("a", "n3")).await;

    let fixture = Fixture::on(storage, config()).await;
    let expired = fixture.pods().watch(WatchRequest::new(Start::After(first))).await.unwrap_err();
    assert_eq!(expired, Error::Expired { oldest: second });

    let mut watcher = fixture.pods().watch(WatchRequest::new(Start::After(second))).await.unwrap();
    assert_eq!(next_event(&mut watcher).await, (EventKind::Modified, "ns/p".into(), third, third));
}

#[tokio::test(start_paused = true)]
async fn backfill_reaches_back_over_the_heartbeats_of_the_resume_period() {
    let storage = TestStorage::new();
    let start = |ring_bytes| {
        Fixture::on(Arc::clone(&storage), Config { backfill_revisions: 3, ring_bytes, ..config() })
    };
    let oldest = async |fixture: &Fixture| match fixture
        .pods()
        .watch(WatchRequest::new(Start::After(Revision::FIRST)))
        .await
    {
        Err(Error::Expired { oldest }) => oldest,
        other => panic!("{other:?}"),
    };

    let mut heartbeats = Vec::new();
    let mut changes = Vec::new();
    for _ in 0..10 {
        heartbeats.push(storage.put("/registry/leases/kube-system/apiserver-a", "{}").await);
        changes.push(storage.put("/registry/pods/ns/p", pod("a", "n")).await);
    }
    storage.put("/registry/leases/kube-system/apiserver-new", "{}").await;

    let fixture = start(1 << 20).await;
    assert_eq!(oldest(&fixture).await, heartbeats[3]);
    let mut watcher = fixture.pods().watch(WatchRequest::new(Start::After(heartbeats[3]))).await.unwrap();
    for change in &changes[3..] {
        assert_eq!(next_event(&mut watcher).await.2, *change);
    }
    assert!(watcher.try_next().is_none());

    // Within the memory limit, the newest changes stay.
    assert!((changes[3]..changes[9]).contains(&oldest(&start(1200).await).await));
}

#[tokio::test(start_paused = true)]
async fn noisy_writer_does_not_take_the_backfill_of_other_watches() {
    // In one segment, and in several.
    for backfill_revisions in [1000, 3] {
        let storage = TestStorage::new();
        storage.put("/registry/leases/kube-system/apiserver-a", "{}").await;
        let listed = storage.put("/registry/pods/ns/left", pod("a", "left")).await;
        storage.delete("/registry/pods/ns/left").await;
        let changed = storage.put("/registry/example.com/gadgets/ns/g", "{}").await;
        for _ in 0..300 {
            storage.put("/registry/pods/ns/noisy", pod("a", "busy")).await;
        }

        let fixture = Fixture::on(storage, Config { backfill_revisions, ring_bytes: 5000, ..config() }).await;
        let resumed = || WatchRequest::new(Start::After(listed));
        let mut gadgets = fixture.cache.resource("example.com/gadgets").watch(resumed()).await.unwrap();
        assert_eq!(next_event(&mut gadgets).await.2, changed);

        for (node, is_expired) in [("busy", true), ("left", true), ("quiet", false)] {
            let result =
                fixture.pods().watch(resumed().scope(WatchScope::field("spec.nodeName", node))).await;
            assert_eq!(result.is_err(), is_expired, "{node}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn long_outage_ends_watches_until_storage_returns() {
    let fixture = Fixture::new().await;
    let mut watcher = fixture.watch_pods().await;

    fixture.storage.deliver(false);
    fixture.storage.memory.lose_leader();
    fixture.put("/registry/pods/ns/unseen", pod("a", "n")).await;
    assert!(matches!(watcher.next().await, Delivery::Ended(EndReason::StorageLost)));
    assert!(!fixture.cache.is_ready());
    let result = fixture.pods().watch(live()).await;
    assert!(matches!(result, Err(Error::NotReady)));

    fixture.storage.deliver(true);
    fixture.cache.wait_ready().await;
    settle(&fixture.pods()).await;
    let mut watcher = fixture.watch_pods().await;
    fixture.put("/registry/pods/ns/p", pod("a", "n")).await;
    assert_eq!(next_event(&mut watcher).await.0, EventKind::Added);
}

/// etcd 3.6 ignores progress requests while a watch starts above the current revision, so the watch is silent until
/// the next write.
#[tokio::test(start_paused = true)]
async fn silent_storage_watch_is_connected_without_writes() {
    let storage = TestStorage::new();
    storage.progress_needs_write.store(true, Ordering::SeqCst);
    storage.put("/registry/pods/ns/p", pod("a", "n")).await;
    let fixture = Fixture::on(storage, config()).await;
    let mut watcher = fixture.watch_pods().await;

    for _ in 0..2 {
        for _ in 0..300 {
            sleep(Duration::from_secs(1)).await;
            assert!(fixture.cache.is_ready());
        }
        assert!(watcher.try_next().is_none());
        // The cache must also become ready after an outage without a write.
        fixture.storage.memory.lose_leader();
    }

    fixture.put("/registry/pods/ns/q", pod("a", "n")).await;
    assert_eq!(next_event(&mut watcher).await.0, EventKind::Added);

    let opened = fixture.storage.watches.lock().len();
    sleep(Duration::from_secs(300)).await;
    assert_eq!(fixture.storage.watches.lock().len(), opened, "a stream that is up to date is kept");
}

/// A member that hangs may respond with old data.
#[tokio::test(start_paused = true)]
async fn stalled_storage_watch_is_reopened() {
    let fixture = Fixture::new().await;
    let mut watcher = fixture.watch_pods().await;
    let opened = fixture.storage.watches.lock().len();

    fixture.storage.deliver(false);
    fixture.put("/registry/pods/ns/p", pod("a", "n")).await;
    while fixture.storage.watches.lock().len() == opened {
        sleep(Duration::from_secs(1)).await;
    }

    fixture.storage.deliver(true);
    assert_eq!(
        next_event(&mut watcher).await.0,
        EventKind::Added,
        "the watcher notices nothing but the delay"
    );
}

#[tokio::test(start_paused = true)]
async fn stop_ends_all_watches_and_tasks() {
    let fixture = Fixture::new().await;
    let mut watcher = fixture.watch_pods().await;

    fixture.tasks.close();
    fixture.stop.cancel();
    tokio::time::timeout(Duration::from_secs(60), fixture.tasks.wait()).await.unwrap();

    assert!(matches!(watcher.next().await, Delivery::Ended(EndReason::Stopped)));
    let found = fixture.pods().get(b"/registry/pods/ns/p", Freshness::Latest).await;
    assert!(matches!(found, Err(Error::Storage(_))), "{found:?}");
}

#[tokio::test(start_paused = true)]
async fn watch_that_starts_during_a_reload_is_rejected() {
    let fixture = Fixture::new().await;
    let pods = fixture.pods();
    let next = fixture.put("/registry/pods/ns/p", pod("a", "n")).await.next();
    let request = WatchRequest::new(Start::Live(Freshness::NotOlderThan(next)));
    let mut starting = Box::pin(pods.watch(request));
    assert!((&mut starting).now_or_never().is_none());

    fixture.put("/registry/pods/ns/p", pod("b", "n")).await;
    settle(&pods).await;
    fixture.cache.reload(ClusterIndex::MAIN);
    sleep(Duration::from_millis(1)).await;

    assert!(matches!(starting.await, Err(Error::NotReady)));
}

#[tokio::test(start_paused = true)]
async fn reads_during_loading_wait_and_then_fail() {
    let storage = TestStorage::new();
    storage.deliver(false);
    storage.put("/registry/pods/ns/p", pod("a", "n")).await;

    // Backfill does not finish, so that loading takes until its timeout.
    let fixture = Fixture::start(storage, config());
    assert!(!fixture.cache.is_ready());

    let result = fixture.pods().get(b"/registry/pods/ns/p", Freshness::Any).await.unwrap_err();
    assert_eq!(result, Error::NotReady);
    let found = fixture.pods().get(b"/registry/pods/ns/p", Freshness::Latest).await.unwrap();
    assert!(found.entry.is_some(), "storage was requested");

    fixture.cache.wait_ready().await;
    assert!(fixture.pods().get(b"/registry/pods/ns/p", Freshness::Any).await.unwrap().entry.is_some());
}
