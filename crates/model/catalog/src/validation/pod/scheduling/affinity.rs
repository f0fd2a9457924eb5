//! Node affinity, pod affinity and pod anti-affinity, and node selectors, in which at least one term matches the labels
//! and the name of a node.

use super::super::PodOptions;
use super::{ratcheted, validate_merged_label_keys};
use pintle_meta::names;
use pintle_schema::validation::{ErrorList, FieldValue, validate_label_selector};

/// Field with required terms.
pub(in crate::validation::pod) const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";
/// Field with preferred terms.
pub(in crate::validation::pod) const PREFERRED: &str = "preferredDuringSchedulingIgnoredDuringExecution";
/// Affinity and anti-affinity to other pods.
pub(in crate::validation::pod) const POD_AFFINITIES: [&str; 2] = ["podAffinity", "podAntiAffinity"];

/// Validates node affinity, pod affinity and pod anti-affinity.
///
/// Upstream: core.validateAffinity, core.validateNodeAffinity, core.validatePodAffinity, core.validatePodAntiAffinity
pub(in crate::validation::pod) fn validate_affinity(
    affinity: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    if !affinity.is_set() {
        return;
    }

    let node_affinity = affinity.get("nodeAffinity");
    let rule =
        |lenient: bool, errors: &mut ErrorList| validate_node_affinity(&node_affinity, lenient, errors);
    ratcheted(options, node_affinity_errors, rule, errors);

    for member in POD_AFFINITIES {
        let pod_affinity = affinity.get(member);
        let rule =
            |lenient: bool, errors: &mut ErrorList| validate_pod_affinity(&pod_affinity, lenient, errors);
        ratcheted(options, pod_affinity_selector_errors, rule, errors);
    }
}

/// Errors of the required node selector terms of a pod spec.
fn node_affinity_errors(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let node_affinity = spec.get("affinity.nodeAffinity");
    let terms = node_affinity.get("requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms");
    terms.items().for_each(|term| validate_node_selector_term(&term, false, errors));
}

/// Errors of the label selectors in the pod affinity of a pod spec.
fn pod_affinity_selector_errors(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let affinity = spec.get("affinity");
    for pod_affinity in POD_AFFINITIES.map(|member| affinity.get(member)) {
        for term in pod_affinity.get(REQUIRED).items() {
            validate_pod_affinity_term_selector(&term, false, errors);
        }
        let preferred = pod_affinity.get(PREFERRED);
        for weighted_term in preferred.items() {
            validate_pod_affinity_term_selector(&weighted_term.get("podAffinityTerm"), false, errors);
        }
    }
}

/// Upstream: core.validateNodeAffinity, core.ValidatePreferredSchedulingTerms
fn validate_node_affinity(node_affinity: &FieldValue<'_>, lenient: bool, errors: &mut ErrorList) {
    let required = node_affinity.get(REQUIRED);
    if required.is_set() {
        validate_node_selector(&required, lenient, errors);
    }

    for term in node_affinity.get(PREFERRED).items() {
        validate_weight(&term.get("weight"), errors);
        // Label values of preferred terms are not validated.
        validate_node_selector_term(&term.get("preference"), true, errors);
    }
}

/// Upstream: core.validatePodAffinityTerms, core.validateWeightedPodAffinityTerms
fn validate_pod_affinity(pod_affinity: &FieldValue<'_>, lenient: bool, errors: &mut ErrorList) {
    pod_affinity.get(REQUIRED).items().for_each(|term| validate_pod_affinity_term(&term, lenient, errors));
    for weighted_term in pod_affinity.get(PREFERRED).items() {
        validate_weight(&weighted_term.get("weight"), errors);
        validate_pod_affinity_term(&weighted_term.get("podAffinityTerm"), lenient, errors);
    }
}

fn validate_weight(weight: &FieldValue<'_>, errors: &mut ErrorList) {
    if !(1..=100).contains(&weight.int()) {
        errors.push(weight.invalid("must be in the range 1-100"));
    }
}

/// Selected pods, and the topology key.
///
/// Upstream: core.validatePodAffinityTerm
fn validate_pod_affinity_term(term: &FieldValue<'_>, lenient: bool, errors: &mut ErrorList) {
    validate_pod_affinity_term_selector(term, lenient, errors);

    for namespace in term.get("namespaces").items() {
        let messages = names::dns1123_label(namespace.text());
        // kube-apiserver reports `namespace`, without an index.
        errors.extend(term.error_path("namespace").with_value(namespace.value()).each_invalid(messages));
    }

    validate_merged_label_keys(term, errors);

    let topology_key = term.get("topologyKey");
    if topology_key.text().is_empty() {
        errors.push(topology_key.required("can not be empty"));
    }
    errors.extend(topology_key.each_invalid(names::qualified_name(topology_key.text())));
}

/// Upstream: core.ValidatePodAffinityTermSelector
fn validate_pod_affinity_term_selector(term: &FieldValue<'_>, lenient: bool, errors: &mut ErrorList) {
    for member in ["labelSelector", "namespaceSelector"] {
        validate_label_selector(&term.get(member), lenient, errors);
    }
}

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
fn validate_node_selector_term(term: &FieldValue<'_>, lenient: bool, errors: &mut ErrorList) {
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
