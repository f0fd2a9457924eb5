//! Pins: delay the removal of compacted revisions while they are being read.

use parking_lot::{Mutex, MutexGuard};
use std::sync::atomic::{AtomicU64, Ordering};

/// Counts the readers that need compacted revisions.
#[derive(Debug, Default)]
pub(super) struct Pins {
    count: AtomicU64,
    /// Locked while revisions are removed and while a pin is created, so that no removal is running when a pin exists.
    removing: Mutex<()>,
}

/// No compacted revision is removed while this exists.
#[derive(Debug)]
pub(super) struct Pin<'a>(&'a Pins);

impl Pins {
    /// Delays the removal of compacted revisions.
    pub(super) fn pin(&self) -> Pin<'_> {
        let _no_removal_runs = self.removing.lock();
        self.count.fetch_add(1, Ordering::Relaxed);
        Pin(self)
    }

    /// Permission to remove revisions, while the guard is held. `None` if there are pins.
    pub(super) fn try_remove(&self) -> Option<MutexGuard<'_, ()>> {
        let guard = self.removing.lock();
        if self.count.load(Ordering::Relaxed) == 0 { Some(guard) } else { None }
    }

    /// Permission to remove revisions for the owner of a pin. `None` if there are other pins.
    pub(super) fn try_remove_as_owner(&self, _own: &Pin<'_>) -> Option<MutexGuard<'_, ()>> {
        let guard = self.removing.lock();
        if self.count.load(Ordering::Relaxed) == 1 { Some(guard) } else { None }
    }
}

impl Drop for Pin<'_> {
    fn drop(&mut self) {
        self.0.count.fetch_sub(1, Ordering::Relaxed);
    }
}
