//! Node annotations that hold JSON documents.

use super::taints::validate_node_taints;
use pintle_meta::value::{check_depth, parse, syntax_error};
use pintle_meta::{Map, Value};
use pintle_schema::validation::{ErrorList, FieldValue};

const TAINTS: &str = "scheduler.alpha.kubernetes.io/taints";
const AVOID_PODS: &str = "scheduler.alpha.kubernetes.io/preferAvoidPods";

/// The annotations of a node.
///
/// Upstream: core.ValidateNodeSpecificAnnotations, core.ValidateTaintsInNodeAnnotations
/// Upstream: core.ValidateAvoidPodsInNodeAnnotations
pub(super) fn validate_node_specific_annotations(node: &FieldValue<'_>, errors: &mut ErrorList) {
    let annotations = node.get("metadata.annotations");
    let text = |name: &str| annotations.value().text_at(&[name]);

    if !text(TAINTS).is_empty() {
        match parse_annotation(text(TAINTS), "[]core.Taint", |value| matches!(value, Value::List(_))) {
            Ok(list) => {
                let spec_taints = node.get("spec.taints");
                let error_path = annotations.get(TAINTS);
                validate_node_taints(&spec_taints.with_value(&list).reported_at(&error_path), errors);
            }
            Err(detail) => errors.push(annotations.with_value(&TAINTS.into()).invalid(detail)),
        }
    }

    if !text(AVOID_PODS).is_empty() {
        match parse_annotation(text(AVOID_PODS), "v1.AvoidPods", |value| matches!(value, Value::Map(_))) {
            Ok(avoid_pods) => {
                validate_avoid_pods(&annotations.get(AVOID_PODS).with_value(&avoid_pods), errors)
            }
            Err(detail) => {
                errors.push(annotations.get("AvoidPods").with_value(&AVOID_PODS.into()).invalid(detail));
            }
        }
    }
}

/// JSON for a Go value of type `ty`, or Go's error.
fn parse_annotation(text: &str, ty: &str, has_right_type: fn(&Value) -> bool) -> Result<Value, String> {
    match check_depth(text.as_bytes()).and_then(|()| parse(text.as_bytes())) {
        Ok(value) if value.is_null() || has_right_type(&value) => Ok(canonical_names(value)),
        Ok(value) => Err(format!("json: cannot unmarshal {} into Go value of type {ty}", value.json_kind())),
        Err(error) => Err(syntax_error(text.as_bytes()).unwrap_or_else(|| error.to_string())),
    }
}

/// Document with the field names of the schema: Go ignores their case.
fn canonical_names(value: Value) -> Value {
    let canonical_name = |name: &str| {
        const KNOWN: [&str; 7] =
            ["key", "value", "effect", "preferAvoidPods", "podSignature", "podController", "controller"];
        KNOWN.into_iter().find(|known| known.eq_ignore_ascii_case(name)).unwrap_or(name).to_owned()
    };

    match value {
        Value::List(mut items) => items.take().map(canonical_names).collect(),
        Value::Map(mut members) => {
            let member = |(key, value): (pintle_meta::Str, Value)| {
                (canonical_name(&key).into(), canonical_names(value))
            };
            Value::Map(members.take().map(member).collect::<Map>())
        }
        other => other,
    }
}

/// Pods that should not be scheduled to the node, by their controllers.
///
/// Upstream: core.validatePreferAvoidPodsEntry
fn validate_avoid_pods(avoid_pods: &FieldValue<'_>, errors: &mut ErrorList) {
    let entries = avoid_pods.value().get("preferAvoidPods").cloned().unwrap_or_default();
    for entry in avoid_pods.with_value(&entries).items() {
        let controller = entry.get("podSignature.podController");
        if !controller.is_set() {
            errors.push(entry.get("PodSignature").required(""));
        } else if !controller.get("controller").flag() {
            let error_path = entry.get("PodSignature.PodController.Controller");
            errors.push(error_path.with_value(&false.into()).invalid("must point to a controller"));
        }
    }
}
