//! Values that can't be decrypted or are no objects: no reader misses them, and they come back.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use pintle_watchcache::{
    Delivery, EndReason, Error, EventKind, Freshness, ListRequest, Start, WatchRequest, WatchScope,
};

use crate::fixture::{Fixture, app_is, names, next_event, pod, settle};

#[tokio::test(start_paused = true)]
async fn unreadable_object_does_not_look_deleted_to_selectors() {
    for value in [pod("a", "n1"), "garbage".to_owned()] {
        let fixture = Fixture::new().await;
        let pods = fixture.pods();
        fixture.put("/registry/pods/ns/p", pod("a", "n1")).await;

        let live = WatchRequest::new(Start::Live(Freshness::Latest));
        let on_node = |node: &str| live.clone().scope(WatchScope::field("spec.nodeName", node));
        let by_label = live.clone().filter(app_is("a"));
        let mut watchers = Vec::new();
        for (request, kind) in [
            (on_node("n1"), EventKind::Modified),
            (by_label, EventKind::Modified),
            (on_node("n2"), EventKind::Added),
        ] {
            watchers.push((pods.watch(request).await.unwrap(), kind));
        }

        // The cache has the first value before the key is lost.
        settle(&pods).await;
        fixture.storage.lacks_key.store(value != "garbage", Ordering::SeqCst);
        fixture.put("/registry/pods/ns/p", value).await;
        for (watcher, kind) in &mut watchers {
            assert_eq!(next_event(watcher).await.0, *kind);
        }

        let initial = WatchRequest { start: Start::InitialThenLive(Freshness::Latest), ..on_node("n1") };
        assert_eq!(next_event(&mut pods.watch(initial).await.unwrap()).await.1, "ns/p");

        let on_n1 = ListRequest::new(pods.range(None), Freshness::Latest)
            .field(Some(("spec.nodeName".into(), "n1".into())));
        match pods.read_list(&on_n1, Some(Arc::new(app_is("a")))).await {
            Ok(mut list) => assert!(list.next().await.unwrap().is_some()),
            Err(error) => assert!(matches!(error, Error::Undecryptable(_)), "{error}"),
        }
    }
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
