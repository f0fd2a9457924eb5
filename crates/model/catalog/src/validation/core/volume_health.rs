//! Health of volumes, in the status of pods and of PersistentVolumeClaims.

use crate::validation::declarative::{unique, validate_max_items};
use crate::validation::field_rules::required_enum;
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue, validate_condition_reason};

const STATUSES: [&str; 3] = ["DataLoss", "Degraded", "Inaccessible"];
/// Conditions of one volume.
const CONDITIONS_MAX: usize = 16;
/// Bytes of a reason.
const REASON_MAX: usize = 256;
/// Bytes of a message.
const MESSAGE_MAX: usize = 1024;

/// `volumeHealth` of a pod: at most one entry for each volume in `spec`.
///
/// Upstream: core.validatePodVolumeHealth
pub(super) fn validate_pod_volume_health(
    entries: &FieldValue<'_>,
    spec: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    if entries.is_empty() {
        return;
    }

    let volumes = spec.value().items_at(&["volumes"]);
    let volumes = Lookup::of(volumes.iter().map(|volume| volume.text_at(&["name"])));

    unique(entries, "name", errors);
    for entry in entries.items() {
        let name = entry.get("name");
        if name.is_empty() {
            errors.push(name.required(""));
        } else if !volumes.has(name.text()) {
            errors.push(name.not_found());
        }
        validate_volume_health_status(&entry, errors);
    }
}

/// Conditions of one volume.
///
/// Upstream: core.validateVolumeHealthStatus, core.validateVolumeHealthConditions, core.validateVolumeHealthCondition
pub(super) fn validate_volume_health_status(health: &FieldValue<'_>, errors: &mut ErrorList) {
    let conditions = health.get("healthConditions");
    if !validate_max_items(&conditions, CONDITIONS_MAX, errors) {
        return;
    }

    unique(&conditions, "status,reason", errors);
    for condition in conditions.items() {
        required_enum(&condition.get("status"), &STATUSES, errors);

        validate_condition_reason(&condition.get("reason"), REASON_MAX, errors);

        let message = condition.get("message");
        if message.byte_len() > MESSAGE_MAX {
            errors.push(message.too_long(MESSAGE_MAX));
        }
    }
}
