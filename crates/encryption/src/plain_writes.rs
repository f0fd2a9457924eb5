//! Recent writes of resources that the configuration does not list. No provider knows of them, and a reload that
//! adds such a resource must not make them unreadable.

use crate::reload::WRITE_TIMEOUT;
use parking_lot::Mutex;
use pintle_meta::GroupResource;
use std::collections::HashMap;
use std::sync::{Arc, Weak};
use tokio::time::Instant;

/// Resources with a recent plain write.
#[derive(Default)]
pub(crate) struct PlainWrites(Mutex<State>);

#[derive(Default)]
struct State {
    /// Time of the last plain write of each resource.
    last: HashMap<GroupResource, Instant>,
    /// Beginning of the scan that is running.
    scan: Weak<Instant>,
}

impl PlainWrites {
    pub(crate) fn record(&self, resource: GroupResource) {
        let now = Instant::now();
        let mut state = self.0.lock();

        // CRDs bring ever new names, and there may never be a reload.
        let is_new = state.last.insert(resource, now).is_none();
        if is_new {
            let begun = state.scan.upgrade().map_or(now, |begun| *begun);
            state.keep_missed(begun);
        }
    }

    /// Returns the current time. Until it is dropped, the writes are kept that a scan from then on may miss.
    pub(crate) fn begin_scan(&self) -> Arc<Instant> {
        let mut state = self.0.lock();
        let begun = Arc::new(Instant::now());
        state.scan = Arc::downgrade(&begun);
        begun
    }

    /// Resources with a write that a scan from `begun` on may have missed. Earlier writes are forgotten.
    pub(crate) fn missed_by_scan(&self, begun: Instant) -> Vec<GroupResource> {
        let mut state = self.0.lock();
        state.keep_missed(begun);
        state.last.keys().cloned().collect()
    }
}

impl State {
    fn keep_missed(&mut self, scan_begun: Instant) {
        self.last.retain(|_, last| *last + WRITE_TIMEOUT > scan_begun);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn old_writes_are_forgotten_unless_a_running_scan_may_miss_them() {
        let writes = PlainWrites::default();
        let write_later = async |plural: &str| {
            tokio::time::advance(WRITE_TIMEOUT).await;
            writes.record(GroupResource::new("example.com", plural));
        };

        write_later("a").await;
        let begun = writes.begin_scan();
        write_later("b").await;
        write_later("c").await;
        assert_eq!(writes.missed_by_scan(*begun).len(), 3);

        drop(begun);
        write_later("d").await;
        assert_eq!(writes.0.lock().last.len(), 1);
    }
}
