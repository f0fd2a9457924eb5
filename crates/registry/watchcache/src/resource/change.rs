//! One change of one object, as the ring buffer holds it.

use std::sync::{Arc, OnceLock};

use pintle_meta::Str;
use pintle_storage::Revision;
use tokio::time::Instant;

use super::group_key::GroupKey;
use crate::entry::{Entry, IndexedField, Unreadable};
use crate::event::EventKind;

/// Estimated size of a change without its entries, and with its part of the index of changes.
const OVERHEAD: usize = 200;
/// The same for each indexed field, without its texts.
const FIELD_OVERHEAD: usize = 100;

#[derive(Debug)]
pub(crate) struct Change {
    pub(crate) revision: Revision,
    /// Entry after the change; `None` if the object was deleted.
    pub(crate) current: Option<Arc<Entry>>,
    /// Entry before the change; `None` if the object was created.
    pub(crate) previous: Option<Arc<Entry>>,
    /// When the cache received the change.
    pub(crate) received: Instant,
    /// Lengths of the last two segments of the key, so that watchers need not split it.
    namespace_length: usize,
    name_length: usize,
    fields: OnceLock<Box<[FieldValues]>>,
}

/// Whether a watcher selects the object before and after a change. One that does not exist is not selected.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Selected {
    pub(crate) previous: bool,
    pub(crate) current: bool,
}

impl Selected {
    pub(crate) fn and(self, other: Selected) -> Selected {
        Selected { previous: self.previous && other.previous, current: self.current && other.current }
    }

    /// Type of the event that the watcher gets, if any.
    pub(crate) fn kind(self) -> Option<EventKind> {
        match (self.previous, self.current) {
            (false, false) => None,
            (false, true) => Some(EventKind::Added),
            (true, true) => Some(EventKind::Modified),
            (true, false) => Some(EventKind::Deleted),
        }
    }
}

/// Value of an indexed field before and after the change; `None` if the object did not exist.
#[derive(Debug)]
pub(crate) struct FieldValues {
    pub(crate) previous: Option<Result<Str, Unreadable>>,
    pub(crate) current: Option<Result<Str, Unreadable>>,
}

impl Change {
    pub(crate) fn new(
        revision: Revision,
        current: Option<Arc<Entry>>,
        previous: Option<Arc<Entry>>,
    ) -> Change {
        let entry = current.as_ref().or(previous.as_ref()).expect("a change is of an object that is or was");
        Change {
            revision,
            received: Instant::now(),
            namespace_length: entry.namespace().len(),
            name_length: entry.name().len(),
            fields: OnceLock::new(),
            current,
            previous,
        }
    }

    /// The same change without the values of indexed fields, which can then be other ones.
    pub(super) fn without_fields(&self) -> Change {
        self.with_entries(self.current.clone(), self.previous.clone())
    }

    /// The same change with other entries of the object.
    pub(crate) fn with_entries(&self, current: Option<Arc<Entry>>, previous: Option<Arc<Entry>>) -> Change {
        Change { received: self.received, ..Change::new(self.revision, current, previous) }
    }

    /// The current entry, or the previous one of a deleted object. Both have the same key.
    pub(crate) fn either(&self) -> &Arc<Entry> {
        self.current.as_ref().or(self.previous.as_ref()).expect("checked when it was made")
    }

    /// Namespace of the object; empty if it is cluster-scoped.
    pub(crate) fn namespace(&self) -> &[u8] {
        if self.namespace_length == 0 {
            return b"";
        }

        let key = self.either().key();
        let slash = key.len() - self.name_length - 1;
        &key[slash - self.namespace_length..slash]
    }

    /// Name of the object.
    pub(crate) fn name(&self) -> &[u8] {
        let key = self.either().key();
        &key[key.len() - self.name_length..]
    }

    /// Whether an indexed field is unreadable before or after the change. The change then concerns the watchers of all values.
    pub(super) fn has_unreadable_field(&self, indexed: &[IndexedField]) -> bool {
        let mut values = self.fields(indexed).iter().flat_map(|values| [&values.previous, &values.current]);
        values.any(|value| matches!(value, Some(Err(Unreadable))))
    }

    /// Values of the indexed fields, read on first use. `indexed` must be the same in every call for one change.
    pub(crate) fn fields(&self, indexed: &[IndexedField]) -> &[FieldValues] {
        self.fields.get_or_init(|| {
            let previous = IndexedField::values(indexed, self.previous.as_deref());
            let current = IndexedField::values(indexed, self.current.as_deref());
            previous.zip(current).map(|(previous, current)| FieldValues { previous, current }).collect()
        })
    }

    /// Visits the key of each value that an indexed field has before or after the change.
    pub(super) fn each_field_key(&self, indexed: &[IndexedField], mut visit: impl FnMut(GroupKey)) {
        for (position, values) in self.fields(indexed).iter().enumerate() {
            if let Some(Ok(current)) = &values.current {
                visit(GroupKey::field(position, current));
            }
            // The watchers of the old value get the change as a deletion.
            if let Some(Ok(previous)) = &values.previous
                && values.previous != values.current
            {
                visit(GroupKey::field(position, previous));
            }
        }
    }

    /// Estimated bytes that only this change keeps alive. The map or the next change keeps the current entry, unless
    /// the resource is not cached. Its [fields](Self::fields) must have been read.
    pub(crate) fn size(&self, cached: bool) -> usize {
        let size = |entry: &Option<Arc<Entry>>| entry.as_ref().map_or(0, |entry| entry.size());
        let current = if cached { 0 } else { size(&self.current) };
        let fields = self.fields.get().expect("a ring buffer indexes a change before it counts it");
        OVERHEAD + size(&self.previous) + current + fields.iter().map(FieldValues::size).sum::<usize>()
    }
}

impl FieldValues {
    fn size(&self) -> usize {
        let texts = self.previous.iter().chain(&self.current).flatten();
        FIELD_OVERHEAD + texts.map(|text| text.len()).sum::<usize>()
    }
}
