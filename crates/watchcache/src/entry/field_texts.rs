//! Texts of an object's selectable fields, extracted by the caller. They are cached here, so that each object is
//! decoded once and not for each selector.

use std::sync::Arc;

use parking_lot::Mutex;
use pintle_meta::Str;

/// Identifies a version of a resource definition, which decides the selectable fields.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DefinitionId {
    /// API group.
    pub group: Str,
    /// Version in which the fields are read.
    pub version: Str,
    /// Incremented with every change of the definition.
    pub generation: u64,
}

/// Texts of the last definition that was used.
#[derive(Debug, Default)]
pub(super) struct FieldTexts(Mutex<Option<Arc<Extracted>>>);

#[derive(Debug)]
struct Extracted {
    of: DefinitionId,
    texts: Arc<[Str]>,
}

impl FieldTexts {
    pub(super) fn get_or_extract(
        &self,
        of: &DefinitionId,
        extract: impl FnOnce() -> Arc<[Str]>,
    ) -> Arc<[Str]> {
        let known =
            self.0.lock().as_ref().filter(|known| known.of == *of).map(|known| Arc::clone(&known.texts));
        // The lock is released meanwhile, so that two callers may extract the same.
        known.unwrap_or_else(|| {
            let texts = extract();
            let extracted = Extracted { of: of.clone(), texts: Arc::clone(&texts) };
            *self.0.lock() = Some(Arc::new(extracted));
            texts
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_are_extracted_once_per_definition() {
        let (fields, mut extracted) = (FieldTexts::default(), Vec::new());
        for generation in [1, 1, 2, 2, 2] {
            let of = DefinitionId { group: "example.com".into(), version: Str::new(), generation };
            let texts = fields.get_or_extract(&of, || {
                extracted.push(generation);
                Arc::from([Str::from(generation.to_string())])
            });
            assert_eq!(texts[..], [Str::from(generation.to_string())]);
        }
        assert_eq!(extracted, [1, 2]);
    }
}
