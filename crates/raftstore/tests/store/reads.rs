//! Range reads during writes and compactions, and hashes that members compare.

use super::world::{World, everything};
use pintle_raftstore::state_machine::CommandError;
use pintle_raftstore::store::ReadError;
use pintle_testkit::random::Rng;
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
