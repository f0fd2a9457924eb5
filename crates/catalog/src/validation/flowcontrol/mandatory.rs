//! Mandatory FlowSchemas and PriorityLevelConfigurations, whose specs are fixed.

use crate::bootstrap;
use pintle_meta::{Object, Value};
use std::sync::LazyLock;

/// Fixed spec of the mandatory object with this resource and name; `None` for other objects.
pub(super) fn mandatory_spec(resource: &str, name: &str) -> Option<&'static Value> {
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
