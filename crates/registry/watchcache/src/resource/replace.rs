//! Replaces all objects of a resource: after an initial list, and when a resource is registered. Also replaces single
//! values that could not be decrypted when they were read.

use super::change::Change;
use super::entry_map::EntryMap;
use super::field_index::FieldIndex;
use super::loaded_history::LoadedHistory;
use super::publish::change_of;
use super::resource_cache::{ResourceCache, Retention, State, Usage};
use crate::entry::{Entry, ValueBuffers};
use bytes::Bytes;
use pintle_storage::{Event, KeyRange, KeyValue, Revision, key};
use std::collections::HashMap;
use std::sync::Arc;

/// Result of an initial list for one resource. Each value has a buffer of its own.
#[derive(Debug)]
pub(crate) struct LoadedResource {
    /// Revision of `entries`, which are in any number of parts.
    pub(crate) revision: Revision,
    pub(crate) entries: Vec<Vec<KeyValue>>,
    /// Keeps, or has dropped, every change after `floor` up to `revision`.
    pub(crate) history: LoadedHistory,
    pub(crate) floor: Revision,
}

impl ResourceCache {
    /// Replaces all objects; unchanged ones keep their entries. All watches expire, even if the objects are the same:
    /// one may have been created and deleted in the revisions that the cache has missed.
    pub(crate) fn replace(&self, loaded: LoadedResource) {
        // The new map is built without the lock, so that readers are served from the old one meanwhile.
        let old_map = self.read(|state| state.map.clone());
        let mut map = EntryMap::indexed(Arc::clone(old_map.fields()));
        for kv in loaded.entries.into_iter().flatten() {
            let entry = self.loaded_entry(&old_map, kv);
            self.insert_within_limit(&mut map, entry);
        }

        // A backfill that has failed leaves some changes from before the floor.
        let LoadedHistory { fields, events, mut dropped, .. } = loaded.history;
        let events = events.into_values().filter(|event| event.revision() > loaded.floor);
        let (changes, floor) = self.history(events, &map, loaded.floor);

        self.update(|state, woken| {
            // The indexed fields may have changed since they were read.
            if state.map.fields() != map.fields() {
                map.set_index(FieldIndex::new(Arc::clone(state.map.fields())), &EntryMap::default());
            }

            state.map = map;
            state.applied = loaded.revision;
            state.checkpoints.clear();
            state.reset_ring(floor, woken);
            if *state.map.fields() != fields {
                dropped.forget_fields();
            }
            state.ring.set_dropped(dropped);
            state.ring.extend(changes, state.map.fields());
        });

        // Storage may have been restored, and its revisions may have other objects now.
        self.range_counts.clear();
        self.all_loaded.send_replace(true);
    }

    fn loaded_entry(&self, old_map: &EntryMap, kv: KeyValue) -> Arc<Entry> {
        match old_map.get(&kv.key) {
            Some(old) if old.mod_revision() == kv.mod_revision && old.is_loaded() => Arc::clone(old),
            old => {
                let key = old.map(|old| Arc::clone(old.shared_key()));
                self.listed_entry(kv, key)
            }
        }
    }

    /// Creates an entry from a value that has a buffer of its own.
    fn listed_entry(&self, kv: KeyValue, key: Option<Arc<[u8]>>) -> Arc<Entry> {
        Entry::cached(kv, key, self.prefix.len(), ValueBuffers::Shared)
    }

    /// Converts past events to changes, and returns the revision above which they are complete. That is the revision of
    /// the last event whose previous value is compacted.
    fn history(
        &self,
        events: impl Iterator<Item = Event>,
        loaded: &EntryMap,
        mut floor: Revision,
    ) -> (Vec<Arc<Change>>, Revision) {
        // The current entry of one change is the previous entry of the next.
        let mut last: HashMap<Bytes, Arc<Entry>> = HashMap::new();
        let mut changes = Vec::new();
        for event in events {
            let revision = event.revision();
            let change = change_of(event, |kv| {
                let is_same_version = |existing: &&Arc<Entry>| {
                    existing.mod_revision() == kv.mod_revision && existing.is_loaded()
                };
                let listed = loaded.get(&kv.key);
                let existing =
                    listed.filter(is_same_version).or_else(|| last.get(&kv.key).filter(is_same_version));
                if let Some(existing) = existing {
                    return Arc::clone(existing);
                }

                let key = listed.map(|listed| Arc::clone(listed.shared_key()));
                let entry = self.listed_entry(kv.clone(), key);
                last.insert(kv.key, Arc::clone(&entry));
                entry
            });

            match change {
                Some(change) => changes.push(Arc::new(change)),
                None => {
                    // A history with a gap is of no use, so it starts after this change.
                    changes.clear();
                    floor = revision;
                }
            }
        }
        (changes, floor)
    }

    /// Starts a new resource without objects. It has every change after `floor`, and none up to `applied`.
    pub(crate) fn start_empty(&self, applied: Revision, floor: Revision) {
        self.update(|state, _| {
            state.applied = applied.max(floor);
            state.ring.reset(floor);
        });
    }

    /// Moves the keys of a resource that has just [started](Self::start_empty) to it, with their changes. No event may
    /// be published to either meanwhile. Returns whether all values are loaded.
    pub(crate) fn move_keys_to(&self, registered: &ResourceCache) -> bool {
        let (map, changes, floor, applied) = self.update(|state, _| {
            let (map, changes) = state.extract(registered);
            (map, changes, state.ring.floor(), state.applied)
        });

        let has_all_values = map.not_loaded() == 0;
        registered.all_loaded.send_replace(has_all_values);
        registered.update(|state, _| {
            state.map = map;
            state.applied = state.applied.max(applied);
            state.ring.reset(state.ring.floor().max(floor));
            state.ring.extend(changes, state.map.fields());
        });
        has_all_values
    }

    /// A copy without history that keeps only the values that `retention` has room for.
    pub(crate) fn limited_copy(&self, retention: Retention, total_usage: Arc<Usage>) -> ResourceCache {
        let copy = ResourceCache::new(&self.prefix, retention, Vec::new(), total_usage);
        let (map, applied) = self.read(|state| (state.map.clone(), state.applied));

        copy.start_empty(applied, applied);
        copy.update(|state, _| {
            for entry in map.range(&KeyRange::all()) {
                copy.insert_within_limit(&mut state.map, Arc::clone(entry));
            }
        });
        copy
    }

    /// Adds missing values, read from storage at a revision that the cache has reached since. Entries that were changed
    /// after that revision have a value already.
    pub(crate) fn set_missing_values(&self, kvs: Vec<KeyValue>) {
        self.update(|state, _| {
            for kv in kvs {
                let lacks_this_value = |existing: &&Arc<Entry>| {
                    !existing.is_loaded() && existing.mod_revision() == kv.mod_revision
                };
                if let Some(existing) = state.map.get(&kv.key).filter(lacks_this_value) {
                    let key = Arc::clone(existing.shared_key());
                    state.map.insert(self.listed_entry(kv, Some(key)));
                }
            }

            // Checkpoints from before still lack these values.
            state.checkpoints.clear();
        });
        self.all_loaded.send_replace(true);
    }
}

impl State {
    /// Removes the entries and changes of `registered`, and returns them with the prefix of that resource.
    fn extract(&mut self, registered: &ResourceCache) -> (EntryMap, Vec<Arc<Change>>) {
        let range = KeyRange::prefix(registered.prefix.to_vec());

        // Each version of an object gets one new entry, which the map and the changes share.
        let mut moved: HashMap<(Arc<[u8]>, Revision), Arc<Entry>> = HashMap::new();
        let mut map = EntryMap::indexed(registered.read(|state| Arc::clone(state.map.fields())));
        let taken: Vec<_> = self.map.range(&range).cloned().collect();
        for entry in taken {
            self.map.remove(entry.key());
            let entry = entry.with_prefix(registered.prefix.len());
            if entry.is_loaded() {
                moved.insert((Arc::clone(entry.shared_key()), entry.mod_revision()), Arc::clone(&entry));
            }
            map.insert(entry);
        }

        // Checkpoints still contain the moved keys.
        self.checkpoints.clear();

        let mut changes = Vec::new();
        for change in self.ring.drain() {
            if !range.contains(change.either().key()) {
                self.ring.push(change, self.map.fields());
                continue;
            }

            let mut move_entry = |entry: &Option<Arc<Entry>>| {
                let entry = entry.as_ref()?;
                let version = (Arc::clone(entry.shared_key()), entry.mod_revision());
                let new_entry = || entry.with_prefix(registered.prefix.len());
                Some(Arc::clone(moved.entry(version).or_insert_with(new_entry)))
            };
            let current = move_entry(&change.current);
            let previous = move_entry(&change.previous);
            changes.push(Arc::new(change.with_entries(current, previous)));
        }
        (map, changes)
    }
}

impl ResourceCache {
    /// The smallest range with all keys whose values could not be decrypted; `None` if there are none.
    pub(crate) fn undecryptable_range(&self) -> Option<KeyRange> {
        let map =
            self.read(|state| if state.map.unreadable() > 0 { Some(state.map.clone()) } else { None })?;

        let mut failed = map.range(&KeyRange::all()).filter(|entry| entry.value().is_err());
        let first = failed.next()?;
        let last = failed.last().unwrap_or(first);

        Some(KeyRange::between(first.key().to_vec(), key::successor(last.key())))
    }

    /// Takes the values of `kvs` that the cache lacks. Returns their number.
    ///
    /// All watches expire if there are any: no event reports these objects, as their revisions stay the same.
    pub(crate) fn replace_undecryptable(&self, kvs: Vec<KeyValue>) -> usize {
        self.update(|state, woken| {
            let mut replaced = 0;
            for kv in kvs.into_iter().filter(|kv| kv.bytes().is_ok()) {
                let Some(cached) = state.map.get(&kv.key) else { continue };
                if cached.value().is_err() && cached.mod_revision() == kv.mod_revision {
                    let key = Arc::clone(cached.shared_key());
                    state.map.insert(self.listed_entry(kv, Some(key)));
                    replaced += 1;
                }
            }

            if replaced > 0 {
                state.checkpoints.clear();
                state.reset_ring(state.applied, woken);
            }
            replaced
        })
    }
}
