//! Damaged disks: single keys in memory, and bytes of sled's files.

use super::world::{SMALL, World, open_store};
use pintle_raftstore::disk::SledVolume;
use pintle_raftstore::files::SystemFiles;
use pintle_raftstore::store::{Options, Store};
use pintle_testkit::random::Rng;
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use tempfile::TempDir;

#[test]
fn every_lost_changed_or_added_key_is_detected() {
    // Threads decide when data is written, so try several seeds until the disk has all kinds of keys.
    let (world, hash, whole) = (1..50)
        .map(everything_on_disk)
        .find(|(_, _, whole)| b"bdlm".iter().all(|kind| whole.keys().any(|key| key[0] == *kind)))
        .unwrap();

    let mut rng = Rng::new(11);
    for key in whole.keys() {
        for kind in 0..4 {
            let disk = world.volume.newest().unwrap();
            disk.damage(|map| {
                map.clone_from(&whole);
                let mut value = map.remove(key).unwrap();
                match kind {
                    0 => return,
                    1 => {
                        let at = rng.below(value.len() as u64) as usize;
                        value[at] ^= 1 << rng.below(8);
                    }
                    2 => value.truncate(rng.below(value.len() as u64) as usize),
                    // Also add the value under another key.
                    _ => {
                        let mut other = key.clone();
                        *other.last_mut().unwrap() ^= 1;
                        map.insert(other, value.clone());
                    }
                }
                map.insert(key.clone(), value);
            });

            let store = world.open().unwrap();
            let aside = store.counters().disks_set_aside.load(Ordering::Relaxed);
            assert_eq!(aside, 1, "{key:?} was damaged (kind {kind}), but not detected");
            assert!(world.volume.aside().is_some());
            assert_eq!(store.applied(), Some(world.log.last().unwrap().0));
            assert_eq!(store.hash().unwrap(), hash, "built again");
        }
    }
}

/// Returns a closed world with a snapshot of its whole state, the hash of the state, and the content of its disk.
fn everything_on_disk(seed: u64) -> (World, u32, BTreeMap<Vec<u8>, Vec<u8>>) {
    let mut rng = Rng::new(seed);
    let mut world = World::new();
    world.grow(&mut rng, 400);

    let store = world.open().unwrap();
    world.catch_up(&store, &mut rng).unwrap();
    store.wait_for_compaction_gc();
    store.snapshot().unwrap();
    let hash = store.hash().unwrap();
    drop(store);

    let mut whole = BTreeMap::new();
    world.volume.newest().unwrap().damage(|map| whole.clone_from(map));
    (world, hash, whole)
}

fn open(directory: &Path) -> Store {
    open_store(Options {
        volume: Arc::new(SledVolume::open_in(&directory.join("state"), 1 << 20).unwrap()),
        snapshots: Arc::new(SystemFiles::open(&directory.join("snapshots")).unwrap()),
        memory_limits: SMALL,
    })
}

#[test]
fn a_store_works_on_a_real_disk() {
    let directory = TempDir::new().unwrap();
    let mut rng = Rng::new(12);
    let mut world = World::new();

    for life in 0..4 {
        let store = open(directory.path());
        assert_eq!(store.counters().disks_set_aside.load(Ordering::Relaxed), 0);
        let applied = store.applied().map_or(0, |applied| applied.index + 1);
        assert_eq!(applied, world.log.len() as u64, "dropping the store writes all applied entries");
        world.check(&store, "opened");

        world.advance(&store, &mut rng, 300);
        world.check(&store, "applied");
        if life % 2 == 1 {
            store.snapshot().unwrap();
        }
        assert!(store.size().unwrap() > 0 && store.size_in_use() > 0);
    }
}

#[test]
fn damage_in_sleds_files_is_detected_and_repaired() {
    let original = TempDir::new().unwrap();
    let mut rng = Rng::new(13);
    let mut world = World::new();
    world.grow(&mut rng, 500);

    let store = open(original.path());
    world.catch_up(&store, &mut rng).unwrap();
    store.wait_for_compaction_gc();
    store.snapshot().unwrap();
    world.advance(&store, &mut rng, 100);
    drop(store);

    let mut found = 0;
    let mut harmless = 0;
    for path in crate::files_below(&original.path().join("state")) {
        let file = path.strip_prefix(original.path()).unwrap();
        for region in regions(fs::metadata(&path).unwrap().len()) {
            let directory = TempDir::new().unwrap();
            crate::copy_directory(original.path(), directory.path());
            damage(&directory.path().join(file), region, &mut rng);

            let store = open(directory.path());
            match store.counters().disks_set_aside.load(Ordering::Relaxed) {
                0 => harmless += 1,
                _ => found += 1,
            }
            world.check(&store, &format!("{} was damaged at {region:?}", file.display()));
            world.catch_up(&store, &mut rng).unwrap();
            world.check(&store, "caught up");
        }
    }

    assert!(found > 0, "{harmless} regions had no effect");
}

/// Returns offsets and lengths of regions to damage.
fn regions(length: u64) -> Vec<(u64, u64)> {
    let sectors = if pintle_skip::is_long_run() { 8 } else { 2 };
    let bytes = 3 * sectors;
    let mut regions: Vec<(u64, u64)> = (0..bytes).map(|n| (length * n / bytes, 1)).collect();
    regions.extend((0..sectors).map(|n| (length * n / sectors, 512)));
    regions.push((0, length));
    regions.push((length / 2, length - length / 2));
    regions.retain(|(at, _)| *at < length);
    regions
}

fn damage(path: &Path, (at, length): (u64, u64), rng: &mut Rng) {
    let mut bytes = fs::read(path).unwrap();
    let end = ((at + length) as usize).min(bytes.len());
    for byte in &mut bytes[at as usize..end] {
        *byte ^= 1 + (rng.below(255) as u8);
    }
    fs::write(path, bytes).unwrap();
}
