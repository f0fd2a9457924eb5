//! Values that can't be decrypted or are no objects: no reader misses them, and they come back.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use pintle_watchcache::{
    Delivery, EndReason, Entry, Error, EventKind, Freshness, ListRequest, Start, WatchRequest, WatchScope,
    Watcher,
};

use crate::fixture::{Fixture, LabelFilter, names, next_event, pod, settle};

#[tokio::test(start_paused = true)]
async fn undecryptable_object_does_not_look_deleted_to_selectors() {
    let fixture = Fixture::new().await;
    let mut watchers = watchers_of_one_pod(&fixture).await;

    fixture.storage.lacks_key.store(true, Ordering::SeqCst);
    fixture.put("/registry/pods/ns/p", pod("a", "n1")).await;
    for (watcher, kind) in
        watchers.iter_mut().zip([EventKind::Modified, EventKind::Modified, EventKind::Added])
    {
        assert_eq!(next_event(watcher).await.0, kind);
    }

    assert_eq!(next_event(&mut initial_events_of_node(&fixture).await).await.1, "ns/p");
    assert!(matches!(first_of_node(&fixture).await, Err(Error::Undecryptable(_))));
}

#[tokio::test(start_paused = true)]
async fn damaged_object_ends_the_watches_and_lists_of_selectors() {
    let fixture = Fixture::new().await;
    let mut watchers = watchers_of_one_pod(&fixture).await;

    fixture.put("/registry/pods/ns/p", "garbage").await;
    watchers.push(initial_events_of_node(&fixture).await);
    for watcher in &mut watchers {
        assert!(matches!(watcher.next().await, Delivery::Ended(EndReason::Damaged)));
    }
    let text = "cannot apply the selector to /registry/pods/ns/p, because the stored object is damaged \
                or of an unknown version";
    assert_eq!(first_of_node(&fixture).await.unwrap_err(), Error::Damaged(text.into()));

    fixture.put("/registry/pods/ns/p", pod("a", "n1")).await;
    assert_eq!(first_of_node(&fixture).await.unwrap().unwrap().name(), "p");
}

/// Creates a Pod, and watches its node, its label, and another node.
async fn watchers_of_one_pod(fixture: &Fixture) -> Vec<Watcher> {
    let pods = fixture.pods();
    fixture.put("/registry/pods/ns/p", pod("a", "n1")).await;

    let live = WatchRequest::new(Start::Live(Freshness::Latest));
    let on_node = |node: &str| live.clone().scope(WatchScope::field("spec.nodeName", node));
    let mut watchers = Vec::new();
    for request in [on_node("n1"), live.clone().filter(LabelFilter("app=a")), on_node("n2")] {
        watchers.push(pods.watch(request).await.unwrap());
    }
    // The cache has the first value before a test takes the key away.
    settle(&pods).await;
    watchers
}

async fn initial_events_of_node(fixture: &Fixture) -> Watcher {
    let request = WatchRequest::new(Start::InitialThenLive(Freshness::Latest));
    fixture.pods().watch(request.scope(WatchScope::field("spec.nodeName", "n1"))).await.unwrap()
}

async fn first_of_node(fixture: &Fixture) -> Result<Option<Arc<Entry>>, Error> {
    let pods = fixture.pods();
    let on_node = ListRequest::new(pods.range(None), Freshness::Latest)
        .field(Some(("spec.nodeName".into(), "n1".into())));
    pods.read_list(&on_node, Some(Arc::new(LabelFilter("app=a")))).await?.next().await
}

#[tokio::test(start_paused = true)]
async fn values_are_served_when_the_key_is_back() {
    let fixture = Fixture::new().await;
    let pods = fixture.pods();
    let list = || pods.list(ListRequest::new(pods.range(None), Freshness::Latest));
    fixture.storage.lacks_key.store(true, Ordering::SeqCst);
    for name in ["a", "b", "c"] {
        fixture.put(&format!("/registry/pods/ns/{name}"), pod("a", "n1")).await;
    }

    assert_eq!(
        list().await.unwrap_err().to_string(),
        "no key (also affected: /registry/pods/ns/b, /registry/pods/ns/c)"
    );

    let mut watcher = fixture.watch_pods().await;
    assert_eq!(pods.reload_undecryptable().await.unwrap().as_deref(), Some("no key"));
    assert!(watcher.try_next().is_none());

    fixture.storage.lacks_key.store(false, Ordering::SeqCst);
    assert_eq!(pods.reload_undecryptable().await.unwrap(), None);
    assert_eq!(names(&list().await.unwrap()), ["ns/a", "ns/b", "ns/c"]);
    assert!(matches!(watcher.next().await, Delivery::Ended(EndReason::Expired)));
}
