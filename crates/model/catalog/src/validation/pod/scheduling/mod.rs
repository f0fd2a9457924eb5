//! Scheduling: affinity, topology spread constraints and tolerations.
//!
//! Persistent volumes and resource slices have node selectors too.
//!
//! `matchLabelKeys` and `mismatchLabelKeys`: on create, requirements for the pod's own label values are added to the
//! selector. So each key occurs in the selector once, but not twice.

mod affinity;
mod spread;
#[cfg(test)]
mod tests;
mod tolerations;

use super::PodOptions;
pub(in crate::validation) use affinity::validate_node_selector;
pub(super) use affinity::{POD_AFFINITIES, PREFERRED, REQUIRED, validate_affinity};
use pintle_meta::{Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};
pub(super) use spread::validate_topology_spread_constraints;
pub(in crate::validation) use tolerations::{validate_taint_effect, validate_tolerations};

/// Applies `rule` strictly. If it fails, and `old_spec_rule` fails for the old spec too, applies it leniently. This is
/// validation ratcheting: an update may keep errors of the old object.
fn ratcheted(
    options: &PodOptions<'_>,
    old_spec_rule: fn(&FieldValue<'_>, &mut ErrorList),
    rule: impl Fn(bool, &mut ErrorList),
    errors: &mut ErrorList,
) {
    let error_count = errors.len();
    rule(false, errors);
    if errors.len() > error_count && options.old_fails(old_spec_rule) {
        errors.truncate(error_count);
        rule(true, errors);
    }
}

/// Detail of errors for keys that the selector has itself.
const IN_SELECTOR: &str = "exists in both matchLabelKeys and labelSelector";
/// Detail of errors for keys without a selector.
const NO_SELECTOR: &str = "must not be specified when labelSelector is not set";

/// Keys whose requirements were added to the selector.
///
/// Upstream: core.ValidateMatchLabelKeysAndMismatchLabelKeys, core.validateLabelKeys
fn validate_merged_label_keys(term: &FieldValue<'_>, errors: &mut ErrorList) {
    let match_keys = term.get("matchLabelKeys");
    let mismatch_keys = term.try_get("mismatchLabelKeys");
    if match_keys.len() + mismatch_keys.len() == 0 {
        return;
    }

    let selector = term.get("labelSelector");
    for keys in [&match_keys, &mismatch_keys].into_iter().filter(|keys| !keys.is_empty()) {
        if selector.is_set() {
            keys.items().for_each(|key| errors.extend(key.each_invalid(names::qualified_name(key.text()))));
        } else {
            errors.push(keys.forbidden(NO_SELECTOR));
        }
    }

    forbid_keys_in_selector(term, &match_keys, &selector, errors);

    let mismatch_keys = Lookup::of(mismatch_keys.list().iter().filter_map(Value::as_str));
    for key in match_keys.items().filter(|key| mismatch_keys.has(key.text())) {
        errors.push(key.invalid("exists in both matchLabelKeys and mismatchLabelKeys"));
    }
}

/// Keys for which the selector has another requirement.
fn forbid_keys_in_selector(
    term: &FieldValue<'_>,
    keys: &FieldValue<'_>,
    selector: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    let key_indexes = Lookup::last(keys.list().iter().map(|key| key.as_str().unwrap_or_default()));
    let labels = selector.get("matchLabels");
    let mut seen = Lookup::new();

    for key in expression_keys(selector) {
        let is_first = seen.add(key);
        if let Some(index) = key_indexes.get(key)
            && (!is_first || labels.key(key).is_set())
        {
            // kube-apiserver reports an index of the term, not of the keys.
            errors.push(term.item(index).with_value(&key.into()).invalid(IN_SELECTOR));
        }
    }
}

fn expression_keys<'a>(selector: &FieldValue<'a>) -> impl Iterator<Item = &'a str> {
    selector.value().items_at(&["matchExpressions"]).iter().map(|expression| expression.text_at(&["key"]))
}

/// Keys whose requirements were not added to the selector, as in objects of older servers.
///
/// Upstream: core.ValidateMatchLabelKeysInTopologySpread
fn validate_unmerged_label_keys(constraint: &FieldValue<'_>, errors: &mut ErrorList) {
    let keys = constraint.get("matchLabelKeys");
    if keys.is_empty() {
        return;
    }

    let selector = constraint.get("labelSelector");
    if !selector.is_set() {
        errors.push(keys.forbidden(NO_SELECTOR));
    }

    let labels = selector.get("matchLabels");
    let selector_keys = Lookup::of(expression_keys(&selector));
    for key in keys.items() {
        errors.extend(key.each_invalid(names::qualified_name(key.text())));
        if selector_keys.has(key.text()) || labels.key(key.text()).is_set() {
            errors.push(key.invalid(IN_SELECTOR));
        }
    }
}
