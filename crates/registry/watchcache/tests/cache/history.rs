//! A change leaves the history to make room, or when later changes supersede it, but never for its age alone.

use std::sync::Arc;
use std::time::Duration;

use pintle_storage::Revision;
use pintle_watchcache::{Config, EventKind, Freshness, ResourceView, Start, WatchRequest};
use tokio::time::sleep;

use crate::fixture::{Fixture, config, drain, list_all, live, next_event, settle};

const WIDGETS: &str = "example.com/widgets";

/// Writes one object of a resource `count` times, and returns the revision of the first write.
async fn write(fixture: &Fixture, prefix: &str, count: usize) -> Revision {
    let key = format!("/registry/{prefix}/ns/one");
    let first = fixture.put(&key, "{}").await;
    for _ in 1..count {
        fixture.put(&key, "{}").await;
    }

    settle(&fixture.cache.resource(prefix)).await;
    fixture.cache.fit_history(0).await;
    first
}

async fn events_after(view: &ResourceView, revision: Revision) -> usize {
    drain(&mut view.watch(WatchRequest::new(Start::After(revision))).await.unwrap()).len()
}

#[tokio::test(start_paused = true)]
async fn history_stays_until_a_hundred_changes_are_five_minutes_newer() {
    let fixture = Fixture::new().await;
    let widgets = fixture.cache.resource(WIDGETS);
    let first = write(&fixture, WIDGETS, 300).await;

    sleep(Duration::from_secs(3600)).await;
    fixture.cache.fit_history(0).await;
    assert_eq!(events_after(&widgets, first).await, 299);

    write(&fixture, WIDGETS, 99).await;
    assert_eq!(events_after(&widgets, first).await, 398);

    write(&fixture, WIDGETS, 1).await;
    assert_eq!(fixture.cache.stats().changes, 100);
}

#[tokio::test(start_paused = true)]
async fn renewals_of_a_lease_do_not_add_up() {
    let fixture = Fixture::new().await;
    for _ in 0..1000 {
        sleep(Duration::from_secs(2)).await;
        write(&fixture, "leases", 1).await;
    }

    // Those of five minutes, and a hundred more.
    let changes = fixture.cache.stats().changes;
    assert!((245..=250).contains(&changes), "{changes}");
}

#[tokio::test(start_paused = true)]
async fn watch_of_a_quiet_custom_resource_resumes_beside_a_busy_one_and_after_a_restart() {
    let small = || Config { ring_bytes: 20_000, ..config() };
    let fixture = Fixture::with_config(small()).await;
    let widgets = fixture.cache.resource(WIDGETS);
    write(&fixture, WIDGETS, 3).await;
    let listed = list_all(&widgets, Freshness::Latest).await.revision();
    let watcher = widgets.watch(live()).await.unwrap();

    for _ in 0..3 {
        write(&fixture, "example.com/gadgets", 500).await;
        fixture.storage.compact().await;
        sleep(Duration::from_secs(600)).await;
    }
    assert_eq!(events_after(&widgets, listed).await, 0);

    // A new server has only the changes that storage has not compacted. Bookmarks keep a client above those.
    let bookmark = watcher.bookmark_revision().unwrap();
    write(&fixture, "example.com/gadgets", 500).await;
    let missed = write(&fixture, WIDGETS, 1).await;
    write(&fixture, "example.com/gadgets", 500).await;

    let restarted = Fixture::on(Arc::clone(&fixture.storage), small()).await;
    let widgets = restarted.cache.resource(WIDGETS);
    let mut resumed = widgets.watch(WatchRequest::new(Start::After(bookmark))).await.unwrap();
    assert_eq!(next_event(&mut resumed).await, (EventKind::Modified, "ns/one".into(), missed, missed));
}
