//! Strategy of PodDisruptionBudget, in the group policy. An empty selector selects all pods in v1, and none in v1beta1.
//! Each version expresses the meaning of the other one by a requirement on a label that no pod has.

use crate::fields::at_mut;
use pintle_meta::Value;
use pintle_schema::{FieldMask, Strategy};

/// Strategy of a kind in this group; `None` for the default one.
pub(super) fn of(kind: &str) -> Option<Box<dyn Strategy>> {
    match kind {
        "PodDisruptionBudget" => Some(Box::new(PodDisruptionBudget)),
        _ => None,
    }
}

/// The label that no pod has.
const MARKER: &str = "pdb.kubernetes.io/deprecated-v1beta1-empty-selector-match";
const SELECTOR: [&str; 2] = ["spec", "selector"];

/// policy PodDisruptionBudget.
#[derive(Debug)]
struct PodDisruptionBudget;

impl Strategy for PodDisruptionBudget {
    /// Upstream: v1.Convert_v1_PodDisruptionBudget_To_policy_PodDisruptionBudget
    fn set_defaults(&self, _version: &str, object: &mut Value) {
        let has_marker =
            object.items_at(&["spec", "selector", "matchExpressions"]).iter().any(has_marker_key);
        if has_marker
            && let Some(selector) = at_mut(object, &SELECTOR)
            && *selector != selector_of_no_pods()
        {
            strip_v1beta1_label(selector);
        }
    }

    fn defaulting_inputs(&self) -> FieldMask {
        FieldMask::At(&[("spec", FieldMask::At(&[("selector", FieldMask::Whole)]))])
    }

    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        ["minAvailable", "maxUnavailable"].map(|bound| bound_text(object.at(&["spec", bound])).into()).into()
    }
}

/// Upstream: v1beta1.Convert_v1beta1_PodDisruptionBudget_To_policy_PodDisruptionBudget
pub(super) fn from_v1beta1(object: &mut Value) {
    let Some(selector) = at_mut(object, &SELECTOR) else { return };
    if selector.is_empty() {
        *selector = selector_of_no_pods();
    } else {
        strip_v1beta1_label(selector);
    }
}

fn selector_of_no_pods() -> Value {
    let requirement = Value::from([("key", MARKER.into()), ("operator", "Exists".into())]);
    Value::from([("matchExpressions", Value::from_iter([requirement]))])
}

/// Upstream: policy.StripPDBV1beta1Label
fn strip_v1beta1_label(selector: &mut Value) {
    let Some(Value::List(requirements)) = at_mut(selector, &["matchExpressions"]) else { return };
    requirements.retain(|requirement| !has_marker_key(requirement));
    if requirements.is_empty() {
        selector.take_at(&["matchExpressions"]);
    }
}

fn has_marker_key(requirement: &Value) -> bool {
    requirement.text_at(&["key"]) == MARKER
}

fn bound_text(bound: Option<&Value>) -> String {
    match bound.map(Value::plain) {
        Some(Value::Int(number)) => number.to_string(),
        Some(Value::String(percentage)) => percentage.to_string(),
        _ => "N/A".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check;

    #[test]
    fn table_cells_match_kube_apiserver() {
        check(
            &PodDisruptionBudget,
            &[
                (r#"{"spec":{}}"#, r#"["N/A","N/A"]"#),
                (r#"{"spec":{"minAvailable":0}}"#, r#"["0","N/A"]"#),
                (r#"{"spec":{"maxUnavailable":"25%"}}"#, r#"["N/A","25%"]"#),
            ],
        );
    }
}
