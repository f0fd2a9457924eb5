//! Device of a ResourceSlice.

use super::allocation::validate_device_binding_parameters;
use super::attributes::{count_values, validate_device_attribute};
use super::capacity::validate_device_capacity;
use super::lists::{validate_map, validate_set, validate_slice};
use super::names::{validate_label, validate_qualified_name};
use super::node_resources::{validate_capacity_key, validate_node_allocatable_resources};
use super::resource_slice::validate_named_counters;
use super::taints::validate_device_taint;
use crate::feature_gates::FeatureGates;
use crate::validation::declarative::{Rule, validate_rules};
use crate::validation::pod::{is_native, validate_node_selector};
use pintle_meta::{Value, names};
use pintle_schema::validation::{ErrorList, FieldValue, quantity};

/// Attributes and capacities together.
const MEMBERS_MAX: usize = 32;
/// Values of all attributes together.
const VALUES_MAX: usize = 48;
const TAINTS_MAX: usize = 16;
const CONSUMPTIONS_MAX: usize = 2;
const COMPATIBILITY_GROUPS: &[Rule] =
    &[Rule::MaxItems(2), Rule::Unique(""), Rule::EachItem(&[Rule::Format(names::dns1123_label)])];

/// `per_device_node_selection`: each device of the slice has its own node selection. A device may keep the errors
/// of capacities that it has in `old_devices`.
///
/// Upstream: resource.validateDevice
pub(super) fn validate_device(
    device: &FieldValue<'_>,
    old_devices: Option<&FieldValue<'_>>,
    per_device_node_selection: bool,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    validate_label(&device.get("name"), errors);

    let attributes = device.get("attributes");
    let capacities = device.get("capacity");
    let members = attributes.len() + capacities.len();
    if members > MEMBERS_MAX {
        let detail = format!("the total number of attributes and capacities must not exceed {MEMBERS_MAX}");
        errors.push(device.with_value(&Value::Int(members as i64)).invalid(detail));
    }

    let values = count_values(device.value());
    if values > VALUES_MAX {
        let detail = format!("the total number of attribute values must not exceed {VALUES_MAX}");
        errors.push(device.with_value(&Value::Int(values as i64)).invalid(detail));
    }

    let allow_multiple_allocations = device.get("allowMultipleAllocations").flag();
    validate_map(&attributes, usize::MAX, errors, validate_qualified_name, validate_device_attribute);

    let errors_before = errors.len();
    validate_map(&capacities, usize::MAX, errors, validate_qualified_name, |capacity, errors| {
        validate_device_capacity(capacity, allow_multiple_allocations, gates, errors)
    });
    if errors.len() > errors_before && old_devices.is_some_and(|old| keeps_capacities(device, old)) {
        errors.truncate(errors_before);
    }

    validate_slice(&device.get("taints"), TAINTS_MAX, errors, validate_device_taint);
    validate_set(
        &device.get("consumesCounters"),
        CONSUMPTIONS_MAX,
        errors,
        counter_set,
        validate_counter_consumption,
    );

    validate_device_node_selection(device, per_device_node_selection, errors);
    validate_device_binding_parameters(device, errors);
    for (name, mapping) in device.get("nodeAllocatableResourceMappings").entries() {
        validate_node_resource_mapping(name, &mapping, &capacities, errors);
    }
    validate_node_allocatable_resources(device, errors);
}

/// kube-apiserver ignores `allowMultipleAllocations` here, and so accepts request policies that have lost it.
fn keeps_capacities(device: &FieldValue<'_>, old_devices: &FieldValue<'_>) -> bool {
    const MEMBERS: [&str; 3] = ["name", "allowMultipleAllocations", "capacity"];
    old_devices.items().any(|old| MEMBERS.iter().all(|member| old.get(member).is_equal(&device.get(member))))
}

/// How much of a resource of the node the device consumes, in the field of 1.36.
///
/// Upstream: resource.validateNodeAllocatableResourceMappings
fn validate_node_resource_mapping(
    name: &str,
    mapping: &FieldValue<'_>,
    capacities: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    if !is_native(name) {
        errors.push(mapping.with_value(&name.into()).invalid("must be a node allocatable resource name"));
    }

    let multiplier = mapping.get("allocationMultiplier");
    if quantity(&multiplier).sign() <= 0 {
        errors.push(multiplier.invalid("must be positive"));
    }
    validate_capacity_key(&mapping.get("capacityKey"), capacities, errors);
}

fn counter_set(consumption: &Value) -> &str {
    consumption.text_at(&["counterSet"])
}

/// Upstream: resource.validateDeviceCounterConsumption
fn validate_counter_consumption(consumption: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_named_counters(&consumption.get("counterSet"), &consumption.get("counters"), errors);
    validate_rules(&consumption.get("compatibilityGroups"), None, COMPATIBILITY_GROUPS, errors);
}

fn validate_device_node_selection(
    device: &FieldValue<'_>,
    per_device_node_selection: bool,
    errors: &mut ErrorList,
) {
    if per_device_node_selection {
        validate_node_selection(device, "must not be empty", false, errors);
    } else if ["nodeName", "nodeSelector", "allNodes"].iter().any(|member| device.get(member).is_set()) {
        errors.push(device.with_value(&Value::Null).invalid(
            "`nodeName`, `nodeSelector` and `allNodes` can only be set if `perDeviceNodeSelection` is set to true in the ResourceSlice spec",
        ));
    }
}

/// Exactly one field that selects the nodes of a slice or device. Returns whether the slice leaves this to its devices.
///
/// Upstream: resource.validateNodeName
pub(super) fn validate_node_selection(
    holder: &FieldValue<'_>,
    empty_name_detail: &str,
    is_slice: bool,
    errors: &mut ErrorList,
) -> bool {
    let mut selections = Vec::new();
    let name = holder.get("nodeName");
    let selector = holder.get("nodeSelector");

    if name.is_set() && name.is_empty() {
        errors.push(name.invalid(empty_name_detail));
    } else if name.is_set() {
        selections.push("`nodeName`");
        errors.extend(name.each_invalid(names::dns1123_subdomain(name.text())));
    }

    if selector.is_set() {
        selections.push("`nodeSelector`");
        validate_node_selector(&selector, false, errors);
        let terms = selector.get("nodeSelectorTerms");
        if is_slice && terms.len() != 1 {
            errors.push(terms.invalid("must have exactly one node selector term"));
        }
    }

    let flags: &[(&str, &str)] =
        &[("allNodes", "`allNodes`"), ("perDeviceNodeSelection", "`perDeviceNodeSelection`")];
    for (member, quoted) in &flags[..if is_slice { 2 } else { 1 }] {
        let flag = holder.get(member);
        if flag.flag() {
            selections.push(quoted);
        } else if flag.is_set() {
            errors.push(flag.invalid("must be either unset or set to true"));
        }
    }

    let detail = if is_slice {
        "exactly one of `nodeName`, `nodeSelector`, `allNodes`, `perDeviceNodeSelection` is required"
    } else {
        "exactly one of `nodeName`, `nodeSelector`, or `allNodes` is required when `perDeviceNodeSelection` is set to true in the ResourceSlice spec"
    };
    match selections.len() {
        0 => errors.push(holder.required(detail)),
        1 => {}
        _ => {
            let suffix = if is_slice { ", but multiple fields are set" } else { "" };
            let set_fields = Value::from(format!("{{{}}}", selections.join(", ")));
            errors.push(holder.with_value(&set_fields).invalid(format!("{detail}{suffix}")));
        }
    }

    is_slice && holder.get("perDeviceNodeSelection").flag()
}
