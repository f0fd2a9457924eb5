//! Index of watchers, so that a change only wakes the watchers that it concerns. Watchers with the same scope form a
//! group. A change finds its groups by namespace, name, and the old and new values of indexed fields and of labels.
//! Active watchers cost the publisher nothing.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};

use foldhash::fast::FixedState;
use parking_lot::Mutex;

use super::change::Change;
use super::group_key::{GroupKey, Index};
use super::ring::Seq;
use super::watcher_state::WatcherState;
use crate::entry::IndexedField;

#[derive(Debug)]
pub(crate) struct WatcherGroup {
    key: GroupKey,
    /// Epoch and indexed fields of the resource when the group was created. A change of either removes all groups.
    pub(crate) epoch: u64,
    pub(crate) fields: Arc<[IndexedField]>,
    /// Sequence number after the last change that concerns the group.
    end: AtomicU64,
    /// Watchers without undelivered events.
    idle: Mutex<Vec<Arc<WatcherState>>>,
    members: AtomicUsize,
    /// No change follows `end`: watchers deliver those before it, and then stop.
    is_closed: AtomicBool,
}

/// Groups of one resource. Protected by the lock of the resource.
#[derive(Debug, Default)]
pub(crate) struct WatcherIndex {
    /// With a fixed order, so that a simulation wakes the watchers in the same order each time.
    groups: HashMap<GroupKey, Arc<WatcherGroup>, FixedState>,
    /// Number of groups in each index.
    counts: [usize; Index::COUNT],
}

impl WatcherIndex {
    /// Adds a watcher to the group of `key`. `next` is the number of the next change.
    pub(super) fn add(
        &mut self,
        key: GroupKey,
        next: Seq,
        epoch: u64,
        fields: &Arc<[IndexedField]>,
    ) -> Arc<WatcherGroup> {
        let group = self.groups.entry(key).or_insert_with(|| {
            self.counts[key.index as usize] += 1;
            Arc::new(WatcherGroup {
                key,
                epoch,
                fields: Arc::clone(fields),
                // Earlier changes were not checked for this group, so any of them may concern it.
                end: AtomicU64::new(next),
                idle: Mutex::default(),
                members: AtomicUsize::new(0),
                is_closed: AtomicBool::new(false),
            })
        });

        group.members.fetch_add(1, Ordering::Relaxed);
        Arc::clone(group)
    }

    /// Removes a watcher that was not removed by [`clear`](Self::clear). The last one removes its group.
    pub(super) fn remove(&mut self, group: &WatcherGroup, watcher: &WatcherState) {
        if watcher.position().is_none() {
            group.remove_idle(watcher);
        }

        if group.members.fetch_sub(1, Ordering::Relaxed) == 1 {
            self.groups.remove(&group.key);
            self.counts[group.key.index as usize] -= 1;
        }
    }

    /// Publishes a change to all groups that it may concern. Adds their idle watchers to `woken`; the caller wakes them
    /// after it has released the lock.
    pub(crate) fn publish(
        &self,
        change: &Change,
        seq: Seq,
        fields: &[IndexedField],
        woken: &mut Vec<Arc<WatcherState>>,
    ) {
        let mut publish = |key: GroupKey| {
            if let Some(group) = self.groups.get(&key) {
                group.publish(seq, woken);
            }
        };

        if self.has(Index::All) {
            publish(GroupKey::ALL);
        }
        if self.has(Index::Namespace) {
            publish(GroupKey::namespace(change.namespace()));
        }
        if self.has(Index::Name) {
            publish(GroupKey::name(change.name()));
        }
        if self.has(Index::Object) {
            publish(GroupKey::object(change.namespace(), change.name()));
        }
        if self.has(Index::Field) {
            self.each_field_key(change, fields, &mut publish);
        }
        if self.has(Index::Label) {
            self.each_label_key(change, &mut publish);
        }
    }

    /// Lets all watchers deliver the changes that are published, also after [`clear`](Self::clear).
    pub(crate) fn close(&self, woken: &mut Vec<Arc<WatcherState>>) {
        for group in self.groups.values() {
            group.is_closed.store(true, Ordering::Relaxed);
            // An idle watcher has nothing left to deliver, and stops at once.
            group.wake_idle(group.end(), woken);
        }
    }

    /// Removes all watchers, and adds the idle ones to `woken`.
    pub(crate) fn clear(&mut self, woken: &mut Vec<Arc<WatcherState>>) {
        for group in self.groups.values() {
            // Any position will do: with one, the watcher takes the lock and finds that its epoch has ended.
            group.wake_idle(0, woken);
        }
        *self = WatcherIndex::default();
    }

    /// Number of watchers.
    pub(crate) fn count(&self) -> usize {
        self.groups.values().map(|group| group.members.load(Ordering::Relaxed)).sum()
    }

    /// Number of watchers without undelivered events.
    pub(crate) fn count_idle(&self) -> usize {
        self.groups.values().map(|group| group.idle.lock().len()).sum()
    }

    fn has(&self, index: Index) -> bool {
        self.counts[index as usize] > 0
    }

    fn each_key(&self, index: Index, visit: impl FnMut(GroupKey)) {
        self.groups.keys().copied().filter(|key| key.index == index).for_each(visit);
    }

    fn each_field_key(&self, change: &Change, fields: &[IndexedField], mut visit: impl FnMut(GroupKey)) {
        if change.has_unreadable_field(fields) {
            self.each_key(Index::Field, visit);
        } else {
            change.each_field_key(fields, |key| {
                visit(key);
                visit(key.in_namespace(change.namespace()));
            });
        }
    }

    fn each_label_key(&self, change: &Change, mut visit: impl FnMut(GroupKey)) {
        for entry in change.current.iter().chain(&change.previous) {
            // Unknown labels may be those of any watcher.
            let Ok(labels) = entry.labels() else { return self.each_key(Index::Label, visit) };
            for (key, value) in labels.iter() {
                visit(GroupKey::label(b"", key, value));
                visit(GroupKey::label(change.namespace(), key, value));
            }
        }
    }
}

impl WatcherGroup {
    /// Sequence number after the last change that concerns the group.
    pub(crate) fn end(&self) -> Seq {
        self.end.load(Ordering::Relaxed)
    }

    /// Whether watchers stop at [`end`](Self::end). The caller holds the lock of the resource.
    pub(crate) fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::Relaxed)
    }

    /// Marks a watcher as idle. The caller holds the lock of the resource, shared.
    pub(crate) fn set_idle(&self, watcher: &Arc<WatcherState>) {
        let member = Arc::clone(watcher);
        watcher.set_position(None);

        let mut idle = self.idle.lock();
        watcher.index_in_group.store(idle.len(), Ordering::Relaxed);
        idle.push(member);
    }

    fn publish(&self, seq: Seq, woken: &mut Vec<Arc<WatcherState>>) {
        self.end.store(seq + 1, Ordering::Relaxed);
        self.wake_idle(seq, woken);
    }

    /// Sets the change as the position of all idle watchers. Active watchers have a position already. The order is that
    /// in which they became idle, so those of one connection are woken one after the other.
    fn wake_idle(&self, seq: Seq, woken: &mut Vec<Arc<WatcherState>>) {
        let mut idle = self.idle.lock();
        for watcher in idle.iter() {
            watcher.set_position(Some(seq));
        }
        woken.append(&mut idle);
    }

    fn remove_idle(&self, watcher: &WatcherState) {
        let mut idle = self.idle.lock();
        let index = watcher.index_in_group.load(Ordering::Relaxed);
        assert!(std::ptr::eq(&*idle[index], watcher), "an idle watcher knows its index");

        idle.swap_remove(index);
        if let Some(moved) = idle.get(index) {
            moved.index_in_group.store(index, Ordering::Relaxed);
        }
    }
}
