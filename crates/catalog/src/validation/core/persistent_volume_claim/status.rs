//! Status of a PersistentVolumeClaim: capacity, and the progress of an expansion.

use crate::validation::core::persistent_volume::validate_basic_resource;
use crate::validation::core::volume_health::validate_volume_health_status;
use crate::validation::pod::{is_native, validate_resource_quantity_value};
use pintle_meta::names;
use pintle_schema::validation::{ErrorList, FieldValue, validate_object_meta_update};

/// States of an expansion.
const RESIZE_STATUSES: [&str; 5] = [
    "ControllerResizeInProgress",
    "ControllerResizeInfeasible",
    "NodeResizeInProgress",
    "NodeResizeInfeasible",
    "NodeResizePending",
];

/// Validates an update of the status.
///
/// Upstream: core.ValidatePersistentVolumeClaimStatusUpdate
pub(super) fn validate_persistent_volume_claim_status_update(
    object: &FieldValue<'_>,
    old: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    validate_object_meta_update(object, old, errors);
    if object.get("metadata.resourceVersion").is_empty() {
        errors.push(object.error_path("resourceVersion").required(""));
    }
    if object.get("spec.accessModes").is_empty() {
        errors.push(object.error_path("Spec.accessModes").required(""));
    }

    object.get("status.capacity").entries().for_each(|(_, amount)| validate_basic_resource(&amount, errors));
    validate_volume_health_status(&object.get("status.healthStatus"), errors);

    let resize_statuses = object.get("status.allocatedResourceStatuses");
    for (name, resize_status) in resize_statuses.entries() {
        validate_resource_key(name, &resize_statuses, errors);
        if !RESIZE_STATUSES.contains(&resize_status.text()) {
            errors.push(resize_statuses.with_value(&name.into()).not_supported(&RESIZE_STATUSES));
        }
    }

    let allocated = object.get("status.allocatedResources");
    for (name, amount) in allocated.entries() {
        if !validate_resource_key(name, &allocated, errors) {
            continue;
        }

        let error_count = errors.len();
        validate_basic_resource(&amount, errors);
        if errors.len() == error_count {
            validate_resource_quantity_value("storage", &amount, errors);
        }
    }
}

/// Storage or an extended resource. Returns whether the name is valid.
///
/// Upstream: core.validatePersistentVolumeClaimResourceKey
fn validate_resource_key(name: &str, list: &FieldValue<'_>, errors: &mut ErrorList) -> bool {
    let error_count = errors.len();
    errors.extend(list.with_value(&name.into()).each_invalid(names::qualified_name(name)));
    if errors.len() == error_count && is_native(name) && name != "storage" {
        errors.push(list.with_value(&name.into()).not_supported(&["storage"]));
    }
    errors.len() == error_count
}
