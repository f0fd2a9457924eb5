//! `topologySpreadConstraints`.

use super::super::PodOptions;
use super::label_keys;
use super::ratchet::ratcheted;
use crate::feature_gates::Gate;
use pintle_meta::Value;
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue, label_selector, positive};

/// Constraints that are unique by topology key and `whenUnsatisfiable`.
///
/// Upstream: core.validateTopologySpreadConstraints, core.ValidateSpreadConstraintNotRepeat
/// Upstream: core.validateNodeInclusionPolicy
pub(in crate::validation::pod) fn spread_constraints(
    constraints: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    let last = Lookup::last(constraints.list().iter().map(identity));
    for (index, (constraint, value)) in constraints.items().zip(constraints.list()).enumerate() {
        positive(&constraint.get("maxSkew"), errors);
        topology_and_action(&constraint, errors);
        if last.get(identity(value)) != Some(index) {
            let [topology, action] = identity(value);
            let shown = format!("{{{topology}, {action}}}").into();
            errors.push(
                constraint.error_path("{topologyKey, whenUnsatisfiable}").with_value(&shown).duplicate(),
            );
        }
        min_domains(&constraint, errors);
        for member in ["nodeAffinityPolicy", "nodeTaintsPolicy"] {
            let policy = constraint.get(member);
            if policy.is_set() && !matches!(policy.text(), "Honor" | "Ignore") {
                errors.push(policy.not_supported(&["Honor", "Ignore"]));
            }
        }
        match_label_keys(&constraint, options, errors);
        ratcheted(options, bad_selectors, |lenient, errors| selector(&constraint, lenient, errors), errors);
    }
}

/// The gates decide whether the selector has the requirements of the keys already. An update may keep the other form.
fn match_label_keys(constraint: &FieldValue<'_>, options: &PodOptions<'_>, errors: &mut ErrorList) {
    if !options.gates.is_enabled(Gate::MatchLabelKeysInPodTopologySpread) {
        label_keys::unmerged(constraint, errors);
    } else if options.gates.is_enabled(Gate::MatchLabelKeysInPodTopologySpreadSelectorMerge) {
        ratcheted(options, bad_keys, |lenient, errors| keys(constraint, lenient, errors), errors);
    } else if options.old_fails(bad_unmerged_keys) {
        label_keys::merged(constraint, errors);
    } else {
        label_keys::unmerged(constraint, errors);
    }
}

fn bad_unmerged_keys(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    spec.get("topologySpreadConstraints").items().for_each(|item| label_keys::unmerged(&item, errors));
}

fn bad_keys(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    spec.get("topologySpreadConstraints").items().for_each(|item| keys(&item, false, errors));
}

fn bad_selectors(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    spec.get("topologySpreadConstraints").items().for_each(|item| selector(&item, false, errors));
}

fn keys(constraint: &FieldValue<'_>, lenient: bool, errors: &mut ErrorList) {
    if lenient {
        label_keys::unmerged(constraint, errors);
    } else {
        label_keys::merged(constraint, errors);
    }
}

fn selector(constraint: &FieldValue<'_>, lenient: bool, errors: &mut ErrorList) {
    if !lenient {
        label_selector(&constraint.get("labelSelector"), false, errors);
    }
}

/// Upstream: core.ValidateTopologyKey, core.ValidateWhenUnsatisfiable
fn topology_and_action(constraint: &FieldValue<'_>, errors: &mut ErrorList) {
    let topology = constraint.get("topologyKey");
    let action = constraint.get("whenUnsatisfiable");
    if topology.text().is_empty() {
        errors.push(topology.required("can not be empty"));
    }
    if !matches!(action.text(), "DoNotSchedule" | "ScheduleAnyway") {
        errors.push(action.not_supported(&["DoNotSchedule", "ScheduleAnyway"]));
    }
}

/// Fields that identify a constraint.
fn identity(constraint: &Value) -> [&str; 2] {
    ["topologyKey", "whenUnsatisfiable"].map(|member| constraint.text_at(&[member]))
}

/// Upstream: core.validateMinDomains
fn min_domains(constraint: &FieldValue<'_>, errors: &mut ErrorList) {
    let domains = constraint.get("minDomains");
    let action = constraint.get("whenUnsatisfiable");
    if !domains.is_set() {
        return;
    }
    positive(&domains, errors);
    if action.text() != "DoNotSchedule" {
        errors.push(domains.invalid(format!(
            "can only use minDomains if whenUnsatisfiable=DoNotSchedule, not {}",
            action.text()
        )));
    }
}
