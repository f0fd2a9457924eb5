//! Device of a ResourceSlice.

use super::allocation::binding;
use super::attributes::{attribute, count_values};
use super::capacity::capacity;
use super::lists::{list, map, set};
use super::names::{label, label_key, qualified};
use super::resource_slice::COUNTERS_MAX;
use super::taints::taint;
use crate::validation::pod::{is_native, node_selector};
use pintle_meta::{Value, names};
use pintle_schema::validation::{ErrorList, FieldValue, quantity};

/// Attributes and capacities together.
const MEMBERS_MAX: usize = 32;
/// Values of all attributes together.
const VALUES_MAX: usize = 48;
const TAINTS_MAX: usize = 16;
const CONSUMPTIONS_MAX: usize = 2;

/// `chooses`: each device of the slice has its own node selection.
///
/// Upstream: resource.validateDevice
pub(super) fn device(device: &FieldValue<'_>, chooses: bool, errors: &mut ErrorList) {
    label(&device.get("name"), errors);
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
    let shared = device.get("allowMultipleAllocations").flag();
    map(&attributes, usize::MAX, errors, qualified, attribute);
    map(&capacities, usize::MAX, errors, qualified, |one, errors| capacity(one, shared, errors));
    list(&device.get("taints"), TAINTS_MAX, errors, taint);
    set(&device.get("consumesCounters"), CONSUMPTIONS_MAX, errors, counter_set, consumption);
    node_selection(device, chooses, errors);
    binding(device, errors);
    for (name, mapping) in device.get("nodeAllocatableResourceMappings").entries() {
        node_resource(name, &mapping, &capacities, errors);
    }
}

/// How much of a resource of the node the device consumes.
///
/// Upstream: resource.validateNodeAllocatableResourceMappings
fn node_resource(name: &str, mapping: &FieldValue<'_>, capacities: &FieldValue<'_>, errors: &mut ErrorList) {
    if !is_native(name) {
        errors.push(mapping.with_value(&name.into()).invalid("must be a node allocatable resource name"));
    }

    let multiplier = mapping.get("allocationMultiplier");
    let key = mapping.get("capacityKey");
    if quantity(&multiplier).sign() <= 0 {
        errors.push(multiplier.invalid("must be positive"));
    }
    if key.is_set() && key.is_empty() {
        errors.push(key.invalid("capacityKey must not be an empty string"));
    } else if key.is_set() && !capacities.key(key.text()).is_set() {
        errors.push(key.not_found());
    }
}

fn counter_set(consumption: &Value) -> &str {
    consumption.text_at(&["counterSet"])
}

/// Upstream: resource.validateDeviceCounterConsumption
fn consumption(consumption: &FieldValue<'_>, errors: &mut ErrorList) {
    let set = consumption.get("counterSet");
    let counters = consumption.get("counters");
    if set.is_empty() {
        errors.push(set.required(""));
    } else {
        label(&set, errors);
    }
    if counters.is_empty() {
        errors.push(counters.required(""));
    }
    map(&counters, COUNTERS_MAX, errors, label_key, |_, _| {});
}

fn node_selection(device: &FieldValue<'_>, chooses: bool, errors: &mut ErrorList) {
    if chooses {
        nodes(device, "must not be empty", false, errors);
    } else if ["nodeName", "nodeSelector", "allNodes"].iter().any(|member| device.get(member).is_set()) {
        errors.push(device.with_value(&Value::Null).invalid(
            "`nodeName`, `nodeSelector` and `allNodes` can only be set if `perDeviceNodeSelection` is set to true in the ResourceSlice spec",
        ));
    }
}

/// Exactly one field that selects the nodes of a slice or device. Returns whether the slice leaves this to its devices.
///
/// Upstream: resource.validateNodeName
pub(super) fn nodes(
    holder: &FieldValue<'_>,
    when_empty: &str,
    of_slice: bool,
    errors: &mut ErrorList,
) -> bool {
    let mut selections = Vec::new();
    let name = holder.get("nodeName");
    let selector = holder.get("nodeSelector");
    if name.is_set() && name.is_empty() {
        errors.push(name.invalid(when_empty));
    } else if name.is_set() {
        selections.push("`nodeName`");
        errors.extend(name.each_invalid(names::dns1123_subdomain(name.text())));
    }
    if selector.is_set() {
        selections.push("`nodeSelector`");
        node_selector(&selector, false, errors);
        let terms = selector.get("nodeSelectorTerms");
        if of_slice && terms.len() != 1 {
            errors.push(terms.invalid("must have exactly one node selector term"));
        }
    }
    let flags: &[(&str, &str)] =
        &[("allNodes", "`allNodes`"), ("perDeviceNodeSelection", "`perDeviceNodeSelection`")];
    for (member, quoted) in &flags[..if of_slice { 2 } else { 1 }] {
        let flag = holder.get(member);
        if flag.flag() {
            selections.push(quoted);
        } else if flag.is_set() {
            errors.push(flag.invalid("must be either unset or set to true"));
        }
    }
    let one = match of_slice {
        true => "exactly one of `nodeName`, `nodeSelector`, `allNodes`, `perDeviceNodeSelection` is required",
        false => {
            "exactly one of `nodeName`, `nodeSelector`, or `allNodes` is required when `perDeviceNodeSelection` is set to true in the ResourceSlice spec"
        }
    };
    match selections.len() {
        0 => errors.push(holder.required(one)),
        1 => {}
        _ => {
            let more = if of_slice { ", but multiple fields are set" } else { "" };
            let shown = Value::from(format!("{{{}}}", selections.join(", ")));
            errors.push(holder.with_value(&shown).invalid(format!("{one}{more}")));
        }
    }
    of_slice && holder.get("perDeviceNodeSelection").flag()
}
