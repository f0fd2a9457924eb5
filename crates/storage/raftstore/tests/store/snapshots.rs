//! Snapshot files: verification, retention, transfer and installation.

use super::world::World;
use pintle_raftstore::disk::MemoryVolume;
use pintle_raftstore::files::{Files, MemoryFiles};
use pintle_raftstore::key_index::Span;
use pintle_raftstore::snapshots::{IncomingSnapshot, SnapshotError, SnapshotFile};
use pintle_raftstore::store::FoundState;
use pintle_raftstore::store::Store;
use pintle_raftstore::watch::{WatchError, WatchOptions};
use pintle_testkit::random::Rng;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// Returns a world with two snapshots and without its state database.
fn snapshots(seed: u64) -> (World, SnapshotFile, SnapshotFile, Rng) {
    let mut rng = Rng::new(seed);
    let mut world = World::new();
    let store = world.open().unwrap();
    let mut written = Vec::new();
    for _ in 0..4 {
        world.advance(&store, &mut rng, 60);
        written.push(store.snapshot().unwrap());
    }
    let newest = written.pop().unwrap();
    let older = written.pop().unwrap();

    assert_eq!(store.snapshot().unwrap().name, newest.name, "nothing has changed since");
    assert_eq!(store.newest_snapshot().unwrap().entry_id, newest.entry_id);
    let mut names = world.files.list().unwrap();
    names.sort();
    assert_eq!(names, [older.name.clone(), newest.name.clone()], "the last two are kept");

    world.needed = Some(older.entry_id.index);
    drop(store);
    world.volume = MemoryVolume::new();
    (world, older, newest, rng)
}

#[test]
fn a_store_without_its_database_starts_from_the_newest_intact_snapshot() {
    let (world, older, newest, mut rng) = snapshots(1);
    let store = world.open().unwrap();
    assert_eq!(store.applied(), Some(newest.entry_id));
    world.check(&store, "from the newest one");
    drop(store);

    for offset in (0..newest.size as usize).step_by(newest.size as usize / 97) {
        let world = World { volume: MemoryVolume::new(), ..copy(&world) };
        world.files.flip(&newest.name, offset);
        let store = world.open().unwrap();
        assert_eq!(store.applied(), Some(older.entry_id), "byte {offset} is damaged");
        assert!(store.counters().snapshots_damaged.load(Ordering::Relaxed) > 0);
        world.catch_up(&store, &mut rng).unwrap();
        world.check(&store, "from the older one");
    }

    // If all snapshots are damaged, no state is found, and they are named.
    world.files.flip(&newest.name, 100);
    world.files.flip(&older.name, 100);
    let world = World { volume: MemoryVolume::new(), ..world };
    let found = FoundState::read(world.options()).unwrap();
    assert_eq!(found.applied(), None);
    assert!(found.damage()[0].contains(&newest.name) && found.damage()[1].contains(&older.name));
}

#[test]
fn a_snapshot_damaged_later_is_replaced() {
    let mut rng = Rng::new(7);
    let mut world = World::new();
    let store = world.open().unwrap();
    world.advance(&store, &mut rng, 60);

    for more in [0, 40] {
        let good = store.snapshot().unwrap();
        assert!(!store.replace_if_damaged(&good).unwrap(), "it is not damaged");
        assert_eq!(store.newest_snapshot().unwrap().name, good.name);

        world.files.flip(&good.name, 100);
        // First at the same entry, then at a later one.
        world.advance(&store, &mut rng, more);
        assert!(store.replace_if_damaged(&good).unwrap());

        let renewed = store.newest_snapshot().unwrap();
        renewed.verify().unwrap();
        assert_eq!(Some(renewed.entry_id), store.applied());

        assert!(store.replace_if_damaged(&good).unwrap(), "it is still damaged, and there is a newer one");
        assert_eq!(store.newest_snapshot().unwrap().name, renewed.name);
        assert_eq!(store.counters().snapshots_damaged.swap(0, Ordering::Relaxed), 1);
    }

    let names = world.files.list().unwrap();
    assert_eq!(names.iter().filter(|name| name.contains("damaged")).count(), 1, "{names:?}");
}

#[test]
fn a_damaged_snapshot_is_not_kept_at_the_cost_of_a_new_one() {
    let mut rng = Rng::new(7);
    let mut world = World::new();
    let store = world.open().unwrap();
    world.advance(&store, &mut rng, 60);
    let only = store.snapshot().unwrap();
    world.files.flip(&only.name, 100);

    // As a member does when it is asked for room.
    let files = world.files.clone();
    store.make_room_with(move |_| files.remove("damaged").unwrap());

    world.volume.set_full(true);
    assert!(store.replace_if_damaged(&only).is_err());
    assert_eq!(world.files.list().unwrap(), Vec::<String>::new());

    world.volume.set_full(false);
    assert!(store.replace_if_damaged(&only).unwrap());
    store.newest_snapshot().unwrap().verify().unwrap();
}

/// Returns a world with an independent copy of the snapshot files.
fn copy(world: &World) -> World {
    let files = MemoryFiles::new();
    for name in world.files.list().unwrap() {
        let bytes = world.files.bytes(&name);
        let file = files.create(&name, 0).unwrap();
        file.write_at(&bytes, 0).unwrap();
        file.sync().unwrap();
    }
    files.sync().unwrap();

    World { files, ..world.clone() }
}

fn receive(bytes: &[u8]) -> Result<(Arc<MemoryFiles>, SnapshotFile), SnapshotError> {
    let files = Arc::new(MemoryFiles::new());
    let mut receiving = IncomingSnapshot::begin(files.clone()).unwrap();
    for chunk in bytes.chunks(1000) {
        assert_eq!(receiving.received() % 1000, 0);
        receiving.write_chunk(chunk).unwrap();
    }

    let received = receiving.verify();
    assert_eq!(
        files.list().unwrap().len(),
        usize::from(received.is_ok()),
        "a rejected snapshot leaves no files"
    );
    received.map(|received| (files, received))
}

#[test]
fn a_truncated_or_changed_snapshot_is_rejected() {
    let (_, _, newest, _) = snapshots(2);
    let bytes = newest.read(0, usize::MAX).unwrap();
    assert_eq!(bytes.len() as u64, newest.size);
    assert_eq!(newest.read(newest.size - 3, 100).unwrap().len(), 3);
    assert_eq!(newest.read(newest.size + 1, 100).unwrap().len(), 0);
    receive(&bytes).unwrap();

    for end in (0..bytes.len()).step_by(bytes.len() / 83) {
        assert!(matches!(receive(&bytes[..end]), Err(SnapshotError::Damaged { .. })), "truncated at {end}");
        let mut other = bytes.to_vec();
        other[end] ^= 0x10;
        assert!(receive(&other).is_err(), "byte {end} is changed");
        other[end] ^= 0x10;
        other.push(0);
        assert!(receive(&other).is_err(), "it has extra bytes");
    }

    let mut newer = bytes.to_vec();
    newer[8] = 4;
    let error = receive(&newer).unwrap_err();
    assert!(matches!(error, SnapshotError::UnknownFormat { format: 4, .. }), "{error}");
}

#[test]
fn installing_a_snapshot_replaces_the_whole_state() {
    for seed in crate::seeds(10) {
        let (world, _, newest, mut rng) = snapshots(seed);
        let bytes = newest.read(0, usize::MAX).unwrap();

        // A member that is far behind and has a watch.
        let mut behind =
            World { log: world.log[..30].to_vec(), models: world.models[..30].to_vec(), ..World::new() };
        let store = behind.open().unwrap();
        behind.catch_up(&store, &mut rng).unwrap();
        store.snapshot().unwrap();

        let everything = || Span::From(bytes::Bytes::from_static(b"\0"));
        let mut watcher = store.watch(WatchOptions::of(everything()));
        let from = watcher.position();

        let mut receiving = store.receive().unwrap();
        receiving.write_chunk(&bytes).unwrap();
        let received = receiving.verify().unwrap();
        store.install(&received).unwrap();

        behind.log = world.log.clone();
        behind.models = world.models.clone();
        assert_eq!(store.applied(), Some(newest.entry_id));
        behind.check(&store, "installed");
        assert_eq!(behind.files.list().unwrap().len(), 1, "the earlier snapshot has made room");
        store.install(&received).unwrap();

        // The watch gets all later events, or an error.
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        let model = &world.models[newest.entry_id.index as usize];
        let expected = model.observed(&everything(), from, model.revision());
        let mut observed = 0;
        while observed < expected.len() {
            match runtime.block_on(watcher.next(5000)) {
                Ok(batch) => {
                    for event in &batch.events {
                        assert_eq!(event.revision(), expected[observed].revision);
                        observed += 1;
                    }
                }
                Err(error) => {
                    assert!(from < model.compacted);
                    assert_eq!(error, WatchError::Compacted { revision: model.compacted });
                    break;
                }
            }
        }

        // The member continues from the snapshot, also after power loss.
        behind.catch_up(&store, &mut rng).unwrap();
        behind.volume.newest().unwrap().fail_after(0);
        drop((store, watcher));
        behind.volume.newest().unwrap().lose_power(|| false);
        behind.files.lose_power(|| false);
        behind.needed = Some(newest.entry_id.index);
        let store = behind.open().unwrap();
        behind.catch_up(&store, &mut rng).unwrap();
        behind.check(&store, "after power loss");
    }
}

#[test]
fn members_create_identical_snapshots_regardless_of_removals() {
    let mut rng = Rng::new(4);
    let mut world = World::new();
    world.grow(&mut rng, 400);
    let first = world.open().unwrap();
    let second = World::new().open().unwrap();

    world.catch_up(&first, &mut rng).unwrap();
    first.wait_for_compaction_gc();
    world.catch_up(&second, &mut rng).unwrap();

    let read = |store: &Store| store.snapshot().unwrap().read(0, usize::MAX).unwrap();
    assert_eq!(read(&first), read(&second));
}

#[test]
fn a_snapshot_created_during_a_compaction_is_complete() {
    for seed in crate::seeds(3) {
        let mut rng = Rng::new(seed);
        let mut world = World::new();
        let store = world.open().unwrap();
        world.advance(&store, &mut rng, 100);
        world.grow(&mut rng, 600);

        let mut written: Vec<SnapshotFile> = Vec::new();
        std::thread::scope(|scope| {
            let applying = scope.spawn(|| world.catch_up(&store, &mut rng).unwrap());
            while !applying.is_finished() {
                written.push(store.snapshot().unwrap());
            }
        });

        for snapshot in written.iter().step_by(1 + written.len() / 8) {
            let (files, received) = receive(&snapshot.read(0, usize::MAX).unwrap()).unwrap();
            let files = (*files).clone();
            let restored = World { files, volume: MemoryVolume::new(), ..world.clone() };
            // Only the log can say that a received snapshot belongs to the member.
            let mut found = FoundState::read(restored.options()).unwrap();
            assert_eq!(found.applied(), None);
            found.find_received(received.entry_id.index).unwrap();
            let store = found.open().unwrap();
            assert_eq!(store.applied(), Some(received.entry_id));
            restored.check(&store, &format!("seed {seed}, from {}", snapshot.name));
        }
    }
}

#[test]
fn a_full_disk_is_reported_and_existing_snapshots_stay() {
    let mut rng = Rng::new(6);
    let mut world = World::new();
    world.grow(&mut rng, 50);
    let store = world.open().unwrap();
    assert!(matches!(store.snapshot(), Err(SnapshotError::Empty)));

    world.catch_up(&store, &mut rng).unwrap();
    let first = store.snapshot().unwrap();
    world.advance(&store, &mut rng, 50);

    world.files.set_full(true);
    let error = store.snapshot().unwrap_err();
    assert!(matches!(error, SnapshotError::Io { .. }), "{error}");
    world.files.set_full(false);

    for operations in 0..8 {
        world.files.fail_after(operations);
        assert!(store.snapshot().is_err(), "{operations}");
        world.files.lose_power(|| true);
        assert_eq!(store.newest_snapshot().unwrap().name, first.name);
        assert!(world.files.list().unwrap().contains(&first.name));
    }

    world.files.fail_after(1_000_000);
    store.snapshot().unwrap();
}
