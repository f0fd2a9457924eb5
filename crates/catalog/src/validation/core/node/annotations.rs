//! Node annotations that hold JSON documents.

use super::taints::taints;
use pintle_meta::value::{check_depth, parse, syntax_error};
use pintle_meta::{Map, Value};
use pintle_schema::validation::{ErrorList, FieldValue};

const TAINTS: &str = "scheduler.alpha.kubernetes.io/taints";
const AVOID_PODS: &str = "scheduler.alpha.kubernetes.io/preferAvoidPods";

/// The annotations of a node.
///
/// Upstream: core.ValidateNodeSpecificAnnotations, core.ValidateTaintsInNodeAnnotations
/// Upstream: core.ValidateAvoidPodsInNodeAnnotations
pub(super) fn annotations(node: &FieldValue<'_>, errors: &mut ErrorList) {
    let annotations = node.get("metadata.annotations");
    let text = |name: &str| annotations.value().text_at(&[name]);
    if !text(TAINTS).is_empty() {
        match document(text(TAINTS), "[]core.Taint", |value| matches!(value, Value::List(_))) {
            Ok(list) => {
                let all = node.get("spec.taints");
                let error_path = annotations.get(TAINTS);
                taints(&all.with_value(&list).reported_at(&error_path), errors);
            }
            Err(detail) => errors.push(annotations.with_value(&TAINTS.into()).invalid(detail)),
        }
    }
    if !text(AVOID_PODS).is_empty() {
        match document(text(AVOID_PODS), "v1.AvoidPods", |value| matches!(value, Value::Map(_))) {
            Ok(avoided) => avoid_pods(&annotations.get(AVOID_PODS).with_value(&avoided), errors),
            Err(detail) => {
                errors.push(annotations.get("AvoidPods").with_value(&AVOID_PODS.into()).invalid(detail));
            }
        }
    }
}

/// JSON for a Go value of type `ty`, or Go's error.
fn document(text: &str, ty: &str, fits: fn(&Value) -> bool) -> Result<Value, String> {
    match check_depth(text.as_bytes()).and_then(|()| parse(text.as_bytes())) {
        Ok(value) if value.is_null() || fits(&value) => Ok(canonical_names(value)),
        Ok(value) => Err(format!("json: cannot unmarshal {} into Go value of type {ty}", value.json_kind())),
        Err(error) => Err(syntax_error(text.as_bytes()).unwrap_or_else(|| error.to_string())),
    }
}

/// Document with the field names of the schema: Go ignores their case.
fn canonical_names(value: Value) -> Value {
    let name = |name: &str| {
        const KNOWN: [&str; 7] =
            ["key", "value", "effect", "preferAvoidPods", "podSignature", "podController", "controller"];
        KNOWN.into_iter().find(|known| known.eq_ignore_ascii_case(name)).unwrap_or(name).to_owned()
    };
    match value {
        Value::List(mut items) => items.take().map(canonical_names).collect(),
        Value::Map(mut members) => {
            let member =
                |(key, value): (pintle_meta::Str, Value)| (name(&key).into(), canonical_names(value));
            Value::Map(members.take().map(member).collect::<Map>())
        }
        other => other,
    }
}

/// Which pods a node would rather not have, by their controllers.
///
/// Upstream: core.validatePreferAvoidPodsEntry
fn avoid_pods(avoided: &FieldValue<'_>, errors: &mut ErrorList) {
    let entries = avoided.value().get("preferAvoidPods").cloned().unwrap_or_default();
    for entry in avoided.with_value(&entries).items() {
        let controller = entry.get("podSignature.podController");
        if !controller.is_set() {
            errors.push(entry.get("PodSignature").required(""));
        } else if !controller.get("controller").flag() {
            let error_path = entry.get("PodSignature.PodController.Controller");
            errors.push(error_path.with_value(&false.into()).invalid("must point to a controller"));
        }
    }
}
