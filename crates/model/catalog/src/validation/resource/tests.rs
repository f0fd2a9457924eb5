//! What Kubernetes 1.37 has changed in this group.

use crate::feature_gates::Gate;
use crate::validation::testing::{check_create_with, check_update_with, context_as};
use pintle_schema::ValidationContext;
use pintle_testkit::json_text;

const SLICE: &str = "resource.k8s.io/v1/ResourceSlice";

fn context_with(minor: u8, gate: Gate, is_enabled: bool) -> ValidationContext<'static> {
    let ctx = context_as(minor);
    ValidationContext { gates: ctx.gates.with(gate, is_enabled), ..ctx }
}

fn slice(members: &str) -> String {
    json_text!({
        "spec": {"driver": "d", "pool": {"name": "p", "resourceSliceCount": 1}, "allNodes": true, ..members}
    })
}

fn slice_with_device(members: &str) -> String {
    slice(&json_text!("devices": [{"name": "a", ..members}]))
}

fn slice_with_policy(policy: &str) -> String {
    let capacity = json_text!({"m": {"value": "1e30", "requestPolicy": policy}});
    slice_with_device(&json_text!("allowMultipleAllocations": true, "capacity": capacity))
}

#[track_caller]
fn check_policy(ctx: ValidationContext<'_>, policy: &str, error: Option<&str>) {
    let error = error.map(|error| format!("spec.devices[0].capacity[m].requestPolicy.{error}"));
    check_create_with(ctx, SLICE, &slice_with_policy(policy), error.as_deref().as_slice());
}

#[test]
fn fractions_count_only_with_their_gate() {
    let exact = context_with(37, Gate::DRAFractionalCapacityRange, true);
    let rounded = context_with(37, Gate::DRAFractionalCapacityRange, false);

    let values = r#"{"default":"100m","validValues":["100m","200m"]}"#;
    check_policy(exact, values, None);
    check_policy(rounded, values, Some(r#"validValues[1]: Duplicate value: "1""#));

    let between_steps = r#"{"default":"300m","validRange":{"min":"0","step":"200m"}}"#;
    let error =
        r#"validRange.step: Invalid value: "300m": value is not a multiple of a given step (200m) from (0)"#;
    check_policy(exact, between_steps, Some(error));
    check_policy(exact, &between_steps.replace("300m", "400m"), None);
    check_policy(rounded, between_steps, None);

    let too_fine = r#"{"default":"1","validRange":{"min":"1u"}}"#;
    let error = r#"validRange.min: Invalid value: "1u": value cannot be represented as a milli value"#;
    check_policy(exact, too_fine, Some(error));
}

#[test]
fn bounds_of_steps_fit_into_int64() {
    for (policy, error) in [
        (
            r#"{"default":"1","validRange":{"min":"-1","step":"1"}}"#,
            r#"validRange.min: Invalid value: "-1": must be greater than or equal to 0"#,
        ),
        (
            r#"{"default":"1","validRange":{"min":"0","max":"10E","step":"1"}}"#,
            r#"validRange.max: Invalid value: "10E": must not be larger than 9223372036854775807"#,
        ),
    ] {
        check_policy(context_as(36), policy, None);
        check_policy(context_as(37), policy, Some(error));
    }
}

#[test]
fn default_outside_the_range_has_its_own_path() {
    let policy = r#"{"default":"1","validRange":{"min":"2"}}"#;
    for (minor, field) in [(36, "min"), (37, "default")] {
        let error = format!(r#"validRange.{field}: Invalid value: "1": default is less than min: 2"#);
        check_policy(context_as(minor), policy, Some(&error));
    }
}

#[test]
fn update_may_keep_a_policy_that_is_invalid_now() {
    let old = slice_with_policy(r#"{"default":"1","validRange":{"min":"-1","step":"1"}}"#);
    check_update_with(context_as(37), SLICE, &old, &old, &[]);

    for (changed, error) in [
        (
            old.replace("-1", "-2"),
            r#"spec.devices[0].capacity[m].requestPolicy.validRange.min: Invalid value: "-2": must be greater than or equal to 0"#,
        ),
        (
            old.replace(r#"Allocations":true"#, r#"Allocations":false"#),
            "spec.devices[0].capacity[m].requestPolicy: Forbidden: allowMultipleAllocations must be true",
        ),
    ] {
        check_update_with(context_as(37), SLICE, &old, &changed, &[error]);
    }
}

#[test]
fn each_version_validates_only_its_own_node_resources() {
    let older = slice_with_device(r#""nodeAllocatableResourceMappings":{"cpu":{"capacityKey":"x"}}"#);
    let newer = slice_with_device(
        r#""nodeAllocatableResources":{
            "cpu":{"mapping":{"deviceMultiplier":"2"},"overhead":{"perPod":"-1"}},"memory":{"mapping":{}}}"#,
    );

    check_create_with(context_as(37), SLICE, &newer, &[]);
    check_create_with(
        context_with(36, Gate::DRANodeAllocatableResources, true),
        SLICE,
        &older,
        &[r#"spec.devices[0].nodeAllocatableResourceMappings[cpu].capacityKey: Not found: "x""#],
    );
    check_create_with(
        context_with(37, Gate::DRANodeAllocatableResources, true),
        SLICE,
        &newer,
        &[
            r#"spec.devices[0].nodeAllocatableResources[cpu].overhead.perPod: Invalid value: "-1": must be non-negative"#,
            r#"spec.devices[0].nodeAllocatableResources[memory].mapping: Invalid value: "": must specify one of: `capacityKey`, `deviceMultiplier`"#,
        ],
    );
}

#[test]
fn alpha_fields_of_slices_are_dropped_or_validated() {
    for (gate, object, error) in [
        (
            Gate::DRAOptionalNodeOperations,
            slice(r#""skipNodeOperations":["NodePrepareResources"]"#),
            r#"spec.skipNodeOperations: Invalid value: ["NodePrepareResources"]: NodePrepareResources cannot be skipped unless NodeUnprepareResources is also skipped"#,
        ),
        (
            Gate::DRADeviceCompatibilityGroups,
            slice_with_device(
                r#""consumesCounters":[{"counterSet":"s","counters":{"c":{"value":"1"}},"compatibilityGroups":["a","a"]}]"#,
            ),
            r#"spec.devices[0].consumesCounters[0].compatibilityGroups[1]: Duplicate value: "a""#,
        ),
    ] {
        check_create_with(context_as(37), SLICE, &object, &[]);
        check_create_with(context_with(37, gate, true), SLICE, &object, &[error]);
    }
}

#[test]
fn tolerations_of_an_allocation_are_validated() {
    let kind = "resource.k8s.io/v1/ResourceClaim";
    let spec = r#"{"devices":{"requests":[{"name":"r","exactly":{"deviceClassName":"c"}}]}}"#;
    let result = r#"{"request":"r","driver":"d","pool":"p","device":"x","tolerations":[{"operator":"Exists","value":"v"}]}"#;
    let pending = json_text!({"spec": spec});
    let allocated = json_text!({"spec": spec, "status": {"allocation": {"devices": {"results": [result]}}}});
    let status_as = |minor| ValidationContext { subresource: "status", ..context_as(minor) };

    let error = r#"status.allocation.devices.results[0].tolerations[0].value: Invalid value: "v": must be empty for operator `Exists`"#;
    check_update_with(status_as(36), kind, &pending, &allocated, &[]);
    check_update_with(status_as(37), kind, &pending, &allocated, &[error]);
}

#[test]
fn unchanged_selectors_are_not_compiled_again() {
    let kind = "resource.k8s.io/v1/DeviceClass";
    let class = r#"{"spec":{"selectors":[{"cel":{"expression":"1"}}]}}"#;
    let error = r#"spec.selectors[0].cel.expression: Invalid value: "1": must evaluate to bool or the unknown type, not int"#;

    check_update_with(context_as(37), kind, class, class, &[]);
    check_update_with(context_as(37), kind, "{}", class, &[error]);
    check_update_with(context_as(36), kind, class, class, &[error]);
}

#[test]
fn summaries_of_pools_are_validated() {
    let pool = r#"{"driver":"d","poolName":"p","generation":1,
        "partitionSummary":[{"attribute":"a/b","type":"t","total":0,"allocatable":-1}],
        "shareableSummary":{"fullyAvailableDevices":0}}"#;

    check_update_with(
        ValidationContext { subresource: "status", ..context_as(37) },
        "resource.k8s.io/v1alpha3/ResourcePoolStatusRequest",
        r#"{"spec":{"driver":"d"}}"#,
        &json_text!({"spec": {"driver": "d"}, "status": {"poolCount": 1, "pools": [pool]}}),
        &[
            "status.pools[0].partitionSummary[0].allocatable: Invalid value: -1: must be greater than or equal to 0",
            "status.pools[0].shareableSummary.partiallyAvailableDevices: Required value",
        ],
    );
}
