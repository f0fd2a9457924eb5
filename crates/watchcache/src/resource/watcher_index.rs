//! Index of watchers by scope, so that a change only wakes the watchers that it concerns. Watchers with the same scope
//! form a group. A change finds its groups by namespace, name, and the old and new value of each indexed field. Active
//! watchers cost the publisher nothing.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};

use parking_lot::Mutex;
use pintle_meta::Str;

use super::change::Change;
use super::ring::Seq;
use super::watcher_state::WatcherState;
use crate::entry::IndexedField;

/// Key of a group: the narrowest index that covers the scope of its watchers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum GroupKey {
    All,
    Namespace(Str),
    /// In all namespaces.
    Name(Str),
    /// Namespace and name.
    Object(Str, Str),
    /// Position of an indexed field, and its value.
    Field(usize, Str),
}

#[derive(Debug, Default)]
pub(crate) struct WatcherGroup {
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
    all: Option<Arc<WatcherGroup>>,
    namespaces: HashMap<Str, Arc<WatcherGroup>>,
    names: HashMap<Str, Arc<WatcherGroup>>,
    objects: HashMap<Str, HashMap<Str, Arc<WatcherGroup>>>,
    /// By position of the indexed field, then by value.
    fields: HashMap<usize, HashMap<Str, Arc<WatcherGroup>>>,
}

impl WatcherIndex {
    /// Adds a watcher to the group of `key`. `next` is the number of the next change.
    pub(crate) fn add(&mut self, key: &GroupKey, next: Seq) -> Arc<WatcherGroup> {
        let new = || Arc::new(WatcherGroup { end: AtomicU64::new(next), ..WatcherGroup::default() });
        let group = match key {
            GroupKey::All => self.all.get_or_insert_with(new),
            GroupKey::Namespace(namespace) => self.namespaces.entry(namespace.clone()).or_insert_with(new),
            GroupKey::Name(name) => self.names.entry(name.clone()).or_insert_with(new),
            GroupKey::Object(namespace, name) => {
                self.objects.entry(namespace.clone()).or_default().entry(name.clone()).or_insert_with(new)
            }
            GroupKey::Field(field, value) => {
                self.fields.entry(*field).or_default().entry(value.clone()).or_insert_with(new)
            }
        };
        group.members.fetch_add(1, Ordering::Relaxed);
        Arc::clone(group)
    }

    /// Removes a watcher that was not removed by [`clear`](Self::clear). The last one removes its group.
    pub(crate) fn remove(&mut self, key: &GroupKey, group: &WatcherGroup, watcher: &WatcherState) {
        if watcher.position().is_none() {
            group.remove_idle(watcher);
        }
        if group.members.fetch_sub(1, Ordering::Relaxed) > 1 {
            return;
        }
        match key {
            GroupKey::All => self.all = None,
            GroupKey::Namespace(namespace) => drop(self.namespaces.remove(namespace)),
            GroupKey::Name(name) => drop(self.names.remove(name)),
            GroupKey::Object(namespace, name) => remove_nested(&mut self.objects, namespace, name),
            GroupKey::Field(field, value) => remove_nested(&mut self.fields, field, value),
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
        let entry = change.either();
        let mut publish = |group: Option<&Arc<WatcherGroup>>| {
            if let Some(group) = group {
                group.publish(seq, woken);
            }
        };
        publish(self.all.as_ref());
        if !self.namespaces.is_empty() {
            publish(self.namespaces.get(entry.namespace()));
        }
        if !self.names.is_empty() {
            publish(self.names.get(entry.name()));
        }
        if !self.objects.is_empty() {
            publish(self.objects.get(entry.namespace()).and_then(|names| names.get(entry.name())));
        }
        for (field, groups) in &self.fields {
            if change.is_opaque() {
                groups.values().for_each(|group| publish(Some(group)));
                continue;
            }

            let values = &change.fields(fields)[*field];
            publish(values.current.as_ref().and_then(|value| groups.get(value)));
            if values.previous != values.current {
                publish(values.previous.as_ref().and_then(|value| groups.get(value)));
            }
        }
    }

    /// Lets all watchers deliver the changes that are published, also after [`clear`](Self::clear).
    pub(crate) fn close(&self, woken: &mut Vec<Arc<WatcherState>>) {
        for group in self.each() {
            group.is_closed.store(true, Ordering::Relaxed);
            group.wake_idle(group.end(), woken);
        }
    }

    /// Removes all watchers, and adds the idle ones to `woken`.
    pub(crate) fn clear(&mut self, woken: &mut Vec<Arc<WatcherState>>) {
        self.each().for_each(|group| group.wake_idle(0, woken));
        *self = WatcherIndex::default();
    }

    /// Number of watchers, and of idle ones.
    pub(crate) fn count(&self) -> (usize, usize) {
        self.each().fold((0, 0), |(members, idle), group| {
            (members + group.members.load(Ordering::Relaxed), idle + group.idle.lock().len())
        })
    }

    fn each(&self) -> impl Iterator<Item = &Arc<WatcherGroup>> {
        let nested = self.objects.values().flat_map(HashMap::values);
        let fields = self.fields.values().flat_map(HashMap::values);
        let flat = self.namespaces.values().chain(self.names.values());
        self.all.iter().chain(flat).chain(nested).chain(fields)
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
        let mut idle = self.idle.lock();
        watcher.set_position(None);
        watcher.index_in_group.store(idle.len(), Ordering::Relaxed);
        idle.push(Arc::clone(watcher));
    }

    fn publish(&self, seq: Seq, woken: &mut Vec<Arc<WatcherState>>) {
        self.end.store(seq + 1, Ordering::Relaxed);
        self.wake_idle(seq, woken);
    }

    /// Sets the change as the position of all idle watchers. Active watchers have a position already.
    fn wake_idle(&self, seq: Seq, woken: &mut Vec<Arc<WatcherState>>) {
        for watcher in self.idle.lock().drain(..) {
            watcher.set_position(Some(seq));
            woken.push(watcher);
        }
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

fn remove_nested<K: Eq + Hash>(
    groups: &mut HashMap<K, HashMap<Str, Arc<WatcherGroup>>>,
    outer: &K,
    inner: &Str,
) {
    if let Some(nested) = groups.get_mut(outer) {
        nested.remove(inner);
        if nested.is_empty() {
            groups.remove(outer);
        }
    }
}
