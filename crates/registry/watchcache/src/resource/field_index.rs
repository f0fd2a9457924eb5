//! Index of the objects of a resource by the values of its indexed fields.

use crate::entry::{Entry, IndexedField, Unreadable};
use imbl::{HashMap, OrdSet};
use pintle_meta::Str;
use std::sync::Arc;

/// For each indexed field, the keys of the entries by value. It serves, for example, to list the pods of a node. It is
/// persistent, like the map that it belongs to.
#[derive(Clone, Debug, Default)]
pub(super) struct FieldIndex {
    fields: Arc<[IndexedField]>,
    /// One map per field.
    pub(super) keys: Vec<HashMap<Str, OrdSet<Arc<[u8]>>>>,
    /// Number of values that can't be read, over all fields. Their keys are in no map.
    pub(super) unreadable: usize,
}

impl FieldIndex {
    pub(super) fn new(fields: Arc<[IndexedField]>) -> FieldIndex {
        FieldIndex { keys: vec![HashMap::new(); fields.len()], fields, unreadable: 0 }
    }

    pub(super) fn fields(&self) -> &Arc<[IndexedField]> {
        &self.fields
    }

    /// Updates the index after the entry of a key has changed.
    pub(super) fn replace(&mut self, before: Option<&Entry>, after: Option<&Entry>) {
        let values =
            IndexedField::values(&self.fields, before).zip(IndexedField::values(&self.fields, after));
        for ((old, new), keys) in values.zip(&mut self.keys) {
            if old == new {
                continue;
            }

            match old.zip(before) {
                Some((Ok(value), entry)) => remove(keys, &value, entry.key()),
                Some((Err(Unreadable), _)) => self.unreadable -= 1,
                None => {}
            }
            match new.zip(after) {
                Some((Ok(value), entry)) => {
                    _ = keys.entry(value).or_default().insert(Arc::clone(entry.shared_key()))
                }
                Some((Err(Unreadable), _)) => self.unreadable += 1,
                None => {}
            }
        }
    }

    /// Keys with this value in the field.
    pub(super) fn keys(&self, field: usize, value: &Str) -> Option<&OrdSet<Arc<[u8]>>> {
        self.keys.get(field)?.get(value)
    }
}

fn remove(keys: &mut HashMap<Str, OrdSet<Arc<[u8]>>>, value: &Str, key: &[u8]) {
    let Some(with_value) = keys.get_mut(value) else { return };
    with_value.remove(key);
    if with_value.is_empty() {
        keys.remove(value);
    }
}
