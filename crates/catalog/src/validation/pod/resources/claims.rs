//! Resource claims of containers.

use crate::validation::pod::steps::{REPEATED_MAX, matches_rule};
use pintle_meta::{FieldError, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};
use std::collections::HashMap;

/// Resource claims of a pod by name.
pub(in crate::validation::pod) type Claims<'a> = Lookup<&'a str>;

/// Claims in `pod_claim_names`, each used once: as a whole or by single requests.
///
/// Upstream: core.validateResourceClaimNames
pub(super) fn validate_resource_claim_names(
    claims: &FieldValue<'_>,
    pod_claim_names: &Claims<'_>,
    pod_claims: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    if claims.is_empty() {
        return;
    }

    let mut whole_claims = Lookup::new();
    let mut requests = Lookup::new();
    let mut request_counts: HashMap<&str, usize> = HashMap::new();
    for (claim, value) in claims.items().zip(claims.list()) {
        let name = value.text_at(&["name"]);
        let request = value.text_at(&["request"]);
        let duplicate = |key: &str| claim.with_value(&key.into()).duplicate();

        if name.is_empty() {
            errors.push(claim.required(""));
            continue;
        }

        if whole_claims.has(name) {
            errors.push(duplicate(name));
        } else if request.is_empty() {
            // kube-apiserver reports one error for each request that was used before.
            let request_count = request_counts.get(name).copied().unwrap_or_default();
            errors.extend(std::iter::repeat_with(|| duplicate(name)).take(request_count));
            whole_claims.add(name);
        } else {
            matches_rule(&claim.get("request"), names::dns1123_label, errors);
            if requests.add((name, request)) {
                *request_counts.entry(name).or_default() += 1;
            } else {
                errors.push(duplicate(&format!("{name}/{request}")));
            }
        }

        if !pod_claim_names.has(name) {
            report_unknown_claim(&claim.with_value(&name.into()), pod_claims, errors);
        }
    }
}

fn report_unknown_claim(claim: &FieldValue<'_>, pod_claims: &FieldValue<'_>, errors: &mut ErrorList) {
    let mut detail = "must be one of the names in pod.spec.resourceClaims".to_owned();
    // With very many errors the list of names would make the response too long.
    if errors.len() < 10 * REPEATED_MAX {
        let mut names: Vec<&str> = pod_claims.list().iter().map(|claim| claim.text_at(&["name"])).collect();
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
