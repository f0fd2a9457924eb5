//! Replaces values that could not be decrypted when they were read.

use std::sync::Arc;

use pintle_storage::{KeyRange, KeyValue, key};

use super::resource_cache::ResourceCache;
use crate::entry::{Entry, ValueBuffers};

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
                    state.map.insert(Entry::cached(kv, Some(key), self.prefix.len(), ValueBuffers::Shared));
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
