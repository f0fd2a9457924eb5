//! Compares the in-memory store with a model that copies the whole map for each revision, during random transactions,
//! reads, compactions and watches. Each message has the seed.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::collections::{BTreeMap, BTreeSet};

use futures_util::StreamExt;
use pintle_storage::memory::{Memory, Options};
use pintle_storage::{
    Error, Event, KeyRange, Op, RangeRequest, Revision, Storage, Txn, WatchRequest, WatchUpdate,
};
use pintle_testkit::random::Rng;

/// Key to value, create revision, mod revision and version.
type Map = BTreeMap<String, (String, u64, u64, u64)>;

struct Model {
    /// Maps at revision 1, 2, ...
    maps: Vec<Map>,
    compacted: u64,
}

fn random_key(rng: &mut Rng) -> String {
    format!("/{:02}", rng.below(24))
}

#[tokio::test]
async fn random_writes_match_the_model() {
    for seed in 1..=40 {
        run(seed, Options::default()).await;
    }
}

#[tokio::test]
async fn random_writes_match_the_model_with_limited_history() {
    for seed in 100..=130 {
        run(seed, Options { history_bytes: 20_000, ..Options::default() }).await;
    }
}

async fn run(seed: u64, options: Options) {
    let mut rng = Rng::new(seed);
    let storage = Memory::with_options(options);
    let mut model = Model { maps: vec![Map::new()], compacted: 0 };

    for step in 0..400 {
        let context = format!("seed {seed}, step {step}");
        match rng.below(20) {
            0..=12 => write(&storage, &mut model, &mut rng, &context).await,
            13..=16 => read(&storage, &mut model, &mut rng, &context).await,
            17 | 18 => replay(&storage, &mut model, &mut rng, &context).await,
            _ => compact(&storage, &mut model, &mut rng, &context).await,
        }
    }
}

async fn write(storage: &Memory, model: &mut Model, rng: &mut Rng, context: &str) {
    let next = model.maps.len() as u64 + 1;
    let mut map = model.maps.last().unwrap().clone();
    let mut txn = Txn::new();
    let mut changed = false;

    if rng.one_in(8) {
        let start = random_key(rng);
        let end = random_key(rng);
        map.retain(|key, _| !(start <= *key && *key < end));
        changed |= map.len() != model.maps.last().unwrap().len();
        txn = txn.then(Op::delete_range(KeyRange::between(start, end)));
    } else {
        let keys: BTreeSet<_> = (0..rng.range(1..5)).map(|_| random_key(rng)).collect();
        for key in keys {
            if rng.one_in(3) {
                changed |= map.remove(&key).is_some();
                txn = txn.then(Op::delete(key));
            } else {
                let (_, created, _, version) =
                    map.get(&key).cloned().unwrap_or((String::new(), next, next, 0));
                map.insert(key.clone(), (next.to_string(), created, next, version + 1));
                changed = true;
                txn = txn.then(Op::put(key, next.to_string()));
            }
        }
    }

    if changed {
        model.maps.push(map);
    }
    let revision = storage.txn(txn).await.unwrap().revision;
    assert_eq!(revision.get(), model.maps.len() as u64, "{context}");
}

async fn read(storage: &Memory, model: &mut Model, rng: &mut Rng, context: &str) {
    let at = rng.range(1..model.maps.len() as u64 + 2);
    let limit = rng.below(12);
    let range = KeyRange::starting_at(random_key(rng));
    let request = RangeRequest::new(range.clone()).at(Revision::new(at)).limit(limit);

    match storage.range(request).await {
        Err(Error::FutureRevision) => assert_eq!(at, model.maps.len() as u64 + 1, "{context}"),
        Err(Error::Compacted { revision }) => {
            assert!(revision.get() >= model.compacted && at < revision.get(), "{context}");
            model.compacted = revision.get();
        }
        Err(error) => panic!("{context}: {error}"),
        Ok(response) => {
            assert!(at >= model.compacted, "{context}");
            let map = &model.maps[at as usize - 1];
            let expected: Vec<_> = map.iter().filter(|(key, _)| range.contains(key.as_bytes())).collect();
            let returned = if limit == 0 { expected.len() } else { expected.len().min(limit as usize) };
            assert_eq!(response.count, expected.len() as u64, "{context}");
            assert_eq!(response.more, returned < expected.len(), "{context}");
            let found: Map = response.kvs.iter().map(entry).collect();
            assert_eq!(found.iter().collect::<Vec<_>>(), expected[..returned], "{context} at {at}");
        }
    }
}

/// Applies a watch's events to the map before its first revision. The result must match the map after each revision.
async fn replay(storage: &Memory, model: &mut Model, rng: &mut Rng, context: &str) {
    let from = rng.range(2..model.maps.len() as u64 + 2);
    let request = WatchRequest::new(KeyRange::all()).from(Revision::new(from)).with_prev();
    let mut watch = storage.watch(request).await.unwrap();
    let mut map = model.maps[from as usize - 2].clone();
    let mut reached = from - 1;
    storage.request_progress().await.unwrap();

    loop {
        let events = match watch.next().await.unwrap() {
            Ok(WatchUpdate::Events(events)) => events,
            Ok(WatchUpdate::Progress(_)) => break,
            Err(Error::Compacted { revision }) => {
                assert!(from < revision.get(), "{context}");
                return;
            }
            Err(error) => panic!("{context}: {error}"),
        };
        for event in events {
            let revision = event.revision().get();
            if revision != reached {
                assert_eq!((revision, &map), (reached + 1, &model.maps[reached as usize - 1]), "{context}");
                reached = revision;
            }
            apply(&mut map, event, context);
        }
    }

    assert_eq!(reached, model.maps.len() as u64, "{context}: all events");
    assert_eq!(map, model.maps[reached as usize - 1], "{context}");
}

fn apply(map: &mut Map, event: Event, context: &str) {
    let prev = event.prev().map(entry);
    let key = String::from_utf8(event.key().to_vec()).unwrap();
    let before = match event {
        Event::Put { kv, .. } => {
            let (key, value) = entry(&kv);
            map.insert(key, value)
        }
        Event::Delete { .. } => map.remove(&key),
    };
    if let Some((_, value)) = prev {
        assert_eq!(Some(value), before, "{context}");
    }
}

async fn compact(storage: &Memory, model: &mut Model, rng: &mut Rng, context: &str) {
    let at = rng.range(1..model.maps.len() as u64 + 2);
    match storage.compact(Revision::new(at)).await {
        Ok(_) => model.compacted = at,
        Err(Error::FutureRevision) => assert_eq!(at, model.maps.len() as u64 + 1, "{context}"),
        Err(Error::Compacted { revision }) => assert!(at <= revision.get(), "{context}"),
        Err(error) => panic!("{context}: {error}"),
    }
}

fn entry(kv: &pintle_storage::KeyValue) -> (String, (String, u64, u64, u64)) {
    let text = |bytes: &bytes::Bytes| String::from_utf8(bytes.to_vec()).unwrap();
    let revisions = (kv.create_revision.get(), kv.mod_revision.get());
    (text(&kv.key), (text(kv.bytes().unwrap()), revisions.0, revisions.1, kv.version))
}
