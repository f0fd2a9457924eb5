//! Node selectors: at least one term matches the labels and the name of a node.

use pintle_meta::names;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Detail of errors for unknown operators.
const BAD_OPERATOR: &str = "not a valid selector operator";

/// `lenient`: label values are not validated, because the old object has invalid ones.
///
/// Upstream: core.ValidateNodeSelector
pub(in crate::validation) fn validate_node_selector(
    selector: &FieldValue<'_>,
    lenient: bool,
    errors: &mut ErrorList,
) {
    let terms = selector.get("nodeSelectorTerms");
    if terms.is_empty() {
        errors.push(terms.required("must have at least one node selector term"));
    }
    terms.items().for_each(|term| validate_node_selector_term(&term, lenient, errors));
}

/// One of its terms.
///
/// Upstream: core.ValidateNodeSelectorTerm
pub(super) fn validate_node_selector_term(term: &FieldValue<'_>, lenient: bool, errors: &mut ErrorList) {
    for requirement in term.get("matchExpressions").items() {
        validate_node_selector_requirement(&requirement, lenient, errors);
    }
    for requirement in term.get("matchFields").items() {
        validate_node_field_selector_requirement(&requirement, errors);
    }
}

/// Requirement for a node label.
///
/// Upstream: core.ValidateNodeSelectorRequirement
fn validate_node_selector_requirement(requirement: &FieldValue<'_>, lenient: bool, errors: &mut ErrorList) {
    let key = requirement.get("key");
    let operator = requirement.get("operator");
    let values = requirement.get("values");

    match operator.text() {
        "In" | "NotIn" if values.is_empty() => {
            errors.push(values.required("must be specified when `operator` is 'In' or 'NotIn'"));
        }
        "Exists" | "DoesNotExist" if !values.is_empty() => {
            errors
                .push(values.forbidden("may not be specified when `operator` is 'Exists' or 'DoesNotExist'"));
        }
        "Gt" | "Lt" if values.len() != 1 => {
            errors.push(values.required("must be specified single value when `operator` is 'Lt' or 'Gt'"));
        }
        "In" | "NotIn" | "Exists" | "DoesNotExist" | "Gt" | "Lt" => {}
        _ => errors.push(operator.invalid(BAD_OPERATOR)),
    }

    errors.extend(key.each_invalid(names::qualified_name(key.text())));
    if !lenient {
        for value in values.items() {
            errors.extend(value.each_invalid(names::label_value(value.text())));
        }
    }
}

/// Requirement for a node field; `metadata.name` is the only one.
///
/// Upstream: core.ValidateNodeFieldSelectorRequirement
fn validate_node_field_selector_requirement(requirement: &FieldValue<'_>, errors: &mut ErrorList) {
    let key = requirement.get("key");
    let operator = requirement.get("operator");
    let values = requirement.get("values");

    match operator.text() {
        "In" | "NotIn" if values.len() == 1 => {}
        "In" | "NotIn" => {
            errors.push(values.required(
                "must be only one value when `operator` is 'In' or 'NotIn' for node field selector",
            ))
        }
        _ => errors.push(operator.invalid(BAD_OPERATOR)),
    }

    if key.text() != "metadata.name" {
        errors.push(key.invalid("not a valid field selector key"));
        return;
    }
    for value in values.items() {
        errors.extend(value.each_invalid(names::dns1123_subdomain(value.text())));
    }
}
