//! Builds the index of a label for the first lists that select by it.

use std::sync::atomic::Ordering;

use pintle_storage::KeyRange;

use super::view::ResourceView;
use crate::label_hint::LabelHint;

/// Most objects in a range that is read without an index.
const SCANNED_MAX: usize = 128;

/// Bytes of objects that are indexed at a time, while no change can be published.
const STEP_BYTES: usize = 64 << 10;

impl ResourceView {
    /// Indexes the labels of `hint`, unless `range` is small. Concurrent callers share the work, and the next one
    /// continues that of a caller that was cancelled.
    pub(super) async fn index_labels(&self, hint: &LabelHint, range: &KeyRange) {
        let lookup = self.resource.label_lookups.fetch_add(1, Ordering::Relaxed);
        let is_needed = self.resource.read(|state| {
            state.map.note_label_lookup(hint, lookup) && state.map.range(range).nth(SCANNED_MAX).is_some()
        });

        // Each step holds the lock of the resource. Changes are published in between.
        while is_needed && self.resource.index_labels(hint, lookup, STEP_BYTES) {
            tokio::task::yield_now().await;
        }
    }
}
