//! Fields of ResourceClaims whose feature gates may be off.

use crate::feature_gates::Gate;
use crate::strategy::gated_fields::{GatedFields, gated};

/// Fields of the spec of a claim, also in a template.
///
/// Upstream: resourceclaimspec.DropDisabledFields
pub(super) const SPEC_FIELDS: [GatedFields; 5] = [
    gated(Gate::DRAAdminAccess, &["devices.requests.*.exactly?.adminAccess"]),
    gated(
        Gate::DRAConsumableCapacity,
        &[
            "devices.constraints.*.distinctAttribute",
            "devices.requests.*.exactly?.capacity",
            "devices.requests.*.firstAvailable.*.capacity",
        ],
    ),
    gated(
        Gate::DRADerivedAttributes,
        &[
            "devices.requests.*.exactly?.derivedAttributes",
            "devices.requests.*.firstAvailable.*.derivedAttributes",
        ],
    ),
    gated(
        Gate::DRADeviceTaints,
        &["devices.requests.*.exactly?.tolerations", "devices.requests.*.firstAvailable.*.tolerations"],
    ),
    gated(Gate::DRAPrioritizedList, &["devices.requests.*.firstAvailable"]),
];

const ALLOCATED_ACCESS: &str = "status.allocation.devices.results.*.adminAccess";
const ALLOCATED_SHARES: &str = "status.allocation.devices.results.*.shareID|consumedCapacity";
const REPORTED_SHARES: &str = "status.devices.*.shareID";

/// Upstream: resourceclaim.dropDisabledStatusFields
pub(super) const STATUS_FIELDS: [GatedFields; 5] = [
    gated(Gate::DRAAdminAccess, &[ALLOCATED_ACCESS])
        .kept_by(&[ALLOCATED_ACCESS, "spec.devices.requests.*.exactly?.adminAccess"]),
    gated(Gate::DRAConsumableCapacity, &[ALLOCATED_SHARES, REPORTED_SHARES]).kept_by(&[
        ALLOCATED_SHARES,
        REPORTED_SHARES,
        "spec.devices.constraints.*.distinctAttribute",
        "spec.devices.requests.*.exactly?.capacity",
        "spec.devices.requests.*.firstAvailable.*.capacity",
    ]),
    gated(
        Gate::DRADeviceBindingConditions,
        &["status.allocation.devices.results.*.bindingConditions|bindingFailureConditions"],
    ),
    gated(Gate::DRAOptionalNodeOperations, &["status.allocation.devices.results.*.skipNodeOperations"]),
    gated(Gate::DRAResourceClaimDeviceStatus, &["status.devices"]),
];
