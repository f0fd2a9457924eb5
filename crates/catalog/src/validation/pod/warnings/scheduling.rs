//! Warnings of deprecated node labels, and of selectors that match nothing.

use super::{POD_AFFINITIES, PREFERRED, REQUIRED};
use crate::validation::node_labels::{deprecation, expression_warnings};
use pintle_meta::names;
use pintle_schema::validation::FieldValue;

/// Warnings of node labels in a pod spec.
pub(super) fn node_label_warnings(spec: &FieldValue<'_>, warnings: &mut Vec<String>) {
    for (key, value) in spec.get("nodeSelector").entries() {
        if let Some(message) = deprecation(key) {
            warnings.push(format!("{}: {message}", value.path()));
        }
    }

    let node_affinity = spec.get("affinity.nodeAffinity");
    let terms = node_affinity.get(REQUIRED);
    terms.get("nodeSelectorTerms").items().for_each(|term| node_term_warnings(&term, false, warnings));
    for item in node_affinity.get(PREFERRED).items() {
        node_term_warnings(&item.get("preference"), true, warnings);
    }

    for constraint in spec.get("topologySpreadConstraints").items() {
        warn_deprecated_key(&constraint.get("topologyKey"), warnings);
        warn_null_selector(&constraint, warnings);
    }
}

/// Warnings of pod affinity terms without a selector.
pub(super) fn pod_affinity_warnings(spec: &FieldValue<'_>, warnings: &mut Vec<String>) {
    let affinity = spec.get("affinity");
    for pod_affinity in POD_AFFINITIES.map(|member| affinity.get(member)) {
        pod_affinity.get(REQUIRED).items().for_each(|term| warn_null_selector(&term, warnings));
        for item in pod_affinity.get(PREFERRED).items() {
            warn_null_selector(&item.get("podAffinityTerm"), warnings);
        }
    }
}

fn warn_null_selector(term: &FieldValue<'_>, warnings: &mut Vec<String>) {
    let selector = term.get("labelSelector");
    if !selector.is_set() {
        warnings.push(format!("{}: a null labelSelector results in matching no pod", selector.path()));
    }
}

fn node_term_warnings(term: &FieldValue<'_>, with_values: bool, warnings: &mut Vec<String>) {
    let expressions = term.get("matchExpressions");
    if !with_values {
        warnings.extend(expression_warnings(&expressions));
        return;
    }

    for expression in expressions.items() {
        warn_deprecated_key(&expression.get("key"), warnings);
        for value in expression.get("values").items() {
            let messages = names::label_value(value.text()).into_iter();
            let warning = |message| format!("{}: {} is invalid, {message}", value.path(), value.text());
            warnings.extend(messages.map(warning));
        }
    }
}

fn warn_deprecated_key(key: &FieldValue<'_>, warnings: &mut Vec<String>) {
    if let Some(message) = deprecation(key.text()) {
        warnings.push(format!("{}: {} is {message}", key.path(), key.text()));
    }
}
