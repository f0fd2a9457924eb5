//! Texts of an object's selectable fields, extracted by the caller. They are cached here, so that each object is
//! read once and not for each selector.
//!
//! Indexed fields are read from the stored bytes instead, by their path.

use super::{Entry, Unreadable, json, protobuf};
use parking_lot::Mutex;
use pintle_meta::value::lossy_text;
use pintle_meta::{Str, Value};
use pintle_schema::patch::strategic::go_map_text;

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
pub(super) struct FieldTexts(Mutex<Option<Box<Extracted>>>);

#[derive(Debug)]
struct Extracted {
    id: SelectableFieldsId,
    /// Each has the number of its field.
    texts: Vec<(usize, Str)>,
}

impl FieldTexts {
    pub(super) fn get_or_extract(
        &self,
        id: &SelectableFieldsId,
        field: usize,
        extract: impl FnOnce() -> Option<Vec<(usize, Str)>>,
    ) -> Option<Str> {
        if let Some(cached) = &*self.0.lock()
            && cached.id == *id
            && let Some(text) = cached.get(field)
        {
            return Some(text);
        }

        // The lock is not held while the object is decoded, so two callers may extract the same texts.
        let mut extracted = Box::new(Extracted { id: id.clone(), texts: extract()? });
        let mut cached = self.0.lock();
        if let Some(mut earlier) = cached.take()
            && earlier.id == *id
        {
            earlier.texts.retain(|(field, _)| extracted.get(*field).is_none());
            extracted.texts.append(&mut earlier.texts);
        }
        extracted.texts.shrink_to_fit();
        cached.insert(extracted).get(field)
    }
}

impl Extracted {
    fn get(&self, wanted: usize) -> Option<Str> {
        self.texts.iter().find(|(field, _)| *field == wanted).map(|(_, text)| text.clone())
    }
}

/// A selectable field that many watchers select by, such as `spec.nodeName` of pods. The index wakes only the watchers
/// that select the object's value. It has the values as they are stored, so without defaults.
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
    /// Text of the field in a stored object, "" if it is not set.
    ///
    /// # Errors
    /// [`Unreadable`] if the object is damaged on the way to the field, or can't be decrypted.
    pub fn value(&self, entry: &Entry) -> Result<Str, Unreadable> {
        self.look_up(entry, &mut json::Lookups::default())
    }

    /// The [value](Self::value) of each field, or `None` for each if there is no object. Fields in JSON share one scan.
    pub(crate) fn values<'a>(
        fields: &'a [IndexedField],
        entry: Option<&'a Entry>,
    ) -> impl Iterator<Item = Option<Result<Str, Unreadable>>> {
        let mut lookups = json::Lookups::default();
        fields.iter().map(move |field| Some(field.look_up(entry?, &mut lookups)))
    }

    fn look_up<'a>(&self, entry: &'a Entry, lookups: &mut json::Lookups<'a>) -> Result<Str, Unreadable> {
        entry.prefetch_fields();
        let bytes = entry.value().map_err(|_| Unreadable)?;
        if !bytes.starts_with(protobuf::MAGIC) {
            // JSON with readable metadata is known to be valid.
            if entry.is_opaque() && !json::is_valid_object(bytes) {
                return Err(Unreadable);
            }
            return Ok(selectable_text(&lookups.value_at(bytes, &self.json)?));
        }

        if self.protobuf.is_empty() {
            return Err(Unreadable);
        }
        protobuf::content_at(bytes, &self.protobuf).map(lossy_text)
    }
}

/// The text by which selectors compare the value of a field. After a change of its CRD, a field may hold any type.
///
/// Upstream: customresource.customResourceStrategy.selectableFields
pub fn selectable_text(value: &Value) -> Str {
    match value.plain() {
        Value::Null => Str::new(),
        Value::String(text) => text.clone(),
        // Go reads the stored text `-0` as the integer 0.
        Value::Float(number) if *number == 0.0 => Str::from("0"),
        other => Str::from(go_map_text(other)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_are_extracted_once_per_generation() {
        let fields = FieldTexts::default();
        let mut extracted = Vec::new();

        for (generation, field) in [(1, 0), (1, 0), (1, 5), (1, 0), (1, 5), (2, 5), (2, 0), (2, 5)] {
            let id = SelectableFieldsId { group: "example.com".into(), version: Str::new(), generation };
            let expected = Str::from(format!("{generation} {field}"));
            let text = fields.get_or_extract(&id, field, || {
                extracted.push((generation, field));
                Some(vec![(field, expected.clone())])
            });
            assert_eq!(text, Some(expected));
        }

        assert_eq!(extracted, [(1, 0), (1, 5), (2, 5), (2, 0)]);
    }
}
