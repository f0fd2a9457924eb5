//! Power loss at any time, when any unflushed data may be lost: the state found must be that of an applied entry from
//! which the log can continue.

use super::model::key;
use super::world::World;
use bytes::Bytes;
use pintle_testkit::random::Rng;

#[test]
fn the_log_restores_the_state_after_power_loss() {
    for seed in crate::seeds(80) {
        let mut rng = Rng::new(seed);
        let mut world = World::new();
        let mut snapshots: Vec<u64> = Vec::new();

        for life in 0..5 {
            let context = format!("seed {seed}, life {life}");
            let store = world.open().unwrap_or_else(|error| panic!("{context}: {error}"));
            world.check(&store, &context);

            for _ in 0..rng.below(4) {
                let entries = rng.below(60);
                world.advance(&store, &mut rng, entries);
                match rng.below(3) {
                    0 => store.flush().unwrap(),
                    1 if store.applied().is_some() => {
                        snapshots.push(store.snapshot().unwrap().entry_id.index);
                        snapshots.dedup();
                        // The log is purged up to the older of the last two snapshots.
                        world.needed = snapshots.len().checked_sub(2).map(|older| snapshots[older]);
                    }
                    _ => {}
                }
            }

            world.check(&store, &context);
            lose_power(&world, &mut rng, store);
        }

        let store = world.open().unwrap();
        world.catch_up(&store, &mut rng).unwrap();
        let fresh = World::new().open().unwrap();
        world.catch_up(&fresh, &mut rng).unwrap();
        assert_eq!(store.hash().unwrap(), fresh.hash().unwrap(), "seed {seed}");
    }
}

fn lose_power(world: &World, rng: &mut Rng, store: pintle_raftstore::store::Store) {
    let disk = world.volume.newest().unwrap();
    disk.fail_after(rng.below(3));
    drop(store);

    // Keep nothing, everything, a prefix, or a random part.
    let loss = rng.below(4);
    let mut left = rng.below(20);
    disk.lose_power(|| match loss {
        0 => false,
        1 => true,
        2 => {
            left = left.saturating_sub(1);
            left > 0
        }
        _ => rng.one_in(2),
    });
    world.files.lose_power(|| false);
}

#[test]
fn removal_of_compacted_revisions_continues_after_a_restart() {
    let mut rng = Rng::new(3);
    let mut world = World::new();
    world.grow(&mut rng, 400);
    let store = world.open().unwrap();
    world.catch_up(&store, &mut rng).unwrap();

    world.log(|model| model.compact_at(model.revision()));
    world.catch_up(&store, &mut rng).unwrap();
    // The store is dropped before or during the removal.
    drop(store);

    let store = world.open().unwrap();
    store.wait_for_compaction_gc();
    store.flush().unwrap();
    let in_use = store.size_in_use();
    let stored = store.stored_size();
    world.check(&store, "after a restart");

    let live: usize = world.model().now().values().map(|kv| kv.key.len() + kv.value.len() + 60).sum();
    assert!(in_use <= 2 * live as u64 + 200, "{in_use} bytes are in use for {live}");

    // Neither a start nor a copy without the removed records counts other bytes.
    drop(store);
    let store = world.open().unwrap();
    assert_eq!((store.size_in_use(), store.stored_size()), (in_use, stored));
    store.defragment().unwrap();
    assert_eq!(store.size_in_use(), in_use);
}

#[test]
fn an_interrupted_removal_brings_no_deleted_key_back() {
    let mut world = World::new();
    // More versions than one batch removes.
    for _ in 0..1500 {
        world.log(|model| model.put(key(1), Bytes::new()));
    }
    world.log(|model| model.delete_all());
    world.log(|model| model.put(key(2), Bytes::new()));
    world.catch_up(&world.open().unwrap(), &mut Rng::new(1)).unwrap();

    world.log(|model| model.compact_at(model.revision()));
    let before_compaction = world.volume.clone();
    for batches in 1..4 {
        world.volume = before_compaction.after_crash(None);
        let store = world.open().unwrap();
        let disk = world.volume.newest().unwrap();
        disk.fail_after(batches);
        world.catch_up(&store, &mut Rng::new(1)).unwrap();
        store.wait_for_compaction_gc();
        drop(store);

        disk.lose_power(|| true);
        world.check(&world.open().unwrap(), &format!("after {batches} batches"));
    }
}
