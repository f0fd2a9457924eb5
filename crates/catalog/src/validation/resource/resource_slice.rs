//! ResourceSlice.

use super::attributes::has_lists;
use super::device::{device, nodes};
use super::lists::{by_name, map, set};
use super::names::{label, label_key, pool};
use crate::validation::pod::csi_driver;
use pintle_meta::Value;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, immutable, metadata, metadata_update,
};

/// Devices of a slice.
const DEVICES_MAX: usize = 128;
/// Devices of a slice if one of them has taints or lists of values, or consumes counters.
const RICH_DEVICES_MAX: usize = 64;
const COUNTER_SETS_MAX: usize = 8;
/// Counters of a set, or that a device consumes from it.
pub(super) const COUNTERS_MAX: usize = 32;

/// resource.k8s.io ResourceSlice.
#[derive(Debug)]
pub(super) struct ResourceSlice;

impl Validation for ResourceSlice {
    /// Upstream: resource.ValidateResourceSlice
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        metadata(object, ctx, errors);
        slice(&object.get("spec"), None, errors);
    }

    /// Upstream: resource.ValidateResourceSliceUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        _ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        metadata_update(object, old, errors);
        slice(&object.get("spec"), Some(&old.get("spec")), errors);
    }
}

/// Upstream: resource.validateResourceSliceSpec
fn slice(spec: &FieldValue<'_>, old: Option<&FieldValue<'_>>, errors: &mut ErrorList) {
    csi_driver(&spec.get("driver"), errors);
    resource_pool(&spec.get("pool"), errors);
    for member in ["pool.name", "driver", "nodeName"] {
        if let Some(old) = old {
            immutable(&spec.get(member), &old.get(member), errors);
        }
    }
    let each = nodes(spec, "must be either unset or set to a non-empty string", true, errors);
    let shared = spec.get("sharedCounters");
    let offered = spec.get("devices");
    if shared.is_set() && offered.is_set() {
        let detail = "only one of `sharedCounters` or `devices` is allowed";
        errors.push(spec.with_value(&Value::from("")).invalid(detail));
    }
    let rich = |device: &Value| {
        ["taints", "consumesCounters"].iter().any(|member| device.get(member).is_some()) || has_lists(device)
    };
    let max = if offered.list().iter().any(rich) { RICH_DEVICES_MAX } else { DEVICES_MAX };
    set(&offered, max, errors, by_name, |one, errors| device(one, each, errors));
    set(&shared, COUNTER_SETS_MAX, errors, by_name, counters);
}

/// Upstream: resource.validateResourcePool
fn resource_pool(field: &FieldValue<'_>, errors: &mut ErrorList) {
    let count = field.get("resourceSliceCount");
    let generation = field.get("generation");
    pool(&field.get("name"), errors);
    if count.int() <= 0 {
        errors.push(count.invalid("must be greater than zero"));
    }
    if generation.int() < 0 {
        errors.push(generation.invalid("must be greater than or equal to zero"));
    }
}

/// Upstream: resource.validateCounterSet
fn counters(set: &FieldValue<'_>, errors: &mut ErrorList) {
    let name = set.get("name");
    let counters = set.get("counters");
    if name.is_empty() {
        errors.push(name.required(""));
    } else {
        label(&name, errors);
    }
    if counters.is_empty() {
        errors.push(counters.required(""));
    }
    map(&counters, COUNTERS_MAX, errors, label_key, |_, _| {});
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update};

    const KIND: &str = "resource.k8s.io/v1/ResourceSlice";

    fn with(members: &str) -> String {
        format!(r#"{{"spec":{{"driver":"d","pool":{{"name":"p","resourceSliceCount":1}}{members}}}}}"#)
    }

    #[test]
    fn exactly_one_node_selection() {
        check_create(KIND, &with(r#","nodeName":"n""#), &[]);
        check_create(
            KIND,
            &with(r#","nodeName":"n","allNodes":true"#),
            &[
                r#"spec: Invalid value: "{`nodeName`, `allNodes`}": exactly one of `nodeName`, `nodeSelector`, `allNodes`, `perDeviceNodeSelection` is required, but multiple fields are set"#,
            ],
        );
        check_create(
            KIND,
            &with(r#","perDeviceNodeSelection":true,"devices":[{"name":"a"},{"name":"b","allNodes":true}]"#),
            &[
                "spec.devices[0]: Required value: exactly one of `nodeName`, `nodeSelector`, or `allNodes` is required when `perDeviceNodeSelection` is set to true in the ResourceSlice spec",
            ],
        );
    }

    #[test]
    fn validates_devices() {
        check_create(
            KIND,
            &with(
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
            &with(
                r#","allNodes":true,"devices":[{"name":"a","allowMultipleAllocations":true,
                    "capacity":{"m":{"value":"2Gi","requestPolicy":{"default":"1Gi","validValues":["1Gi","1Gi"]}}}}]"#,
            ),
            &[r#"spec.devices[0].capacity[m].requestPolicy.validValues[1]: Duplicate value: "1073741824""#],
        );
    }

    #[test]
    fn slice_has_counters_or_devices() {
        let counters = r#""sharedCounters":[{"name":"c","counters":{"x":{"value":"1"}}}]"#;
        check_create(KIND, &with(&format!(r#","allNodes":true,{counters}"#)), &[]);
        for other in ["[]", r#"[{"name":"a"}]"#] {
            check_create(
                KIND,
                &with(&format!(r#","allNodes":true,{counters},"devices":{other}"#)),
                &[r#"spec: Invalid value: "": only one of `sharedCounters` or `devices` is allowed"#],
            );
        }
    }

    #[test]
    fn node_name_is_immutable() {
        check_update(
            KIND,
            "",
            &with(r#","nodeName":"n""#),
            &with(r#","nodeName":"m""#),
            &[r#"spec.nodeName: Invalid value: "m": field is immutable"#],
        );
    }
}
