//! What the cache holds of a resource, for statistics. Nothing here waits, or reads storage.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::view::ResourceView;
use crate::entry::Entry;
use crate::resource::Snapshot;

impl ResourceView {
    /// The objects that are cached now, also those that can't be decrypted.
    pub fn cached_objects(&self) -> Snapshot {
        let (map, applied) = self.resource.read(|state| (state.map.clone(), state.applied));
        Snapshot::of_map(applied, self.range(None), None, map)
    }

    /// The object of each change of the last `window`, newest first, as far as the ring buffer reaches. No
    /// lock is held between two items.
    pub fn recent_changes(&self, window: Duration) -> impl Iterator<Item = Arc<Entry>> + Send + use<> {
        let resource = Arc::clone(&self.resource);
        let now = Instant::now();
        let end = resource.read(|state| state.ring.next());

        (0..end).rev().map_while(move |seq| {
            resource.read(|state| {
                let change = state.ring.get(seq)?;
                let is_recent = now.saturating_duration_since(change.received) <= window;
                if is_recent { Some(Arc::clone(change.either())) } else { None }
            })
        })
    }
}
