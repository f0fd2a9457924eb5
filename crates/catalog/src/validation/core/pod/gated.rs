//! Pods with scheduling gates: node selector and node affinity can become stricter.

use super::change::keep;
use pintle_meta::Value;
use pintle_schema::validation::{ErrorList, FieldValue};

const TERMS: &str = "requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms";

/// Validates the node selector and affinity, and restores both in `rest` from `old`.
pub(super) fn update(spec: &FieldValue<'_>, old: &FieldValue<'_>, rest: &mut Value, errors: &mut ErrorList) {
    let selector = spec.get("nodeSelector");
    let before = old.get("nodeSelector");
    if !selector.is_equal(&before) {
        if before.entries().any(|(key, value)| selector.key(key).value() != value.value()) {
            let detail = "only additions to spec.nodeSelector are allowed (no mutations or deletions)";
            errors.push(selector.invalid(detail));
        }
        keep(rest, old.value(), "nodeSelector");
    }
    let nodes = spec.get("affinity.nodeAffinity");
    let before = old.get("affinity.nodeAffinity");
    if !nodes.is_equal(&before) {
        stricter_terms(&nodes.get(TERMS), &before.get(TERMS), errors);
        restore_affinity(rest, old.value());
    }
}

/// Requirements can be added to terms, but no terms to a list that is not empty.
///
/// Upstream: core.validateNodeSelectorMutation, core.validateNodeAffinityMutation
fn stricter_terms(terms: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    if !old.is_empty() && old.len() != terms.len() {
        errors.push(terms.invalid("no additions/deletions to non-empty NodeSelectorTerms list are allowed"));
        return;
    }
    for (term, old) in terms.items().zip(old.items()) {
        if !only_adds(&term, &old) {
            errors.push(term.invalid("only additions are allowed (no mutations or deletions)"));
        }
    }
}

fn only_adds(term: &FieldValue<'_>, old: &FieldValue<'_>) -> bool {
    const LISTS: [&str; 2] = ["matchExpressions", "matchFields"];
    // An empty term matches no node, so it cannot change.
    if LISTS.iter().all(|list| old.get(list).is_empty()) {
        return LISTS.iter().all(|list| term.get(list).is_empty());
    }
    LISTS.iter().all(|list| {
        let now = term.get(list);
        let before = old.get(list);
        now.len() >= before.len()
            && now.items().zip(before.items()).all(|(now, before)| now.is_equal(&before))
    })
}

/// Restores the node affinity. An affinity that has nothing else is removed if there was none.
fn restore_affinity(rest: &mut Value, old: &Value) {
    let before = old.at(&["affinity", "nodeAffinity"]).filter(|nodes| !nodes.is_null());
    let to_pods = ["podAffinity", "podAntiAffinity"];
    let is_set =
        |spec: &Value, member: &str| spec.at(&["affinity", member]).is_some_and(|value| !value.is_null());
    let had_affinity = old.get("affinity").is_some_and(|affinity| !affinity.is_null());
    if !had_affinity && !to_pods.iter().any(|member| is_set(rest, member)) {
        keep(rest, old, "affinity");
    } else if let Some(nodes) = before {
        if let Some(field) = rest.entry_at(&["affinity", "nodeAffinity"]) {
            *field = nodes.clone();
        }
    } else {
        rest.take_at(&["affinity", "nodeAffinity"]);
    }
}
