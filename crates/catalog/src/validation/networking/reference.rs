//! References to objects of any kind.

use pintle_meta::names;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Reference by `apiGroup`, `kind` and `name`.
///
/// Upstream: networking.validateIngressTypedLocalObjectReference
pub(super) fn validate_typed_reference(reference: &FieldValue<'_>, errors: &mut ErrorList) {
    let group = reference.get("apiGroup");
    if group.is_set() {
        errors.extend(group.each_invalid(names::dns1123_subdomain(group.text())));
    }
    validate_path_segment(&reference.get("kind"), errors);
    validate_path_segment(&reference.get("name"), errors);
}

/// Required text that is valid in a URL path.
pub(super) fn validate_path_segment(name: &FieldValue<'_>, errors: &mut ErrorList) {
    if name.text().is_empty() {
        errors.push(name.required(""));
    } else {
        errors.extend(name.each_invalid(names::path_segment_name(name.text())));
    }
}
