//! Replaces values that could not be decrypted when they were read.

use std::sync::Arc;

use pintle_storage::{KeyRange, KeyValue, key};

use super::resource_cache::ResourceCache;
use crate::entry::{Entry, ValueBuffers};

impl ResourceCache {
    /// The smallest range with all keys whose values could not be decrypted; `None` if there are none.
    pub(crate) fn undecryptable_range(&self) -> Option<KeyRange> {
        let map = self.read(|state| (state.map.unreadable() > 0).then(|| state.map.clone()))?;
        let mut failed = map.range(&KeyRange::all()).filter(|entry| entry.value().is_err());
        let first = failed.next()?;
        let last = failed.last().unwrap_or(first);

        Some(KeyRange::between(first.key().to_vec(), key::successor(last.key())))
    }

    /// Takes the values of `read` that the cache lacks. Returns their number.
    ///
    /// All watches expire if there are any: no event tells of these objects, as their revisions stay the same.
    pub(crate) fn replace_undecryptable(&self, read: Vec<KeyValue>) -> usize {
        self.update(|state, woken| {
            let mut replaced = 0;
            for kv in read.into_iter().filter(|kv| kv.bytes().is_ok()) {
                let Some(known) = state.map.get(&kv.key) else { continue };
                if known.value().is_err() && known.mod_revision() == kv.mod_revision {
                    let key = Arc::clone(known.shared_key());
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
