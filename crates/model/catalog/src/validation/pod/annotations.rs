//! Annotations of pods and pod templates that kube-apiserver validates.

use super::{MIRROR, PodOptions, scheduling, security};
use crate::feature_gates::Gate;
use pintle_meta::value::{check_depth, parse, syntax_error};
use pintle_meta::{Map, Str, Value};
use pintle_schema::validation::{ErrorList, FieldValue};

const TOLERATIONS: &str = "scheduler.alpha.kubernetes.io/tolerations";
const DELETION_COST: &str = "controller.kubernetes.io/pod-deletion-cost";

/// Annotations of a pod or template with `spec`.
///
/// Upstream: core.ValidatePodSpecificAnnotations, core.ValidateTolerationsInPodAnnotations
pub(in crate::validation) fn validate_pod_specific_annotations(
    annotations: &FieldValue<'_>,
    spec: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    if annotations.is_empty() {
        return;
    }

    let mirror = annotations.key(MIRROR);
    if mirror.is_set() && spec.get("nodeName").text().is_empty() {
        errors.push(mirror.invalid("must set spec.nodeName if mirror pod annotation is set"));
    }

    validate_tolerations_in_pod_annotations(annotations, options, errors);

    let cost = annotations.key(DELETION_COST);
    let is_checked = cost.is_set() && options.gates.is_enabled(Gate::PodDeletionCost);
    if is_checked && !is_valid_deletion_cost(cost.text()) && !options.old_matches(has_invalid_deletion_cost) {
        errors.push(cost.invalid("must be a 32bit integer"));
    }

    security::validate_seccomp_pod_annotations(annotations, errors);
    security::validate_app_armor_pod_annotations(annotations, spec, errors);
}

/// Decimal 32-bit integer without a plus sign or leading zeros.
fn is_valid_deletion_cost(text: &str) -> bool {
    let is_plain = text == "0" || text.starts_with(|c: char| matches!(c, '-' | '1'..='9'));
    is_plain && text.parse::<i32>().is_ok()
}

/// Whether the old pod has an invalid deletion cost, which was not validated at first.
fn has_invalid_deletion_cost(spec: &FieldValue<'_>) -> bool {
    let cost = spec.sibling("metadata").at(&["annotations", DELETION_COST]);
    cost.and_then(Value::as_str).is_some_and(|cost| !is_valid_deletion_cost(cost))
}

/// Tolerations in JSON, which `spec.tolerations` replaced.
fn validate_tolerations_in_pod_annotations(
    annotations: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    let annotation = annotations.key(TOLERATIONS);
    if annotation.text().is_empty() {
        return;
    }

    match parse_tolerations(annotation.text()) {
        Ok(list) => {
            scheduling::validate_tolerations(&annotations.get(TOLERATIONS).with_value(&list), options, errors)
        }
        Err(message) => errors.push(annotations.with_value(&TOLERATIONS.into()).invalid(message)),
    }
}

/// Tolerations as Go decodes them: field names in any case.
fn parse_tolerations(text: &str) -> Result<Value, String> {
    let document = check_depth(text.as_bytes())
        .and_then(|()| parse(text.as_bytes()))
        .map_err(|error| syntax_error(text.as_bytes()).unwrap_or_else(|| error.to_string()))?;
    let type_error = |value: &Value, ty: &str| {
        format!("json: cannot unmarshal {} into Go value of type {ty}", value.json_kind())
    };

    match &document {
        Value::Null => Ok(document),
        Value::List(items) => items
            .iter()
            .map(|item| match item {
                Value::Map(members) => parse_toleration(members),
                Value::Null => Ok(Value::map()),
                other => Err(type_error(other, "core.Toleration")),
            })
            .collect::<Result<Vec<Value>, String>>()
            .map(Value::from_iter),
        other => Err(type_error(other, "[]core.Toleration")),
    }
}

fn parse_toleration(members: &Map) -> Result<Value, String> {
    const FIELDS: [(&str, &str, &str); 5] = [
        ("key", "Key", "string"),
        ("operator", "Operator", "core.TolerationOperator"),
        ("value", "Value", "string"),
        ("effect", "Effect", "core.TaintEffect"),
        ("tolerationSeconds", "TolerationSeconds", "int64"),
    ];

    let mut toleration = Map::new();
    for (key, value) in members.iter().filter(|(_, value)| !value.is_null()) {
        let Some((name, go_name, ty)) = FIELDS.iter().find(|(name, ..)| name.eq_ignore_ascii_case(key))
        else {
            continue;
        };

        let has_right_type = if *ty == "int64" { value.as_int().is_some() } else { value.as_str().is_some() };
        if !has_right_type {
            return Err(format!(
                "json: cannot unmarshal {} into Go struct field Toleration.{go_name} of type {ty}",
                value.json_kind()
            ));
        }

        toleration.insert(Str::from(*name), value.clone());
    }
    Ok(Value::Map(toleration))
}
