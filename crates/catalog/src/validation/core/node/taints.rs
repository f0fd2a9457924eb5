//! Node taints.

use crate::validation::pod::validate_taint_effect;
use pintle_meta::names;
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Taints in a node's spec; errors name `metadata.taints`.
///
/// Upstream: core.validateNodeTaints
pub(super) fn validate_spec_taints(node: &FieldValue<'_>, errors: &mut ErrorList) {
    let error_path = node.error_path("metadata.taints");
    validate_node_taints(&node.get("spec.taints").reported_at(&error_path), errors);
}

/// Taints with unique key and effect.
pub(super) fn validate_node_taints(taints: &FieldValue<'_>, errors: &mut ErrorList) {
    let mut seen = Lookup::new();
    for taint in taints.items() {
        let key = taint.get("key");
        let value = taint.get("value");
        let effect = taint.get("effect");

        errors.extend(key.each_invalid(names::qualified_name(key.text())));
        let messages = names::label_value(value.text());
        if !messages.is_empty() {
            errors.push(value.invalid(messages.join(";")));
        }

        if effect.text().is_empty() {
            errors.push(effect.required(""));
        } else {
            validate_taint_effect(&effect, errors);
        }

        if !seen.add(["key", "effect"].map(|member| taint.value().text_at(&[member]))) {
            let mut error = taint.duplicate();
            error.detail = "taints must be unique by key and effect pair".to_owned();
            errors.push(error);
        }
    }
}
