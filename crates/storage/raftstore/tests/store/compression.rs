//! Compression of the state database and of snapshots, which begins with its cluster version.

use super::model::{key, raise_version};
use super::world::{World, open_store};
use bytes::Bytes;
use pintle_raftstore::compression::{CLUSTER_VERSION, Compression};
use pintle_raftstore::disk::{Disk, DiskError, MemoryVolume, Volume};
use pintle_raftstore::store::{Options, Store};
use pintle_testkit::random::Rng;
use std::io;
use std::sync::Arc;

const VALUES: u64 = 10;
const VALUE_BYTES: u64 = 50_000;

/// A log that raises the cluster version, and then writes `value` to several keys.
fn world(version: u32, value: &Bytes) -> World {
    let mut world = World::new();
    world.log(|_| raise_version(version));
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
fn only_the_new_cluster_version_compresses_and_the_state_is_the_same() {
    let outcome = |version| {
        let world = world(version, &text());
        let store = world.open().unwrap();
        apply(&world, &store);
        world.check(&store, "applied");
        assert!(store.size().unwrap() >= store.size_in_use());

        let snapshot = store.snapshot().unwrap();
        let format = snapshot.read(8, 1).unwrap()[0];
        let state = (store.hash_kv(0).unwrap(), store.size_in_use());
        (state, format, [store.file_size().unwrap(), snapshot.size])
    };

    let (plain_state, format, sizes) = outcome(CLUSTER_VERSION - 1);
    assert!(format == 1 && sizes.iter().all(|size| *size > VALUES * VALUE_BYTES), "{format}, {sizes:?}");

    let (state, format, sizes) = outcome(CLUSTER_VERSION);
    assert!(format == 2 && sizes.iter().all(|size| *size < VALUE_BYTES), "{format}, {sizes:?}");
    assert_eq!(state, plain_state);
}

#[test]
fn values_that_do_not_shrink_are_stored_as_they_are() {
    let world = world(CLUSTER_VERSION, &Rng::new(1).bytes(VALUE_BYTES as usize));
    let store = world.open().unwrap();
    apply(&world, &store);

    assert_eq!(store.stored_size(), store.size_in_use());
}

#[test]
fn a_database_that_is_built_from_a_snapshot_is_compressed() {
    let world = world(CLUSTER_VERSION, &text());
    let store = world.open().unwrap();
    apply(&world, &store);
    store.snapshot().unwrap();
    drop(store);

    let world = World { volume: MemoryVolume::new(), ..world };
    let store = world.open().unwrap();
    world.check(&store, "from the snapshot");
    assert!(store.file_size().unwrap() < VALUE_BYTES);
}

#[test]
fn the_database_is_plain_until_the_format_is_recorded_and_a_defragmentation_converts_it() {
    let world = world(CLUSTER_VERSION, &text());
    let compression = Compression::new(|| Err(io::ErrorKind::StorageFull.into()));
    let store = open_store(Options { compression, ..world.options() });
    apply(&world, &store);
    assert_eq!(store.stored_size(), store.size_in_use());
    drop(store);

    let store = world.open().unwrap();
    store.defragment().unwrap();
    world.check(&store, "converted");
    assert!(store.file_size().unwrap() < VALUE_BYTES);
}

/// A volume with this many free bytes.
#[derive(Debug)]
struct Limited(MemoryVolume, u64);

impl Volume for Limited {
    fn open(&self, skipped: usize) -> Result<Option<Arc<dyn Disk>>, DiskError> {
        self.0.open(skipped)
    }

    fn create(&self) -> Result<Arc<dyn Disk>, DiskError> {
        self.0.create()
    }

    fn remove_newest(&self) -> Result<(), DiskError> {
        self.0.remove_newest()
    }

    fn free(&self) -> Result<Option<u64>, DiskError> {
        Ok(Some(self.1))
    }

    fn retire(&self) -> Result<(), DiskError> {
        self.0.retire()
    }

    fn set_aside(&self) -> Result<String, DiskError> {
        self.0.set_aside()
    }
}

#[test]
fn a_defragmentation_of_plain_data_needs_space_only_for_what_it_writes() {
    /// Free bytes that a defragmentation leaves.
    const FREE_MIN: u64 = 22 << 20;

    // 1.5 MB that shrink, and 0.5 MB that don't.
    let mut world = world(CLUSTER_VERSION, &Rng::new(1).bytes(VALUE_BYTES as usize));
    for number in 0..3 * VALUES {
        world.log(|model| model.put(key(number), text()));
    }

    let compression = Compression::new(|| Err(io::ErrorKind::StorageFull.into()));
    let store = open_store(Options { compression, ..world.options() });
    apply(&world, &store);
    drop(store);

    let volume = Arc::new(Limited(world.volume.clone(), FREE_MIN + 1_000_000));
    let store = open_store(Options { volume, ..world.options() });
    store.wait_for_compaction_gc();
    let estimate = store.stored_size();
    store.defragment().unwrap();

    world.check(&store, "converted");
    let stored = store.stored_size();
    assert!(stored > VALUES * VALUE_BYTES && estimate.abs_diff(stored) < stored / 10, "{estimate}, {stored}");
}
