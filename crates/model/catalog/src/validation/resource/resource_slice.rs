//! ResourceSlice.

use super::allocation::validate_skip_node_operations;
use super::counters::{validate_counter_sets, validate_counters_within_slice};
use super::device::{has_lists, validate_device, validate_node_selection};
use super::names::validate_pool_name;
use super::{by_name, validate_set};
use crate::feature_gates::FeatureGates;
use crate::validation::declarative::forbid_change;
use crate::validation::pod::validate_csi_driver_name;
use pintle_meta::field::go_quote;
use pintle_meta::{UngatedChange, Value};
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_immutable_field, validate_object_meta,
    validate_object_meta_update,
};

/// Devices of a slice.
const DEVICES_MAX: usize = 128;
/// Devices of a slice if one of them has taints or lists of values, or consumes counters.
const ADVANCED_DEVICES_MAX: usize = 64;

/// resource.k8s.io ResourceSlice.
#[derive(Debug)]
pub(super) struct ResourceSlice;

impl Validation for ResourceSlice {
    /// Upstream: resource.ValidateResourceSlice
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);
        validate_resource_slice_spec(&object.get("spec"), None, ctx.gates, errors);
    }

    /// Upstream: resource.ValidateResourceSliceUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_object_meta_update(object, old, errors);
        validate_resource_slice_spec(&object.get("spec"), Some(&old.get("spec")), ctx.gates, errors);
    }
}

/// Upstream: resource.validateResourceSliceSpec
fn validate_resource_slice_spec(
    spec: &FieldValue<'_>,
    old: Option<&FieldValue<'_>>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    validate_csi_driver_name(&spec.get("driver"), errors);
    validate_resource_pool(&spec.get("pool"), errors);
    if let Some(old) = old {
        for member in ["pool.name", "driver", "nodeName"] {
            validate_immutable_field(&spec.get(member), &old.get(member), errors);
        }
    }

    let per_device_node_selection =
        validate_node_selection(spec, "must be either unset or set to a non-empty string", true, errors);

    let shared_counters = spec.get("sharedCounters");
    let devices = spec.get("devices");
    let has_counters_apart = UngatedChange::CountersAreInOwnSlices.applies(gates);
    if has_counters_apart && shared_counters.is_set() && devices.is_set() {
        let detail = "only one of `sharedCounters` or `devices` is allowed";
        errors.push(spec.with_value(&Value::from("")).invalid(detail));
    }

    let has_advanced_features = |device: &Value| {
        ["taints", "consumesCounters"].iter().any(|member| device.get(member).is_some()) || has_lists(device)
    };
    let has_lower_limit = has_counters_apart && devices.list().iter().any(has_advanced_features);
    let max = if has_lower_limit { ADVANCED_DEVICES_MAX } else { DEVICES_MAX };
    let is_ratcheted = UngatedChange::UnchangedCapacitiesAreRatcheted.applies(gates);
    let old_devices = if is_ratcheted { old.map(|old| old.get("devices")) } else { None };
    validate_set(&devices, max, errors, by_name, |device, errors| {
        validate_device(device, old_devices.as_ref(), per_device_node_selection, gates, errors)
    });

    // A stored slice can have the form of a later version, and its metadata must stay writable.
    let is_changed = |member: &str| old.is_none_or(|old| !spec.get(member).is_equal(&old.get(member)));
    if !has_counters_apart && (is_changed("devices") || is_changed("sharedCounters")) {
        validate_counters_within_slice(spec, errors);
    }

    validate_counter_sets(&shared_counters, gates, errors);
    validate_partition_type_attribute(spec, errors);
    validate_skip_node_operations(&spec.get("skipNodeOperations"), errors);
    if let Some(old) = old {
        forbid_change(&spec.get("partitionTypeAttribute"), &old.get("partitionTypeAttribute"), errors);
    }

    let driver = spec.value().text_at(&["driver"]);
    let warns = UngatedChange::WarningOfUpperCaseDriver.applies(gates);
    if warns && errors.is_empty() && driver.chars().any(char::is_uppercase) {
        let driver = go_quote(driver);
        errors.warn(format!(
            "spec.driver: driver names should be lowercase; {driver} contains uppercase characters"
        ));
    }
}

/// Each device that consumes counters has the named attribute, as a string.
///
/// See upstream: resource.validatePartitionTypeAttribute
fn validate_partition_type_attribute(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let name = spec.get("partitionTypeAttribute");
    if !name.is_set() {
        return;
    }

    let devices = spec.get("devices");
    let is_partition = |device: &Value| !device["consumesCounters"].is_empty();
    if !devices.list().iter().any(is_partition) {
        errors.push(name.invalid("may only be set on a slice which declares devices that consume counters"));
    }

    // A device can omit the domain of its own driver.
    let domain = format!("{}/", spec.value().text_at(&["driver"]));
    let bare_name = name.text().strip_prefix(&domain).unwrap_or(name.text());
    for device in devices.items().filter(|device| is_partition(device.value())) {
        if errors.is_full() {
            return;
        }

        let attributes = device.get("attributes");
        let attribute = attributes.key(name.text());
        let value = if attribute.is_set() { attribute.value() } else { &attributes.value()[bare_name] };
        if value.is_null() {
            let detail = "device consumes counters and `partitionTypeAttribute` names this attribute, so it \
                          must be set";
            errors.push(attribute.required(detail));
        } else if value["string"].is_null() {
            let detail = "must be a string value because `partitionTypeAttribute` names this attribute";
            errors.push(attribute.with_value(value).invalid(detail));
        }
    }
}

/// Upstream: resource.validateResourcePool
fn validate_resource_pool(field: &FieldValue<'_>, errors: &mut ErrorList) {
    let count = field.get("resourceSliceCount");
    let generation = field.get("generation");
    validate_pool_name(&field.get("name"), errors);

    if count.int() <= 0 {
        errors.push(count.invalid("must be greater than zero"));
    }
    if generation.int() < 0 {
        errors.push(generation.invalid("must be greater than or equal to zero"));
    }
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update};
    use pintle_testkit::json_text;

    const KIND: &str = "resource.k8s.io/v1/ResourceSlice";

    fn slice_with(members: &str) -> String {
        json_text!({"spec": {"driver": "d", "pool": {"name": "p", "resourceSliceCount": 1}, ..members}})
    }

    #[test]
    fn exactly_one_node_selection() {
        check_create(KIND, &slice_with(r#","nodeName":"n""#), &[]);
        check_create(
            KIND,
            &slice_with(r#","nodeName":"n","allNodes":true"#),
            &[
                r#"spec: Invalid value: "{`nodeName`, `allNodes`}": exactly one of `nodeName`, `nodeSelector`, `allNodes`, `perDeviceNodeSelection` is required, but multiple fields are set"#,
            ],
        );
        check_create(
            KIND,
            &slice_with(
                r#","perDeviceNodeSelection":true,"devices":[{"name":"a"},{"name":"b","allNodes":true}]"#,
            ),
            &[
                "spec.devices[0]: Required value: exactly one of `nodeName`, `nodeSelector`, or `allNodes` is required when `perDeviceNodeSelection` is set to true in the ResourceSlice spec",
            ],
        );
    }

    #[test]
    fn validates_devices() {
        check_create(
            KIND,
            &slice_with(
                r#","allNodes":true,"devices":[{"name":"a","nodeName":"n","taints":[{"key":"k"}],"consumesCounters":[{"counterSet":"s"}],
                    "attributes":{"a/b":{},"c":{"version":"1","int":1}},
                    "capacity":{"m":{"value":"1Gi","requestPolicy":{"default":"1Gi"}}},"bindingConditions":["x"]}]"#,
            ),
            &[
                r#"spec.devices[0].attributes[a/b]: Invalid value: "": exactly one value must be specified"#,
                r#"spec.devices[0].attributes[c].version: Invalid value: "1": must be a string compatible with semver.org spec 2.0.0"#,
                r#"spec.devices[0].attributes[c]: Invalid value: {"IntValue":1,"BoolValue":null,"StringValue":null,"VersionValue":"1","IntValues":null,"BoolValues":null,"StringValues":null,"VersionValues":null}: exactly one value must be specified"#,
                "spec.devices[0].capacity[m].requestPolicy: Forbidden: allowMultipleAllocations must be true",
                "spec.devices[0].taints[0].effect: Required value",
                "spec.devices[0].consumesCounters[0].counters: Required value",
                "spec.devices[0]: Invalid value: null: `nodeName`, `nodeSelector` and `allNodes` can only be set if `perDeviceNodeSelection` is set to true in the ResourceSlice spec",
                "spec.devices[0].bindingFailureConditions: Invalid value: null: bindingFailureConditions are required to use bindingConditions",
            ],
        );
        check_create(
            KIND,
            &slice_with(
                r#","allNodes":true,"devices":[{"name":"a","allowMultipleAllocations":true,
                    "capacity":{"m":{"value":"2Gi","requestPolicy":{"default":"1Gi","validValues":["1Gi","1Gi"]}}}}]"#,
            ),
            &[r#"spec.devices[0].capacity[m].requestPolicy.validValues[1]: Duplicate value: "1073741824""#],
        );
    }

    #[test]
    fn slice_has_counters_or_devices() {
        let counters = r#""sharedCounters":[{"name":"c","counters":{"x":{"value":"1"}}}]"#;
        check_create(KIND, &slice_with(&format!(r#","allNodes":true,{counters}"#)), &[]);

        for other in ["[]", r#"[{"name":"a"}]"#] {
            check_create(
                KIND,
                &slice_with(&format!(r#","allNodes":true,{counters},"devices":{other}"#)),
                &[r#"spec: Invalid value: "": only one of `sharedCounters` or `devices` is allowed"#],
            );
        }
    }

    #[test]
    fn node_name_is_immutable() {
        check_update(
            KIND,
            "",
            &slice_with(r#","nodeName":"n""#),
            &slice_with(r#","nodeName":"m""#),
            &[r#"spec.nodeName: Invalid value: "m": field is immutable"#],
        );
    }
}
