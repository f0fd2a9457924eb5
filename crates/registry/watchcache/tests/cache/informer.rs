//! An informer passes each change to its handler once and in order, and a relist passes the deletions that it missed.

use std::cell::RefCell;
use std::time::Duration;

use pintle_watchcache::{Config, Delivery, Informer};
use tokio::time::timeout;

use crate::fixture::{Fixture, config, pod, settle};

#[tokio::test(start_paused = true)]
async fn handler_gets_list_changes_and_deletions_of_a_relist() {
    let fixture = Fixture::with_config(Config { ring_bytes: 20_000, ..config() }).await;
    let pods = fixture.pods();
    let put = async |name: &str| {
        fixture.put(&format!("/registry/pods/n/{name}"), pod("a", "n")).await;
        settle(&pods).await;
    };

    let calls = RefCell::new(Vec::new());
    let mut informer = std::pin::pin!(Informer::run(&pods, |delivery| match delivery {
        Delivery::Event(event) => calls.borrow_mut().push(format!("{:?} {}", event.kind, event.entry.name())),
        Delivery::InitialEventsEnd(_) => calls.borrow_mut().push("Synced".to_owned()),
        Delivery::Ended(reason) => panic!("the handler got {reason:?}"),
    }));
    // The informer runs only during this call.
    let mut next_calls = async || {
        timeout(Duration::from_secs(1), &mut informer).await.unwrap_err();
        calls.take()
    };

    for name in ["b", "a", "c"] {
        put(name).await;
    }
    assert_eq!(next_calls().await, ["Added a", "Added b", "Added c", "Synced"]);

    // A stopped watch is resumed without a list.
    fixture.cache.end_watches("pods");
    fixture.delete("/registry/pods/n/c").await;
    put("a").await;
    assert_eq!(next_calls().await, ["Deleted c", "Modified a"]);

    // The deletion is dropped from the ring buffer, so the watch expires.
    fixture.delete("/registry/pods/n/b").await;
    for _ in 0..1000 {
        put("a").await;
    }
    assert_eq!(next_calls().await, ["Added a", "Deleted b", "Synced"]);
}

#[tokio::test(start_paused = true)]
async fn sync_fails_unless_it_has_passed_all_changes_up_to_the_revision() {
    let fixture = Fixture::new().await;
    let mut informer = Informer::list(&fixture.pods(), drop).await.unwrap();
    fixture.storage.deliver(false);
    let written = fixture.put("/registry/pods/n/a", pod("a", "n")).await;
    informer.sync(written, drop).await.unwrap_err();

    fixture.storage.deliver(true);
    let mut revisions = Vec::new();
    informer.sync(written, |event| revisions.push(event.revision)).await.unwrap();
    assert_eq!(revisions, [written]);
}

/// The garbage collector waits until its informers have reached the last event.
#[tokio::test(start_paused = true)]
async fn informer_reaches_the_last_event_after_a_new_list_without_a_change() {
    let fixture = Fixture::new().await;
    fixture.put("/registry/pods/n/a", pod("a", "n")).await;
    settle(&fixture.pods()).await;
    let mut first = Informer::list(&fixture.pods(), |_| {}).await.unwrap();

    fixture.storage.deliver(false);
    for _ in 0..3 {
        fixture.put("/registry/configmaps/n/c", "{}").await;
        tokio::task::yield_now().await;
    }
    fixture.storage.memory.lose_leader();
    fixture.storage.compact().await;
    fixture.storage.deliver(true);
    settle(&fixture.pods()).await;

    assert!(first.next().await.is_err());
    let second = Informer::list(&fixture.pods(), |_| {}).await.unwrap();
    assert!(second.revision() >= fixture.pods().last_event());
}
