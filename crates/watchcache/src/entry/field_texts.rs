//! Texts of an object's selectable fields, extracted by the caller. They are cached here, so that each object is
//! decoded once and not for each selector.

use std::sync::Arc;

use parking_lot::Mutex;
use pintle_meta::Str;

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
