//! Damaged disks: single keys in memory, and bytes of sled's files.

use super::rng::Rng;
use super::world::{SMALL, World};
use pintle_raftstore::compression::Compression;
use pintle_raftstore::disk::SledVolume;
use pintle_raftstore::files::SystemFiles;
use pintle_raftstore::store::{OpenError, Options, Store};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

#[test]
fn every_lost_changed_or_added_key_is_detected() {
    // Threads decide when data is written, so try several seeds until the disk has all kinds of keys.
    let made = (1..50).map(everything_on_disk);
    let (world, hash, whole) = made
        .into_iter()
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

/// A directory that is removed at the end of the test.
struct Directory(PathBuf);

impl Directory {
    fn new(name: &str) -> Directory {
        let path = std::env::temp_dir().join(format!("pintle-machine-{name}-{}", std::process::id()));
        let _ = fs::remove_dir_all(&path);
        fs::create_dir_all(&path).unwrap();
        Directory(path)
    }

    fn options(&self) -> Options {
        Options {
            volume: Arc::new(SledVolume::open_in(&self.0.join("state"), 1 << 20).unwrap()),
            snapshots: Arc::new(SystemFiles::open(&self.0.join("snapshots")).unwrap()),
            bounds: SMALL,
            compression: Compression::default(),
        }
    }

    fn open(&self) -> Store {
        Store::open(self.options(), || Ok::<_, OpenError>(None)).unwrap()
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

#[test]
fn a_store_works_on_a_real_disk() {
    let directory = Directory::new("real");
    let mut rng = Rng::new(12);
    let mut world = World::new();
    for life in 0..4 {
        let store = directory.open();
        assert_eq!(store.counters().disks_set_aside.load(Ordering::Relaxed), 0);
        let applied = store.applied().map_or(0, |applied| applied.index + 1);
        assert_eq!(applied, world.log.len() as u64, "dropping the store writes all applied entries");
        world.check(&store, "opened");
        world.grow(&mut rng, 300);
        world.catch_up(&store, &mut rng).unwrap();
        world.check(&store, "applied");
        if life % 2 == 1 {
            store.snapshot().unwrap();
        }
        assert!(store.size().unwrap() > 0 && store.size_in_use() > 0);
    }
}

#[test]
fn damage_in_sleds_files_is_detected_and_repaired() {
    let original = Directory::new("original");
    let mut rng = Rng::new(13);
    let mut world = World::new();
    world.grow(&mut rng, 500);
    let store = original.open();
    world.catch_up(&store, &mut rng).unwrap();
    store.wait_for_compaction_gc();
    store.snapshot().unwrap();
    world.grow(&mut rng, 100);
    world.catch_up(&store, &mut rng).unwrap();
    drop(store);
    let mut found = 0;
    let mut harmless = 0;
    for file in files(&original.0.join("state")) {
        let length = fs::metadata(original.0.join(&file)).unwrap().len();
        for region in regions(length) {
            let directory = Directory::new("damaged");
            crate::copy_directory(&original.0, &directory.0);
            damage(&directory.0.join(&file), region, &mut rng);
            let store = directory.open();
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

/// Returns the paths of all files, relative to the state directory.
fn files(state: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(state).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            found.extend(files(&path));
        } else {
            found.push(path);
        }
    }
    let root = |path: PathBuf| {
        let names: Vec<_> = path.iter().skip_while(|name| *name != "state").map(PathBuf::from).collect();
        if names.is_empty() { path } else { names.iter().collect() }
    };
    found.into_iter().map(root).collect()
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
