//! metav1.LabelSelector.

use super::{ErrorList, FieldValue, validate_labels};
use pintle_meta::names;

/// Label selector, if set. `lenient`: label values are not validated, because the old object has invalid ones.
///
/// Upstream: apimachinery/apis/meta/v1.ValidateLabelSelector
pub fn validate_label_selector(selector: &FieldValue<'_>, lenient: bool, errors: &mut ErrorList) {
    validate_labels(&selector.get("matchLabels"), errors);
    for expression in selector.get("matchExpressions").items() {
        validate_label_selector_requirement(&expression, lenient, errors);
    }
}

/// Item of `matchExpressions`.
///
/// Upstream: apimachinery/apis/meta/v1.ValidateLabelSelectorRequirement
pub fn validate_label_selector_requirement(
    requirement: &FieldValue<'_>,
    lenient: bool,
    errors: &mut ErrorList,
) {
    let key = requirement.get("key");
    let operator = requirement.get("operator");
    let values = requirement.get("values");

    match operator.text() {
        "In" | "NotIn" if values.is_empty() => {
            errors.push(values.required("must be specified when `operator` is 'In' or 'NotIn'"));
        }
        "In" | "NotIn" => {}
        "Exists" | "DoesNotExist" if !values.is_empty() => {
            let detail = "may not be specified when `operator` is 'Exists' or 'DoesNotExist'";
            errors.push(values.forbidden(detail));
        }
        "Exists" | "DoesNotExist" => {}
        _ => errors.push(operator.invalid("not a valid selector operator")),
    }

    errors.extend(key.each_invalid(names::qualified_name(key.text())));
    if !lenient {
        for value in values.items() {
            errors.extend(value.each_invalid(names::label_value(value.text())));
        }
    }
}
