//! ResourceSlice: fields whose feature gates are off are dropped.

use super::convert;
use super::device_taint_rule::set_time_added;
use crate::cells::is_set;
use crate::feature_gates::Gate;
use crate::fields::{at_mut, bump_when_unequal, definition, items_mut};
use crate::strategy::gated_fields::{GatedFields, drop_gated, gated};
use pintle_meta::{GroupVersionKind, UngatedChange, Value};
use pintle_schema::{Strategy, ValidationContext};

const DEVICES: [&str; 2] = ["spec", "devices"];

/// Upstream: resourceslice.dropDisabledFields
const FIELDS: [GatedFields; 5] = [
    gated(
        Gate::DRAConsumableCapacity,
        &["spec.devices.*.basic?.allowMultipleAllocations", "spec.devices.*.basic?.capacity.*.requestPolicy"],
    ),
    gated(
        Gate::DRADeviceBindingConditions,
        &["spec.devices.*.basic?.bindingConditions|bindingFailureConditions|bindsToNode"],
    ),
    gated(Gate::DRADeviceTaints, &["spec.devices.*.basic?.taints"]),
    gated(Gate::DRAListTypeAttributes, &["spec.devices.*.basic?.attributes.*.bools|ints|strings|versions"]),
    gated(
        Gate::DRAPartitionableDevices,
        &[
            "spec.sharedCounters|perDeviceNodeSelection",
            "spec.devices.*.basic?.consumesCounters|nodeName|nodeSelector|allNodes",
        ],
    ),
];

const FIELDS_BEFORE_1_37: &[GatedFields] =
    &[gated(Gate::DRANodeAllocatableResources, &["spec.devices.*.basic?.nodeAllocatableResourceMappings"])];
const FIELDS_SINCE_1_37: &[GatedFields] = &[
    gated(
        Gate::DRADeviceCompatibilityGroups,
        &["spec.devices.*.basic?.consumesCounters.*.compatibilityGroups"],
    ),
    gated(Gate::DRANodeAllocatableResources, &["spec.devices.*.basic?.nodeAllocatableResources"]),
    gated(Gate::DRAOptionalNodeOperations, &["spec.skipNodeOperations"]),
    gated(Gate::DRAPartitionableDevicesType, &["spec.partitionTypeAttribute"]),
];

/// resource.k8s.io ResourceSlice.
#[derive(Debug)]
pub(super) struct ResourceSlice;

impl Strategy for ResourceSlice {
    fn prepare_for_create(&self, object: &mut Value, ctx: &ValidationContext<'_>) {
        self.prepare_for_update(object, &Value::Null, ctx);
    }

    fn prepare_for_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        let (known, unknown) = if UngatedChange::NodeAllocatableResourcesHaveOverhead.applies(ctx.gates) {
            (FIELDS_SINCE_1_37, FIELDS_BEFORE_1_37)
        } else {
            (FIELDS_BEFORE_1_37, FIELDS_SINCE_1_37)
        };
        // Fields of other versions count as no change, and the one gate that both have does not enable them.
        drop_gated(unknown, object, Some(old), ctx.gates.with(Gate::DRANodeAllocatableResources, false));

        let drops_fields =
            FIELDS.iter().chain(known).any(|fields| fields.drops_from(object, Some(old), ctx.gates));
        if drops_fields && !old.is_null() {
            // The dropped fields count as a change too.
            bump_when_unequal(definition("io.k8s.api.resource.v1.ResourceSlice"), object, old, "spec");
        }
        drop_gated(&FIELDS, object, Some(old), ctx.gates);
        drop_gated(known, object, Some(old), ctx.gates);
        // Admission may have added taints.
        self.set_default_times(object, ctx);
    }

    fn set_default_times(&self, object: &mut Value, ctx: &ValidationContext<'_>) {
        let lacks_time = |taint: &Value| !is_set(taint, &["timeAdded"]);
        if any_device(object, |device| device.items_at(&["taints"]).iter().any(lacks_time)) {
            edit_devices(object, |device| {
                for taint in items_mut(device, &["taints"]) {
                    set_time_added(taint, ctx);
                }
            });
        }
    }

    fn convert(&self, from: &str, to: &str, object: &mut Value) {
        convert::devices(from, to, object, &DEVICES);
    }

    fn unsupported_field_label(&self, kind: &GroupVersionKind, field: &str) -> Option<String> {
        Some(format!("field label not supported for {kind}: {field}"))
    }

    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        vec![object.text_at(&["spec", "nodeName"]).into()]
    }
}

/// Path of the fields of a device: v1beta1 has them in `basic`.
fn fields_path(device: &Value) -> &'static [&'static str] {
    if is_set(device, &["basic"]) { &["basic"] } else { &[] }
}

fn any_device(slice: &Value, predicate: impl Fn(&Value) -> bool) -> bool {
    slice.items_at(&DEVICES).iter().any(|device| device.at(fields_path(device)).is_some_and(&predicate))
}

fn edit_devices(slice: &mut Value, edit: impl Fn(&mut Value)) {
    for device in items_mut(slice, &DEVICES) {
        let path = fields_path(device);
        if let Some(fields) = at_mut(device, path) {
            edit(fields);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;
    use pintle_testkit::json_text;

    const OF_NODE: &str = r#""nodeAllocatableResourceMappings":{"cpu":{}}"#;
    const OF_1_37: &str = r#""nodeAllocatableResources":{"cpu":{}}"#;
    const LISTS: &str = r#""attributes":{"a":{"ints":[1]},"b":{"int":1}}"#;
    const NONE: &str = r#""attributes":{"a":{},"b":{"int":1}}"#;
    const UNDATED: &str = r#""taints":[{"key":"k"},{"key":"l","timeAdded":"1970-01-01T00:00:00Z"}]"#;
    const DATED: &str = r#""taints":[{"key":"k","timeAdded":"1970-01-01T00:00:09Z"},{"key":"l","timeAdded":"1970-01-01T00:00:00Z"}]"#;

    #[test]
    fn drops_disabled_fields_and_sets_time_of_taints() {
        let slice = |device: &str, is_nested: bool| {
            let device = if is_nested { json_text!("basic": {..device}) } else { device.to_owned() };
            parse(json_text!({"spec": {"devices": [{"name": "d"}, {..device}]}}).as_bytes()).unwrap()
        };
        let ctx = ValidationContext { now_unix_seconds: 9, ..ValidationContext::default() };

        for is_nested in [false, true] {
            for (sent, old, expected) in [
                (OF_NODE, "", ""),
                (OF_NODE, OF_NODE, OF_NODE),
                (OF_1_37, "", ""),
                (OF_1_37, OF_1_37, OF_1_37),
                (LISTS, OF_NODE, NONE),
                (LISTS, LISTS, LISTS),
                (UNDATED, "", DATED),
            ] {
                let mut updated = slice(sent, is_nested);
                ResourceSlice.prepare_for_update(&mut updated, &slice(old, is_nested), &ctx);
                updated.take_at(&["metadata"]);
                assert_eq!(updated, slice(expected, is_nested), "{sent} after {old}");
            }
        }
    }
}
