//! Texts of an object's selectable fields, extracted by the caller. They are cached here, so that each object is
//! decoded once and not for each selector.
//!
//! Indexed fields are read from the stored bytes instead, by their path.

use super::{Entry, json, protobuf};
use parking_lot::Mutex;
use pintle_meta::Str;
use std::sync::Arc;

/// Identifies the selectable fields of a resource in one API version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SelectableFieldsId {
    /// API group.
    pub group: Str,
    /// Version in which the fields are read.
    pub version: Str,
    /// Rises with each change of the resource's CRD that alters responses.
    pub generation: u64,
}

/// Texts of the selectable fields that were last used.
#[derive(Debug, Default)]
pub(super) struct FieldTexts(Mutex<Option<Arc<Extracted>>>);

#[derive(Debug)]
struct Extracted {
    id: SelectableFieldsId,
    texts: Arc<[Str]>,
}

impl FieldTexts {
    pub(super) fn get_or_extract(
        &self,
        id: &SelectableFieldsId,
        extract: impl FnOnce() -> Arc<[Str]>,
    ) -> Arc<[Str]> {
        if let Some(cached) = &*self.0.lock()
            && cached.id == *id
        {
            return Arc::clone(&cached.texts);
        }

        // The lock is not held while the object is decoded, so two callers may extract the same texts.
        let texts = extract();
        let extracted = Extracted { id: id.clone(), texts: Arc::clone(&texts) };
        *self.0.lock() = Some(Arc::new(extracted));
        texts
    }
}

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
        let found = protobuf::find(protobuf::Envelope::message(bytes)?, &self.protobuf)?;
        std::str::from_utf8(found).ok().map(Str::from)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_are_extracted_once_per_generation() {
        let fields = FieldTexts::default();
        let mut extracted = Vec::new();

        for generation in [1, 1, 2, 2, 2] {
            let id = SelectableFieldsId { group: "example.com".into(), version: Str::new(), generation };
            let texts = fields.get_or_extract(&id, || {
                extracted.push(generation);
                Arc::from([Str::from(generation.to_string())])
            });
            assert_eq!(texts[..], [Str::from(generation.to_string())]);
        }

        assert_eq!(extracted, [1, 2]);
    }
}
