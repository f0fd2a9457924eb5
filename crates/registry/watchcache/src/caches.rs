//! Caches of one server whose values can be computed again: encodings, decoded objects, tokens, webhook responses.
//!
//! Most have a maximum of their own. [`Caches`] lists them, so that the server can report their sizes, fit them into
//! its memory budget, and drop what nobody uses. None of that happens during a request.

use std::collections::BTreeMap;
use std::ops::AddAssign;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;

/// A cache whose values can be computed again.
pub trait Cache: Send + Sync {
    /// What it holds now.
    fn size(&self) -> CacheSize;

    /// Evicts values until at most `bytes` are left, and stays within them until the next call. The cache's own
    /// maximum still applies.
    fn set_limit(&self, bytes: usize);

    /// Drops the values that are of no more use, such as those of deleted objects. It is called at a fixed interval.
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

/// The caches of one server. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Caches(Arc<Mutex<ByName>>);

type ByName = BTreeMap<&'static str, Vec<Weak<dyn Cache>>>;

impl Caches {
    /// Registers a cache until it is dropped. `name` is its label in metrics; caches of one kind share it.
    pub fn add(&self, name: &'static str, cache: &Arc<impl Cache + 'static>) {
        let mut by_name = self.0.lock();
        let caches = by_name.entry(name).or_default();

        caches.retain(|cache| cache.strong_count() > 0);
        caches.push(Arc::downgrade(cache) as Weak<dyn Cache>);
    }

    /// Sum of the sizes for each name that a cache has or had.
    pub fn sizes(&self) -> Vec<(&'static str, CacheSize)> {
        let mut sizes = Vec::new();
        for (name, caches) in self.0.lock().iter() {
            let mut sum = CacheSize::default();
            for cache in caches.iter().filter_map(Weak::upgrade) {
                sum += cache.size();
            }
            sizes.push((*name, sum));
        }
        sizes
    }

    /// Fits all caches into `bytes`. The largest ones shrink first. Until the next call, each may grow into what is
    /// left.
    pub fn set_total_limit(&self, bytes: usize) {
        let caches = self.all();
        let sizes = caches.iter().map(|cache| cache.size().bytes).collect();

        let limit = fair_limit(sizes, bytes);
        for cache in caches {
            cache.set_limit(limit);
        }
    }

    /// Calls [`Cache::drop_unused`] of each cache. Other tasks run in between.
    pub async fn drop_unused(&self) {
        for cache in self.all() {
            cache.drop_unused();
            tokio::task::yield_now().await;
        }
    }

    fn all(&self) -> Vec<Arc<dyn Cache>> {
        self.0.lock().values().flatten().filter_map(Weak::upgrade).collect()
    }
}

/// Max-min fairness: small caches keep what they have, and the others share the rest of `total` equally.
pub(crate) fn fair_limit(mut sizes: Vec<usize>, total: usize) -> usize {
    sizes.sort_unstable();

    let mut rest = total;
    let mut limit = total;
    for (position, size) in sizes.iter().enumerate() {
        limit = rest / (sizes.len() - position);
        if *size > limit {
            break;
        }
        rest -= size;
    }
    limit
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn largest_caches_shrink_first_and_may_grow_into_the_rest() {
        for (total, expected) in [(1000, 940), (160, 100), (140, 80), (90, 40), (15, 5), (0, 0)] {
            assert_eq!(fair_limit(vec![100, 10, 50], total), expected, "{total}");
        }
    }
}
