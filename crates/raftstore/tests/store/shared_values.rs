//! A store that keeps current values in memory: it responds like one that does not, and holds no second copy.

use super::model::{Keys, key};
use super::world::{World, everything};
use bytes::Bytes;
use pintle_raftstore::key_index::Span;
use pintle_raftstore::store::{Scan, Store};
use pintle_testkit::random::Rng;
use pintle_wire::mvccpb::KeyValue;
use std::sync::Arc;
use std::sync::atomic::Ordering;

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
