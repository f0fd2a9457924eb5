//! Watches from every revision, slow and fast, of one key and of ranges, during writes and compactions.

use super::model::{KEYS, Model, ObservedEvent, key};
use super::world::World;
use bytes::Bytes;
use futures_util::FutureExt;
use pintle_raftstore::key_index::{Record, Span};
use pintle_raftstore::store::Store;
use pintle_raftstore::watch::{Event, WatchError, WatchOptions, Watcher};
use pintle_testkit::random::Rng;
use pintle_wire::mvccpb::KeyValue;
use std::mem::discriminant;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::task::JoinSet;

fn key_value(record: &Record) -> KeyValue {
    KeyValue {
        key: record.key.clone(),
        value: record.value.clone(),
        create_revision: record.version.created as i64,
        mod_revision: record.version.at.revision as i64,
        version: record.version.version as i64,
        lease: record.version.lease,
    }
}

fn observed(event: &Event) -> ObservedEvent {
    let record = event.record();
    let kv = if record.version.is_deletion() { None } else { Some(key_value(record)) };
    ObservedEvent {
        revision: event.revision(),
        key: record.key.clone(),
        kv,
        prev: event.prev.as_ref().map(key_value),
    }
}

/// Events of a watch, and how it ended.
#[derive(Debug)]
struct WatchResult {
    request: WatchOptions,
    from: u64,
    observed: Vec<ObservedEvent>,
    through: u64,
    ended: Option<WatchError>,
}

/// Reads a watch until `last` is delivered or the watch ends. It yields to other tasks `yields` times between batches.
async fn collect_events(
    mut watcher: Watcher,
    request: WatchOptions,
    last: u64,
    max_bytes: usize,
    yields: u64,
) -> WatchResult {
    let from = watcher.position();
    let mut result = WatchResult { request, from, observed: Vec::new(), through: 0, ended: None };

    while result.through < last {
        match watcher.next(max_bytes).await {
            // The watch has caught up without events.
            Ok(batch) if batch.events.is_empty() => result.through = result.through.max(batch.through),
            Ok(batch) => {
                assert!(batch.events.last().unwrap().revision() <= batch.through);
                assert!(batch.events[0].revision() > result.through);
                let indexes = batch.events.iter().map(|event| event.record().version.at);
                assert!(indexes.is_sorted(), "events must be in order");
                result.through = batch.through;
                result.observed.extend(batch.events.iter().map(observed));
            }
            Err(ended) => {
                let again = watcher.next(1).await.unwrap_err();
                assert_eq!(discriminant(&again), discriminant(&ended), "the error must be permanent");
                result.ended = Some(ended);
                break;
            }
        }
        for _ in 0..yields {
            tokio::task::yield_now().await;
        }
    }
    result
}

fn spans() -> Vec<Span> {
    let bytes = |text: &'static str| Bytes::from_static(text.as_bytes());
    let mut spans: Vec<Span> = (0..KEYS).map(|n| Span::Key(key(n))).collect();
    spans.push(Span::Between(bytes("k02"), bytes("k06")));
    spans.push(Span::Between(bytes("k"), bytes("l")));
    spans.push(Span::From(bytes("\0")));
    spans
}

fn check(result: &WatchResult, model: &Model, seed: u64) {
    let WatchResult { request, from, observed, through, ended } = result;
    let last = model.revision();
    let up_to = match ended {
        None => last,
        Some(WatchError::Compacted { revision }) => {
            assert!(*revision <= model.compacted && *revision > 0);
            observed.last().map_or(0, |observed| observed.revision)
        }
        Some(other) => panic!("seed {seed}: {other}"),
    };

    let mut expected = model.observed(&request.span, *from, up_to);
    expected.retain(|observed| if observed.kv.is_some() { request.puts } else { request.deletions });
    let mut observed = observed.clone();
    observed.sort_by(|a, b| (a.revision, &a.key).cmp(&(b.revision, &b.key)));

    assert_eq!(
        observed.len(),
        expected.len(),
        "seed {seed}: {request:?} from {from} through {through}, {ended:?}"
    );
    for (observed, expected) in observed.iter().zip(&expected) {
        assert_eq!(
            (observed.revision, &observed.key, &observed.kv),
            (expected.revision, &expected.key, &expected.kv)
        );
        if !request.prev {
            assert_eq!(observed.prev, None);
        } else if observed.prev.is_none() {
            // The previous version may have been compacted before it was read.
            assert!(
                expected.prev.is_none() || observed.revision <= model.compacted,
                "seed {seed}: {observed:?}"
            );
        } else {
            assert_eq!(observed.prev, expected.prev);
        }
    }
}

#[test]
fn every_watch_gets_each_change_once_or_a_compaction_error() {
    for seed in crate::seeds(25) {
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).build().unwrap();
        let mut rng = Rng::new(seed);
        let mut world = World::new();
        world.grow(&mut rng, 150);
        let store = Arc::new(world.open().unwrap());
        world.catch_up(&store, &mut rng).unwrap();

        let began = store.revision();
        world.grow(&mut rng, 300);
        for _ in 0..2 {
            world.log(Model::put_all);
            world.log(Model::delete_all);
        }
        let model = world.model();
        let last = model.revision();

        runtime.block_on(async {
            let mut watchers = JoinSet::new();
            for span in spans() {
                for _ in 0..4 {
                    let request = WatchOptions {
                        from: if rng.one_in(4) { None } else { Some(1 + rng.below(began + 20)) },
                        prev: rng.one_in(2),
                        puts: !rng.one_in(5),
                        ..WatchOptions::of(span.clone())
                    };
                    let watcher = store.watch(request.clone());
                    let max_bytes = rng.below(6000) as usize;
                    watchers.spawn(collect_events(watcher, request, last, max_bytes, rng.below(40)));
                }
            }

            let writer = Arc::clone(&store);
            let applying = tokio::task::spawn_blocking(move || {
                world.catch_up(&writer, &mut Rng::new(seed + 1000)).unwrap();
                world
            });

            while let Some(result) = watchers.join_next().await {
                check(&result.unwrap(), &model, seed);
            }
            applying.await.unwrap().check(&store, "after watching");
        });
        assert_eq!(store.watchers(), 0);
    }
}

/// Waits for a future that has to complete.
fn wait<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(future)
}

/// Whether a future stays pending while other tasks run.
fn is_quiet<T>(future: impl Future<Output = T>) -> bool {
    wait(async {
        tokio::select! {
            biased;
            _ = future => false,
            () = async {
                for _ in 0..1000 {
                    tokio::task::yield_now().await;
                }
            } => true,
        }
    })
}

fn world_of(revisions: u64) -> (World, Store, Rng) {
    let mut world = World::new();
    let store = world.open().unwrap();
    let mut rng = Rng::new(1);
    for n in 0..revisions {
        put(&mut world, &store, &mut rng, n % KEYS);
    }
    (world, store, rng)
}

fn put(world: &mut World, store: &Store, rng: &mut Rng, number: u64) {
    world.log(|model| model.put(key(number), Bytes::from(vec![7; 300])));
    world.catch_up(store, rng).unwrap();
}

fn compact(world: &mut World, store: &Store, rng: &mut Rng, revision: u64) {
    world.log(|model| model.compact_at(revision));
    world.catch_up(store, rng).unwrap();
    store.wait_for_compaction_gc();
    store.flush().unwrap();
}

#[test]
fn progress_is_reported_only_without_pending_events() {
    let (mut world, store, mut rng) = world_of(5);
    let mut watcher = store.watch(WatchOptions::of(Span::Key(key(1))));
    assert_eq!(watcher.progress(), Some(6));

    put(&mut world, &store, &mut rng, 2);
    assert_eq!(watcher.progress(), Some(7), "changes of other keys are irrelevant");

    put(&mut world, &store, &mut rng, 1);
    assert_eq!(watcher.progress(), None);
    let batch = wait(watcher.next(1000)).unwrap();
    assert_eq!((batch.events.len(), batch.through), (1, 8));
    assert_eq!(watcher.progress(), Some(8));

    // A watch that starts in the future reports no progress, or its client would resume it too early.
    let mut future = store.watch(WatchOptions { from: Some(11), ..WatchOptions::of(Span::Key(key(1))) });
    assert_eq!(future.progress(), None);
    for _ in 0..2 {
        put(&mut world, &store, &mut rng, 1);
    }
    assert!(is_quiet(future.next(1000)));
    put(&mut world, &store, &mut rng, 1);
    assert_eq!(wait(future.next(1000)).unwrap().events[0].revision(), 11);

    // For a watch from the past, nothing is known before the history is read.
    let past = store.watch(WatchOptions { from: Some(2), ..WatchOptions::of(Span::Key(key(9))) });
    assert_eq!(past.progress(), None);
}

#[test]
fn a_resumed_watch_reads_only_the_history_of_its_keys() {
    let (mut world, store, mut rng) = world_of(0);
    for _ in 0..2 {
        for _ in 0..40 {
            world.log(|model| model.put(key(2), Bytes::from(vec![7; 100_000])));
        }
        put(&mut world, &store, &mut rng, 1);
    }

    let request = WatchOptions { from: Some(2), prev: true, ..WatchOptions::of(Span::Key(key(1))) };
    let result = wait(collect_events(store.watch(request.clone()), request, 83, 1000, 0));
    assert_eq!(Vec::from_iter(result.observed.iter().map(|event| event.revision)), [42, 83]);
    assert_eq!(store.counters().replays.load(Ordering::Relaxed), 2);
}

#[test]
fn a_resumed_watch_of_many_keys_misses_none() {
    let (mut world, store, mut rng) = world_of(0);
    for number in 0..1100 {
        world.log(|model| model.put(format!("many/{number:04}").into(), Bytes::new()));
    }
    world.catch_up(&store, &mut rng).unwrap();

    // For the second watch, reading all revisions is cheaper than visiting all keys.
    for from in [2, 1095] {
        let request =
            WatchOptions { from: Some(from), prev: true, ..WatchOptions::of(Span::From("many/".into())) };
        let result = wait(collect_events(store.watch(request.clone()), request, 1101, 1000, 0));
        assert!(result.observed.iter().map(|event| event.revision).eq(from..=1101));
    }
}

#[test]
fn a_watch_without_events_survives_compactions() {
    let (mut world, store, mut rng) = world_of(20);
    let mut quiet = store.watch(WatchOptions { prev: true, ..WatchOptions::of(Span::Key(key(3))) });
    let mut behind = store.watch(WatchOptions { from: Some(4), ..WatchOptions::of(Span::Key(key(3))) });

    for _ in 0..100 {
        put(&mut world, &store, &mut rng, 5);
    }
    compact(&mut world, &store, &mut rng, 110);
    put(&mut world, &store, &mut rng, 3);

    let batch = wait(quiet.next(1000)).unwrap();
    assert_eq!(batch.events.len(), 1);
    assert_eq!(batch.events[0].prev.as_ref().unwrap().version.at.revision, 17);
    assert_eq!(wait(behind.next(1000)).unwrap_err(), WatchError::Compacted { revision: 110 });
}

#[test]
fn a_watch_can_start_at_the_compact_revision_and_gets_its_deletion() {
    let (mut world, store, mut rng) = world_of(10);
    world.log(Model::delete_all);
    world.catch_up(&store, &mut rng).unwrap();
    let deleted = world.model().revision();
    put(&mut world, &store, &mut rng, 0);
    compact(&mut world, &store, &mut rng, deleted);

    drop(store);
    let store = world.open().unwrap();
    store.wait_for_compaction_gc();

    let all = || Span::From(Bytes::from_static(b"\0"));
    let mut watcher =
        store.watch(WatchOptions { from: Some(deleted), prev: true, ..WatchOptions::of(all()) });
    let batch = wait(watcher.next(100_000)).unwrap();
    assert_eq!(batch.events.len(), 11);
    assert!(
        batch.events[..10].iter().all(|event| event.record().version.is_deletion() && event.prev.is_none())
    );

    let mut early = store.watch(WatchOptions { from: Some(deleted - 1), ..WatchOptions::of(all()) });
    assert_eq!(wait(early.next(1000)).unwrap_err(), WatchError::Compacted { revision: deleted });
}

#[test]
fn watches_end_when_the_store_is_dropped() {
    let (_world, store, _) = world_of(3);
    let mut watcher = store.watch(WatchOptions::of(Span::Key(key(0))));
    assert!(is_quiet(watcher.next(1000)));
    drop(store);
    assert_eq!(wait(watcher.next(1000)).unwrap_err(), WatchError::Stopped);
}

#[test]
fn a_thousand_watchers_of_a_key_share_its_records() {
    let (mut world, store, mut rng) = world_of(3);
    let request = WatchOptions { prev: true, ..WatchOptions::of(Span::Key(key(1))) };
    let mut watchers: Vec<Watcher> = (0..1000).map(|_| store.watch(request.clone())).collect();

    put(&mut world, &store, &mut rng, 1);
    let mut values = std::collections::BTreeSet::new();
    for watcher in &mut watchers {
        let batch = wait(watcher.next(1000)).unwrap();
        values.insert(batch.events[0].record().value.as_ptr() as usize);
        assert!(batch.events[0].prev.is_some());
    }
    assert_eq!(values.len(), 1);
    assert_eq!(store.watchers(), 1000);
}

#[tokio::test]
async fn watches_whose_client_does_not_read_keep_no_other_from_the_disk() {
    let mut world = World::new();
    world.advance(&world.open().unwrap(), &mut Rng::new(1), 200);
    // After a restart, all of the history is on disk.
    let store = world.open().unwrap();
    let from = Some(store.compacted().max(1));
    let options =
        WatchOptions { span: Span::From(Bytes::new()), from, puts: true, deletions: true, prev: true };

    let mut unread: Vec<Watcher> = (0..1000).map(|_| store.watch(options.clone())).collect();
    let mut reads: Vec<_> = unread.iter_mut().map(|watcher| Box::pin(watcher.next(usize::MAX))).collect();
    reads.retain_mut(|read| read.now_or_never().is_none());
    assert!(!reads.is_empty(), "some watches wait for the disk");

    let mut other = store.watch(options);
    let read = tokio::time::timeout(Duration::from_secs(60), other.next(1)).await;
    read.expect("the watch gets its turn").unwrap();
}
