//! All caches of one server, and the limit that they share.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fmt;
use std::ops::AddAssign;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Weak};

/// Eviction frees this fraction (1/n) of the limit more than it must, so that not each insertion has to compare the caches.
const SLACK_SHARE: usize = 64;

/// The caches of one server. Clones share them. The default has no limit.
#[derive(Clone)]
pub struct Caches(Arc<Shared>);

struct Shared {
    bytes: AtomicUsize,
    limit: AtomicUsize,
    by_name: Mutex<BTreeMap<&'static str, Vec<Weak<dyn AnyCache>>>>,
}

/// A cache, whatever its keys and values.
pub(crate) trait AnyCache: Send + Sync {
    fn size(&self) -> CacheSize;

    /// Returns false if it has no value that may be evicted.
    fn evict_one(&self) -> bool;

    fn drop_unused(&self);
}

/// Size of a cache.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CacheSize {
    /// Number of values.
    pub entries: usize,
    /// Their memory, estimated.
    pub bytes: usize,
}

impl AddAssign for CacheSize {
    fn add_assign(&mut self, other: CacheSize) {
        self.entries += other.entries;
        self.bytes += other.bytes;
    }
}

impl Default for Caches {
    fn default() -> Caches {
        let limit = AtomicUsize::new(usize::MAX);
        Caches(Arc::new(Shared { bytes: AtomicUsize::new(0), limit, by_name: Mutex::default() }))
    }
}

impl Caches {
    /// Memory of all values, in bytes.
    pub fn bytes(&self) -> usize {
        self.0.bytes.load(Relaxed)
    }

    /// Sum of the sizes for each name that a cache has or had.
    pub fn sizes(&self) -> Vec<(&'static str, CacheSize)> {
        let mut sizes = Vec::new();
        for (name, caches) in self.0.by_name.lock().iter() {
            let mut sum = CacheSize::default();
            for cache in caches.iter().filter_map(Weak::upgrade) {
                sum += cache.size();
            }
            sizes.push((*name, sum));
        }
        sizes
    }

    /// Fits all caches into `bytes`, now and at each insertion. Only values that requests hold, and the last value of
    /// each cache, can exceed that.
    pub fn set_limit(&self, bytes: usize) {
        self.0.limit.store(bytes, Relaxed);
        self.make_room();
    }

    /// Drops the values that are obsolete, or have not been read since the last four calls. Call it at a fixed interval.
    pub fn drop_unused(&self) {
        for cache in self.all() {
            cache.drop_unused();
        }
    }

    pub(crate) fn register(&self, name: &'static str, cache: Weak<dyn AnyCache>) {
        let mut by_name = self.0.by_name.lock();
        let caches = by_name.entry(name).or_default();
        caches.retain(|cache| cache.strong_count() > 0);
        caches.push(cache);
    }

    pub(crate) fn add_bytes(&self, bytes: usize) {
        self.0.bytes.fetch_add(bytes, Relaxed);
    }

    pub(crate) fn subtract_bytes(&self, bytes: usize) {
        let before = self.0.bytes.fetch_sub(bytes, Relaxed);
        assert!(before >= bytes, "each value is added before it is subtracted");
    }

    /// The largest cache evicts, so that a scan of one kind of value does not displace the others.
    pub(crate) fn make_room(&self) {
        let limit = self.0.limit.load(Relaxed);
        if self.bytes() <= limit {
            return;
        }

        let mut caches = self.all();
        while self.bytes() > limit - limit / SLACK_SHARE {
            let Some(largest) = (0..caches.len()).max_by_key(|at| caches[*at].size().bytes) else { return };

            // A request may need the last value many times in a row, such as a schema for each object of a list.
            let has_evicted = caches[largest].size().entries > 1 && caches[largest].evict_one();
            if !has_evicted {
                caches.swap_remove(largest);
            }
        }
    }

    fn all(&self) -> Vec<Arc<dyn AnyCache>> {
        self.0.by_name.lock().values().flatten().filter_map(Weak::upgrade).collect()
    }
}

impl fmt::Debug for Caches {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Caches").field("bytes", &self.bytes()).finish_non_exhaustive()
    }
}
