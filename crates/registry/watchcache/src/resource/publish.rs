//! Publishes changes: updates the map and the ring buffer, and wakes watchers.

use std::sync::Arc;

use bytes::Bytes;
use pintle_storage::{Event, KeyValue};
use tokio::time::Instant;

use super::change::Change;
use super::entry_map::EntryMap;
use super::resource_cache::{ResourceCache, State};
use super::ring::Seq;
use super::watcher_state::WatcherState;
use crate::entry::Entry;
use crate::event::{EventFormat, EventKind};

impl ResourceCache {
    /// Applies events in order. They must contain all events of a revision that belong to the resource.
    pub(crate) fn publish(&self, events: impl IntoIterator<Item = Event>) {
        let now = Instant::now();
        let mut received = 0;

        // One update for all events, so that no reader sees only a part of a revision.
        self.update(|state, woken| {
            for event in events {
                received += 1;
                if self.retention.cached {
                    self.apply(state, event, now, woken);
                } else {
                    self.apply_uncached(state, event, woken);
                }
            }
        });

        self.count_received(received);
    }

    /// Applies an event to the map and the ring buffer. The previous entry comes from the map.
    fn apply(&self, state: &mut State, event: Event, now: Instant, woken: &mut Vec<Arc<WatcherState>>) {
        let revision = event.revision();
        // Only between two revisions, because a checkpoint must not contain a part of one.
        if revision > state.applied && state.checkpoints.is_due(now) {
            state.checkpoints.add(state.applied, &state.map, now);
        }

        let (current, previous) = match event {
            Event::Put { kv, .. } => {
                let current = self.entry(state, kv);
                let previous = self.insert_within_limit(&mut state.map, Arc::clone(&current));
                (Some(current), previous)
            }
            Event::Delete { key, .. } => (None, state.map.remove(&key)),
        };
        state.applied = revision;

        // The key was created and deleted in one revision.
        if current.is_none() && previous.is_none() {
            return;
        }

        state.checkpoints.count_change();
        if previous.as_ref().is_none_or(|previous| previous.is_loaded()) {
            state.append(Change::new(revision, current, previous), woken);
        } else {
            // The previous value was dropped, so neither a watch nor a list at a past revision can cross this change.
            state.reset_ring(revision, woken);
        }
    }

    /// Adds an event to the ring buffer of a resource that is not cached. The previous value comes from storage. If it
    /// is compacted, watchers cannot get a correct event, and the ring buffer starts after this revision.
    fn apply_uncached(&self, state: &mut State, event: Event, woken: &mut Vec<Arc<WatcherState>>) {
        let revision = event.revision();
        state.applied = revision;

        let new_entry = |kv| Entry::cached(kv, None, self.prefix.len(), self.retention.buffers);
        match change_of(event, new_entry) {
            Some(change) => state.append(change, woken),
            None => state.reset_ring(revision, woken),
        }
    }

    /// Creates the entry of a new value. It shares its key with the previous entry.
    fn entry(&self, state: &State, kv: KeyValue) -> Arc<Entry> {
        let key = state.map.get(&kv.key).map(|previous| Arc::clone(previous.shared_key()));
        Entry::cached(kv, key, self.prefix.len(), self.retention.buffers)
    }

    /// Adds an entry, without its value if the memory limit is exceeded. Returns the replaced entry.
    pub(super) fn insert_within_limit(&self, map: &mut EntryMap, entry: Arc<Entry>) -> Option<Arc<Entry>> {
        let is_within_limit = map.bytes() + entry.size() <= self.retention.max_bytes;
        map.insert(if is_within_limit { entry } else { entry.without_value() })
    }

    /// Keeps an event of the change with this number for other watchers. Returns the bytes to send.
    pub(crate) fn keep_encoded(
        &self,
        seq: Seq,
        kind: EventKind,
        format: &EventFormat,
        bytes: Bytes,
    ) -> Bytes {
        let now = Instant::now();
        self.update(|state, _| state.ring.keep_encoded(seq, kind, format, bytes, now))
    }
}

impl State {
    fn append(&mut self, change: Change, woken: &mut Vec<Arc<WatcherState>>) {
        let change = Arc::new(change);
        if let Some(seq) = self.ring.push(Arc::clone(&change), self.map.fields()) {
            self.watchers.publish(&change, seq, self.map.fields(), woken);
        }
    }
}

/// Converts an event to a change. Returns `None` if the previous value is compacted.
pub(super) fn change_of(event: Event, mut new_entry: impl FnMut(KeyValue) -> Arc<Entry>) -> Option<Change> {
    let revision = event.revision();
    let (current, previous) = match event {
        // An update, whose previous value storage no longer has.
        Event::Put { kv, prev: None } if kv.create_revision != kv.mod_revision => return None,
        Event::Put { kv, prev } => (Some(kv), prev),
        Event::Delete { prev, .. } => (None, Some(prev?)),
    };

    let previous = previous.map(&mut new_entry);
    Some(Change::new(revision, current.map(new_entry), previous))
}
