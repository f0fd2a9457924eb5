//! Keeps sled within its cache size. sled accounts for its nodes in shards, and evicts nodes only when it checks a
//! shard, after every 64th use of the shard's nodes. A few large nodes are rarely used that often, and nearly all would
//! stay in memory. So tiny nodes in all shards are read often enough that sled checks each of them: a sweep.

use parking_lot::Mutex;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// Number of sled's shards. Nodes are distributed to them in turn, except for those that replace others.
const SHARDS: u32 = 256;
/// Uses of a shard's nodes after which sled checks it.
const USES: usize = 64;
/// Number of empty trees that cover all shards: each has a root and a leaf.
const PROBE_TREES: u32 = SHARDS / 2;

/// Name of the tree whose leaves cover all shards in a database without the empty trees.
const PACE_TREE: &[u8] = b"pace";
/// Keys of a node that was filled in order: sled splits one that has more than 16.
const NODE_KEYS: u32 = 8;
/// Keys of that tree.
const PACE_KEYS: u32 = SHARDS * NODE_KEYS * 5 / 4;
/// Value of its keys.
const NOTHING: &[u8] = &[];

/// A sweep takes milliseconds. So that they don't dominate a start, a snapshot or a replay of history, the next one
/// waits for this many times as long as the last one took...
const REST_FACTOR: u32 = 25;
/// ...or until this many bytes are cached, even if the limit is lower.
const BURST_BYTES: u64 = 32 << 20;
/// Upper limit of the speed at which sled reads from the operating system's cache.
const BYTES_PER_MICROSECOND: u128 = 4 << 10;

/// Cache limit of one database.
#[derive(Debug)]
pub(super) struct CacheBound {
    bytes: u64,
    /// Bytes that sled may have cached since the last sweep.
    added: AtomicU64,
    /// End of the rest after the last sweep; locked during one.
    rest_ends: Mutex<Instant>,
    probes: OnceLock<Vec<Probe>>,
}

/// A lookup that uses only tiny nodes.
#[derive(Debug)]
struct Probe {
    tree: sled::Tree,
    key: [u8; 4],
}

impl CacheBound {
    /// Creates the limit of a database that was just opened.
    pub(super) fn new(db: &sled::Db, bytes: u64) -> sled::Result<CacheBound> {
        // The empty trees are cheaper to read, but get consecutive nodes only in a new database.
        let has_probe_trees = db.tree_names().iter().any(|name| *name == probe_tree_name(PROBE_TREES - 1));
        let probes = if has_probe_trees || !db.was_recovered() {
            OnceLock::from(open_probe_trees(db)?)
        } else {
            OnceLock::new()
        };

        Ok(CacheBound { bytes, added: AtomicU64::new(0), rest_ends: Mutex::new(Instant::now()), probes })
    }

    /// Drops the trees, which keep the database open.
    pub(super) fn close(&mut self) {
        self.probes.take();
    }

    /// Records that sled may have cached `bytes` more, and makes it evict nodes when the limit is exceeded.
    pub(super) fn note(&self, db: &sled::Db, bytes: usize) -> sled::Result<()> {
        let bytes = bytes as u64;
        let added = self.added.fetch_add(bytes, Ordering::Relaxed) + bytes;
        if added < self.bytes {
            return Ok(());
        }

        let Some(mut rest_ends) = self.rest_ends.try_lock() else { return Ok(()) };
        let began = Instant::now();
        if added < BURST_BYTES && began < *rest_ends {
            return Ok(());
        }

        self.added.store(0, Ordering::Relaxed);
        self.sweep(db)?;
        *rest_ends = Instant::now() + began.elapsed() * REST_FACTOR;
        Ok(())
    }

    fn sweep(&self, db: &sled::Db) -> sled::Result<()> {
        let probes = match self.probes.get() {
            Some(probes) => probes,
            None => {
                let opened = open_pace_tree(db)?;
                self.probes.get_or_init(|| opened)
            }
        };

        for Probe { tree, key } in probes {
            for _ in 0..USES {
                tree.contains_key(key)?;
            }
        }
        Ok(())
    }
}

/// The most bytes that a call of this duration can have read. sled does not report whether a node was cached.
pub(super) fn readable_in(duration: Duration) -> usize {
    usize::try_from(duration.as_micros() * BYTES_PER_MICROSECOND).unwrap_or(usize::MAX)
}

fn probe_tree_name(number: u32) -> [u8; 5] {
    let [a, b, c, d] = number.to_be_bytes();
    [b'p', a, b, c, d]
}

fn open_probe_trees(db: &sled::Db) -> sled::Result<Vec<Probe>> {
    let probe = |number| Ok(Probe { tree: db.open_tree(probe_tree_name(number))?, key: [0; 4] });
    (0..PROBE_TREES).map(probe).collect()
}

/// Opens the tree, and fills it when it is needed for the first time.
fn open_pace_tree(db: &sled::Db) -> sled::Result<Vec<Probe>> {
    let pace = db.open_tree(PACE_TREE)?;
    if !pace.contains_key((PACE_KEYS - 1).to_be_bytes())? {
        for key in 0..PACE_KEYS {
            pace.insert(key.to_be_bytes(), NOTHING)?;
        }
    }

    let keys = (0..PACE_KEYS).step_by(NODE_KEYS as usize);
    Ok(keys.map(|key| Probe { tree: pace.clone(), key: key.to_be_bytes() }).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::sled::SEGMENT;

    const CACHE_BYTES: u64 = 256 << 10;
    /// Enough values for a node in each shard.
    const VALUES: u32 = SHARDS * 10;

    fn values(db: &sled::Db) -> Vec<sled::IVec> {
        db.iter().values().map(Result::unwrap).collect()
    }

    /// How many of `originals` sled has still cached. A value that it reads again has another address.
    fn cached(db: &sled::Db, originals: &[sled::IVec]) -> usize {
        let pairs = originals.iter().zip(values(db));
        pairs.filter(|(original, value)| original.as_ptr() == value.as_ptr()).count()
    }

    #[test]
    fn a_sweep_evicts_nodes_in_all_shards_with_either_kind_of_probes() {
        for has_probe_trees in [true, false] {
            let name = format!("pintle-sweep-{has_probe_trees}-{}", std::process::id());
            let config = sled::Config::new().path(std::env::temp_dir().join(name)).temporary(true);
            let config = config.flush_every_ms(None).segment_size(SEGMENT).cache_capacity(CACHE_BYTES);
            let db = config.open().unwrap();
            let mut bound = CacheBound::new(&db, CACHE_BYTES).unwrap();
            if !has_probe_trees {
                bound.probes = OnceLock::new();
            }

            for key in 0..VALUES {
                db.insert(key.to_be_bytes(), vec![1; 200]).unwrap();
            }
            let originals = values(&db);
            let before = cached(&db, &originals);

            bound.note(&db, BURST_BYTES as usize).unwrap();

            let after = cached(&db, &originals);
            assert!(after * 10 < before, "{before} values, then {after}; probe trees: {has_probe_trees}");
        }
    }
}
