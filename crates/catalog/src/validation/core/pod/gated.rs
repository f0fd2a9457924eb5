//! Pods with scheduling gates: node selector and node affinity can become stricter.

use super::change::restore_field;
use pintle_meta::Value;
use pintle_schema::validation::{ErrorList, FieldValue};

const TERMS: &str = "requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms";

/// Validates the node selector and affinity, and restores both in `munged_spec` from `old`.
pub(super) fn validate_gated_pod_update(
    spec: &FieldValue<'_>,
    old: &FieldValue<'_>,
    munged_spec: &mut Value,
    errors: &mut ErrorList,
) {
    let selector = spec.get("nodeSelector");
    let old_selector = old.get("nodeSelector");
    if !selector.is_equal(&old_selector) {
        if old_selector.entries().any(|(key, value)| selector.key(key).value() != value.value()) {
            let detail = "only additions to spec.nodeSelector are allowed (no mutations or deletions)";
            errors.push(selector.invalid(detail));
        }
        restore_field(munged_spec, old.value(), "nodeSelector");
    }

    let node_affinity = spec.get("affinity.nodeAffinity");
    let old_node_affinity = old.get("affinity.nodeAffinity");
    if !node_affinity.is_equal(&old_node_affinity) {
        validate_node_affinity_mutation(&node_affinity.get(TERMS), &old_node_affinity.get(TERMS), errors);
        restore_affinity(munged_spec, old.value());
    }
}

/// Requirements can be added to terms, but no terms to a list that is not empty.
///
/// Upstream: core.validateNodeSelectorMutation, core.validateNodeAffinityMutation
fn validate_node_affinity_mutation(terms: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    if !old.is_empty() && old.len() != terms.len() {
        errors.push(terms.invalid("no additions/deletions to non-empty NodeSelectorTerms list are allowed"));
        return;
    }

    for (term, old) in terms.items().zip(old.items()) {
        if !term_has_only_additions(&term, &old) {
            errors.push(term.invalid("only additions are allowed (no mutations or deletions)"));
        }
    }
}

fn term_has_only_additions(term: &FieldValue<'_>, old: &FieldValue<'_>) -> bool {
    const LISTS: [&str; 2] = ["matchExpressions", "matchFields"];
    // An empty term matches no node, so it cannot change.
    if LISTS.iter().all(|list| old.get(list).is_empty()) {
        return LISTS.iter().all(|list| term.get(list).is_empty());
    }

    LISTS.iter().all(|list| {
        let new_list = term.get(list);
        let old_list = old.get(list);
        new_list.len() >= old_list.len()
            && new_list.items().zip(old_list.items()).all(|(new, old)| new.is_equal(&old))
    })
}

/// Restores the node affinity. An affinity that has nothing else is removed if there was none.
fn restore_affinity(munged_spec: &mut Value, old: &Value) {
    let old_node_affinity =
        old.at(&["affinity", "nodeAffinity"]).filter(|node_affinity| !node_affinity.is_null());
    let pod_affinities = ["podAffinity", "podAntiAffinity"];
    let is_set =
        |spec: &Value, member: &str| spec.at(&["affinity", member]).is_some_and(|value| !value.is_null());
    let had_affinity = old.get("affinity").is_some_and(|affinity| !affinity.is_null());

    if !had_affinity && !pod_affinities.iter().any(|member| is_set(munged_spec, member)) {
        restore_field(munged_spec, old, "affinity");
    } else if let Some(node_affinity) = old_node_affinity {
        if let Some(field) = munged_spec.entry_at(&["affinity", "nodeAffinity"]) {
            *field = node_affinity.clone();
        }
    } else {
        munged_spec.take_at(&["affinity", "nodeAffinity"]);
    }
}
