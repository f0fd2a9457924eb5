//! Label selectors of workloads.

use pintle_meta::{LabelSelector, Value, names};
use pintle_schema::validation::{ErrorList, FieldValue, validate_label_selector};

/// Selector that is required, valid and not empty.
pub(in crate::validation) fn validate_required_selector(
    selector: &FieldValue<'_>,
    kind: &str,
    errors: &mut ErrorList,
) {
    if !selector.is_set() {
        errors.push(selector.required(""));
        return;
    }
    validate_label_selector(selector, false, errors);
    validate_non_empty_selector(selector, kind, errors);
}

/// Selector that is not empty, if it is set.
pub(in crate::validation) fn validate_non_empty_selector(
    selector: &FieldValue<'_>,
    kind: &str,
    errors: &mut ErrorList,
) {
    let has_requirements = selector.get("matchLabels").len() + selector.get("matchExpressions").len() > 0;
    if selector.is_set() && !has_requirements {
        errors.push(selector.invalid(format!("empty selector is invalid for {kind}")));
    }
}

/// Selector that may keep invalid label values if `old` has any.
pub(in crate::validation) fn validate_ratcheted_selector(
    selector: &FieldValue<'_>,
    old: Option<&FieldValue<'_>>,
    errors: &mut ErrorList,
) {
    validate_label_selector(selector, old.is_some_and(has_invalid_values), errors);
}

fn has_invalid_values(selector: &FieldValue<'_>) -> bool {
    let expressions = selector.get("matchExpressions");
    let mut values = expressions.list().iter().filter_map(|item| item.get("values")?.as_list()).flatten();
    values.any(|value| !names::label_value(value.as_str().unwrap_or_default()).is_empty())
}

/// The selector matches the labels of the pod template.
pub(in crate::validation) fn validate_matches_template(
    selector: &LabelSelector,
    template: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    let labels = template.get("metadata.labels");
    if !selector.matches_by(|key| labels.value().get(key).and_then(Value::as_str)) {
        errors.push(labels.invalid("`selector` does not match template `labels`"));
    }
}
