//! Conditions of a CertificateSigningRequest.

use pintle_meta::Value;
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Conditions whose only status is True, and that cannot be removed.
const FINAL: [&str; 3] = ["Approved", "Denied", "Failed"];

/// An update may keep errors of the `old` conditions.
///
/// Upstream: certificates.validateConditions
pub(super) fn conditions(conditions: &FieldValue<'_>, old: Option<&FieldValue<'_>>, errors: &mut ErrorList) {
    let old = old.map_or(&[][..], |old| old.list());
    let nameless = old.iter().any(|condition| kind(condition).is_empty());
    let mut known = Lookup::new();
    let doubled = !old.iter().all(|condition| known.add(kind(condition)));
    let undecided = count(old, "Approved") > 0 && count(old, "Denied") > 0;
    let mut seen = Lookup::new();
    for (condition, value) in conditions.items().zip(conditions.list()) {
        let ty = condition.get("type");
        if ty.text().is_empty() && !nameless {
            errors.push(ty.required(""));
        }
        status(&condition.get("status"), ty.text(), errors);
        let other = match ty.text() {
            "Approved" => "Denied",
            "Denied" => "Approved",
            _ => "",
        };
        if !other.is_empty() && !undecided && seen.has(other) {
            let detail = "Approved and Denied conditions are mutually exclusive";
            errors.push(conditions.with_value(ty.value()).invalid(detail));
        }
        if !seen.add(kind(value)) && !doubled {
            errors.push(ty.duplicate());
        }
    }
}

fn status(status: &FieldValue<'_>, ty: &str, errors: &mut ErrorList) {
    let allowed: &[&str] = if FINAL.contains(&ty) { &["True"] } else { &["False", "True", "Unknown"] };
    if status.text().is_empty() {
        errors.push(status.required(""));
    } else if !allowed.contains(&status.text()) {
        errors.push(status.not_supported(allowed));
    }
}

/// Conditions that cannot be removed, or are added through `approval` only.
pub(super) fn changes(
    conditions: &FieldValue<'_>,
    old: &FieldValue<'_>,
    subresource: &str,
    errors: &mut ErrorList,
) {
    let counts = |ty: &str| (count(conditions.list(), ty), count(old.list(), ty));
    for ty in FINAL {
        let (now, before) = counts(ty);
        if now < before {
            errors.push(conditions.forbidden(format!("updates may not remove a condition of type {ty:?}")));
        }
    }
    for ty in FINAL.iter().filter(|ty| **ty != "Failed" && subresource != "approval") {
        let (now, before) = counts(ty);
        if now > before {
            errors.push(conditions.forbidden(format!("updates may not add a condition of type {ty:?}")));
        }
    }
}

fn count(conditions: &[Value], ty: &str) -> usize {
    conditions.iter().filter(|condition| kind(condition) == ty).count()
}

fn kind(condition: &Value) -> &str {
    condition.text_at(&["type"])
}
