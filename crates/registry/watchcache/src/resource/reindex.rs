//! Replaces the indexed fields of a resource, as a change of its CRD does.
//!
//! That reads every object and change, so it is done on a copy, while changes are still published. Only those have to
//! be read under the lock.

use super::change::Change;
use super::entry_map::EntryMap;
use super::field_index::FieldIndex;
use super::resource_cache::ResourceCache;
use super::ring::Seq;
use crate::entry::IndexedField;
use pintle_storage::KeyRange;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Bytes of objects that are read before other tasks can run.
const STEP_BYTES: usize = 512 << 10;

/// Indexes by the new fields, as of an earlier state of the resource.
struct Prepared {
    index: FieldIndex,
    /// The objects in `index`.
    indexed: EntryMap,
    /// Copies of changes that have read the new fields.
    changes: BTreeMap<Seq, Arc<Change>>,
}

impl ResourceCache {
    /// Replaces the indexed fields without holding up the resource. All watches end if they are different.
    pub(crate) async fn index_by(&self, fields: Arc<[IndexedField]>) {
        if self.read(|state| *state.map.fields() == fields) {
            return;
        }

        let (indexed, numbers) =
            self.read(|state| (state.map.clone(), state.ring.first()..state.ring.next()));
        let mut steps = Steps::default();

        let mut index = FieldIndex::new(Arc::clone(&fields));
        for entry in indexed.range(&KeyRange::all()) {
            index.replace(None, Some(entry));
            steps.count(entry.size()).await;
        }

        let mut changes = BTreeMap::new();
        for seq in numbers {
            let Some(change) = self.read(|state| Some(state.ring.get(seq)?.without_fields())) else {
                continue;
            };
            change.fields(&fields);
            steps.count(change.size(false)).await;
            changes.insert(seq, Arc::new(change));
        }

        self.switch_to(Prepared { index, indexed, changes });
    }

    /// Like [`index_by`](Self::index_by), but at once. It suits a resource that has few objects.
    pub(crate) fn set_fields(&self, fields: Arc<[IndexedField]>) {
        if self.read(|state| *state.map.fields() != fields) {
            let index = FieldIndex::new(fields);
            self.switch_to(Prepared { index, indexed: EntryMap::default(), changes: BTreeMap::new() });
        }
    }

    fn switch_to(&self, Prepared { index, indexed, changes }: Prepared) {
        self.update(|state, woken| {
            state.map.set_index(index, &indexed);
            state.ring.index_by(state.map.fields(), &changes);
            // Checkpoints are still indexed by the old fields.
            state.checkpoints.clear();
            // Groups of watchers refer to fields by their position.
            state.close_watchers(woken);
        });
    }
}

/// Bytes that were read since other tasks could run.
#[derive(Default)]
struct Steps(usize);

impl Steps {
    async fn count(&mut self, bytes: usize) {
        self.0 += bytes;
        if self.0 >= STEP_BYTES {
            self.0 = 0;
            tokio::task::yield_now().await;
        }
    }
}
