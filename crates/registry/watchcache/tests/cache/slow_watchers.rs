//! Slow watchers expire without affecting others. Watchers without undelivered events never expire.

use pintle_watchcache::{
    Config, Delivery, EndReason, Entry, Error, EventKind, Filter, Freshness, LabelHint, Start, Unreadable,
    WatchRequest, WatchScope,
};

use crate::fixture::{Fixture, LabelFilter, app_is, config, live, next_event, pod, settle};

async fn fixture_with_small_ring() -> Fixture {
    Fixture::with_config(Config { ring_bytes: 20_000, ..config() }).await
}

async fn churn(fixture: &Fixture, rounds: usize) {
    for round in 0..rounds {
        fixture.put(&format!("/registry/pods/busy/p{}", round % 10), pod("a", "n")).await;
        if round % 10 == 0 {
            settle(&fixture.pods()).await;
        }
    }
    settle(&fixture.pods()).await;
}

#[tokio::test(start_paused = true)]
async fn only_slow_watcher_expires() {
    let fixture = fixture_with_small_ring().await;
    let pods = fixture.pods();
    let mut stuck = pods.watch(live()).await.unwrap();
    let mut reading = pods.watch(live()).await.unwrap();
    let mut quiet = pods.watch(live().scope(WatchScope::namespace("quiet"))).await.unwrap();

    let mut reader = tokio::task::JoinSet::new();
    reader.spawn(async move {
        for _ in 0..1000 {
            next_event(&mut reading).await;
        }
    });
    churn(&fixture, 1000).await;
    reader.join_next().await.unwrap().unwrap();

    assert!(matches!(stuck.next().await, Delivery::Ended(EndReason::Expired)));
    assert!(matches!(stuck.next().await, Delivery::Ended(EndReason::Expired)), "and stays so");

    let written = fixture.put("/registry/pods/quiet/p", pod("a", "n")).await;
    assert_eq!(next_event(&mut quiet).await, (EventKind::Added, "quiet/p".into(), written, written));
}

#[tokio::test(start_paused = true)]
async fn watcher_without_undelivered_events_does_not_expire() {
    let fixture = fixture_with_small_ring().await;
    let pods = fixture.pods();
    let mut slow = pods.watch(live().scope(WatchScope::namespace("quiet"))).await.unwrap();
    let written = fixture.put("/registry/pods/quiet/p", pod("a", "n")).await;
    assert_eq!(next_event(&mut slow).await.2, written);

    // The watcher does not read while many other objects change.
    churn(&fixture, 1000).await;
    let written = fixture.put("/registry/pods/quiet/p", pod("a", "n")).await;
    assert_eq!(next_event(&mut slow).await, (EventKind::Modified, "quiet/p".into(), written, written));
}

#[tokio::test(start_paused = true)]
async fn noisy_writer_expires_no_watch_of_other_objects() {
    let fixture = fixture_with_small_ring().await;
    let pods = fixture.pods();
    let listed = fixture.put("/registry/pods/quiet/q", pod("a", "n")).await;
    churn(&fixture, 1000).await;
    let resume = |scope| pods.watch(WatchRequest::new(Start::After(listed)).scope(scope));

    let busy = WatchScope::namespace("busy");
    for scope in [WatchScope::default(), busy.clone(), busy.clone().named("p1")] {
        assert!(matches!(resume(scope).await, Err(Error::Expired { .. })));
    }
    let mut other_namespace = resume(WatchScope::namespace("quiet")).await.unwrap();
    let mut other_name = resume(busy.named("q")).await.unwrap();
    let mut stuck = resume(WatchScope::namespace("third")).await.unwrap();

    // The ring buffer passes their positions before they read.
    fixture.put("/registry/pods/third/t", pod("a", "n")).await;
    churn(&fixture, 1000).await;
    assert!(matches!(stuck.next().await, Delivery::Ended(EndReason::Expired)));

    for (watcher, name) in [(&mut other_namespace, "quiet/q"), (&mut other_name, "busy/q")] {
        fixture.put(&format!("/registry/pods/{name}"), pod("b", "n")).await;
        assert_eq!(next_event(watcher).await.1, name);
    }
}

#[tokio::test(start_paused = true)]
async fn dropped_change_expires_only_the_watches_that_select_it() {
    let fixture = fixture_with_small_ring().await;
    let pods = fixture.pods();
    let listed = fixture.put("/registry/pods/other/moved", pod("before", "left")).await;
    fixture.put("/registry/pods/other/moved", pod("after", "entered")).await;
    churn(&fixture, 1000).await;

    let resumed = || WatchRequest::new(Start::After(listed));
    let on_node = |node: &str| resumed().scope(WatchScope::field("spec.nodeName", node));
    let labeled = |selector| resumed().filter(LabelFilter(selector));

    let selecting = ["n", "left", "entered"].map(on_node).into_iter();
    for request in selecting.chain(["app=before", "app in (x,after)", "app", "app!=x"].map(labeled)) {
        assert!(matches!(pods.watch(request).await, Err(Error::Expired { .. })));
    }

    // Its namespace has had changes, and so has its name, but not both together.
    let object = resumed().scope(WatchScope::namespace("busy").named("moved"));
    let mut quiet = Vec::new();
    for request in [object, on_node("quiet"), labeled("app=x"), labeled("app in (x,y)"), labeled("app,tier")]
    {
        quiet.push(pods.watch(request).await.unwrap());
    }

    // The ring buffer passes their positions before they read.
    churn(&fixture, 1000).await;
    let selected = r#"{"metadata":{"labels":{"app":"x","tier":"y"}},"spec":{"nodeName":"quiet"}}"#;
    let written = fixture.put("/registry/pods/busy/moved", selected).await;
    for watcher in &mut quiet {
        assert_eq!(next_event(watcher).await.2, written);
    }
}

#[tokio::test(start_paused = true)]
async fn many_noisy_namespaces_and_nodes_expire_no_other_one() {
    let fixture = fixture_with_small_ring().await;
    let listed = fixture.put("/registry/pods/quiet/q", pod("a", "n")).await;
    for number in 0..1000 {
        fixture.put(&format!("/registry/pods/busy{number}/p"), pod("a", &format!("busy{number}"))).await;
    }
    let pods = fixture.pods();
    settle(&pods).await;

    for name in (0..100).map(|number| format!("quiet{number}")) {
        for scope in [WatchScope::namespace(name.as_str()), WatchScope::field("spec.nodeName", name.as_str())]
        {
            pods.watch(WatchRequest::new(Start::After(listed)).scope(scope)).await.unwrap();
        }
    }
}

#[tokio::test(start_paused = true)]
async fn label_with_many_values_expires_no_watch_of_another_label() {
    let fixture = fixture_with_small_ring().await;
    let listed = fixture.put("/registry/pods/quiet/q", pod("a", "n")).await;
    for number in 0..6000 {
        let noisy = format!(r#"{{"metadata":{{"labels":{{"app":"noisy","round":"{number}"}}}}}}"#);
        fixture.put("/registry/pods/busy/p", noisy).await;
    }
    settle(&fixture.pods()).await;

    for (selector, is_expired) in [("app=a", false), ("tier", false), ("app=noisy", true), ("round=0", true)]
    {
        let request = WatchRequest::new(Start::After(listed)).filter(LabelFilter(selector));
        assert_eq!(fixture.pods().watch(request).await.is_err(), is_expired, "{selector}");
    }
}

/// A Deployment or a Job that is stored without labels may get those of its template.
#[tokio::test(start_paused = true)]
async fn watch_that_may_select_unlabeled_objects_expires_only_for_those() {
    struct OrUnlabeled(LabelFilter);

    impl Filter for OrUnlabeled {
        fn matches(&self, entry: &Entry) -> Result<bool, Unreadable> {
            Ok(entry.labels()?.is_empty() || self.0.matches(entry)?)
        }

        fn label_hint(&self) -> Option<LabelHint> {
            self.0.label_hint().map(LabelHint::or_unlabeled)
        }
    }

    let fixture = fixture_with_small_ring().await;
    let before = fixture.put("/registry/pods/quiet/q", pod("a", "n")).await;
    let after = fixture.put("/registry/pods/quiet/unlabeled", "{}").await;
    churn(&fixture, 1000).await;

    for (listed, is_expired) in [(before, true), (after, false)] {
        let request = WatchRequest::new(Start::After(listed)).filter(OrUnlabeled(LabelFilter("app=x")));
        assert_eq!(fixture.pods().watch(request).await.is_err(), is_expired);
    }
}

#[tokio::test(start_paused = true)]
async fn dropped_change_that_is_no_object_expires_the_watches_of_all_selectors() {
    let fixture = fixture_with_small_ring().await;
    let listed = fixture.put("/registry/pods/quiet/q", pod("a", "n")).await;
    fixture.put("/registry/pods/quiet/q", "garbage").await;
    churn(&fixture, 1000).await;

    let resumed = WatchRequest::new(Start::After(listed));
    let on_node = resumed.clone().scope(WatchScope::field("spec.nodeName", "quiet"));
    for request in [on_node, resumed.filter(LabelFilter("app=x"))] {
        assert!(matches!(fixture.pods().watch(request).await, Err(Error::Expired { .. })));
    }
}

#[tokio::test(start_paused = true)]
async fn recent_changes_may_exceed_the_fixed_size_up_to_the_limit() {
    let fixture = fixture_with_small_ring().await;
    let history_bytes = || fixture.cache.stats().ring_bytes;
    let quiet_start = fixture.put("/registry/configmaps/ns/c", "{}").await;
    fixture.put("/registry/configmaps/ns/c", "{}").await;

    fixture.cache.fit_history(1 << 20).await;
    churn(&fixture, 1000).await;
    fixture.cache.fit_history(1 << 20).await;
    assert_eq!(fixture.cache.stats().changes, 1002);

    fixture.cache.fit_history(100_000).await;
    assert!((90_000..=100_000).contains(&history_bytes()), "{}", history_bytes());

    tokio::time::sleep(config().timing.resume_period).await;
    fixture.cache.fit_history(100_000).await;
    assert!((15_000..=20_000).contains(&history_bytes()), "{}", history_bytes());

    let configmaps = fixture.cache.resource("configmaps");
    let mut quiet = configmaps.watch(WatchRequest::new(Start::After(quiet_start))).await.unwrap();
    assert_eq!(next_event(&mut quiet).await.0, EventKind::Modified);
}

#[tokio::test(start_paused = true)]
async fn watcher_with_rare_matches_does_not_expire() {
    let fixture = fixture_with_small_ring().await;
    let pods = fixture.pods();
    let mut watcher = pods.watch(live().filter(app_is("other"))).await.unwrap();
    let mut reader = tokio::task::JoinSet::new();
    reader.spawn(async move { next_event(&mut watcher).await });

    churn(&fixture, 1000).await;
    let written = fixture.put("/registry/pods/busy/x", pod("other", "n")).await;
    let summary = reader.join_next().await.unwrap().unwrap();
    assert_eq!(summary, (EventKind::Added, "busy/x".into(), written, written));
}

#[tokio::test(start_paused = true)]
async fn slow_initial_events_expire_only_after_a_missed_change() {
    let fixture = fixture_with_small_ring().await;
    let pods = fixture.pods();
    for number in 0..100 {
        fixture.put(&format!("/registry/pods/quiet/p{number:03}"), pod("a", "n")).await;
    }
    settle(&pods).await;

    let request = WatchRequest::new(Start::InitialThenLive(Freshness::Any));
    let quiet = request.clone().scope(WatchScope::namespace("quiet"));
    let mut all = pods.watch(request).await.unwrap();
    let mut quiet = pods.watch(quiet).await.unwrap();
    next_event(&mut all).await;
    next_event(&mut quiet).await;

    churn(&fixture, 1000).await;
    assert!(matches!(all.next().await, Delivery::Ended(EndReason::Expired)));

    for number in 1..100 {
        assert_eq!(next_event(&mut quiet).await.1, format!("quiet/p{number:03}"));
    }
    assert!(matches!(quiet.next().await, Delivery::InitialEventsEnd(_)));

    let written = fixture.put("/registry/pods/quiet/p000", pod("a", "n")).await;
    assert_eq!(next_event(&mut quiet).await, (EventKind::Modified, "quiet/p000".into(), written, written));
}

#[tokio::test(start_paused = true)]
async fn watches_of_a_removed_resource_end_after_its_deletions() {
    let fixture = Fixture::new().await;
    let pods = fixture.pods();
    for name in ["a", "b"] {
        fixture.put(&format!("/registry/pods/busy/{name}"), pod("a", "n")).await;
    }
    settle(&pods).await;

    let mut slow = pods.watch(live()).await.unwrap();
    let mut quiet = pods.watch(live().scope(WatchScope::namespace("quiet"))).await.unwrap();
    let mut listing = pods.watch(WatchRequest::new(Start::InitialThenLive(Freshness::Any))).await.unwrap();

    for name in ["a", "b"] {
        fixture.delete(&format!("/registry/pods/busy/{name}")).await;
    }
    settle(&pods).await;
    fixture.cache.remove_prefix("pods");

    for _ in 0..2 {
        assert_eq!(next_event(&mut listing).await.0, EventKind::Added);
    }
    assert!(matches!(listing.next().await, Delivery::InitialEventsEnd(_)));
    for watcher in [&mut slow, &mut listing] {
        for name in ["busy/a", "busy/b"] {
            let (kind, key, ..) = next_event(watcher).await;
            assert_eq!((kind, key.as_str()), (EventKind::Deleted, name));
        }
    }
    for watcher in [&mut slow, &mut listing, &mut quiet] {
        assert!(matches!(watcher.next().await, Delivery::Ended(EndReason::Stopped)));
    }
}

#[tokio::test(start_paused = true)]
async fn ended_watch_has_no_later_changes() {
    let fixture = fixture_with_small_ring().await;
    let pods = fixture.pods();
    let mut watcher = pods.watch(live()).await.unwrap();
    fixture.cache.end_watches("pods");
    churn(&fixture, 1000).await;
    assert!(matches!(watcher.next().await, Delivery::Ended(EndReason::Stopped)));
}

#[tokio::test(start_paused = true)]
async fn values_of_dropped_changes_are_counted_and_bounded_for_all_resources() {
    let fixture = fixture_with_small_ring().await;
    let labels: serde_json::Map<_, _> = (0..1700).map(|label| (format!("l{label}"), "".into())).collect();
    let object = serde_json::json!({"metadata": {"labels": labels}}).to_string();

    // Each resource would remember 100 KB.
    for resource in 0..200 {
        let view = fixture.cache.resource(&format!("things{resource}"));
        let key = format!("/registry/things{resource}/ns/one");
        fixture.put(&key, &object).await;
        fixture.delete(&key).await;
        settle(&view).await;
    }

    let [_, (_, history), _] = fixture.cache.sizes();
    assert!((15 << 20..17 << 20).contains(&history.bytes), "{}", history.bytes);
}
