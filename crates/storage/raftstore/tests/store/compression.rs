//! Compression of the state database and of snapshots.

use super::model::key;
use super::world::World;
use bytes::Bytes;
use pintle_raftstore::disk::MemoryVolume;
use pintle_raftstore::store::Store;
use pintle_testkit::random::Rng;

const VALUES: u64 = 10;
const VALUE_BYTES: u64 = 50_000;

/// A log that writes `value` to several keys.
fn world(value: &Bytes) -> World {
    let mut world = World::new();
    for number in 0..VALUES {
        world.log(|model| model.put(key(number), value.clone()));
    }
    world
}

fn text() -> Bytes {
    vec![b't'; VALUE_BYTES as usize].into()
}

/// Applies the log, and writes each entry alone.
fn apply(world: &World, store: &Store) {
    for entry in &world.log {
        store.apply(vec![entry.clone()]).unwrap();
        store.flush().unwrap();
    }
}

#[test]
fn a_new_database_and_its_snapshots_are_compressed() {
    let world = world(&text());
    let store = world.open().unwrap();
    apply(&world, &store);
    world.check(&store, "applied");
    assert!(store.size().unwrap() >= store.size_in_use());

    let snapshot = store.snapshot().unwrap();
    let format = snapshot.read(8, 1).unwrap()[0];
    let sizes = [store.file_size().unwrap(), snapshot.size];
    assert!(format == 2 && sizes.iter().all(|size| *size < VALUE_BYTES), "{format}, {sizes:?}");
}

#[test]
fn values_that_do_not_shrink_are_stored_as_they_are() {
    let world = world(&Rng::new(1).bytes(VALUE_BYTES as usize));
    let store = world.open().unwrap();
    apply(&world, &store);

    assert_eq!(store.stored_size(), store.size_in_use());
}

#[test]
fn a_database_that_is_built_from_a_snapshot_is_compressed() {
    let world = world(&text());
    let store = world.open().unwrap();
    apply(&world, &store);
    store.snapshot().unwrap();
    drop(store);

    let world = World { volume: MemoryVolume::new(), ..world };
    let store = world.open().unwrap();
    world.check(&store, "from the snapshot");
    assert!(store.file_size().unwrap() < VALUE_BYTES);
}
