//! Memory budgets of all ring buffers, of all encoded events, and of all checkpoints. While a budget lasts, every
//! resource keeps all of its own. When it is exceeded, the resource that uses the most is trimmed first, so that a busy
//! resource does not take the history of a quiet one.

use std::sync::Arc;

use parking_lot::RwLock;
use tokio::time::Instant;

use crate::resource::{ResourceCache, Usage};

/// At least 1/128 of a budget is freed at a time, so that a full budget does not trigger a search with every change.
const STEP: usize = 128;

/// Budget of the encoded events of all resources, in bytes.
const ENCODED_BYTES: usize = 8 << 20;

#[derive(Debug)]
pub(crate) struct Budget {
    resources: RwLock<Vec<Arc<ResourceCache>>>,
    /// Totals of all resources, so that most changes need not visit each resource.
    usage: Arc<Usage>,
    ring_bytes: usize,
    checkpoint_bytes: usize,
}

impl Budget {
    pub(crate) fn new(ring_bytes: usize, checkpoint_bytes: usize) -> Budget {
        Budget { resources: RwLock::default(), usage: Arc::default(), ring_bytes, checkpoint_bytes }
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
        if self.usage.ring.get() > self.ring_bytes {
            self.shrink_to_limit(self.ring_bytes, ResourceCache::ring_bytes, ResourceCache::shrink_ring);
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

            let excess = (sum - limit).max(limit / STEP);
            shrink(largest, excess.min(largest_bytes));
        }
    }
}
