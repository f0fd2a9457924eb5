//! Validation of flowcontrol.apiserver.k8s.io.

mod flow_schema;
mod mandatory;
mod policy_rules;
mod priority_level_configuration;
mod queuing;
mod subject;

use pintle_schema::Lookup;
use pintle_schema::Validation;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Validation of a kind in this group; `None` if only its metadata is validated.
pub(super) fn of(kind: &str) -> Option<Box<dyn Validation>> {
    Some(match kind {
        "FlowSchema" => Box::new(flow_schema::FlowSchema),
        "PriorityLevelConfiguration" => Box::new(priority_level_configuration::PriorityLevelConfiguration),
        _ => return None,
    })
}

/// Conditions with unique types.
///
/// Upstream: flowcontrol.ValidateFlowSchemaStatus, flowcontrol.ValidateFlowSchemaCondition
/// Upstream: flowcontrol.ValidatePriorityLevelConfigurationStatus
/// Upstream: flowcontrol.ValidatePriorityLevelConfigurationCondition
fn validate_conditions(conditions: &FieldValue<'_>, errors: &mut ErrorList) {
    let mut seen = Lookup::new();
    for (condition, value) in conditions.items().zip(conditions.list()) {
        let ty = condition.get("type");
        if !seen.add(value.text_at(&["type"])) {
            errors.push(ty.duplicate());
        }
        if ty.text().is_empty() {
            errors.push(ty.required(""));
        }
    }
}
