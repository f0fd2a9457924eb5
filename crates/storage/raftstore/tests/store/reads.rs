//! Range reads during writes and compactions, and hashes that members compare.
//! A store that keeps current values in memory: it responds like one that does not, and holds no second copy.

use super::model::{Keys, key};
use super::world::{World, everything};
use bytes::Bytes;
use pintle_raftstore::key_index::Span;
use pintle_raftstore::state_machine::CommandError;
use pintle_raftstore::store::{ReadError, Scan, Store};
use pintle_testkit::random::Rng;
use pintle_wire::mvccpb::KeyValue;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

#[test]
fn every_revision_can_be_read() {
    for seed in crate::seeds(30) {
        let mut rng = Rng::new(seed);
        let mut world = World::new();
        let store = world.open().unwrap();

        for step in 0..12 {
            let entries = 1 + rng.below(40);
            world.advance(&store, &mut rng, entries);
            world.check(&store, &format!("seed {seed}, step {step}"));
        }

        store.wait_for_compaction_gc();
        store.flush().unwrap();
        world.check(&store, &format!("seed {seed}, after removal"));
    }
}

#[test]
fn a_range_is_correct_or_rejected_during_a_compaction() {
    let mut rng = Rng::new(7);
    let mut world = World::new();
    let store = world.open().unwrap();
    let stop = AtomicBool::new(false);
    world.grow(&mut rng, 1500);

    std::thread::scope(|scope| {
        let reader = scope.spawn(|| {
            let mut rng = Rng::new(8);
            let mut read = 0u64;
            let last = world.models.last().unwrap();
            while !stop.load(Ordering::Relaxed) {
                let revision = store.revision().saturating_sub(rng.below(6)).max(1);
                match everything(&store, revision) {
                    Ok(keys) => {
                        assert_eq!(keys, *last.revisions[revision as usize]);
                        read += 1;
                    }
                    Err(ReadError::Rejected(CommandError::Compacted)) => {}
                    Err(other) => panic!("{other}"),
                }
                let now = everything(&store, 0).unwrap();
                assert!(last.revisions.iter().any(|keys| **keys == now));
            }
            read
        });

        world.catch_up(&store, &mut rng).unwrap();
        store.wait_for_compaction_gc();
        stop.store(true, Ordering::Relaxed);
        assert!(reader.join().unwrap() > 0);
    });

    world.check(&store, "at the end");
}

#[test]
fn hashes_do_not_depend_on_removed_unwritten_or_cached_records() {
    for seed in crate::seeds(10) {
        let mut rng = Rng::new(seed);
        let mut world = World::new();
        world.grow(&mut rng, 300);
        let first = world.open().unwrap();
        let second = World::new().open().unwrap();

        world.catch_up(&first, &mut rng).unwrap();
        first.wait_for_compaction_gc();
        first.flush().unwrap();
        world.catch_up(&second, &mut rng).unwrap();
        assert_eq!(first.hash().unwrap(), second.hash().unwrap());

        let at = first.compacted() + (first.revision() - first.compacted()) / 2;
        for revision in [0, at.max(1) as i64, first.compacted().max(1) as i64] {
            assert_eq!(first.hash_kv(revision).unwrap(), second.hash_kv(revision).unwrap());
        }

        let hash = first.hash_kv(at.max(1) as i64).unwrap();
        assert_eq!((hash.compacted, hash.revision), (first.compacted(), at.max(1)));
        let future = first.hash_kv(first.revision() as i64 + 1).unwrap_err();
        assert_eq!(future, ReadError::Rejected(CommandError::FutureRevision));

        // A single missing write changes the hash.
        world.log(|model| model.put(super::model::key(1), bytes::Bytes::from_static(b"more")));
        world.catch_up(&first, &mut rng).unwrap();
        assert_ne!(first.hash().unwrap(), second.hash().unwrap());
        assert_ne!(first.hash_kv(0).unwrap().hash, second.hash_kv(0).unwrap().hash);
    }
}

fn sharing_world() -> World {
    let mut world = World::new();
    world.memory_limits.shares_values = true;
    world
}

fn scan(store: &Arc<Store>, revision: u64) -> Vec<KeyValue> {
    let mut scan = Scan::new(store, &Span::From(Bytes::new()), revision).unwrap();
    let mut kvs = Vec::new();
    while let Some(part) = scan.read_part().unwrap() {
        kvs.extend(part);
    }
    kvs
}

fn by_key(kvs: &[KeyValue]) -> Keys {
    kvs.iter().map(|kv| (kv.key.clone(), kv.clone())).collect()
}

fn records_read(store: &Store) -> u64 {
    store.counters().read_from_disk.load(Ordering::Relaxed)
}

#[test]
fn responses_do_not_depend_on_the_values_in_memory() {
    for seed in crate::seeds(10) {
        let mut rng = Rng::new(seed);
        let mut world = sharing_world();
        let plain = World::new().open().unwrap();
        let mut store = Arc::new(world.open().unwrap());

        for step in 0..10 {
            let context = format!("seed {seed}, step {step}");
            let applied = world.log.len();
            world.grow(&mut rng, 20);
            let entries = world.log[applied..].to_vec();
            assert_eq!(store.apply(entries.clone()).unwrap(), plain.apply(entries).unwrap(), "{context}");

            world.check(&store, &context);
            for revision in [store.compacted().max(1), store.revision()] {
                let kvs = scan(&store, revision);
                let expected = everything(&plain, revision).unwrap();
                assert_eq!(kvs.len(), expected.len(), "{context}, at {revision}");
                assert_eq!(by_key(&kvs), expected, "{context}, at {revision}");
            }

            match rng.below(3) {
                0 => store.release_values(),
                1 => {
                    drop(store);
                    store = Arc::new(world.open().unwrap());
                }
                _ => {}
            }
        }
    }
}

#[test]
fn values_are_read_once_at_a_start_and_kept_only_while_they_are_shared() {
    let mut world = sharing_world();
    // More than one part of a scan.
    for number in (0..6).rev() {
        world.log(|model| model.put(key(number), Bytes::from(vec![number as u8; 400_000])));
    }
    world.catch_up(&world.open().unwrap(), &mut Rng::new(1)).unwrap();

    let store = Arc::new(world.open().unwrap());
    let mut shared = scan(&store, store.revision());
    assert!(shared.iter().eq(world.model().now().values()), "all keys, in order");
    assert_eq!(records_read(&store), 0);

    shared.truncate(4);
    store.release_values();

    let again = everything(&store, 0).unwrap();
    assert_eq!(again, *world.model().now());
    assert_eq!(records_read(&store), 2);
    for kv in &shared {
        assert_eq!(again[&kv.key].value.as_ptr(), kv.value.as_ptr());
    }
}
