//! Conditions of CRDs.

use crate::cells::{condition, flag_at};
use crate::validation::apiextensions::{
    approval_condition, has_invalid_webhook_ca_bundle, non_structural_condition,
};
use pintle_meta::Value;

/// Whether the condition of this type is true.
pub fn is_true(crd: &Value, kind: &str) -> bool {
    condition(crd, kind).is_some_and(|condition| condition.text_at(&["status"]) == "True")
}

/// Whether the CRD has a condition of this type.
pub fn has_condition(crd: &Value, kind: &str) -> bool {
    condition(crd, kind).is_some()
}

/// Type of the condition about the approval of an API in a group of the Kubernetes project.
const APPROVAL: &str = "KubernetesAPIApprovalPolicyConformant";

/// Type of the condition about schemas that only v1beta1 accepted.
const NON_STRUCTURAL: &str = "NonStructuralSchema";

/// Whether [`set_spec_conditions`] would change nothing.
pub fn has_current_spec_conditions(crd: &Value) -> bool {
    let mut current = crd.clone();
    set_spec_conditions(&mut current, "");
    current.get("status") == crd.get("status")
}

/// Sets the conditions that follow from the CRD alone: whether it is established, the approval of the API, if its
/// group needs one, and non-structural schemas.
pub fn set_spec_conditions(crd: &mut Value, now: &str) {
    establish(crd, now);

    if let Some((status, reason, message)) = approval_condition(crd) {
        set_condition(crd, APPROVAL, (status, reason, &message), now);
    }

    // Validation requires structural schemas of all other CRDs, so theirs are not compiled at each start.
    if !flag_at(crd, &["spec", "preserveUnknownFields"]) && !has_condition(crd, NON_STRUCTURAL) {
        return;
    }

    if let Some((status, reason, message)) = non_structural_condition(crd) {
        set_condition(crd, NON_STRUCTURAL, (status, reason, &message), now);
    } else if let Some(Value::List(conditions)) = crd.entry_at(&["status", "conditions"]) {
        conditions.retain(|condition| condition.text_at(&["type"]) != NON_STRUCTURAL);
    }
}

/// Establishes a CRD whose names are accepted, if its conversion webhook can be verified. It then stays so.
///
/// Upstream: establish.EstablishingController.sync
fn establish(crd: &mut Value, now: &str) {
    if !is_true(crd, "NamesAccepted") || is_true(crd, "Established") {
        return;
    }

    let condition_fields = if has_invalid_webhook_ca_bundle(crd) {
        ("False", "InvalidCABundle", "The conversion webhook CABundle is invalid")
    } else {
        ("True", "InitialNamesAccepted", "the initial names have been accepted")
    };
    set_condition(crd, "Established", condition_fields, now);
}

/// Sets a condition: status, reason and message. The time changes with the status.
///
/// Upstream: apihelpers.SetCRDCondition
pub fn set_condition(crd: &mut Value, kind: &str, (status, reason, message): (&str, &str, &str), now: &str) {
    let Some(entry) = crd.entry_at(&["status", "conditions"]) else { return };
    let mut conditions: Vec<Value> = entry.as_list().map(|list| list.to_vec()).unwrap_or_default();

    let index = conditions.iter().position(|condition| condition.text_at(&["type"]) == kind);
    let existing = index.map(|position| conditions[position].clone()).unwrap_or_default();
    let transition_time = existing.text_at(&["lastTransitionTime"]);
    let transition_time = if existing.text_at(&["status"]) == status && !transition_time.is_empty() {
        transition_time
    } else {
        now
    };

    let mut new_condition = Value::from([
        ("type", kind.into()),
        ("status", status.into()),
        ("lastTransitionTime", transition_time.into()),
        ("reason", reason.into()),
        ("message", message.into()),
    ]);
    if let (Some(new_condition), Some(generation)) =
        (new_condition.as_map_mut(), existing.get("observedGeneration"))
    {
        new_condition.insert("observedGeneration", generation.clone());
    }

    match index {
        Some(position) => conditions[position] = new_condition,
        None => conditions.push(new_condition),
    }
    *entry = conditions.into_iter().collect();
}
