//! Slow and failing disks.

use super::world::{World, everything, open_store};
use bytes::Bytes;
use pintle_raftstore::disk::{Batch, Disk, DiskError, MemoryVolume, Visit, Volume};
use pintle_raftstore::log::EntryId;
use pintle_raftstore::state_machine::ApplyError;
use pintle_raftstore::store::{EntryContent, Options, ReadError, Store};
use pintle_testkit::random::Rng;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::watch;

#[test]
fn an_io_error_stops_the_store_and_the_log_restores_its_state() {
    for batches in 0..6 {
        let mut rng = Rng::new(batches + 1);
        let mut world = World::new();
        let store = world.open().unwrap();

        world.volume.newest().unwrap().fail_after(batches);
        world.grow(&mut rng, 600);
        let fatal = world.catch_up(&store, &mut rng).unwrap_err();
        assert!(matches!(&fatal, ApplyError::Disk(_)), "{fatal}");
        assert!(fatal.to_string().contains("the disk failed"), "{fatal}");

        assert!(store.flush().is_err());
        let error = everything(&store, 0).unwrap_err();
        assert_eq!(error, ReadError::Stopped);
        assert!(matches!(store.apply(Vec::new()), Err(ApplyError::EarlierEntryFailed)));

        drop(store);
        world.volume.newest().unwrap().lose_power(|| true);
        let store = world.open().unwrap();
        world.check(&store, "after the failure");
        world.catch_up(&store, &mut rng).unwrap();
        world.check(&store, "at the end");
    }
}

#[test]
fn an_invalid_entry_stops_the_store_and_all_reads() {
    let mut rng = Rng::new(2);
    let mut world = World::new();
    world.grow(&mut rng, 20);
    let open = || {
        let store = World::new().open().unwrap();
        world.catch_up(&store, &mut Rng::new(1)).unwrap();
        store
    };
    let next = |content: &'static [u8]| {
        vec![(EntryId { term: 9, index: 20 }, EntryContent::Command(Bytes::from_static(content)))]
    };

    let store = open();
    assert!(matches!(store.apply(next(b"\xff\xff")), Err(ApplyError::Undecodable(_))));
    assert_eq!(everything(&store, 0).unwrap_err(), ReadError::Stopped);

    let store = open();
    // Field 13 is a command of another version.
    assert!(matches!(store.apply(next(b"\x6a\x00")), Err(ApplyError::UnknownCommand)));
    assert_eq!(store.hash().unwrap_err(), ReadError::Stopped);

    let store = open();
    let again = std::panic::AssertUnwindSafe(|| store.apply(world.log[19..].to_vec()));
    assert!(std::panic::catch_unwind(again).is_err(), "it was already applied");
    assert_eq!(everything(&store, 0).unwrap_err(), ReadError::Stopped);
    assert!(store.snapshot().is_err());
}

/// A volume that delays writes while its gate is closed.
#[derive(Debug)]
struct Gated(MemoryVolume, watch::Sender<bool>);

#[derive(Debug)]
struct GatedDisk(Arc<dyn Disk>, watch::Receiver<bool>);

impl Volume for Gated {
    fn open(&self, skipped: usize) -> Result<Option<Arc<dyn Disk>>, DiskError> {
        self.0.open(skipped)
    }

    fn create(&self) -> Result<Arc<dyn Disk>, DiskError> {
        Ok(Arc::new(GatedDisk(self.0.create()?, self.1.subscribe())))
    }

    fn remove_newest(&self) -> Result<(), DiskError> {
        self.0.remove_newest()
    }

    fn free(&self) -> Result<Option<u64>, DiskError> {
        self.0.free()
    }

    fn retire(&self) -> Result<(), DiskError> {
        self.0.retire()
    }

    fn set_aside(&self) -> Result<String, DiskError> {
        self.0.set_aside()
    }
}

impl Disk for GatedDisk {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, DiskError> {
        self.0.get(key)
    }

    fn scan(&self, from: &[u8], to: &[u8], visit: Visit<'_>) -> Result<(), DiskError> {
        self.0.scan(from, to, visit)
    }

    fn write(&self, batch: Batch) -> Result<(), DiskError> {
        while !*self.1.borrow() {
            std::thread::sleep(Duration::from_millis(1));
        }
        self.0.write(batch)
    }

    fn flush(&self) -> Result<(), DiskError> {
        self.0.flush()
    }

    fn size(&self) -> Result<u64, DiskError> {
        self.0.size()
    }
}

/// Opens the store of a world on a gated volume. Returns it with the gate, which is open.
fn open_gated(world: &World) -> (Store, watch::Sender<bool>) {
    let gate = watch::Sender::new(true);
    let volume = Arc::new(Gated(world.volume.clone(), gate.clone()));
    (open_store(Options { volume, ..world.options() }), gate)
}

#[test]
fn a_snapshot_checks_the_space_that_is_left_after_a_defragmentation() {
    let mut rng = Rng::new(9);
    let mut world = World::new();
    world.grow(&mut rng, 100);
    let (store, gate) = open_gated(&world);
    world.catch_up(&store, &mut rng).unwrap();
    store.flush().unwrap();

    gate.send_replace(false);
    let error = std::thread::scope(|scope| {
        scope.spawn(|| store.defragment());
        while world.volume.newest().unwrap().size().unwrap() > 0 {
            std::thread::sleep(Duration::from_millis(1));
        }
        let snapshot = scope.spawn(|| store.snapshot());

        world.volume.set_full(true);
        gate.send_replace(true);
        snapshot.join().unwrap().unwrap_err()
    });

    assert!(error.to_string().contains("not enough disk space"), "{error}");
}

#[test]
fn apply_waits_for_a_slow_disk_while_reads_continue() {
    let mut rng = Rng::new(9);
    let mut world = World::new();
    world.grow(&mut rng, 1200);
    let (store, gate) = open_gated(&world);

    gate.send_replace(false);
    let done = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            world.catch_up(&store, &mut Rng::new(1)).unwrap();
            done.store(true, Ordering::SeqCst);
        });

        // Apply stops when the unwritten bytes exceed the limit by at most one batch.
        let mut applied = None;
        let mut unchanged_polls = 0;
        while unchanged_polls < 200 {
            let now = store.applied();
            unchanged_polls = if now.is_some() && now == applied { unchanged_polls + 1 } else { 0 };
            applied = now;
            std::thread::sleep(Duration::from_millis(5));
        }

        assert!(!done.load(Ordering::SeqCst));
        let applied = applied.unwrap().index as usize;
        assert!(applied < 1000, "{applied} entries were applied, but none were written");
        world.check(&store, "nothing is written");
        gate.send_replace(true);
    });

    assert!(store.counters().waits_for_disk.load(Ordering::Relaxed) > 0);
    world.check(&store, "everything is written");
}

/// Tests a full file system: sled writes when it is opened.
#[test]
fn a_state_database_that_cannot_be_opened_on_a_full_disk_is_kept() {
    for snapshots in [0, 1, 3] {
        let mut rng = Rng::new(snapshots + 1);
        let mut world = World::new();
        let store = world.open().unwrap();
        for _ in 0..snapshots.max(1) {
            world.advance(&store, &mut rng, 100);
            if snapshots > 0 {
                store.snapshot().unwrap();
            }
        }
        world.advance(&store, &mut rng, 40);
        drop(store);

        world.volume.set_full(true);
        let store = world.open().unwrap();
        assert_eq!(store.counters().disks_set_aside.load(Ordering::Relaxed), 0);
        assert!(world.volume.aside().is_none() && world.volume.newest().is_some());
        world.catch_up(&store, &mut rng).unwrap();
        world.check(&store, "state from a snapshot and the log");

        world.advance(&store, &mut rng, 40);
        assert!(store.defragment().is_err(), "there is still no space");
        world.check(&store, "in memory");

        world.volume.set_full(false);
        store.defragment().unwrap();
        world.advance(&store, &mut rng, 40);
        world.check(&store, "written");

        drop(store);
        let store = world.open().unwrap();
        assert_eq!(store.applied(), Some(world.log.last().unwrap().0));
        world.check(&store, "opened");
    }
}
