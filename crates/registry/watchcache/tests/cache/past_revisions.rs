//! Lists at exact revisions: from checkpoints and the ring buffer, from storage, and after compaction.

use std::sync::atomic::Ordering;

use pintle_storage::Revision;
use pintle_watchcache::{Config, Error, Freshness, ListRequest};

use crate::fixture::{Fixture, config, list_all, names, pod, settle};

#[tokio::test(start_paused = true)]
async fn revisions_in_the_ring_buffer_are_listed_without_storage() {
    let fixture = Fixture::new().await;
    let pods = fixture.pods();
    let mut states: Vec<(Revision, Vec<String>)> = Vec::new();
    let mut state = std::collections::BTreeSet::new();

    for number in 0u64..2000 {
        let name = format!("ns/p{:02}", number * 7919 % 61);
        let key = format!("/registry/pods/{name}");
        let revision = if number % 3 == 0 && state.remove(&name) {
            fixture.delete(&key).await
        } else {
            state.insert(name);
            fixture.put(&key, pod("a", "n")).await
        };
        states.push((revision, state.iter().cloned().collect()));
    }
    settle(&pods).await;

    let ranges = fixture.storage.ranges.load(Ordering::SeqCst);
    for (revision, state) in &states {
        let snapshot = list_all(&pods, Freshness::Exact(*revision)).await;
        assert_eq!((snapshot.revision(), &names(&snapshot)), (*revision, state));
        assert!(snapshot.iter().all(|entry| entry.mod_revision() <= *revision));
    }
    assert_eq!(fixture.storage.ranges.load(Ordering::SeqCst), ranges);

    let stats = fixture.cache.stats();
    assert!(stats.checkpoints > 3, "{stats:?}");
}

#[tokio::test(start_paused = true)]
async fn dropped_revisions_are_read_from_storage_until_compacted() {
    let fixture = Fixture::with_config(Config { ring_bytes: 2000, ..config() }).await;
    let pods = fixture.pods();
    let old = fixture.put("/registry/pods/ns/p", pod("a", "n")).await;
    for _ in 0..100 {
        fixture.put("/registry/pods/ns/q", pod("a", "n")).await;
    }
    settle(&pods).await;

    let list = ListRequest::new(pods.range(None), Freshness::Exact(old));
    let ranges = fixture.storage.ranges.load(Ordering::SeqCst);
    let snapshot = pods.list(list.clone()).await.unwrap();
    assert_eq!(names(&snapshot), ["ns/p"]);
    assert_eq!(snapshot.revision(), old);
    assert!(fixture.storage.ranges.load(Ordering::SeqCst) > ranges);

    fixture.storage.compact().await;
    assert!(matches!(pods.list(list).await, Err(Error::Expired { .. })));
    let found = pods.get(b"/registry/pods/ns/p", Freshness::Exact(old)).await;
    assert!(matches!(found, Err(Error::Expired { .. })));
}

#[tokio::test(start_paused = true)]
async fn memory_limits_trim_the_busiest_resource_first() {
    let config = Config { ring_bytes: 100_000, checkpoint_bytes: 20_000, ..config() };
    let fixture = Fixture::with_config(config).await;
    let start = fixture.put("/registry/configmaps/ns/c", "{}").await;
    fixture.put("/registry/configmaps/ns/c", "{}").await;

    for number in 0..5000 {
        fixture.put(&format!("/registry/pods/ns/p{}", number % 100), pod("a", "n")).await;
        if number % 500 == 0 {
            settle(&fixture.pods()).await;
        }
    }
    settle(&fixture.pods()).await;

    let stats = fixture.cache.stats();
    assert!(stats.ring_bytes <= 100_000 && stats.ring_bytes > 50_000, "{stats:?}");
    assert!(stats.checkpoint_bytes <= 20_000, "{stats:?}");

    let configmaps = fixture.cache.resource("configmaps");
    let ranges = fixture.storage.ranges.load(Ordering::SeqCst);
    assert_eq!(list_all(&configmaps, Freshness::Exact(start)).await.count(), 1);
    assert_eq!(fixture.storage.ranges.load(Ordering::SeqCst), ranges, "a quiet resource keeps its history");
}

/// As when a CRD is deleted and created again between two pages of a list.
#[tokio::test(start_paused = true)]
async fn resource_that_is_registered_again_lists_its_earlier_objects() {
    let fixture = Fixture::new().await;
    let removed = fixture.cache.resource("example.com/tabs");
    let created = fixture.put("/registry/example.com/tabs/ns/a", "{}").await;
    fixture.delete("/registry/example.com/tabs/ns/a").await;
    settle(&removed).await;
    fixture.cache.remove_prefix("example.com/tabs");

    let tabs = fixture.cache.resource("example.com/tabs");
    let listed = list_all(&tabs, Freshness::Exact(created)).await;

    assert_eq!(names(&listed), ["ns/a"]);
}
