//! Validation of flowcontrol.apiserver.k8s.io. The specs of mandatory FlowSchemas and PriorityLevelConfigurations are
//! fixed.

mod flow_schema;
mod priority_level_configuration;

use super::field_rules::required;
use crate::bootstrap;
use pintle_meta::{Object, Value};
use pintle_schema::validation::{ErrorList, FieldValue};
use pintle_schema::{Lookup, Validation};
use std::sync::LazyLock;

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
        required(&ty, errors);
    }
}

/// Fixed spec of the mandatory object with this resource and name; `None` for other objects.
fn mandatory_spec(resource: &str, name: &str) -> Option<&'static Value> {
    static OBJECTS: LazyLock<Vec<(String, Value)>> = LazyLock::new(|| {
        let fixed = bootstrap().into_iter().filter(|entry| {
            matches!(entry.resource.as_str(), "flowschemas" | "prioritylevelconfigurations")
                && matches!(entry.object.name(), "exempt" | "catch-all")
        });
        fixed.map(|entry| (entry.resource.to_string(), entry.object)).collect()
    });

    let found =
        OBJECTS.iter().find(|(object_resource, object)| object_resource == resource && object.name() == name);
    found.and_then(|(_, object)| object.get("spec"))
}
