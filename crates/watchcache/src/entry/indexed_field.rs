//! Indexed fields, read from stored bytes by path.

use pintle_meta::Str;

use super::{Entry, json, protobuf};

/// A selectable field that many watchers select by, such as `spec.nodeName` of pods. The index wakes only the watchers
/// that select the object's value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IndexedField {
    /// Name in field selectors: `spec.nodeName`.
    pub name: Str,
    /// Path of JSON members in the stored version.
    pub json: Vec<Str>,
    /// Path of protobuf field numbers in the object's message. Empty for resources that are stored as JSON only. The
    /// field itself must be a string.
    pub protobuf: Vec<u32>,
}

impl IndexedField {
    /// Value of the field in a stored object, "" if it is not set.
    pub fn value(&self, entry: &Entry) -> Str {
        self.find(entry).unwrap_or_default()
    }

    fn find(&self, entry: &Entry) -> Option<Str> {
        let bytes = entry.value().ok()?;
        if !bytes.starts_with(protobuf::MAGIC) {
            let raw = json::find(bytes, &self.json)?;
            return json::scalar(raw).map(|text| Str::from(text.as_ref()));
        }

        if self.protobuf.is_empty() {
            return None;
        }
        let found = protobuf::find(protobuf::enveloped(bytes)?, &self.protobuf)?;
        std::str::from_utf8(found).ok().map(Str::from)
    }
}
