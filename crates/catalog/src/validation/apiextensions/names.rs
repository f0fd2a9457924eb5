//! Names of a custom resource.

use pintle_meta::names::dns1035_label;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Names that may be missing, as in the status.
///
/// Upstream: apiextensions-apiserver/apis/apiextensions.ValidateCustomResourceDefinitionNames
pub(super) fn validate_names(names: &FieldValue<'_>, errors: &mut ErrorList) {
    for name in ["plural", "singular"] {
        let field = names.get(name);
        if !field.is_empty() {
            validate_dns_label(&field, field.text(), "", errors);
        }
    }

    for name in ["kind", "listKind"] {
        let field = names.get(name);
        if !field.is_empty() {
            let prefix = "may have mixed case, but should otherwise match: ";
            validate_dns_label(&field, &field.text().to_lowercase(), prefix, errors);
        }
    }

    let short_names = names.get("shortNames");
    short_names.items().for_each(|name| validate_dns_label(&name, name.text(), "", errors));

    let kind = names.get("kind");
    let list_kind = names.get("listKind");
    if !kind.is_empty() && kind.text() == list_kind.text() {
        errors.push(list_kind.invalid("kind and listKind may not be the same"));
    }

    let categories = names.get("categories");
    categories.items().for_each(|name| validate_dns_label(&name, name.text(), "", errors));
}

/// Text that must be a DNS label. All messages are in one error, after `prefix`.
pub(super) fn validate_dns_label(field: &FieldValue<'_>, text: &str, prefix: &str, errors: &mut ErrorList) {
    let messages = dns1035_label(text);
    if !messages.is_empty() {
        errors.push(field.invalid(format!("{prefix}{}", messages.join(","))));
    }
}
