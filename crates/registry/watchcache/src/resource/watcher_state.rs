//! Registration of a watcher with its resource, and the state that it shares with the publisher of changes. That state
//! fits in one cache line.

use super::group_key::GroupKey;
use super::horizons::Horizon;
use super::resource_cache::{ResourceCache, State};
use super::ring::Seq;
use super::watcher_index::WatcherGroup;
use crate::entry::IndexedField;
use parking_lot::Mutex;
use pintle_storage::Revision;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::task::{Wake, Waker};

/// Position of an idle watcher.
const IDLE: Seq = Seq::MAX;

/// Position and waker of one watcher. The position changes only under the lock of the resource. The publisher, with the
/// exclusive lock, sets the position of an idle watcher. The watcher, with the shared lock, advances its own position
/// or becomes idle.
///
/// As a [`Waker`] it belongs to the interrupts of the watch, such as its timer.
#[derive(Debug)]
pub(crate) struct WatcherState {
    position: AtomicU64,
    /// Index among the idle watchers of its group.
    pub(super) index_in_group: AtomicUsize,
    /// Whether the interrupts have to be polled.
    has_interrupt: AtomicBool,
    /// Kept after a wake-up, because usually the same task waits again.
    task: Mutex<Option<Waker>>,
}

impl WatcherState {
    pub(crate) fn new() -> WatcherState {
        WatcherState {
            position: AtomicU64::new(IDLE),
            index_in_group: AtomicUsize::new(0),
            has_interrupt: AtomicBool::new(true),
            task: Mutex::new(None),
        }
    }

    /// The next change to look at; `None` if the watcher is idle.
    pub(crate) fn position(&self) -> Option<Seq> {
        let position = self.position.load(Ordering::Acquire);
        if position == IDLE { None } else { Some(position) }
    }

    pub(crate) fn set_position(&self, position: Option<Seq>) {
        self.position.store(position.unwrap_or(IDLE), Ordering::Release);
    }

    pub(crate) fn has_interrupt(&self) -> bool {
        self.has_interrupt.load(Ordering::Acquire)
    }

    /// Returns the previous value.
    pub(crate) fn replace_interrupt(&self, has_interrupt: bool) -> bool {
        self.has_interrupt.swap(has_interrupt, Ordering::AcqRel)
    }

    /// Call it after the position was set and the lock released.
    pub(crate) fn wake_task(&self) {
        if let Some(task) = &*self.task.lock() {
            task.wake_by_ref();
        }
    }

    /// Call it before the last check of the position or of the interrupts.
    pub(crate) fn set_task(&self, task: Waker) {
        // Dropped after the lock is released.
        let _previous = self.task.lock().replace(task);
    }
}

impl Wake for WatcherState {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.has_interrupt.store(true, Ordering::Release);
        self.wake_task();
    }
}

/// Registration of a watcher.
#[derive(Debug)]
pub(crate) struct Registration {
    pub(crate) group: Arc<WatcherGroup>,
    pub(crate) state: Arc<WatcherState>,
    /// Changes up to this revision are not delivered.
    pub(crate) after: Revision,
}

impl ResourceCache {
    /// Registers a watcher that has seen every change up to `after`, or up to now.
    ///
    /// # Errors
    /// The lowest revision after which a watch can start, if `horizon` is after the requested one.
    pub(crate) fn add_watcher(
        &self,
        key: impl FnOnce(&[IndexedField]) -> GroupKey,
        horizon: impl FnOnce(&State) -> Horizon,
        after: Option<Revision>,
    ) -> Result<Registration, Revision> {
        let watcher = Arc::new(WatcherState::new());
        // Under one lock, so that no change is published between finding the position and joining the group.
        self.update(|state, _| {
            let after = after.unwrap_or(state.applied);
            if after < horizon(state).floor {
                return Err(state.ring.floor());
            }

            let position = state.ring.first_after(after);
            let next = state.ring.next();
            let fields = state.map.fields();
            let group = state.watchers.add(key(fields), next, state.epoch, fields);

            if position == next {
                group.set_idle(&watcher);
            } else {
                watcher.set_position(Some(position));
                self.count_initial(next - position);
            }
            Ok(Registration { group, state: watcher, after })
        })
    }

    pub(crate) fn remove_watcher(&self, registration: &Registration) {
        self.update(|state, _| {
            // The groups of earlier epochs were removed with all their watchers.
            if state.epoch == registration.group.epoch {
                state.watchers.remove(&registration.group, &registration.state);
            }
        });
    }
}
