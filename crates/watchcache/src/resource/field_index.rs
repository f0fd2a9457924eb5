//! Index of keys by the values of fields, for example to list the pods of a node. Persistent, like the map that it
//! belongs to.

use std::sync::Arc;

use imbl::{HashMap, OrdSet};
use pintle_meta::Str;

use crate::entry::{Entry, IndexedField};

/// For each indexed field, the keys of the entries by value.
#[derive(Clone, Debug, Default)]
pub(super) struct FieldIndex {
    fields: Arc<[IndexedField]>,
    /// One map per field.
    keys: Vec<HashMap<Str, OrdSet<Arc<[u8]>>>>,
}

impl FieldIndex {
    pub(super) fn new(fields: Arc<[IndexedField]>) -> FieldIndex {
        FieldIndex { keys: vec![HashMap::new(); fields.len()], fields }
    }

    pub(super) fn fields(&self) -> &Arc<[IndexedField]> {
        &self.fields
    }

    /// Updates the index after the entry of a key has changed.
    pub(super) fn replace(&mut self, before: Option<&Entry>, after: Option<&Entry>) {
        for (field, keys) in self.fields.iter().zip(&mut self.keys) {
            let old = before.map(|entry| field.value(entry));
            let new = after.map(|entry| field.value(entry));
            if old == new {
                continue;
            }

            if let Some((value, entry)) = old.zip(before) {
                remove(keys, &value, entry.key());
            }
            if let Some((value, entry)) = new.zip(after) {
                keys.entry(value).or_default().insert(Arc::clone(entry.shared_key()));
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
