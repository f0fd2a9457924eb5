//! Lists that use an index of labels or fields return what those without it do, and visit no other objects.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures_util::FutureExt;
use pintle_meta::selector::LabelSelector;
use pintle_storage::{KeyRange, Revision, key};
use pintle_testkit::random::Rng;
use pintle_watchcache::{Entry, Filter, Freshness, LabelHint, ListRequest, ResourceView, Unreadable};
use serde_json::json;

use crate::fixture::{Fixture, pod, settle};

const OBJECTS: u64 = 400;

/// Label selector that counts the objects that it sees.
struct Selector {
    labels: LabelSelector,
    selects_unlabeled: bool,
    visited: AtomicUsize,
}

impl Selector {
    fn new(text: &str, selects_unlabeled: bool) -> Arc<Selector> {
        let labels = LabelSelector::parse(text).unwrap();
        Arc::new(Selector { labels, selects_unlabeled, visited: AtomicUsize::new(0) })
    }
}

impl Filter for Selector {
    fn matches(&self, entry: &Entry) -> Result<bool, Unreadable> {
        self.visited.fetch_add(1, Ordering::Relaxed);
        let labels = entry.labels()?;
        Ok((self.selects_unlabeled && labels.is_empty()) || self.labels.matches_by(|key| labels.get(key)))
    }

    fn reads_labels(&self) -> bool {
        true
    }

    fn label_hint(&self) -> Option<LabelHint> {
        let hint = LabelHint::of(&self.labels)?;
        Some(if self.selects_unlabeled { hint.or_unlabeled() } else { hint })
    }
}

fn key_of(number: u64) -> String {
    format!("/registry/pods/ns{}/p{number:03}", number % 2)
}

async fn put_random(fixture: &Fixture, number: u64, rng: &mut Rng) -> Revision {
    let labels = match rng.below(8) {
        0 => json!({}),
        1 => json!({"app": format!("a{}", rng.below(20))}),
        _ => json!({"app": format!("a{}", rng.below(20)), "tier": rng.below(3).to_string()}),
    };
    fixture.put(&key_of(number), json!({"metadata": {"labels": labels}}).to_string()).await
}

async fn filled(rng: &mut Rng) -> Fixture {
    let fixture = Fixture::new().await;
    for number in 0..OBJECTS {
        put_random(&fixture, number, rng).await;
    }
    settle(&fixture.pods()).await;
    fixture
}

/// Keys of all pages.
async fn listed(view: &ResourceView, mut request: ListRequest, selector: &Arc<Selector>) -> Vec<Vec<u8>> {
    let KeyRange::Between { end, .. } = request.range.clone() else { panic!("a prefix has an end") };
    let mut keys = Vec::new();
    loop {
        let objects = view.read_list(&request, Some(selector.clone())).await.unwrap();
        request.freshness = Freshness::Exact(objects.revision());
        let mut page = objects.page(request.limit).await.unwrap();
        while let Some(entry) = page.objects.next().await.unwrap() {
            keys.push(entry.key().to_vec());
        }

        let Some(next) = page.next else { return keys };
        request.range = KeyRange::between(key::successor(&next.after), end.clone());
    }
}

async fn scanned(view: &ResourceView, request: ListRequest, selector: &Selector) -> Vec<Vec<u8>> {
    let all = view.cached().unwrap().list(request).await.unwrap();
    all.iter().filter(|entry| selector.matches(entry).unwrap()).map(|entry| entry.key().to_vec()).collect()
}

#[tokio::test(start_paused = true)]
async fn indexed_lists_equal_scans_at_any_revision() {
    let selectors =
        ["app=a1", "app in (a2,a3,a2,none)", "tier", "tier=1,app=a4", "tier>0,app!=a5", "app=none", "!tier"];
    let mut rng = Rng::new(1);
    let fixture = filled(&mut rng).await;
    let pods = fixture.pods();
    let mut revisions = vec![pods.last_change()];

    for round in 0..60 {
        let selector = Selector::new(selectors[round % selectors.len()], rng.one_in(3));
        let range = pods.range(rng.choose(&[None, Some("ns0"), Some("ns1")]));

        // This leaves a new index empty or incomplete while objects change.
        let cancelled = ListRequest::new(range.clone(), Freshness::Any);
        for _ in 0..=round % 2 {
            drop(pods.read_list(&cancelled, Some(selector.clone())).now_or_never());
        }
        for _ in 0..15 {
            let number = rng.below(OBJECTS);
            revisions.push(put_random(&fixture, number, &mut rng).await);
            if rng.one_in(4) {
                revisions.push(fixture.delete(&key_of(number)).await);
            }
        }
        settle(&pods).await;

        let past = rng.choose(&revisions);
        for freshness in [Freshness::Latest, Freshness::Exact(past)] {
            let request = ListRequest::new(range.clone(), freshness).limit(20 + rng.below(200));
            let expected = scanned(&pods, request.clone(), &selector).await;
            assert_eq!(listed(&pods, request, &selector).await, expected, "round {round}, {freshness:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn second_list_visits_only_the_objects_of_its_rarest_label() {
    let fixture = filled(&mut Rng::new(2)).await;
    let pods = fixture.pods();
    let request = ListRequest::new(pods.range(None), Freshness::Latest).limit(OBJECTS);
    let with_tier = scanned(&pods, request.clone(), &Selector::new("tier=1", false)).await.len();

    for (text, visited) in [("app=none", 0), ("other", 0), ("app,tier=1", with_tier)] {
        let selector = Selector::new(text, false);
        assert_eq!(listed(&pods, request.clone(), &selector).await.len(), visited, "{text}");
        assert_eq!(selector.visited.swap(0, Ordering::Relaxed), OBJECTS as usize, "{text}");

        assert_eq!(listed(&pods, request.clone(), &selector).await.len(), visited, "{text}");
        assert_eq!(selector.visited.load(Ordering::Relaxed), visited, "{text}");
    }
}

#[tokio::test(start_paused = true)]
async fn idle_label_makes_room_and_open_lists_keep_their_index() {
    let fixture = filled(&mut Rng::new(4)).await;
    let pods = fixture.pods();
    let request = ListRequest::new(pods.range(None), Freshness::Any).limit(OBJECTS);
    let with_tier = Selector::new("tier", false);
    listed(&pods, request.clone(), &with_tier).await;
    let mut open = pods.read_list(&request, Some(with_tier.clone())).await.unwrap();
    for label in 1..16 {
        listed(&pods, request.clone(), &Selector::new(&format!("l{label}"), false)).await;
    }

    let elsewhere = ListRequest::new(pods.range(Some("empty")), Freshness::Any);
    let selector = Selector::new("app=a1", false);
    for _ in 0..10_000 {
        pods.read_list(&elsewhere, Some(selector.clone())).await.unwrap();
    }
    listed(&pods, request.clone(), &Selector::new("app=a1", false)).await;
    let keys = listed(&pods, request.clone(), &selector).await;
    assert_eq!(selector.visited.load(Ordering::Relaxed), keys.len());
    assert_eq!(keys, scanned(&pods, request.clone(), &selector).await);

    let mut keys = Vec::new();
    while let Some(entry) = open.next().await.unwrap() {
        keys.push(entry.key().to_vec());
    }
    assert_eq!(keys, scanned(&pods, request, &with_tier).await);
}

#[tokio::test(start_paused = true)]
async fn labels_beyond_the_limit_are_selected_without_an_index() {
    let fixture = filled(&mut Rng::new(3)).await;
    let pods = fixture.pods();
    let request = ListRequest::new(pods.range(None), Freshness::Latest).limit(OBJECTS);
    for label in 0..20 {
        assert!(listed(&pods, request.clone(), &Selector::new(&format!("l{label}"), false)).await.is_empty());
    }

    let selector = Selector::new("app=a1", false);
    listed(&pods, request.clone(), &Selector::new("app=a1", false)).await;
    let keys = listed(&pods, request.clone(), &selector).await;
    assert_eq!(selector.visited.load(Ordering::Relaxed), OBJECTS as usize);
    assert_eq!(keys, scanned(&pods, request, &selector).await);
}

/// Selects the Pods that are not on the node `n0`, and fails the test if it sees another.
struct NotOnFirstNode;

impl Filter for NotOnFirstNode {
    fn matches(&self, entry: &Entry) -> Result<bool, Unreadable> {
        assert_ne!(entry.value().unwrap(), &pod("web", "n0"));
        Ok(true)
    }

    fn allows_field(&self, name: &str, value: &str) -> bool {
        name != "spec.nodeName" || value != "n0"
    }
}

#[tokio::test(start_paused = true)]
async fn list_that_excludes_a_common_value_visits_only_the_others() {
    let fixture = Fixture::new().await;
    for number in 0..OBJECTS {
        let node = if number % 3 == 0 { 1 + number % 5 } else { 0 };
        fixture.put(&key_of(number), pod("web", &format!("n{node}"))).await;
    }
    let pods = fixture.pods();
    let request = ListRequest::new(pods.range(Some("ns0")), Freshness::Latest);

    let mut list = pods.read_list(&request, Some(Arc::new(NotOnFirstNode))).await.unwrap();
    for number in (0..OBJECTS).step_by(6) {
        assert_eq!(list.next().await.unwrap().unwrap().key(), key_of(number).as_bytes());
    }
    assert!(list.next().await.unwrap().is_none());
}
