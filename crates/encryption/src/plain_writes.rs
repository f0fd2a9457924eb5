//! Recent writes of resources that the configuration does not list. No provider knows of them, and a reload that
//! adds such a resource must not make them unreadable.

use crate::reload::WRITE_TIMEOUT;
use parking_lot::Mutex;
use pintle_meta::GroupResource;
use std::collections::HashMap;
use tokio::time::Instant;

/// Time of the last plain write of each resource.
#[derive(Default)]
pub(crate) struct PlainWrites(Mutex<HashMap<GroupResource, Instant>>);

impl PlainWrites {
    pub(crate) fn record(&self, resource: GroupResource) {
        self.0.lock().insert(resource, Instant::now());
    }

    /// Resources with a write that a scan from `begun` on may have missed. Earlier writes are forgotten.
    pub(crate) fn missed_by_scan(&self, begun: Instant) -> Vec<GroupResource> {
        let mut writes = self.0.lock();
        writes.retain(|_, last| *last + WRITE_TIMEOUT > begun);
        writes.keys().cloned().collect()
    }
}
