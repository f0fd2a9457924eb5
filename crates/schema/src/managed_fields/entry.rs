//! Entries of `metadata.managedFields` as they are in a document, with their fields as FieldsV1.

use super::Manager;
use pintle_meta::{Map, Str, Value};

/// Members of an entry that has all of them.
const MEMBERS: usize = 7;

/// Entry whose fields are not parsed, and may be invalid.
pub(super) struct Entry {
    pub(super) manager: Manager,
    /// Version of the fields.
    pub(super) api_version: Str,
    /// Time of the last change, or "".
    pub(super) time: Str,
    /// Null if the entry has none.
    pub(super) fields_v1: Value,
}

impl Entry {
    /// `None` if kube-apiserver rejects the entry, whatever its fields are.
    pub(super) fn read(document: &Value) -> Option<Entry> {
        let text = |key: &str| match document.get(key) {
            Some(Value::String(text)) => text.clone(),
            // The text of a time beyond the year 9999 could not be encoded again.
            Some(Value::Lossy(lossy)) if key != "time" => lossy.text().into(),
            _ => Str::new(),
        };

        let applies = match document.text_at(&["operation"]) {
            "Apply" => true,
            "Update" => false,
            _ => return None,
        };
        let api_version = text("apiVersion");
        if api_version.is_empty() || document.text_at(&["fieldsType"]) != "FieldsV1" {
            return None;
        }

        let manager = Manager {
            name: text("manager"),
            applies,
            api_version: if applies { Str::new() } else { api_version.clone() },
            subresource: text("subresource"),
        };

        let fields_v1 = document.get("fieldsV1").cloned().unwrap_or_default();
        Some(Entry { manager, api_version, time: text("time"), fields_v1 })
    }

    /// Upstream: internal.sortEncodedManagedFields
    fn sort_key(&self) -> (bool, [&str; 4]) {
        let manager = &self.manager;
        (
            // Appliers come first.
            !manager.applies,
            [&self.time, &manager.name, &self.api_version, &manager.subresource].map(Str::as_str),
        )
    }

    fn into_document(self) -> Value {
        let operation = if self.manager.applies { "Apply" } else { "Update" };

        let mut map = Map::with_capacity(MEMBERS);
        push_unless_empty(&mut map, "manager", self.manager.name);
        map.push("operation".into(), operation.into());
        push_unless_empty(&mut map, "apiVersion", self.api_version);
        push_unless_empty(&mut map, "time", self.time);
        map.push("fieldsType".into(), "FieldsV1".into());
        map.push("fieldsV1".into(), self.fields_v1);
        push_unless_empty(&mut map, "subresource", self.manager.subresource);
        Value::Map(map)
    }
}

/// Whether a client asks to remove all managed fields: with an empty list, or a list with one empty entry.
pub(super) fn is_reset(entries: &[Value]) -> bool {
    match entries {
        [] => true,
        [entry] => entry.as_map().is_some_and(Map::is_empty),
        _ => false,
    }
}

/// List of the entries in kube-apiserver's order; `None` if there are none.
pub(super) fn to_list(mut entries: Vec<Entry>) -> Option<Value> {
    if entries.is_empty() {
        return None;
    }

    entries.sort_by(|a, b| a.sort_key().cmp(&b.sort_key()));
    Some(entries.into_iter().map(Entry::into_document).collect())
}

fn push_unless_empty(map: &mut Map, key: &str, text: Str) {
    if !text.is_empty() {
        map.push(key.into(), Value::String(text));
    }
}
