//! Consistent reads include every write acknowledged before, and share requests to storage.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::join_all;
use pintle_storage::{Revision, Storage};
use pintle_watchcache::{Freshness, ListRequest};
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::fixture::{Fixture, list_all, pod};

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn consistent_reads_include_earlier_writes() {
    let fixture = Arc::new(Fixture::new().await);
    let mut tasks = JoinSet::new();

    for writer in 0..8 {
        let fixture = fixture.clone();
        tasks.spawn(async move {
            let pods = fixture.pods();
            let name = format!("p{writer}");
            let key = pods.key(Some("ns"), &name);
            for round in 0..150 {
                let written =
                    fixture.put(&format!("/registry/pods/ns/{name}"), pod("a", &round.to_string())).await;
                let at_least = |seen: Option<Revision>| {
                    assert!(seen >= Some(written), "writer {writer}, round {round}: {seen:?} < {written}")
                };

                if round % 2 == 0 {
                    let found = pods.get(&key, Freshness::Latest).await.unwrap();
                    at_least(found.entry.map(|entry| entry.mod_revision()));
                } else {
                    let snapshot = list_all(&pods, Freshness::Latest).await;
                    at_least(snapshot.get(&key).map(|entry| entry.mod_revision()));
                    assert!(snapshot.iter().all(|entry| entry.mod_revision() <= snapshot.revision()));
                }
            }
        });
    }

    for _ in 0..4 {
        let fixture = fixture.clone();
        tasks.spawn(async move {
            let pods = fixture.pods();
            for _ in 0..100 {
                let before = fixture.storage.revision().await.unwrap();
                assert!(list_all(&pods, Freshness::Latest).await.revision() >= before);
            }
        });
    }

    tasks.join_all().await;
}

#[tokio::test(start_paused = true)]
async fn concurrent_reads_share_revision_requests() {
    let fixture = Fixture::new().await;
    fixture.put("/registry/pods/ns/p", pod("a", "n")).await;
    let pods = fixture.pods();

    let requested = fixture.storage.revisions.load(Ordering::SeqCst);
    let reads = (0..500).map(|_| pods.get(b"/registry/pods/ns/p", Freshness::Latest));
    for found in join_all(reads).await {
        assert!(found.unwrap().entry.is_some());
    }

    let requested = fixture.storage.revisions.load(Ordering::SeqCst) - requested;
    assert!(requested <= 3, "{requested} requests");
}

#[tokio::test(start_paused = true)]
async fn revision_outside_the_range_is_reached_by_progress_requests() {
    let fixture = Fixture::new().await;
    for number in 0..10 {
        let written = fixture.put("/registry/events/ns/e", number.to_string()).await;
        let start = Instant::now();
        assert_eq!(list_all(&fixture.pods(), Freshness::Latest).await.revision(), written);
        assert_eq!(start.elapsed(), Duration::ZERO);
    }
}

#[tokio::test(start_paused = true)]
async fn gets_after_a_write_of_another_tenant_share_a_progress_request_and_do_not_sleep() {
    let fixture = Fixture::new().await;
    let written = fixture.put("/tenant/pods/ns/p", pod("a", "n")).await;
    let pods = fixture.pods();

    let start = Instant::now();
    let before = fixture.storage.progress.load(Ordering::SeqCst);
    let reads = (0..500).map(|_| pods.get(b"/registry/pods/ns/p", Freshness::Latest));
    for response in join_all(reads).await {
        assert_eq!(response.unwrap().revision, written);
    }

    assert_eq!(start.elapsed(), Duration::ZERO);
    assert_eq!(fixture.storage.progress.load(Ordering::SeqCst) - before, 1);
}

#[tokio::test(start_paused = true)]
async fn consistent_get_reads_storage_after_10_ms() {
    let fixture = Fixture::new().await;
    fixture.storage.deliver(false);
    let written = fixture.put("/registry/pods/ns/p", pod("a", "n")).await;

    let start = Instant::now();
    let found = fixture.pods().get(b"/registry/pods/ns/p", Freshness::Latest).await.unwrap();
    assert_eq!(found.entry.unwrap().mod_revision(), written);
    assert_eq!(start.elapsed(), Duration::from_millis(10));
}

#[tokio::test(start_paused = true)]
async fn consistent_list_reads_storage_after_3_s() {
    let fixture = Fixture::new().await;
    fixture.storage.deliver(false);
    let written = fixture.put("/registry/pods/ns/p", pod("a", "n")).await;

    let pods = fixture.pods();
    let start = Instant::now();
    let lists = (0..20).map(|_| pods.list(ListRequest::new(pods.range(None), Freshness::Latest)));
    for snapshot in join_all(lists).await {
        let snapshot = snapshot.unwrap();
        assert_eq!((snapshot.revision(), snapshot.count()), (written, 1));
    }
    assert_eq!(start.elapsed(), Duration::from_secs(3));
}

#[tokio::test(start_paused = true)]
async fn cancelled_reads_request_no_progress() {
    let fixture = Fixture::new().await;
    let pods = fixture.pods();
    let far = Freshness::NotOlderThan(Revision::new(1 << 40));
    let reads = (0..100).map(|_| tokio::time::timeout(Duration::from_millis(1), pods.get(b"k", far)));
    assert!(join_all(reads).await.iter().all(Result::is_err));

    let before = fixture.storage.progress.load(Ordering::SeqCst);
    tokio::time::advance(Duration::from_secs(1)).await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    let requested = fixture.storage.progress.load(Ordering::SeqCst) - before;
    assert!(requested <= 2, "{requested} progress requests without a waiting reader");
}
