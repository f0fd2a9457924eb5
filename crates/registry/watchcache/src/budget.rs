//! Memory budgets of all ring buffers, encoded events, horizons and checkpoints. While a budget lasts, every
//! resource keeps all of its own. When it is exceeded, the resource that uses the most is trimmed first, so that a busy
//! resource does not take the history of a quiet one.
//!
//! Ring buffers have two budgets: a fixed one for changes of any age, and a larger one for recent changes.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::RwLock;
use tokio::time::Instant;

use crate::resource::{ResourceCache, Usage};

/// 1/128 of a budget is freed at a time, so that a full budget does not trigger a search with every change.
const STEP: usize = 128;

/// Largest such step, in bytes. A resource is locked during a step.
const STEP_BYTES_MAX: usize = 512 << 10;

/// Budget of the encoded events of all resources, in bytes.
const ENCODED_BYTES: usize = 8 << 20;

/// Budget of the horizons of all resources, in bytes. Those of one resource take at most 1 MiB.
const HORIZON_BYTES: usize = 16 << 20;

#[derive(Debug)]
pub(crate) struct Budget {
    resources: RwLock<Vec<Arc<ResourceCache>>>,
    /// Totals of all resources, so that most changes need not visit each resource.
    usage: Arc<Usage>,
    ring_bytes: usize,
    /// Limit of the ring buffers with their recent changes. At least `ring_bytes`.
    ring_limit: AtomicUsize,
    checkpoint_bytes: usize,
}

impl Budget {
    pub(crate) fn new(ring_bytes: usize, checkpoint_bytes: usize) -> Budget {
        let ring_limit = AtomicUsize::new(ring_bytes);
        Budget {
            resources: RwLock::default(),
            usage: Arc::default(),
            ring_bytes,
            ring_limit,
            checkpoint_bytes,
        }
    }

    /// Most bytes that all ring buffers may have now.
    pub(crate) fn ring_limit(&self) -> usize {
        self.ring_limit.load(Ordering::Relaxed)
    }

    /// Lets the ring buffers grow to `limit` with changes that are younger than `recent`, and drops the older ones that
    /// exceed a resource's share of the fixed budget, or are superseded.
    pub(crate) async fn fit_rings(&self, limit: usize, recent: Duration) {
        self.ring_limit.store(limit.max(self.ring_bytes), Ordering::Relaxed);

        let resources = self.resources.read().clone();
        let sizes = resources.iter().map(|resource| resource.ring_bytes()).collect();
        let share = fair_limit(sizes, self.ring_bytes);

        for resource in resources {
            loop {
                let excess = resource.ring_bytes().saturating_sub(share);
                if excess == 0 || !resource.shrink_ring(excess.min(STEP_BYTES_MAX), recent) {
                    break;
                }
                tokio::task::yield_now().await;
            }
            while resource.drop_superseded(STEP_BYTES_MAX) {
                tokio::task::yield_now().await;
            }
        }
        self.enforce();
    }

    /// The sums that a new resource has to update.
    pub(crate) fn usage(&self) -> Arc<Usage> {
        Arc::clone(&self.usage)
    }

    pub(crate) fn add(&self, resource: Arc<ResourceCache>) {
        self.resources.write().push(resource);
    }

    /// Forgets a resource whose watches end.
    pub(crate) fn remove(&self, removed: &Arc<ResourceCache>) {
        self.resources.write().retain(|resource| !Arc::ptr_eq(resource, removed));
    }

    /// Forgets removed resources. One that slow watchers still read stays within the budget until a later call.
    pub(crate) fn remove_unused(&self) {
        self.resources.write().retain(|resource| Arc::strong_count(resource) > 1);
    }

    pub(crate) fn each(&self, mut visit: impl FnMut(&ResourceCache)) {
        for resource in self.resources.read().iter() {
            visit(resource);
        }
    }

    /// Trims resources until no budget is exceeded. Call it after changes were published.
    pub(crate) fn enforce(&self) {
        let ring_limit = self.ring_limit();
        if self.usage.ring.get() > ring_limit {
            self.shrink_to_limit(ring_limit, ResourceCache::ring_bytes, |resource, bytes| {
                resource.shrink_ring(bytes, Duration::ZERO);
            });
        }

        if self.usage.horizons.get() > HORIZON_BYTES {
            self.shrink_to_limit(HORIZON_BYTES, ResourceCache::horizon_bytes, |resource, _| {
                resource.shrink_horizons()
            });
        }

        if self.usage.encoded.get() > ENCODED_BYTES {
            // Expired events go first. A quiet resource keeps them until its next change.
            let now = Instant::now();
            self.each(|resource| resource.drop_old_encoded(now));
            self.shrink_to_limit(ENCODED_BYTES, ResourceCache::encoded_bytes, ResourceCache::shrink_encoded);
        }

        if self.usage.checkpoints.get() > self.checkpoint_bytes {
            self.shrink_to_limit(
                self.checkpoint_bytes,
                ResourceCache::checkpoint_bytes,
                ResourceCache::shrink_checkpoints,
            );
        }
    }

    /// Shrinks the largest resources until all together have at most `limit` bytes.
    fn shrink_to_limit(
        &self,
        limit: usize,
        bytes: fn(&ResourceCache) -> usize,
        shrink: fn(&ResourceCache, usize),
    ) {
        let resources = self.resources.read();
        loop {
            let mut sum = 0;
            let mut largest = None;
            let mut largest_bytes = 0;
            for resource in resources.iter() {
                let bytes = bytes(resource);
                sum += bytes;
                if bytes > largest_bytes {
                    largest = Some(resource);
                    largest_bytes = bytes;
                }
            }

            let Some(largest) = largest else { return };
            if sum <= limit {
                return;
            }

            // One step only, because another resource may be the largest after it.
            shrink(largest, step(limit));
        }
    }
}

/// Bytes that are freed at a time in one resource when `limit` is exceeded.
pub(crate) fn step(limit: usize) -> usize {
    (limit / STEP).clamp(1, STEP_BYTES_MAX)
}

/// Max-min fairness: small sizes stay as they are, and the others share the rest of `total` equally.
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
    fn largest_shrink_first_and_may_grow_into_the_rest() {
        for (total, expected) in [(1000, 940), (160, 100), (140, 80), (90, 40), (15, 5), (0, 0)] {
            assert_eq!(fair_limit(vec![100, 10, 50], total), expected, "{total}");
        }
    }
}
