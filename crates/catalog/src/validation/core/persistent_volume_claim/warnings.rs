//! Warnings of claims and claim templates.

use crate::validation::core::STORAGE_CLASS;
use pintle_meta::field::go_quote;
use pintle_schema::validation::{FieldValue, quantity};

/// Warnings of a claim.
pub(super) fn persistent_volume_claim_warnings(object: &FieldValue<'_>) -> Vec<String> {
    let mut warnings = Vec::new();
    if object.get("metadata.annotations").key(STORAGE_CLASS).is_set() {
        warnings.push(format!(
            "metadata.annotations[{STORAGE_CLASS}]: deprecated since v1.8; use \"storageClassName\" attribute instead"
        ));
    }

    warnings.extend(spec_warnings(&object.get("spec")));
    warnings
}

/// Warnings of a claim's spec: fractions of a byte.
pub(in crate::validation) fn spec_warnings(spec: &FieldValue<'_>) -> Vec<String> {
    let mut warnings = Vec::new();
    for list in ["resources.requests", "resources.limits"] {
        let list = spec.get(list);
        let size = list.key("storage");
        let amount = quantity(&size);
        if amount.has_fraction() {
            let path = size.path();
            let quoted = go_quote(&amount.to_string());
            warnings.push(format!("{path}: fractional byte value {quoted} is invalid, must be an integer"));
        }
    }
    warnings
}
