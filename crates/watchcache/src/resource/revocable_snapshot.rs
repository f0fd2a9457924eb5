//! Snapshot of a list that is still being read. It keeps replaced entries alive, so it is dropped when the ring buffer
//! no longer covers its revision. A slow reader then continues from storage.

use std::sync::Arc;

use parking_lot::Mutex;

use super::snapshot::Snapshot;

/// A snapshot that can be dropped while it is in use.
#[derive(Debug)]
pub(crate) struct RevocableSnapshot(Mutex<Option<Arc<Snapshot>>>);

impl RevocableSnapshot {
    pub(crate) fn new(list: Snapshot) -> RevocableSnapshot {
        RevocableSnapshot(Mutex::new(Some(Arc::new(list))))
    }

    /// The snapshot, which must not be held across an await. `None` if it was dropped.
    pub(crate) fn get(&self) -> Option<Arc<Snapshot>> {
        self.0.lock().clone()
    }

    pub(crate) fn revoke(&self) {
        // Freed after the lock is released.
        let _list = self.0.lock().take();
    }
}
