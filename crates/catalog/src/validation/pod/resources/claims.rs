//! Resource claims of containers.

use crate::validation::pod::steps::{REPEATED_MAX, matches_rule};
use pintle_meta::{FieldError, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};
use std::collections::HashMap;

/// Resource claims of a pod by name.
pub(in crate::validation::pod) type Claims<'a> = Lookup<&'a str>;

/// Claims in `known`, each used once: as a whole or by single requests. `claims` are those of the pod.
///
/// Upstream: core.validateResourceClaimNames
pub(super) fn used(
    used: &FieldValue<'_>,
    known: &Claims<'_>,
    claims: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    if used.is_empty() {
        return;
    }
    let mut whole = Lookup::new();
    let mut parts = Lookup::new();
    let mut parts_of: HashMap<&str, usize> = HashMap::new();
    for (claim, value) in used.items().zip(used.list()) {
        let name = value.text_at(&["name"]);
        let request = value.text_at(&["request"]);
        let twice = |what: &str| claim.with_value(&what.into()).duplicate();
        if name.is_empty() {
            errors.push(claim.required(""));
            continue;
        }
        if whole.has(name) {
            errors.push(twice(name));
        } else if request.is_empty() {
            // kube-apiserver reports one error for each request that was used before.
            let before = parts_of.get(name).copied().unwrap_or_default();
            errors.extend(std::iter::repeat_with(|| twice(name)).take(before));
            whole.add(name);
        } else {
            matches_rule(&claim.get("request"), names::dns1123_label, errors);
            if parts.add((name, request)) {
                *parts_of.entry(name).or_default() += 1;
            } else {
                errors.push(twice(&format!("{name}/{request}")));
            }
        }
        if !known.has(name) {
            unknown(&claim.with_value(&name.into()), claims, errors);
        }
    }
}

fn unknown(claim: &FieldValue<'_>, claims: &FieldValue<'_>, errors: &mut ErrorList) {
    let mut detail = "must be one of the names in pod.spec.resourceClaims".to_owned();
    // With very many errors the list of names would make the response too long.
    if errors.len() < 10 * REPEATED_MAX {
        let mut names: Vec<&str> = claims.list().iter().map(|claim| claim.text_at(&["name"])).collect();
        names.retain(|name| !name.is_empty());
        names.sort_unstable();
        names.dedup();
        match names.as_slice() {
            [] => detail.push_str(" which is empty"),
            names => detail.extend([": ", &names.join(", ")]),
        }
    }
    errors.push(FieldError { detail, ..claim.not_found() });
}
