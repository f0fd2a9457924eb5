//! Validation of apps, and the rules that its workloads have in common: label selectors, replica counts in specs and
//! statuses, limits that are a number of pods or a percentage, pod templates whose pods keep running, and warnings
//! about names that are not DNS labels and about the pod template. Other workloads share its selectors, replica counts
//! and percentages.

mod controller_revision;
mod daemon_set;
mod deployment;
mod replica_set;
mod stateful_set;

use super::field_rules::validate_enum;
use crate::validation::pod::{self, PodOptions};
use pintle_meta::{LabelSelector, Object, Value, names};
use pintle_schema::Validation;
use pintle_schema::validation::{ErrorList, FieldValue, validate_label_selector, validate_nonnegative_field};
use std::num::{IntErrorKind, ParseIntError};

/// Validation of a kind in this group; `None` if only its metadata is validated.
pub(super) fn of(kind: &str) -> Option<Box<dyn Validation>> {
    Some(match kind {
        "ControllerRevision" => Box::new(controller_revision::ControllerRevision),
        "DaemonSet" => Box::new(daemon_set::DaemonSet),
        "Deployment" => Box::new(deployment::Deployment),
        "ReplicaSet" => Box::new(replica_set::ReplicaSet),
        "StatefulSet" => Box::new(stateful_set::StatefulSet),
        _ => return None,
    })
}

/// Selector that is required, valid and not empty.
pub(super) fn validate_required_selector(selector: &FieldValue<'_>, kind: &str, errors: &mut ErrorList) {
    if !selector.is_set() {
        errors.push(selector.required(""));
        return;
    }
    validate_label_selector(selector, false, errors);
    validate_non_empty_selector(selector, kind, errors);
}

/// Selector that is not empty, if it is set.
pub(super) fn validate_non_empty_selector(selector: &FieldValue<'_>, kind: &str, errors: &mut ErrorList) {
    let has_requirements = selector.get("matchLabels").len() + selector.get("matchExpressions").len() > 0;
    if selector.is_set() && !has_requirements {
        errors.push(selector.invalid(format!("empty selector is invalid for {kind}")));
    }
}

/// Selector that may keep invalid label values if `old` has any.
pub(super) fn validate_ratcheted_selector(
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
pub(super) fn validate_matches_template(
    selector: &LabelSelector,
    template: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    let labels = template.get("metadata.labels");
    if !selector.matches_by(|key| labels.value().get(key).and_then(Value::as_str)) {
        errors.push(labels.invalid("`selector` does not match template `labels`"));
    }
}

/// Each of `members` is at least 0.
pub(super) fn non_negative_each(holder: &FieldValue<'_>, members: &[&str], errors: &mut ErrorList) {
    members.iter().for_each(|member| validate_nonnegative_field(&holder.get(member), errors));
}

/// Each of `members` is at most the member `limit`, which errors call `limit_name`.
pub(super) fn each_at_most(
    holder: &FieldValue<'_>,
    limit: &str,
    limit_name: &str,
    members: &[&str],
    errors: &mut ErrorList,
) {
    let max = holder.get(limit).int();
    for member in members {
        let count = holder.get(member);
        if count.int() > max {
            errors.push(count.invalid(format!("cannot be greater than {limit_name}")));
        }
    }
}

/// `collisionCount` never decreases.
pub(super) fn validate_collision_count(count: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    if old.is_set() && (!count.is_set() || count.int() < old.int()) {
        errors.push(count.with_value(&count.int().into()).invalid("cannot be decremented"));
    }
}

/// Number of at least 0, or a percentage.
///
/// Upstream: apps.ValidatePositiveIntOrPercent
pub(super) fn validate_positive_int_or_percent(limit: &FieldValue<'_>, errors: &mut ErrorList) {
    match limit.value().plain() {
        Value::String(text) => errors.extend(limit.each_invalid(names::percent(text))),
        _ => validate_nonnegative_field(limit, errors),
    }
}

/// Percentage of at most 100.
///
/// Upstream: apps.IsNotMoreThan100Percent
pub(super) fn at_most_100_percent(limit: &FieldValue<'_>, errors: &mut ErrorList) {
    if percent_value(limit).is_some_and(|percent| percent > 100) {
        errors.push(limit.invalid("must not be greater than 100%"));
    }
}

/// Whether the limit is 0 or no number.
pub(super) fn is_zero(limit: &FieldValue<'_>) -> bool {
    match limit.value().plain() {
        Value::String(text) => percent_value(limit).unwrap_or_else(|| parse_saturating(text)) == 0,
        _ => limit.int() == 0,
    }
}

fn percent_value(limit: &FieldValue<'_>) -> Option<i64> {
    let text = limit.value().as_str()?;
    if !names::percent(text).is_empty() {
        return None;
    }
    Some(parse_saturating(text.trim_end_matches('%')))
}

/// Number in `text`: the nearest `i64` on overflow, 0 if there is none.
fn parse_saturating(text: &str) -> i64 {
    text.parse().unwrap_or_else(|error: ParseIntError| match error.kind() {
        IntErrorKind::PosOverflow => i64::MAX,
        IntErrorKind::NegOverflow => i64::MIN,
        _ => 0,
    })
}

/// Pod template of a ReplicaSet or Deployment.
///
/// Upstream: apps.ValidatePodTemplateSpecForReplicaSet
fn validate_replica_set_template(spec: &FieldValue<'_>, options: &PodOptions<'_>, errors: &mut ErrorList) {
    let selector = spec.get("selector");
    let template = spec.get("template");
    match LabelSelector::from_document(selector.value()) {
        Err(_) => errors.push(selector.invalid("invalid label selector")),
        Ok(selector) => {
            validate_matches_template(&selector, &template, errors);
            pod::validate_pod_template_spec(&template, options, errors);
            validate_restart_always(&template, "ReplicaSet", errors);
        }
    }
}

/// `restartPolicy` is Always, and there is no `activeDeadlineSeconds`.
fn validate_restart_always(template: &FieldValue<'_>, kind: &str, errors: &mut ErrorList) {
    validate_enum(&template.get("spec.restartPolicy"), &["Always"], errors);

    let deadline = template.get("spec.activeDeadlineSeconds");
    if deadline.is_set() {
        errors.push(deadline.forbidden(format!("activeDeadlineSeconds in {kind} is not Supported")));
    }
}

/// Warning about a name that pod names and hostnames are made of.
pub(super) fn name_warning(object: &FieldValue<'_>) -> Option<String> {
    let messages = names::dns1123_label(object.value().name());
    if messages.is_empty() {
        return None;
    }
    Some(format!(
        "metadata.name: this is used in Pod names and hostnames, which can result in surprising behavior; a DNS label is recommended: [{}]",
        messages.join(" ")
    ))
}

/// Whether the object is new, or its generation changed.
pub(super) fn is_new_generation(object: &FieldValue<'_>, old: Option<&FieldValue<'_>>) -> bool {
    old.is_none_or(|old| old.value().generation() != object.value().generation())
}

/// Warnings of a workload with a pod template at `path`.
pub(super) fn workload_warnings(
    object: &FieldValue<'_>,
    path: &str,
    old: Option<&FieldValue<'_>>,
) -> Vec<String> {
    let mut warnings = Vec::new();
    if old.is_none() {
        warnings.extend(name_warning(object));
    }
    warnings.extend(template_warnings(object, path, old));
    warnings
}

/// Warnings of the pod template at `path`.
pub(super) fn template_warnings(
    object: &FieldValue<'_>,
    path: &str,
    old: Option<&FieldValue<'_>>,
) -> Vec<String> {
    if is_new_generation(object, old) {
        pod::warnings_for_pod_template(&object.get(path))
    } else {
        Vec::new()
    }
}

/// Deployment: not both limits are 0.
///
/// Upstream: apps.ValidateRollingUpdateDeployment
fn validate_rolling_update_deployment(update: &FieldValue<'_>, errors: &mut ErrorList) {
    let max_unavailable = update.get("maxUnavailable");
    let max_surge = update.get("maxSurge");
    validate_positive_int_or_percent(&max_unavailable, errors);
    validate_positive_int_or_percent(&max_surge, errors);

    if is_zero(&max_unavailable) && is_zero(&max_surge) {
        errors.push(max_unavailable.invalid("may not be 0 when `maxSurge` is 0"));
    }
    at_most_100_percent(&max_unavailable, errors);
}

/// DaemonSet: exactly one limit is not 0.
///
/// Upstream: apps.ValidateRollingUpdateDaemonSet
fn validate_rolling_update_daemon_set(update: &FieldValue<'_>, errors: &mut ErrorList) {
    let max_unavailable = update.get("maxUnavailable");
    let max_surge = update.get("maxSurge");
    validate_positive_int_or_percent(&max_unavailable, errors);
    validate_positive_int_or_percent(&max_surge, errors);
    at_most_100_percent(&max_unavailable, errors);
    at_most_100_percent(&max_surge, errors);

    match (is_zero(&max_unavailable), is_zero(&max_surge)) {
        (false, false) => errors.push(max_surge.invalid("may not be set when maxUnavailable is non-zero")),
        (true, true) => errors.push(max_unavailable.required("cannot be 0 when maxSurge is 0")),
        _ => {}
    }
}

/// StatefulSet: pods with an ordinal below `partition` are not updated.
///
/// Upstream: apps.validateRollingUpdateStatefulSet
fn validate_rolling_update_stateful_set(update: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_nonnegative_field(&update.get("partition"), errors);

    let max_unavailable = update.get("maxUnavailable");
    if max_unavailable.is_set() {
        validate_positive_int_or_percent(&max_unavailable, errors);
        if is_zero(&max_unavailable) {
            errors.push(max_unavailable.invalid("cannot be 0"));
        }
        at_most_100_percent(&max_unavailable, errors);
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use pintle_testkit::json_text;

    /// An object with a selector and a template that fit, and `more` in its spec.
    pub(in crate::validation) fn with_pods(more: &str) -> String {
        json_text!({"spec": {
            "selector": {"matchLabels": {"a": "b"}},
            "template": {
                "metadata": {"labels": {"a": "b"}}, "spec": {"containers": [{"name": "c", "image": "i"}]}
            },
            ..more
        }})
    }

    #[test]
    fn parses_numbers_and_percentages() {
        for (text, wanted) in [("5", 5), ("-5", -5), ("abc", 0), ("", 0), ("99999999999999999999", i64::MAX)]
        {
            assert_eq!(parse_saturating(text), wanted, "{text:?}");
        }
    }
}
