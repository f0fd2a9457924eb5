//! Gets and lists with each freshness.

use std::time::Duration;

use pintle_storage::{KeyRange, Revision, key};
use pintle_watchcache::{Error, Freshness, ListRequest};
use tokio::time::Instant;

use crate::fixture::{Fixture, list_all, names, pod, settle};

#[tokio::test(start_paused = true)]
async fn get_waits_for_requested_revision() {
    let fixture = Fixture::new().await;
    let pods = fixture.pods();
    let key = pods.key(Some("ns"), "p");

    let revision = fixture.put("/registry/pods/ns/p", pod("a", "n")).await;
    let found = pods.get(&key, Freshness::NotOlderThan(revision)).await.unwrap();
    assert_eq!((found.revision, found.entry.unwrap().mod_revision()), (revision, revision));

    let deleted = fixture.delete("/registry/pods/ns/p").await;
    let found = pods.get(&key, Freshness::NotOlderThan(deleted)).await.unwrap();
    assert!(found.entry.is_none());

    // Past revision of an object, from the ring buffer.
    let found = pods.get(&key, Freshness::Exact(revision)).await.unwrap();
    assert_eq!((found.revision, found.entry.unwrap().mod_revision()), (revision, revision));
}

#[tokio::test(start_paused = true)]
async fn future_revision_is_too_large_after_3_s() {
    let fixture = Fixture::new().await;
    let current = fixture.put("/registry/pods/ns/p", pod("a", "n")).await;
    let requested = Revision::new(1_000_000);

    let start = Instant::now();
    let result = fixture.pods().get(b"/registry/pods/ns/p", Freshness::NotOlderThan(requested)).await;
    assert_eq!(result.unwrap_err(), Error::TooLargeRevision { requested, current });
    assert_eq!(start.elapsed(), Duration::from_secs(3));

    let list = ListRequest::new(fixture.pods().range(None), Freshness::Exact(requested));
    assert!(matches!(fixture.pods().list(list).await, Err(Error::TooLargeRevision { .. })));

    // Progress was requested at intervals, not continuously.
    let requested = fixture.storage.progress.load(std::sync::atomic::Ordering::SeqCst);
    assert!((50..80).contains(&requested), "{requested}");
}

#[tokio::test(start_paused = true)]
async fn lists_by_namespace_and_key_range() {
    let fixture = Fixture::new().await;
    for name in ["a/x", "a/y", "a/z", "a-b/x", "b/x"] {
        fixture.put(&format!("/registry/pods/{name}"), pod("a", "n")).await;
    }
    let pods = fixture.pods();
    settle(&pods).await;

    let list = |range: KeyRange| ListRequest::new(range, Freshness::Any);
    let all = pods.list(list(pods.range(None))).await.unwrap();
    assert_eq!(names(&all), ["a-b/x", "a/x", "a/y", "a/z", "b/x"]);

    let in_namespace = pods.list(list(pods.range(Some("a")))).await.unwrap();
    assert_eq!(names(&in_namespace), ["a/x", "a/y", "a/z"]);
    assert!(in_namespace.get(b"/registry/pods/b/x").is_none());
    let after: Vec<_> = in_namespace.iter_after(b"/registry/pods/a/x").map(|entry| entry.name()).collect();
    assert_eq!(after, ["y", "z"]);
    assert_eq!(in_namespace.count(), 3);

    let single = pods.list(list(KeyRange::key(pods.key(Some("a"), "y")))).await.unwrap();
    assert_eq!(names(&single), ["a/y"]);
    assert_eq!(single.iter_after(b"/registry/pods/a/y").count(), 0);
    assert_eq!(pods.list(list(KeyRange::between("/z", "/a"))).await.unwrap().count(), 0);
}

#[tokio::test(start_paused = true)]
async fn snapshot_does_not_change() {
    let fixture = Fixture::new().await;
    let pods = fixture.pods();
    for number in 0..100 {
        fixture.put(&format!("/registry/pods/ns/p{number:03}"), pod("a", "n")).await;
    }
    settle(&pods).await;

    let snapshot = list_all(&pods, Freshness::Any).await;
    let before = names(&snapshot);
    let mut reading = snapshot.iter();
    let first = reading.next().unwrap().name().to_owned();

    for number in (0..100).step_by(2) {
        fixture.delete(&format!("/registry/pods/ns/p{number:03}")).await;
        fixture.put(&format!("/registry/pods/ns/q{number:03}"), pod("a", "n")).await;
    }
    settle(&pods).await;

    assert_eq!(first, "p000");
    assert_eq!(reading.count(), 99);
    assert_eq!(names(&snapshot), before);
}

#[tokio::test(start_paused = true)]
async fn pages_at_an_exact_revision_are_consistent() {
    let fixture = Fixture::new().await;
    let pods = fixture.pods();
    for number in 0..10 {
        fixture.put(&format!("/registry/pods/ns/p{number}"), pod("a", "n")).await;
    }
    settle(&pods).await;

    let first = pods.list(ListRequest::new(pods.range(None), Freshness::Any).limit(4)).await.unwrap();
    let page: Vec<_> = first.iter().take(4).map(|entry| entry.key().to_vec()).collect();

    for number in 0..10 {
        fixture.delete(&format!("/registry/pods/ns/p{number}")).await;
    }
    settle(&pods).await;

    let KeyRange::Between { end, .. } = pods.range(None) else { panic!("a prefix is between") };
    let rest = KeyRange::between(key::successor(page.last().unwrap()), end);
    let rest = pods.list(ListRequest::new(rest, Freshness::Exact(first.revision()))).await.unwrap();
    assert_eq!(rest.revision(), first.revision());
    assert_eq!(names(&rest), ["ns/p4", "ns/p5", "ns/p6", "ns/p7", "ns/p8", "ns/p9"]);
}
