//! `topologySpreadConstraints`.

use super::super::PodOptions;
use super::{ratcheted, validate_merged_label_keys, validate_unmerged_label_keys};
use crate::feature_gates::Gate;
use crate::validation::field_rules::validate_enum;
use pintle_meta::Value;
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue, validate_label_selector, validate_positive_field};

/// Constraints that are unique by topology key and `whenUnsatisfiable`.
///
/// Upstream: core.validateTopologySpreadConstraints, core.ValidateSpreadConstraintNotRepeat
/// Upstream: core.validateNodeInclusionPolicy
pub(in crate::validation::pod) fn validate_topology_spread_constraints(
    constraints: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    let last_indexes = Lookup::last(constraints.list().iter().map(constraint_key));
    for (index, (constraint, value)) in constraints.items().zip(constraints.list()).enumerate() {
        validate_positive_field(&constraint.get("maxSkew"), errors);
        validate_topology_and_action(&constraint, errors);

        // Of equal constraints, kube-apiserver reports all but the last.
        if last_indexes.get(constraint_key(value)) != Some(index) {
            let [topology_key, action] = constraint_key(value);
            let bad_value = format!("{{{topology_key}, {action}}}").into();
            errors.push(
                constraint.error_path("{topologyKey, whenUnsatisfiable}").with_value(&bad_value).duplicate(),
            );
        }

        validate_min_domains(&constraint, errors);
        for member in ["nodeAffinityPolicy", "nodeTaintsPolicy"] {
            let policy = constraint.get(member);
            if policy.is_set() && !matches!(policy.text(), "Honor" | "Ignore") {
                errors.push(policy.not_supported(&["Honor", "Ignore"]));
            }
        }

        validate_match_label_keys(&constraint, options, errors);
        let rule = |lenient: bool, errors: &mut ErrorList| validate_selector(&constraint, lenient, errors);
        ratcheted(options, selector_errors, rule, errors);
    }
}

/// The gates decide whether the selector has the requirements of the keys already. An update may keep the other form.
fn validate_match_label_keys(constraint: &FieldValue<'_>, options: &PodOptions<'_>, errors: &mut ErrorList) {
    if !options.gates.is_enabled(Gate::MatchLabelKeysInPodTopologySpread) {
        validate_unmerged_label_keys(constraint, errors);
    } else if options.gates.is_enabled(Gate::MatchLabelKeysInPodTopologySpreadSelectorMerge) {
        let rule = |lenient: bool, errors: &mut ErrorList| validate_keys(constraint, lenient, errors);
        ratcheted(options, merged_key_errors, rule, errors);
    } else if options.old_fails(unmerged_key_errors) {
        validate_merged_label_keys(constraint, errors);
    } else {
        validate_unmerged_label_keys(constraint, errors);
    }
}

fn unmerged_key_errors(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    for constraint in spec.get("topologySpreadConstraints").items() {
        validate_unmerged_label_keys(&constraint, errors);
    }
}

fn merged_key_errors(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    for constraint in spec.get("topologySpreadConstraints").items() {
        validate_keys(&constraint, false, errors);
    }
}

fn selector_errors(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    for constraint in spec.get("topologySpreadConstraints").items() {
        validate_selector(&constraint, false, errors);
    }
}

fn validate_keys(constraint: &FieldValue<'_>, lenient: bool, errors: &mut ErrorList) {
    if lenient {
        validate_unmerged_label_keys(constraint, errors);
    } else {
        validate_merged_label_keys(constraint, errors);
    }
}

fn validate_selector(constraint: &FieldValue<'_>, lenient: bool, errors: &mut ErrorList) {
    if !lenient {
        validate_label_selector(&constraint.get("labelSelector"), false, errors);
    }
}

/// Upstream: core.ValidateTopologyKey, core.ValidateWhenUnsatisfiable
fn validate_topology_and_action(constraint: &FieldValue<'_>, errors: &mut ErrorList) {
    let topology_key = constraint.get("topologyKey");
    let action = constraint.get("whenUnsatisfiable");

    if topology_key.text().is_empty() {
        errors.push(topology_key.required("can not be empty"));
    }
    validate_enum(&action, &["DoNotSchedule", "ScheduleAnyway"], errors);
}

/// Fields that identify a constraint.
fn constraint_key(constraint: &Value) -> [&str; 2] {
    ["topologyKey", "whenUnsatisfiable"].map(|member| constraint.text_at(&[member]))
}

/// Upstream: core.validateMinDomains
fn validate_min_domains(constraint: &FieldValue<'_>, errors: &mut ErrorList) {
    let min_domains = constraint.get("minDomains");
    let action = constraint.get("whenUnsatisfiable");
    if !min_domains.is_set() {
        return;
    }

    validate_positive_field(&min_domains, errors);
    if action.text() != "DoNotSchedule" {
        errors.push(min_domains.invalid(format!(
            "can only use minDomains if whenUnsatisfiable=DoNotSchedule, not {}",
            action.text()
        )));
    }
}
