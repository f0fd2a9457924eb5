//! Label selectors that were stored before their values were validated.

use pintle_schema::validation::{ErrorList, FieldValue, validate_label_selector};

/// Whether strict validation rejects the selector. An update may keep such a selector.
pub(super) fn is_invalid(selector: &FieldValue<'_>) -> bool {
    let mut errors = ErrorList::new();
    validate_label_selector(selector, false, &mut errors);
    !errors.is_empty()
}
