//! Start, events and bookmarks of watches, and many concurrent watches.

use pintle_storage::{ClusterIndex, Op, Revision, Storage, Txn};
use pintle_watchcache::{Delivery, EndReason, EventKind, Freshness, Start, WatchRequest, WatchScope};

use crate::fixture::{Fixture, app_is, drain, live, next_event, pod, settle};
use EventKind::{Added, Deleted, Modified};
use tokio::task::JoinSet;

const WATCHERS: usize = 5000;
const WRITES: usize = 400;

#[tokio::test(start_paused = true)]
async fn watch_from_past_revision_continues_with_new_events() {
    let fixture = Fixture::new().await;
    let pods = fixture.pods();
    let first = fixture.put("/registry/pods/ns/p", pod("a", "n")).await;
    let second = fixture.put("/registry/pods/ns/p", pod("b", "n")).await;
    settle(&pods).await;

    let mut watcher = pods.watch(WatchRequest::new(Start::After(first))).await.unwrap();
    let third = fixture.delete("/registry/pods/ns/p").await;
    let fourth = fixture.put("/registry/pods/ns/p", pod("c", "n")).await;

    assert_eq!(next_event(&mut watcher).await, (Modified, "ns/p".into(), second, second));
    assert_eq!(next_event(&mut watcher).await, (Deleted, "ns/p".into(), third, second));
    assert_eq!(next_event(&mut watcher).await, (Added, "ns/p".into(), fourth, fourth));
}

#[tokio::test(start_paused = true)]
async fn watch_from_future_revision_skips_earlier_events() {
    let fixture = Fixture::new().await;
    let pods = fixture.pods();
    let now = fixture.put("/registry/pods/ns/p", pod("a", "n")).await;
    let mut watcher = pods.watch(WatchRequest::new(Start::After(now.next().next()))).await.unwrap();

    for _ in 0..2 {
        fixture.put("/registry/pods/ns/p", pod("a", "n")).await;
    }
    let third = fixture.put("/registry/pods/ns/p", pod("a", "n")).await;
    assert_eq!(next_event(&mut watcher).await.2, third);
}

#[tokio::test(start_paused = true)]
async fn initial_events_come_before_changes() {
    let fixture = Fixture::new().await;
    let pods = fixture.pods();
    for number in 0..100 {
        fixture.put(&format!("/registry/pods/ns/p{number:02}"), pod(["a", "b"][number % 2], "n")).await;
    }

    let start = Start::InitialThenLive(Freshness::Latest);
    let request = WatchRequest::new(start).filter(app_is("a"));
    let mut watcher = pods.watch(request).await.unwrap();
    assert_eq!(watcher.bookmark_revision(), None, "not while the list is being read out");

    let changed = fixture.put("/registry/pods/ns/p00", pod("a", "m")).await;
    for number in (0..100).step_by(2) {
        let (kind, name, revision, mod_revision) = next_event(&mut watcher).await;
        assert_eq!((kind, name, revision), (Added, format!("ns/p{number:02}"), mod_revision));
    }

    let Delivery::InitialEventsEnd(revision) = watcher.next().await else {
        panic!("expected the end of the initial events")
    };
    assert_eq!(revision.next(), changed);
    assert_eq!(next_event(&mut watcher).await, (Modified, "ns/p00".into(), changed, changed));
}

#[tokio::test(start_paused = true)]
async fn empty_initial_events_end_at_once() {
    let fixture = Fixture::new().await;
    let start = Start::InitialThenLive(Freshness::Any);
    let mut watcher = fixture.pods().watch(WatchRequest::new(start)).await.unwrap();
    assert!(matches!(watcher.next().await, Delivery::InitialEventsEnd(_)));
    assert!(watcher.try_next().is_none());
}

#[tokio::test(start_paused = true)]
async fn selector_changes_are_delivered_as_added_and_deleted() {
    let fixture = Fixture::new().await;
    let pods = fixture.pods();
    let mut watcher = pods.watch(live().filter(app_is("a"))).await.unwrap();

    let key = "/registry/pods/ns/p";
    fixture.put(key, pod("b", "n")).await;
    let entered = fixture.put(key, pod("a", "n")).await;
    let changed = fixture.put(key, pod("a", "m")).await;
    let left = fixture.put(key, pod("b", "m")).await;
    fixture.delete(key).await;
    let back = fixture.put(key, pod("a", "n")).await;
    let deleted = fixture.delete(key).await;

    assert_eq!(next_event(&mut watcher).await, (Added, "ns/p".into(), entered, entered));
    assert_eq!(next_event(&mut watcher).await, (Modified, "ns/p".into(), changed, changed));
    assert_eq!(next_event(&mut watcher).await, (Deleted, "ns/p".into(), left, changed));
    assert_eq!(next_event(&mut watcher).await, (Added, "ns/p".into(), back, back));
    assert_eq!(next_event(&mut watcher).await, (Deleted, "ns/p".into(), deleted, back));
}

#[tokio::test(start_paused = true)]
async fn indexed_field_changes_are_delivered_as_added_and_deleted() {
    let fixture = Fixture::new().await;
    let pods = fixture.pods();
    let request = |node: &str| live().scope(WatchScope::field("spec.nodeName", node));
    let mut unscheduled = pods.watch(request("")).await.unwrap();
    let mut scheduled = pods.watch(request("n1")).await.unwrap();

    let created = fixture.put("/registry/pods/ns/p", r#"{"spec":{}}"#).await;
    let bound = fixture.put("/registry/pods/ns/p", pod("a", "n1")).await;

    assert_eq!(next_event(&mut unscheduled).await, (Added, "ns/p".into(), created, created));
    assert_eq!(next_event(&mut unscheduled).await, (Deleted, "ns/p".into(), bound, created));
    assert_eq!(next_event(&mut scheduled).await, (Added, "ns/p".into(), bound, bound));
}

#[tokio::test(start_paused = true)]
async fn bookmark_excludes_partly_delivered_revision() {
    let fixture = Fixture::new().await;
    let pods = fixture.pods();
    let mut watcher = pods.watch(live()).await.unwrap();

    let mut txn = Txn::new();
    for number in 0..5 {
        txn = txn.then(Op::put(format!("/registry/pods/ns/p{number}"), pod("a", "n")));
        txn = txn.then(Op::put(format!("/registry/configmaps/ns/c{number}"), "{}"));
    }
    let revision = fixture.storage.txn(txn).await.unwrap().revision;

    let mut bookmark = watcher.bookmark_revision().unwrap();
    for number in 0..5 {
        assert!(bookmark < revision, "only some are delivered");
        assert_eq!(next_event(&mut watcher).await.1, format!("ns/p{number}"));
        bookmark = watcher.bookmark_revision().unwrap();
    }
    assert_eq!(bookmark, revision);
}

#[tokio::test(start_paused = true)]
async fn bookmark_advances_without_events() {
    let fixture = Fixture::new().await;
    let pods = fixture.pods();
    let mut watcher = pods.watch(live().scope(WatchScope::namespace("quiet"))).await.unwrap();

    fixture.put("/registry/pods/ns/p", pod("a", "n")).await;
    let last = fixture.put("/registry/configmaps/ns/c", "{}").await;
    settle(&pods).await;
    assert_eq!(watcher.bookmark_revision(), Some(last));

    // Writes in another reflector's range arrive as progress notifications, without a reader that waits.
    let other = fixture.put("/registry/events/ns/e", "{}").await;
    tokio::time::sleep(std::time::Duration::from_secs(6)).await;
    assert_eq!(watcher.bookmark_revision(), Some(other));

    let pending = fixture.put("/registry/pods/quiet/p", pod("a", "n")).await;
    settle(&pods).await;
    assert_eq!(watcher.bookmark_revision(), Some(Revision::new(pending.get() - 1)));
    assert_eq!(next_event(&mut watcher).await.2, pending);
    assert_eq!(watcher.bookmark_revision(), Some(pending));
}

#[tokio::test(start_paused = true)]
async fn cancelling_next_loses_no_events() {
    let fixture = Fixture::new().await;
    let pods = fixture.pods();
    let mut watcher = pods.watch(live()).await.unwrap();

    let revision_of = |delivery: Delivery| match delivery {
        Delivery::Event(event) => event.revision,
        other => panic!("{other:?}"),
    };

    let mut seen = Vec::new();
    let mut written = Revision::ZERO;
    for number in 0..200u64 {
        written = fixture.put("/registry/pods/ns/p", pod("a", "n")).await;
        // Cancel the call before and after the event is available.
        for _ in 0..number % 4 {
            tokio::select! {
                biased;
                delivery = watcher.next() => seen.push(revision_of(delivery)),
                () = tokio::task::yield_now() => {}
            }
        }
    }
    settle(&pods).await;
    seen.extend(drain(&mut watcher).into_iter().map(revision_of));

    assert_eq!(seen.last(), Some(&written));
    assert_eq!(seen.len(), 200);
    assert!(seen.is_sorted_by(|a, b| a.next() == *b));
}

#[tokio::test(start_paused = true)]
async fn reload_expires_watches_and_frees_the_old_copy() {
    let fixture = Fixture::new().await;
    fixture.put("/registry/pods/ns/p", pod("a", "n")).await;
    settle(&fixture.pods()).await;
    let mut watcher = fixture.watch_pods().await;

    fixture.cache.reload(ClusterIndex::MAIN);

    assert!(matches!(watcher.next().await, Delivery::Ended(EndReason::Expired)));
    fixture.cache.wait_ready().await;
    assert_eq!(fixture.cache.stats().entries, 1);
    assert_eq!(fixture.pods().fields().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn watch_gets_no_bookmark_of_a_future_revision() {
    let fixture = Fixture::new().await;
    let future = fixture.storage.revision().await.unwrap().next();
    let watcher = fixture.pods().watch(WatchRequest::new(Start::After(future))).await.unwrap();
    assert_eq!(watcher.bookmark_revision(), None);

    fixture.put("/registry/configmaps/ns/c", "{}").await;
    settle(&fixture.pods()).await;
    assert_eq!(watcher.bookmark_revision(), Some(future));
}

/// Each watcher ends with the pod `last`.
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn all_watchers_get_all_events_in_order() {
    let fixture = Fixture::new().await;
    let mut tasks = JoinSet::new();
    for number in 0..WATCHERS {
        let scope = match number % 4 {
            0 => WatchScope::default(),
            1 => WatchScope::namespace("a"),
            2 => WatchScope::field("spec.nodeName", format!("n{}", number % 50)),
            _ => WatchScope::default().named("last"),
        };
        let mut watcher = fixture.pods().watch(live().scope(scope)).await.unwrap();

        tasks.spawn(async move {
            let mut revisions: Vec<Revision> = Vec::new();
            loop {
                let Delivery::Event(event) = watcher.next().await else { panic!("watcher {number} ended") };
                assert!(
                    revisions.last().is_none_or(|last| *last < event.revision),
                    "watcher {number}: order"
                );
                revisions.push(event.revision);
                if event.entry.name() == "last" {
                    return (number, revisions);
                }
            }
        });
    }

    let mut written = Vec::new();
    for number in 0..WRITES {
        let namespace = if number % 2 == 0 { "a" } else { "b" };
        let node = format!("n{}", number % 50);
        let key = format!("/registry/pods/{namespace}/p{}", number % 100);
        written.push((namespace, node.clone(), fixture.put(&key, pod("a", &node)).await));
    }

    // Change the last pod so that it matches every watcher: it is assigned to each node in turn.
    let mut last_writes = Vec::new();
    for node in 0..50 {
        last_writes.push(fixture.put("/registry/pods/a/last", pod("a", &format!("n{node}"))).await);
    }

    while let Some(done) = tasks.join_next().await {
        let (number, revisions) = done.unwrap();
        let concerns = |namespace: &str, node: &str| match number % 4 {
            0 => true,
            1 => namespace == "a",
            2 => node == format!("n{}", number % 50),
            _ => false,
        };

        let mut expected: Vec<_> =
            written.iter().filter(|(ns, node, _)| concerns(ns, node)).map(|(_, _, at)| *at).collect();
        let first_match = if number % 4 == 2 { number % 50 } else { 0 };
        expected.push(last_writes[first_match]);
        assert_eq!(revisions, expected, "watcher {number}");
    }
}
