//! Defragmentation after compactions, while the store is used.

use super::model::{Model, key};
use super::world::{World, everything, open_store};
use bytes::Bytes;
use pintle_raftstore::disk::{Disk, SledVolume};
use pintle_raftstore::files::MemoryFiles;
use pintle_raftstore::log::EntryId;
use pintle_raftstore::store::{EntryContent, MemoryLimits, Options, Store};
use pintle_testkit::random::Rng;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tempfile::TempDir;

const MEBIBYTE: u64 = 1 << 20;

fn open(directory: &Path) -> Store {
    open_store(Options {
        volume: Arc::new(SledVolume::open_in(directory, 16 * MEBIBYTE).unwrap()),
        snapshots: Arc::new(MemoryFiles::new()),
        memory_limits: MemoryLimits::default(),
    })
}

/// Applies a command with the next log index.
fn apply(store: &Store, command: Bytes) {
    let index = store.applied().map_or(0, |applied| applied.index + 1);
    store.apply(vec![(EntryId { term: 1, index }, EntryContent::Command(command))]).unwrap();
}

#[test]
fn compacting_most_revisions_frees_disk_space() {
    // The state is copied only if that frees half of it, where the copy counts at one and a half times its data.
    for (kept, size_max) in [(1, 20 * MEBIBYTE), (31, 50 * MEBIBYTE)] {
        let directory = TempDir::new().unwrap();
        let store = open(directory.path());
        let mut model = Model::new();
        for number in 1..=100 {
            apply(&store, model.put(key(0), Rng::new(number).bytes(MEBIBYTE as usize)));
        }
        store.flush().unwrap();
        assert!(store.size().unwrap() > 100 * MEBIBYTE);

        let revision = model.revision() + 1 - kept;
        apply(&store, model.compact_at(revision));
        store.wait_for_compaction_gc();
        let size = store.size().unwrap();
        assert!(size < size_max, "{size} bytes for {kept} MiB");
        assert!(directory.path().join("state-2").is_dir(), "the state was not copied");

        apply(&store, model.put(key(1), Bytes::from_static(b"after")));
        drop(store);
        let store = open(directory.path());
        assert_eq!(store.revision(), model.revision());
        assert_eq!(everything(&store, 0).unwrap(), *model.now());
        assert_eq!(everything(&store, revision).unwrap(), *model.revisions[revision as usize]);
    }
}

#[test]
fn value_files_are_removed_or_copied_after_a_compaction() {
    // The second case is large enough for a defragmentation.
    for (count, lasting_one_in, copies) in [(40, u64::MAX, 0), (80, 4, 1)] {
        let directory = TempDir::new().unwrap();
        let store = open(directory.path());
        let mut model = Model::new();

        let value = Rng::new(1).bytes(MEBIBYTE as usize);
        for number in 1..=count {
            let is_lasting = number % lasting_one_in == 0;
            apply(&store, model.put(key(if is_lasting { number } else { 0 }), value.clone()));
        }
        store.flush().unwrap();
        let size_before = store.size().unwrap();

        apply(&store, model.compact_at(model.revision()));
        store.wait_for_compaction_gc();
        store.flush().unwrap();

        let size = store.size().unwrap();
        assert!(size < size_before / 2, "{size} of {size_before} bytes");
        assert!(directory.path().join(format!("state-{}", 1 + copies)).is_dir());

        drop(store);
        assert!(everything(&open(directory.path()), 0).unwrap() == *model.now());
    }
}

#[test]
fn many_small_compacted_versions_are_no_reason_to_copy_large_ones() {
    let mut world = World::new();
    world.memory_limits = MemoryLimits::default();
    let store = world.open().unwrap();
    let mut model = Model::new();

    let large = Rng::new(1).bytes(8 * MEBIBYTE as usize);
    for number in 1..10 {
        apply(&store, model.put(key(number), large.clone()));
    }
    for _ in 0..100 {
        apply(&store, model.put(key(0), Bytes::from_static(b"renewed")));
    }
    store.flush().unwrap();
    let before = world.volume.newest().unwrap();

    apply(&store, model.compact_at(model.revision()));
    store.wait_for_compaction_gc();
    store.flush().unwrap();

    assert_eq!(
        before.size().unwrap(),
        world.volume.newest().unwrap().size().unwrap(),
        "it is another database"
    );
    assert!(store.size_in_use() < 72 * MEBIBYTE + 1000, "the small versions are removed");
}

#[test]
fn defragmentation_keeps_the_state_while_entries_are_applied() {
    for seed in crate::seeds(8) {
        let mut rng = Rng::new(seed);
        let mut world = World::new();
        world.grow(&mut rng, 800);
        let store = world.open().unwrap();

        let is_applied = AtomicBool::new(false);
        std::thread::scope(|scope| {
            scope.spawn(|| {
                world.catch_up(&store, &mut Rng::new(seed)).unwrap();
                is_applied.store(true, Ordering::Relaxed);
            });
            // Consensus does this before it applies entries, and a snapshot before it is written.
            scope.spawn(|| {
                while !is_applied.load(Ordering::Relaxed) {
                    store.wait_for_capacity().unwrap();
                    store.flush().unwrap();
                }
            });
            while !is_applied.load(Ordering::Relaxed) {
                store.defragment().unwrap();
            }
        });

        world.check(&store, &format!("seed {seed}"));
        let fresh = World::new().open().unwrap();
        world.catch_up(&fresh, &mut rng).unwrap();
        assert_eq!(store.hash().unwrap(), fresh.hash().unwrap(), "seed {seed}");

        store.defragment().unwrap();
        store.wait_for_compaction_gc();
        drop(store);
        let store = world.open().unwrap();
        assert_eq!(store.counters().disks_set_aside.load(Ordering::Relaxed), 0);
        let last = world.log.last().unwrap().0;
        assert_eq!(store.applied(), Some(last), "all applied entries are on the new disk");
        world.check(&store, &format!("seed {seed}, after a restart"));
        assert_eq!(store.hash().unwrap(), fresh.hash().unwrap(), "seed {seed}");
    }
}
