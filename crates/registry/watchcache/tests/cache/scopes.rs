//! Scopes: which changes wake a watcher, and which objects a list returns.

use futures_util::FutureExt;
use pintle_watchcache::{Delivery, Freshness, ListRequest, Start, WatchRequest, WatchScope};

use crate::fixture::{Fixture, drain, live, names, pod, settle};

/// Numbers of wake-ups and events of a watcher with this scope, when each of the pods is written to its node.
async fn wakes(fixture: &Fixture, scope: WatchScope, writes: &[(&str, &str)]) -> (u64, usize) {
    let pods = fixture.pods();
    settle(&pods).await;
    let mut watcher = pods.watch(live().scope(scope)).await.unwrap();

    let before = fixture.cache.stats().wakeups;
    let mut events = 0;
    for (name, node) in writes {
        fixture.put(&format!("/registry/pods/{name}"), pod("a", node)).await;
        settle(&pods).await;
        events += drain(&mut watcher).len();
    }
    (fixture.cache.stats().wakeups - before, events)
}

#[tokio::test(start_paused = true)]
async fn only_watchers_in_scope_are_woken() {
    let fixture = Fixture::new().await;
    let all = WatchScope::default();
    let named = WatchScope::default().named("p");
    let object = WatchScope::namespace("a").named("p");
    let node = WatchScope::field("spec.nodeName", "n1");
    let both = WatchScope { namespace: Some("a".into()), ..node.clone() };
    let writes = [("a/p", "n1"), ("b/p", "n1"), ("a/q", "n2"), ("b/p", "n2"), ("b/q", "n3")];

    assert_eq!(wakes(&fixture, all, &writes).await, (5, 5));
    assert_eq!(wakes(&fixture, WatchScope::namespace("a"), &writes).await, (2, 2));
    assert_eq!(wakes(&fixture, WatchScope::namespace("c"), &writes).await, (0, 0));
    assert_eq!(wakes(&fixture, named, &writes).await, (3, 3));
    assert_eq!(wakes(&fixture, object, &writes).await, (1, 1));
    // Includes the change that moves the pod away from the node.
    assert_eq!(wakes(&fixture, node, &writes).await, (3, 3));
    assert_eq!(wakes(&fixture, both, &writes).await, (1, 1));
}

#[tokio::test(start_paused = true)]
async fn list_by_indexed_field_at_any_revision() {
    let fixture = Fixture::new().await;
    let pods = fixture.pods();
    let on = |node: &str, freshness| {
        let field = Some(("spec.nodeName".into(), node.into()));
        pods.list(ListRequest::new(pods.range(None), freshness).field(field))
    };

    fixture.put("/registry/pods/b/p", pod("a", "n1")).await;
    fixture.put("/registry/pods/a/p", pod("a", "n1")).await;
    fixture.put("/registry/pods/a/q", pod("a", "n2")).await;
    let past = fixture.put("/registry/pods/a/r", pod("a", "n1")).await;
    fixture.put("/registry/pods/a/p", pod("a", "n2")).await;
    fixture.delete("/registry/pods/a/r").await;

    assert_eq!(names(&on("n1", Freshness::Latest).await.unwrap()), ["b/p"]);
    assert_eq!(names(&on("n2", Freshness::Latest).await.unwrap()), ["a/p", "a/q"]);
    assert!(names(&on("n3", Freshness::Latest).await.unwrap()).is_empty());
    assert_eq!(names(&on("n1", Freshness::Exact(past)).await.unwrap()), ["a/p", "a/r", "b/p"]);

    let in_a = ListRequest::new(pods.range(Some("a")), Freshness::Exact(past));
    let in_a = in_a.field(Some(("spec.nodeName".into(), "n1".into())));
    assert_eq!(names(&pods.list(in_a).await.unwrap()), ["a/p", "a/r"]);

    // A field that is not indexed is ignored.
    let other = ListRequest::new(pods.range(None), Freshness::Latest).field(Some(("a".into(), "b".into())));
    assert_eq!(names(&pods.list(other).await.unwrap()).len(), 3);
}

#[tokio::test(start_paused = true)]
async fn active_watcher_is_not_woken_again() {
    let fixture = Fixture::new().await;
    let pods = fixture.pods();
    let mut watcher = pods.watch(live()).await.unwrap();
    let before = fixture.cache.stats().wakeups;

    for _ in 0..100 {
        fixture.put("/registry/pods/ns/p", pod("a", "n")).await;
        settle(&pods).await;
    }

    assert_eq!(fixture.cache.stats().wakeups - before, 1);
    assert_eq!(drain(&mut watcher).len(), 100);
}

#[tokio::test(start_paused = true)]
async fn dropped_watchers_are_removed() {
    let fixture = Fixture::new().await;
    let pods = fixture.pods();
    let mut watchers = Vec::new();
    for number in 0..300 {
        let scope = match number % 5 {
            0 => WatchScope::default(),
            1 => WatchScope::namespace("a"),
            2 => WatchScope::default().named(format!("p{number}")),
            3 => WatchScope::namespace("a").named("p"),
            _ => WatchScope::field("spec.nodeName", "n1"),
        };
        let start = Start::InitialThenLive(Freshness::Any);
        watchers.push(pods.watch(WatchRequest::new(start).scope(scope)).await.unwrap());
    }

    fixture.put("/registry/pods/a/p", pod("a", "n1")).await;
    settle(&pods).await;
    let stats = fixture.cache.stats();
    assert_eq!((stats.watchers, stats.idle_watchers), (300, 60), "all but those with another name are awake");

    // Removes idle and active watchers in mixed order.
    while !watchers.is_empty() {
        watchers.swap_remove(watchers.len() * 7919 % 31 % watchers.len());
    }
    let stats = fixture.cache.stats();
    assert_eq!((stats.watchers, stats.idle_watchers), (0, 0));
}

/// One poll looks at no more than 16,384 changes.
#[tokio::test(start_paused = true)]
async fn resumed_watch_of_a_node_skips_the_changes_of_other_nodes() {
    let fixture = Fixture::new().await;
    let pods = fixture.pods();
    let before = fixture.put("/registry/pods/a/own", pod("a", "n1")).await;
    for _ in 0..17 {
        for _ in 0..1000 {
            fixture.put("/registry/pods/a/other", pod("a", "n2")).await;
        }
        settle(&pods).await;
    }
    let moved_away = fixture.put("/registry/pods/a/own", pod("a", "n3")).await;
    settle(&pods).await;

    for scope in [WatchScope::field("spec.nodeName", "n1"), WatchScope::namespace("a").named("own")] {
        let mut watcher = pods.watch(WatchRequest::new(Start::After(before)).scope(scope)).await.unwrap();
        let first = watcher.next().now_or_never();
        assert!(matches!(&first, Some(Delivery::Event(event)) if event.revision == moved_away), "{first:?}");
    }
}
