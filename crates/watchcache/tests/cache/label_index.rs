//! Lists that use the index of labels return what those without it do, and visit no other objects.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures_util::FutureExt;
use pintle_meta::selector::LabelSelector;
use pintle_storage::{KeyRange, Revision, key};
use pintle_watchcache::{Entry, Filter, Freshness, LabelHint, ListRequest, ResourceView};

use crate::fixture::{Fixture, settle};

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
    fn matches(&self, entry: &Entry) -> bool {
        self.visited.fetch_add(1, Ordering::Relaxed);
        let labels = entry.labels();
        (self.selects_unlabeled && labels.is_empty()) || self.labels.matches_by(|key| labels.get(key))
    }

    fn label_hint(&self) -> Option<LabelHint> {
        let hint = LabelHint::of(&self.labels)?;
        Some(if self.selects_unlabeled { hint.or_unlabeled() } else { hint })
    }
}

/// Linear congruential generator.
struct Random(u64);

impl Random {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % bound
    }
}

fn key_of(number: u64) -> String {
    format!("/registry/pods/ns{}/p{number:03}", number % 2)
}

async fn put_random(fixture: &Fixture, number: u64, random: &mut Random) -> Revision {
    let labels = match random.below(8) {
        0 => String::new(),
        1 => format!(r#""app":"a{}""#, random.below(20)),
        _ => format!(r#""app":"a{}","tier":"{}""#, random.below(20), random.below(3)),
    };
    fixture.put(&key_of(number), format!(r#"{{"metadata":{{"labels":{{{labels}}}}}}}"#)).await
}

async fn filled(random: &mut Random) -> Fixture {
    let fixture = Fixture::new().await;
    for number in 0..OBJECTS {
        put_random(&fixture, number, random).await;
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
    let all = view.list(request).await.unwrap();
    all.iter().filter(|entry| selector.matches(entry)).map(|entry| entry.key().to_vec()).collect()
}

#[tokio::test(start_paused = true)]
async fn indexed_lists_equal_scans_at_any_revision() {
    let selectors =
        ["app=a1", "app in (a2,a3,a2,none)", "tier", "tier=1,app=a4", "tier>0,app!=a5", "app=none", "!tier"];
    let mut random = Random(1);
    let fixture = filled(&mut random).await;
    let pods = fixture.pods();
    let mut revisions = vec![pods.last_change()];

    for round in 0..60 {
        let selector = Selector::new(selectors[round % selectors.len()], random.below(3) == 0);
        let range = pods.range([None, Some("ns0"), Some("ns1")][random.below(3) as usize]);

        // This leaves a new index incomplete while objects change.
        let cancelled = ListRequest::new(range.clone(), Freshness::Any);
        drop(pods.read_list(&cancelled, Some(selector.clone())).now_or_never());
        for _ in 0..15 {
            let number = random.below(OBJECTS);
            revisions.push(put_random(&fixture, number, &mut random).await);
            if random.below(4) == 0 {
                revisions.push(fixture.delete(&key_of(number)).await);
            }
        }
        settle(&pods).await;

        let past = revisions[random.below(revisions.len() as u64) as usize];
        for freshness in [Freshness::Latest, Freshness::Exact(past)] {
            let request = ListRequest::new(range.clone(), freshness).limit(20 + random.below(200));
            let expected = scanned(&pods, request.clone(), &selector).await;
            assert_eq!(listed(&pods, request, &selector).await, expected, "round {round}, {freshness:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn list_visits_only_the_objects_of_its_rarest_label() {
    let fixture = filled(&mut Random(2)).await;
    let pods = fixture.pods();
    let request = ListRequest::new(pods.range(None), Freshness::Latest).limit(OBJECTS);
    let with_tier = scanned(&pods, request.clone(), &Selector::new("tier=1", false)).await.len();

    for (text, visited) in [("app=none", 0), ("other", 0), ("app,tier=1", with_tier)] {
        let selector = Selector::new(text, false);
        assert_eq!(listed(&pods, request.clone(), &selector).await.len(), visited, "{text}");
        assert_eq!(selector.visited.load(Ordering::Relaxed), visited, "{text}");
    }
}

#[tokio::test(start_paused = true)]
async fn idle_label_makes_room_and_open_lists_keep_their_index() {
    let fixture = filled(&mut Random(4)).await;
    let pods = fixture.pods();
    let request = ListRequest::new(pods.range(None), Freshness::Any).limit(OBJECTS);
    let with_tier = Selector::new("tier", false);
    let mut open = pods.read_list(&request, Some(with_tier.clone())).await.unwrap();
    for label in 1..16 {
        listed(&pods, request.clone(), &Selector::new(&format!("l{label}"), false)).await;
    }

    let elsewhere = ListRequest::new(pods.range(Some("empty")), Freshness::Any);
    let selector = Selector::new("app=a1", false);
    for _ in 0..10_000 {
        pods.read_list(&elsewhere, Some(selector.clone())).await.unwrap();
    }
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
    let fixture = filled(&mut Random(3)).await;
    let pods = fixture.pods();
    let request = ListRequest::new(pods.range(None), Freshness::Latest).limit(OBJECTS);
    for label in 0..20 {
        assert!(listed(&pods, request.clone(), &Selector::new(&format!("l{label}"), false)).await.is_empty());
    }

    let selector = Selector::new("app=a1", false);
    let keys = listed(&pods, request.clone(), &selector).await;
    assert_eq!(selector.visited.load(Ordering::Relaxed), OBJECTS as usize);
    assert_eq!(keys, scanned(&pods, request, &selector).await);
}
