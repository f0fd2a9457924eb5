//! ResourceClaim and ResourceClaimTemplate: a device request is for exactly one device by default, and some fields have
//! feature gates that may be off.

use super::convert;
use crate::cells::is_set;
use crate::feature_gates::{FeatureGates, Gate};
use crate::fields;
use crate::strategy::gated_fields::{GatedFields, drop_gated, drop_gated_below, gated};
use pintle_meta::{Str, UngatedChange, Value};
use pintle_schema::{FieldMask, Strategy, Struct, ValidationContext};
use std::collections::HashSet;

const REQUESTS: [&str; 3] = ["spec", "devices", "requests"];
const REQUESTS_OF_TEMPLATE: [&str; 4] = ["spec", "spec", "devices", "requests"];
/// Allocated devices.
const ALLOCATED: [&str; 4] = ["status", "allocation", "devices", "results"];
/// Device status that drivers report.
const DEVICE_STATUSES: [&str; 2] = ["status", "devices"];

/// resource.k8s.io ResourceClaim.
#[derive(Debug)]
pub(super) struct ResourceClaim;

impl Strategy for ResourceClaim {
    fn set_defaults(&self, version: &str, object: &mut Value) {
        default_requests(version, object, &REQUESTS);
    }

    fn defaulting_inputs(&self) -> FieldMask {
        FieldMask::At(&[("spec", FieldMask::Whole)])
    }

    fn prepare_for_create(&self, object: &mut Value, ctx: &ValidationContext<'_>) {
        drop_gated_below(&["spec"], spec_fields(ctx.gates), object, None, ctx.gates);
    }

    fn prepare_for_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        drop_gated_below(&["spec"], spec_fields(ctx.gates), object, Some(old), ctx.gates);
    }

    fn prepare_for_subresource_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        if !UngatedChange::AllocationTimestampIsUngated.applies(ctx.gates) {
            drop_gated(&ALLOCATION_TIMESTAMP, object, Some(old), ctx.gates);
        }
        drop_gated(&STATUS_FIELDS, object, Some(old), ctx.gates);
        drop_deallocated_status_devices(object, old);
    }

    fn convert(&self, from: &str, to: &str, object: &mut Value) {
        convert::requests(from, to, object, &REQUESTS);
    }

    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        vec![state(object).into()]
    }

    fn status_has_table(&self) -> bool {
        false
    }
}

/// resource.k8s.io ResourceClaimTemplate.
#[derive(Debug)]
pub(super) struct ResourceClaimTemplate;

impl Strategy for ResourceClaimTemplate {
    fn set_defaults(&self, version: &str, object: &mut Value) {
        default_requests(version, object, &REQUESTS_OF_TEMPLATE);
    }

    fn defaulting_inputs(&self) -> FieldMask {
        FieldMask::At(&[("spec", FieldMask::Whole)])
    }

    fn prepare_for_create(&self, object: &mut Value, ctx: &ValidationContext<'_>) {
        drop_gated_below(&["spec", "spec"], spec_fields(ctx.gates), object, None, ctx.gates);
    }

    fn prepare_for_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        drop_gated_below(&["spec", "spec"], spec_fields(ctx.gates), object, Some(old), ctx.gates);
    }

    fn convert(&self, from: &str, to: &str, object: &mut Value) {
        convert::requests(from, to, object, &REQUESTS_OF_TEMPLATE);
    }
}

/// Drops the status of devices that an update deallocates.
fn drop_deallocated_status_devices(claim: &mut Value, old: &Value) {
    let identity = |device: &Value| {
        ["driver", "pool", "device", "shareID"].map(|member| Str::from(device.text_at(&[member])))
    };
    let identities =
        |claim: &Value| claim.items_at(&ALLOCATED).iter().map(identity).collect::<HashSet<[Str; 4]>>();

    let allocated = identities(claim);
    let deallocated: HashSet<[Str; 4]> =
        identities(old).into_iter().filter(|device| !allocated.contains(device)).collect();

    let statuses = claim.items_at(&DEVICE_STATUSES);
    let kept: Value =
        statuses.iter().filter(|device| !deallocated.contains(&identity(device))).cloned().collect();
    if kept.as_list().is_some_and(|kept| kept.len() < statuses.len())
        && let Some(entry) = claim.entry_at(&DEVICE_STATUSES)
    {
        *entry = kept;
    }
}

fn state(object: &Value) -> String {
    let is_deleted = is_set(object, &["metadata", "deletionTimestamp"]);

    let mut states = Vec::new();
    if is_deleted {
        states.push("deleted");
    }
    if is_set(object, &["status", "allocation"]) {
        states.push("allocated");
        if !object.items_at(&["status", "reservedFor"]).is_empty() {
            states.push("reserved");
        }
    } else if !is_deleted {
        states.push("pending");
    }
    states.join(",")
}

/// Sets the defaults of the requests at `path`. v1beta1 has flat requests without `exactly`, which have no defaults if
/// they only list alternatives.
fn default_requests(version: &str, object: &mut Value, path: &[&str]) {
    if object.items_at(path).is_empty() {
        return;
    }

    let ty = |name: &str| fields::definition(&format!("io.k8s.api.resource.{version}.{name}"));
    let Some(Value::List(requests)) = object.entry_at(path) else { return };
    for request in requests.make_mut() {
        let is_flat = version == "v1beta1";
        if is_flat && !request.text_at(&["deviceClassName"]).is_empty() {
            default_request(ty("DeviceRequest"), request);
        }

        let Value::Map(members) = request else { continue };
        if !is_flat && let Some(exactly) = members.get_mut("exactly") {
            default_request(ty("ExactDeviceRequest"), exactly);
        }
        if let Some(Value::List(alternatives)) = members.get_mut("firstAvailable") {
            for alternative in alternatives.make_mut() {
                default_request(ty("DeviceSubRequest"), alternative);
            }
        }
    }
}

fn default_request(ty: &Struct, request: &mut Value) {
    if request.text_at(&["allocationMode"]).is_empty() {
        fields::set(ty, request, "allocationMode", "ExactCount");
    }

    let is_exact_count = request.text_at(&["allocationMode"]) == "ExactCount";
    if is_exact_count && request.get("count").is_none_or(Value::is_empty) {
        fields::set(ty, request, "count", 1);
    }
}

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

/// [`SPEC_FIELDS`] of a version that overlooks `tolerations` and `distinctAttribute`.
const SPEC_FIELDS_OF_1_34: [GatedFields; 3] = [
    gated(Gate::DRAAdminAccess, &["devices.requests.*.exactly?.adminAccess"]),
    gated(Gate::DRAConsumableCapacity, &[EXACT_CAPACITY, ALTERNATIVE_CAPACITY]).kept_by(&[
        EXACT_CAPACITY,
        ALTERNATIVE_CAPACITY,
        "devices.constraints.*.distinctAttribute",
    ]),
    gated(Gate::DRAPrioritizedList, &["devices.requests.*.firstAvailable"]),
];
const EXACT_CAPACITY: &str = "devices.requests.*.exactly?.capacity";
const ALTERNATIVE_CAPACITY: &str = "devices.requests.*.firstAvailable.*.capacity";

fn spec_fields(gates: FeatureGates) -> &'static [GatedFields] {
    if UngatedChange::ClaimsDropAllDisabledFields.applies(gates) {
        &SPEC_FIELDS
    } else {
        &SPEC_FIELDS_OF_1_34
    }
}

/// Field of the status that only 1.34 drops.
const ALLOCATION_TIMESTAMP: [GatedFields; 1] =
    [gated(Gate::DRADeviceBindingConditions, &["status.allocation.allocationTimestamp"]).kept_by(&[
        "status.allocation.allocationTimestamp",
        "status.allocation.devices.results.*.bindingConditions|bindingFailureConditions",
    ])];

const ALLOCATED_ACCESS: &str = "status.allocation.devices.results.*.adminAccess";
const ALLOCATED_SHARES: &str = "status.allocation.devices.results.*.shareID|consumedCapacity";
const REPORTED_SHARES: &str = "status.devices.*.shareID";

/// Upstream: resourceclaim.dropDisabledStatusFields
const STATUS_FIELDS: [GatedFields; 5] = [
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::{check, check_default};
    use crate::strategy::resource::resource_claim::{ResourceClaim, ResourceClaimTemplate};
    use pintle_meta::value::parse;
    use pintle_testkit::{json_text, quoted};

    #[test]
    fn deallocation_drops_device_status() {
        let claim = |allocated: &[&str], statuses: &[&str]| {
            let list = |names: &[&str]| {
                let device =
                    |name: &&str| json_text!({"driver": "d", "pool": "p", "device": quoted!("{name}")});
                names.iter().map(device).collect::<Vec<_>>().join(",")
            };
            let allocated = list(allocated);
            let statuses = list(statuses);
            let text = json_text!({
                "status": {"allocation": {"devices": {"results": [allocated]}}, "devices": [statuses]}
            });
            parse(text.as_bytes()).unwrap()
        };

        let old = claim(&["a", "b"], &["a", "b"]);
        // Devices that were never allocated stay, so that validation rejects them.
        for (allocated, statuses, kept) in [
            (&["a", "b"][..], &["a", "b"][..], &["a", "b"][..]),
            (&["b"], &["a", "b", "x"], &["b", "x"]),
            (&[], &["a", "b"], &[]),
        ] {
            let mut updated = claim(allocated, statuses);
            ResourceClaim.prepare_for_subresource_update(&mut updated, &old, &ValidationContext::default());
            assert_eq!(updated, claim(allocated, kept));
        }
    }

    #[test]
    fn derived_attributes_are_dropped_unless_they_are_stored() {
        let claim = |request: &str| {
            parse(json_text!({"spec": {"devices": {"requests": [request]}}}).as_bytes()).unwrap()
        };

        for (sent, dropped) in [
            (r#"{"derivedAttributes":[{}]}"#, "{}"),
            (r#"{"exactly":{"derivedAttributes":[{}]}}"#, r#"{"exactly":{}}"#),
            (r#"{"firstAvailable":[{"derivedAttributes":[{}]}]}"#, r#"{"firstAvailable":[{}]}"#),
        ] {
            for old in [sent, dropped] {
                let mut updated = claim(sent);
                ResourceClaim.prepare_for_update(&mut updated, &claim(old), &ValidationContext::default());
                assert_eq!(updated, claim(old));
            }
        }
    }

    #[test]
    fn table_cells_match_kube_apiserver() {
        check(
            &ResourceClaim,
            &[
                (r#"{"metadata":{},"spec":{},"status":{}}"#, r#"["pending"]"#),
                (r#"{"metadata":{"deletionTimestamp":"x"},"status":{}}"#, r#"["deleted"]"#),
                (r#"{"metadata":{},"status":{"allocation":{}}}"#, r#"["allocated"]"#),
                (
                    r#"{"metadata":{"deletionTimestamp":"x"},"status":{"allocation":{},"reservedFor":[{}]}}"#,
                    r#"["deleted,allocated,reserved"]"#,
                ),
            ],
        );
    }

    #[test]
    fn requests_default_to_one_device() {
        check_default(
            &ResourceClaim,
            "v1",
            &[
                (r#"{"spec":{"devices":{}}}"#, r#"{"spec":{"devices":{}}}"#),
                (
                    r#"{"spec":{"devices":{"requests":[{"name":"a","exactly":{"deviceClassName":"c"}},
                        {"name":"b","exactly":{"deviceClassName":"c","allocationMode":"All"}},
                        {"name":"c","firstAvailable":[{"name":"x","deviceClassName":"c","count":2}]}]}}}"#,
                    r#"{"spec":{"devices":{"requests":[
                        {"name":"a","exactly":{"deviceClassName":"c","allocationMode":"ExactCount","count":1}},
                        {"name":"b","exactly":{"deviceClassName":"c","allocationMode":"All"}},
                        {"name":"c","firstAvailable":[{"name":"x","deviceClassName":"c",
                        "allocationMode":"ExactCount","count":2}]}]}}}"#,
                ),
            ],
        );

        check_default(
            &ResourceClaimTemplate,
            "v1beta1",
            &[(
                r#"{"spec":{"spec":{"devices":{"requests":[{"name":"a","deviceClassName":"c"},{"name":"b"}]}}}}"#,
                r#"{"spec":{"spec":{"devices":{"requests":[
                    {"name":"a","deviceClassName":"c","allocationMode":"ExactCount","count":1},{"name":"b"}]}}}}"#,
            )],
        );
    }
}
