//! Conditions of a CertificateSigningRequest.

use pintle_meta::Value;
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Conditions whose only status is True, and that cannot be removed.
const FINAL: [&str; 3] = ["Approved", "Denied", "Failed"];

/// An update may keep errors of the `old` conditions.
///
/// Upstream: certificates.validateConditions
pub(super) fn validate_conditions(
    conditions: &FieldValue<'_>,
    old: Option<&FieldValue<'_>>,
    errors: &mut ErrorList,
) {
    let old = old.map_or(&[][..], |old| old.list());
    let allow_empty_type = old.iter().any(|condition| condition_type(condition).is_empty());
    let mut old_types = Lookup::new();
    let allow_duplicate_types = !old.iter().all(|condition| old_types.add(condition_type(condition)));
    let allow_both_approved_and_denied = count(old, "Approved") > 0 && count(old, "Denied") > 0;

    let mut seen = Lookup::new();
    for (condition, value) in conditions.items().zip(conditions.list()) {
        let ty = condition.get("type");
        if ty.text().is_empty() && !allow_empty_type {
            errors.push(ty.required(""));
        }
        validate_status(&condition.get("status"), ty.text(), errors);

        let opposite = match ty.text() {
            "Approved" => "Denied",
            "Denied" => "Approved",
            _ => "",
        };
        if !opposite.is_empty() && !allow_both_approved_and_denied && seen.has(opposite) {
            let detail = "Approved and Denied conditions are mutually exclusive";
            errors.push(conditions.with_value(ty.value()).invalid(detail));
        }

        if !seen.add(condition_type(value)) && !allow_duplicate_types {
            errors.push(ty.duplicate());
        }
    }
}

fn validate_status(status: &FieldValue<'_>, ty: &str, errors: &mut ErrorList) {
    let allowed: &[&str] = if FINAL.contains(&ty) { &["True"] } else { &["False", "True", "Unknown"] };
    if status.text().is_empty() {
        errors.push(status.required(""));
    } else if !allowed.contains(&status.text()) {
        errors.push(status.not_supported(allowed));
    }
}

/// Conditions that cannot be removed, or are added through `approval` only.
pub(super) fn validate_conditions_update(
    conditions: &FieldValue<'_>,
    old: &FieldValue<'_>,
    subresource: &str,
    errors: &mut ErrorList,
) {
    let counts = |ty: &str| (count(conditions.list(), ty), count(old.list(), ty));
    for ty in FINAL {
        let (new_count, old_count) = counts(ty);
        if new_count < old_count {
            errors.push(conditions.forbidden(format!("updates may not remove a condition of type {ty:?}")));
        }
    }

    if subresource == "approval" {
        return;
    }
    for ty in ["Approved", "Denied"] {
        let (new_count, old_count) = counts(ty);
        if new_count > old_count {
            errors.push(conditions.forbidden(format!("updates may not add a condition of type {ty:?}")));
        }
    }
}

fn count(conditions: &[Value], ty: &str) -> usize {
    conditions.iter().filter(|condition| condition_type(condition) == ty).count()
}

fn condition_type(condition: &Value) -> &str {
    condition.text_at(&["type"])
}
