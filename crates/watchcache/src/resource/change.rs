//! One change of one object, as the ring buffer holds it.

use std::sync::{Arc, OnceLock};

use pintle_meta::Str;
use pintle_storage::Revision;
use tokio::time::Instant;

use crate::entry::{Entry, IndexedField};

/// Estimated size of a change without its entries.
const OVERHEAD: usize = 128;

#[derive(Debug)]
pub(crate) struct Change {
    pub(crate) revision: Revision,
    /// Entry after the change; `None` if the object was deleted.
    pub(crate) current: Option<Arc<Entry>>,
    /// Entry before the change; `None` if the object was created.
    pub(crate) previous: Option<Arc<Entry>>,
    /// When the cache received the change.
    pub(crate) received: Instant,
    fields: OnceLock<Box<[FieldValues]>>,
}

/// Value of an indexed field before and after the change; `None` if the object did not exist.
#[derive(Debug)]
pub(crate) struct FieldValues {
    pub(crate) previous: Option<Str>,
    pub(crate) current: Option<Str>,
}

impl Change {
    pub(crate) fn new(
        revision: Revision,
        current: Option<Arc<Entry>>,
        previous: Option<Arc<Entry>>,
    ) -> Change {
        assert!(current.is_some() || previous.is_some(), "a change is of an object that is or was");
        Change { revision, current, previous, received: Instant::now(), fields: OnceLock::new() }
    }

    /// The same change with other entries of the object, or without cached fields.
    pub(crate) fn with_entries(&self, current: Option<Arc<Entry>>, previous: Option<Arc<Entry>>) -> Change {
        Change { received: self.received, ..Change::new(self.revision, current, previous) }
    }

    /// The current entry, or the previous one of a deleted object. Both have the same key.
    pub(crate) fn either(&self) -> &Arc<Entry> {
        self.current.as_ref().or(self.previous.as_ref()).expect("checked when it was made")
    }

    /// Whether the new value is [opaque](Entry::is_opaque), so that the change concerns the watchers of all
    /// values of a field. Otherwise the object would look deleted to some.
    pub(crate) fn is_opaque(&self) -> bool {
        self.current.as_deref().is_some_and(Entry::is_opaque)
    }

    /// Values of the indexed fields, read on first use. A change is always asked with the same fields.
    pub(crate) fn fields(&self, indexed: &[IndexedField]) -> &[FieldValues] {
        self.fields.get_or_init(|| {
            let of = |entry: &Option<Arc<Entry>>, field: &IndexedField| {
                entry.as_ref().map(|entry| field.value(entry))
            };
            let values = |field| FieldValues {
                previous: of(&self.previous, field),
                current: of(&self.current, field),
            };
            indexed.iter().map(values).collect()
        })
    }

    /// Estimated bytes that only this change keeps alive. The map or the next change keeps the current entry, unless
    /// the resource is not cached.
    pub(crate) fn size(&self, cached: bool) -> usize {
        let size = |entry: &Option<Arc<Entry>>| entry.as_ref().map_or(0, |entry| entry.size());
        OVERHEAD + size(&self.previous) + if cached { 0 } else { size(&self.current) }
    }
}
