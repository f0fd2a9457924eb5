//! Work that watchers share: encoded events and the results of filters. Also their interrupts.

use std::cell::Cell;
use std::convert::Infallible;
use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use bytes::Bytes;
use pintle_meta::selector::LabelSelector;
use pintle_testkit::random::Rng;
use pintle_watchcache::{
    Config, Delivery, EndReason, Entry, EventFormat, Filter, LabelHint, Unreadable, WatchEvent, WatchRequest,
    WatchScope, Watcher,
};
use tokio::time::{Instant, advance, interval, sleep};

use crate::fixture::{Fixture, config, drain, live, pod, settle, summary};

const MIB: usize = 1 << 20;

/// Selects by the label `app`, and counts its calls.
struct AppFilter {
    app: &'static str,
    calls: Arc<AtomicUsize>,
}

impl Filter for AppFilter {
    fn matches(&self, entry: &Entry) -> Result<bool, Unreadable> {
        self.calls.fetch_add(1, Ordering::Relaxed);
        SelectsAlone(self.app).matches(entry)
    }

    fn label_hint(&self) -> Option<LabelHint> {
        LabelHint::of(&LabelSelector::parse(&format!("app={}", self.app)).unwrap())
    }
}

/// Selects by the label `app` without a hint, so that its watcher looks at every change.
struct SelectsAlone(&'static str);

impl Filter for SelectsAlone {
    fn matches(&self, entry: &Entry) -> Result<bool, Unreadable> {
        Ok(entry.labels()?.get("app") == Some(self.0))
    }
}

/// The request with a shared filter.
fn with_app(request: WatchRequest, app: &'static str, calls: &Arc<AtomicUsize>) -> WatchRequest {
    let filter = AppFilter { app, calls: Arc::clone(calls) };
    WatchRequest { filter_key: Some(app.into()), ..request.filter(filter) }
}

fn format(media_type: u32) -> EventFormat {
    EventFormat { media_type, generation: 0, version: "v1".into() }
}

fn encode(event: &WatchEvent, format: &EventFormat) -> Bytes {
    Bytes::from(format!("{} {:?}", format.media_type, summary(event)))
}

/// The next event that another watcher has encoded.
fn shared(watcher: &mut Watcher, format: &EventFormat) -> Option<Bytes> {
    match watcher.poll_encoded(format, &mut Context::from_waker(Waker::noop())) {
        Poll::Ready(event) => event.map(|event| event.bytes),
        Poll::Pending => None,
    }
}

/// The next event, which `encode` encodes unless another watcher has.
fn encoded(
    watcher: &mut Watcher,
    format: &EventFormat,
    encode: impl Fn(&WatchEvent) -> Bytes,
) -> Option<Bytes> {
    let Delivery::Event(event) = watcher.try_next()? else { panic!("the watch has ended") };
    let Ok(bytes) = watcher.encode_once(&event, format, || Ok::<_, Infallible>(encode(&event)));
    Some(bytes)
}

/// A watcher that shares all that it can, and one with the same selectors that shares nothing.
struct Pair {
    sharing: Watcher,
    alone: Watcher,
    format: EventFormat,
    has_ended: bool,
}

impl Pair {
    async fn open(fixture: &Fixture, rng: &mut Rng) -> Pair {
        let scope = match rng.below(5) {
            0 => WatchScope::namespace("x"),
            1 => WatchScope::field("spec.nodeName", "n1"),
            2 => WatchScope::default().named("p1"),
            3 => WatchScope::namespace("y").named("p1"),
            _ => WatchScope::default(),
        };
        let mut alone = live().scope(scope);
        let mut sharing = alone.clone();
        if let Some(app) = rng.choose(&[None, Some("a"), Some("b")]) {
            alone = alone.filter(SelectsAlone(app));
            sharing = with_app(sharing, app, &Arc::default());
        }

        Pair {
            sharing: fixture.pods().watch(sharing).await.unwrap(),
            alone: fixture.pods().watch(alone).await.unwrap(),
            format: format(rng.choose(&[0, 1])),
            has_ended: false,
        }
    }

    /// Compares all pending events. Returns the number of those that were encoded already.
    fn compare(&mut self, seed: u64) -> usize {
        let Pair { sharing, alone, format, has_ended } = self;
        let mut shared_events = 0;
        while let Some(delivery) = alone.try_next() {
            let Delivery::Event(expected) = delivery else {
                assert_eq!(shared(sharing, format), None, "seed {seed}");
                for end in [Some(delivery), sharing.try_next()] {
                    assert!(matches!(end, Some(Delivery::Ended(EndReason::Damaged))), "seed {seed}: {end:?}");
                }
                *has_ended = true;
                return shared_events;
            };
            let found = shared(sharing, format);
            shared_events += usize::from(found.is_some());

            let found = found.or_else(|| encoded(sharing, format, |event| encode(event, format)));
            assert_eq!(found, Some(encode(&expected, format)), "seed {seed}");
        }

        assert_eq!(shared(sharing, format), None, "seed {seed}");
        assert!(sharing.try_next().is_none(), "seed {seed}");
        shared_events
    }
}

#[tokio::test(start_paused = true)]
async fn shared_events_equal_those_of_a_watcher_that_shares_nothing() {
    for seed in 1..=5 {
        let mut rng = Rng::new(seed);
        let fixture = Fixture::new().await;
        let mut pairs = Vec::new();
        for _ in 0..40 {
            pairs.push(Pair::open(&fixture, &mut rng).await);
        }

        let mut shared_events = 0;
        for _ in 0..300 {
            let key = format!("/registry/pods/{}/p{}", rng.choose(&["x", "y"]), rng.below(3));
            match rng.below(50) {
                0 => fixture.put(&key, "no object").await,
                1..=10 => fixture.delete(&key).await,
                _ => fixture.put(&key, pod(rng.choose(&["a", "b", "c"]), rng.choose(&["n1", "n2"]))).await,
            };
            advance(Duration::from_millis(rng.below(100))).await;

            let pair = &mut pairs[rng.below(40) as usize];
            shared_events += pair.compare(seed);
            if pair.has_ended {
                *pair = Pair::open(&fixture, &mut rng).await;
            }
        }

        for pair in &mut pairs {
            shared_events += pair.compare(seed);
        }
        assert!(shared_events > 100, "seed {seed}: {shared_events}");
    }
}

#[tokio::test(start_paused = true)]
async fn filter_is_applied_once_and_only_watchers_of_the_label_are_woken() {
    let fixture = Fixture::new().await;
    let pods = fixture.pods();
    let calls = Arc::new(AtomicUsize::new(0));
    let mut watchers = Vec::new();
    for app in ["a", "a", "a", "b"] {
        watchers.push(pods.watch(with_app(live(), app, &calls)).await.unwrap());
    }

    let before = fixture.cache.stats().wakeups;
    fixture.put("/registry/pods/ns/p", pod("a", "n")).await;
    settle(&pods).await;

    let events: Vec<usize> = watchers.iter_mut().map(|watcher| drain(watcher).len()).collect();
    assert_eq!(events, [1, 1, 1, 0]);
    assert_eq!(fixture.cache.stats().wakeups - before, 3);
    assert_eq!(calls.load(Ordering::Relaxed), 1);
}

#[tokio::test(start_paused = true)]
async fn encoded_events_are_bounded_in_size_and_age() {
    let fixture = Fixture::new().await;
    let pods = fixture.pods();
    let mut watcher = pods.watch(live()).await.unwrap();
    let large = Bytes::from(vec![0; MIB]);
    for _ in 0..10 {
        fixture.put("/registry/pods/ns/p", pod("a", "n")).await;
        settle(&pods).await;
        encoded(&mut watcher, &format(0), |_| large.clone()).unwrap();
    }
    assert!((3 * MIB..4 * MIB).contains(&fixture.cache.stats().encodings_bytes));

    advance(Duration::from_secs(2)).await;
    fixture.put("/registry/pods/ns/p", pod("a", "n")).await;
    settle(&pods).await;
    assert!(large.is_unique());
    assert!(fixture.cache.stats().encodings_bytes < MIB);
}

/// Changes an object of the resource, and leaves an encoded event of this size beside the change.
async fn leave_event(fixture: &Fixture, resource: &str, size: usize) -> Bytes {
    let view = fixture.cache.resource(resource);
    let mut watcher = view.watch(live()).await.unwrap();
    fixture.put(&format!("/registry/{resource}/ns/name"), "{}").await;
    settle(&view).await;

    let bytes = Bytes::from(vec![0; size]);
    encoded(&mut watcher, &format(0), |_| bytes.clone()).unwrap();
    bytes
}

#[tokio::test(start_paused = true)]
async fn encoded_events_take_no_room_from_the_history() {
    let fixture = Fixture::with_config(Config { ring_bytes: 20_000, ..config() }).await;
    let mut slow = fixture.watch_pods().await;

    for _ in 0..3 {
        leave_event(&fixture, "pods", 30_000).await;
    }

    assert_eq!(drain(&mut slow).len(), 3);
}

#[tokio::test(start_paused = true)]
async fn encoded_events_of_all_resources_are_bounded_and_old_ones_go_first() {
    let fixture = Fixture::new().await;
    let old = leave_event(&fixture, "configmaps", 2 * MIB).await;
    advance(Duration::from_secs(2)).await;
    let largest = leave_event(&fixture, "pods", 4 * MIB).await;
    let smaller = leave_event(&fixture, "services/specs", 3 * MIB).await;

    leave_event(&fixture, "events", 1).await;
    assert!(old.is_unique());
    assert!(!largest.is_unique());

    leave_event(&fixture, "configmaps", 2 * MIB).await;
    leave_event(&fixture, "events", 1).await;
    assert!(largest.is_unique());
    assert!(!smaller.is_unique());
}

#[tokio::test(start_paused = true)]
async fn large_event_is_shared_for_as_long_as_a_stalled_client_holds_it() {
    let fixture = Fixture::new().await;
    let pods = fixture.pods();
    let mut stalled = pods.watch(live()).await.unwrap();
    let mut later = pods.watch(live()).await.unwrap();
    let mut last = pods.watch(live()).await.unwrap();
    fixture.put("/registry/pods/ns/p", pod("a", "n")).await;
    settle(&pods).await;

    let unsent = encoded(&mut stalled, &format(0), |_| Bytes::from(vec![0; MIB])).unwrap();
    advance(Duration::from_secs(2)).await;
    fixture.put("/registry/pods/ns/p", pod("a", "n")).await;
    settle(&pods).await;
    assert_eq!(fixture.cache.stats().encodings_bytes, 0);

    assert_eq!(shared(&mut later, &format(1)), None);
    assert_eq!(shared(&mut later, &format(0)).unwrap().as_ptr(), unsent.as_ptr());

    drop(unsent);
    assert_eq!(shared(&mut last, &format(0)), None);
}

#[tokio::test(start_paused = true)]
async fn interrupts_are_polled_only_after_their_own_wake_up() {
    let fixture = Fixture::new().await;
    let mut watcher = fixture.watch_pods().await;
    let started = Instant::now();
    let polls = Cell::new(0);
    let mut slow = Box::pin(sleep(Duration::from_secs(10)));
    let mut often = interval(Duration::from_secs(1));

    poll_fn(|context| {
        while often.poll_tick(context).is_ready() {}
        watcher.poll_interrupts(context, |context| {
            polls.set(polls.get() + 1);
            slow.as_mut().poll(context)
        })
    })
    .await;

    assert_eq!((started.elapsed().as_secs(), polls.get()), (10, 2));
}

#[tokio::test(start_paused = true)]
async fn interrupts_are_polled_again_after_they_were_ready() {
    let fixture = Fixture::new().await;
    let mut watcher = fixture.watch_pods().await;
    let mut ticks = interval(Duration::from_secs(5));
    let started = Instant::now();
    for tick in 0..4 {
        poll_fn(|context| watcher.poll_interrupts(context, |context| ticks.poll_tick(context))).await;
        assert_eq!(started.elapsed().as_secs(), 5 * tick);
        assert!(watcher.has_interrupt());
    }
}
