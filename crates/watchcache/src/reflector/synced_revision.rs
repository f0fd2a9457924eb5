//! Synced revision of a reflector, and the readers that wait for it to advance.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use parking_lot::Mutex;
use pintle_storage::Revision;
use tokio::sync::{Notify, oneshot};
use tokio::time::{Instant, timeout_at};

/// Revision up to which every change is in the cache.
#[derive(Debug)]
pub(crate) struct SyncedRevision {
    revision: AtomicU64,
    /// By revision and number. A reader that stops waiting removes its entry.
    waiters: Mutex<BTreeMap<(Revision, u64), oneshot::Sender<()>>>,
    waiter_count: AtomicUsize,
    next: AtomicU64,
    /// Notified when a reader begins to wait.
    waiter_added: Arc<Notify>,
}

/// Removes a waiting reader when it is dropped.
struct Waiter<'a> {
    synced: &'a SyncedRevision,
    key: (Revision, u64),
}

impl SyncedRevision {
    pub(crate) fn new(waiter_added: Arc<Notify>) -> SyncedRevision {
        SyncedRevision {
            revision: AtomicU64::new(0),
            waiters: Mutex::default(),
            waiter_count: AtomicUsize::new(0),
            next: AtomicU64::new(0),
            waiter_added,
        }
    }

    pub(crate) fn get(&self) -> Revision {
        Revision::new(self.revision.load(Ordering::SeqCst))
    }

    /// Marks every change up to `revision` as applied, and wakes the readers that wait for it. A lower revision than
    /// before has no effect.
    pub(crate) fn advance(&self, revision: Revision) {
        // This writes the revision and then reads the count of waiters; `wait_for` does the reverse. With `SeqCst` at
        // least one of the two sees the other's write, so no wake-up is lost.
        self.revision.fetch_max(revision.get(), Ordering::SeqCst);
        if !self.has_waiters() {
            return;
        }

        let mut waiters = self.waiters.lock();
        let still_waiting = waiters.split_off(&(revision.next(), 0));
        let satisfied = std::mem::replace(&mut *waiters, still_waiting);
        self.waiter_count.store(waiters.len(), Ordering::SeqCst);
        drop(waiters);

        for waiter in satisfied.into_values() {
            // The reader may have stopped waiting.
            let _ = waiter.send(());
        }
    }

    /// Whether a reader waits.
    pub(crate) fn has_waiters(&self) -> bool {
        self.waiter_count.load(Ordering::SeqCst) > 0
    }

    /// Waits until `revision` is reached. Returns false when it is not by `deadline`.
    pub(crate) async fn wait_for(&self, revision: Revision, deadline: Instant) -> bool {
        if self.get() >= revision {
            return true;
        }

        let (sender, receiver) = oneshot::channel();
        let waiter = Waiter { synced: self, key: (revision, self.next.fetch_add(1, Ordering::Relaxed)) };
        {
            let mut waiters = self.waiters.lock();
            waiters.insert(waiter.key, sender);
            self.waiter_count.store(waiters.len(), Ordering::SeqCst);
        }

        // The revision may have advanced before the entry was visible.
        if self.get() >= revision {
            return true;
        }

        self.waiter_added.notify_one();
        matches!(timeout_at(deadline, receiver).await, Ok(Ok(())))
    }
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        let mut waiters = self.synced.waiters.lock();
        waiters.remove(&self.key);
        self.synced.waiter_count.store(waiters.len(), Ordering::SeqCst);
    }
}
