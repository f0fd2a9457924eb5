//! Device of a ResourceSlice, with its attributes.

use super::allocation::validate_device_binding_parameters;
use super::capacity::validate_device_capacity;
use super::counters::validate_counter_consumptions;
use super::device_taint_rule::validate_device_taint;
use super::names::{validate_label, validate_qualified_name};
use super::{validate_map, validate_slice};
use crate::feature_gates::FeatureGates;
use crate::validation::declarative::validate_union;
use crate::validation::pod::{is_huge_page, is_native, validate_node_selector};
use pintle_meta::{Map, Value, names};
use pintle_schema::validation::{ErrorList, FieldValue, quantity};

/// Attributes and capacities together.
const MEMBERS_MAX: usize = 32;
/// Values of all attributes together.
const VALUES_MAX: usize = 48;
const TAINTS_MAX: usize = 16;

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
    validate_counter_consumptions(&device.get("consumesCounters"), gates, errors);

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

/// Bytes of a text value.
const TEXT_MAX: usize = 64;

/// Fields of an attribute with one value.
const SINGLES: [&str; 4] = ["bool", "int", "string", "version"];
/// Fields of an attribute with several values.
const LISTS: [&str; 4] = ["bools", "ints", "strings", "versions"];

/// Exactly one value, or one list of values.
///
/// Upstream: resource.validateDeviceAttribute
fn validate_device_attribute(attribute: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_string_value(&attribute.get("string"), errors);
    if attribute.get("version").is_set() {
        validate_version_value(&attribute.get("version"), errors);
    }

    for name in LISTS {
        let list = attribute.get(name);
        if list.is_set() && list.is_empty() {
            errors.push(list.invalid("must not be empty if specified"));
        }
        match name {
            "strings" => list.items().for_each(|item| validate_string_value(&item, errors)),
            "versions" => list.items().for_each(|item| validate_version_value(&item, errors)),
            _ => {}
        }
    }

    match SINGLES.iter().chain(&LISTS).filter(|member| attribute.get(member).is_set()).count() {
        1 => {}
        0 => {
            errors.push(attribute.with_value(&Value::from("")).invalid("exactly one value must be specified"))
        }
        _ => errors.push(attribute.invalid("exactly one value must be specified")),
    }
}

/// Upstream: resource.validateDeviceAttributeStringValue
fn validate_string_value(text: &FieldValue<'_>, errors: &mut ErrorList) {
    if text.byte_len() > TEXT_MAX {
        errors.push(text.too_long(TEXT_MAX));
    }
}

/// Upstream: resource.validateDeviceAttributeVersionValue
fn validate_version_value(version: &FieldValue<'_>, errors: &mut ErrorList) {
    if semver::Version::parse(version.text()).is_err() {
        errors.push(version.invalid("must be a string compatible with semver.org spec 2.0.0"));
    }
    validate_string_value(version, errors);
}

/// Number of values in all attributes of a device.
///
/// See upstream: resource.numEntriesDeviceAttribute
fn count_values(device: &Value) -> usize {
    let count_list_items =
        |attribute: &Value| LISTS.iter().map(|list| attribute.items_at(&[list]).len()).sum::<usize>();
    attributes_of(device).map(|attribute| count_list_items(attribute).max(1)).sum()
}

/// Whether an attribute of the device is a list.
pub(super) fn has_lists(device: &Value) -> bool {
    attributes_of(device).any(|attribute| LISTS.iter().any(|list| !attribute[*list].is_null()))
}

fn attributes_of(device: &Value) -> impl Iterator<Item = &Value> {
    device["attributes"].as_map().into_iter().flat_map(Map::values)
}

/// `nodeAllocatableResources` of a device: what it takes from the CPU and memory of its node.
///
/// See upstream: resource.validateNodeAllocatableResources
fn validate_node_allocatable_resources(device: &FieldValue<'_>, errors: &mut ErrorList) {
    for (name, resource) in device.get("nodeAllocatableResources").entries() {
        if !matches!(name, "cpu" | "memory") && !is_huge_page(name) {
            errors
                .push(resource.with_value(&name.into()).invalid("must be a node allocatable resource name"));
        }

        let mapping = resource.get("mapping");
        let overhead = resource.get("overhead");
        if !mapping.is_set() && !overhead.is_set() {
            errors.push(resource.required("at least one of mapping or overhead must be set"));
        }
        if mapping.is_set() {
            validate_mapping(&mapping, &device.get("capacity"), errors);
        }
        if overhead.is_set() {
            validate_overhead(&overhead, errors);
        }
    }
}

/// See upstream: resource.validateNodeAllocatableMapping
fn validate_mapping(mapping: &FieldValue<'_>, capacities: &FieldValue<'_>, errors: &mut ErrorList) {
    let key = mapping.get("capacityKey");
    validate_capacity_key(&key, capacities, errors);

    let of_capacity = mapping.get("capacityMultiplier");
    if key.is_set() && !of_capacity.is_set() {
        errors.push(of_capacity.required("capacityMultiplier is required when capacityKey is set"));
    } else if key.is_set() && quantity(&of_capacity).sign() <= 0 {
        errors.push(of_capacity.invalid("must be positive"));
    }

    let of_device = mapping.get("deviceMultiplier");
    if of_device.is_set() && quantity(&of_device).sign() <= 0 {
        errors.push(of_device.invalid("must be positive"));
    }

    if of_capacity.is_set() && !key.is_set() {
        errors.push(key.required("capacityKey is required when capacityMultiplier is set"));
    }
    validate_union(mapping, &["capacityKey", "deviceMultiplier"], errors);
}

/// Optional name of one of the device's capacities.
fn validate_capacity_key(key: &FieldValue<'_>, capacities: &FieldValue<'_>, errors: &mut ErrorList) {
    if key.is_set() && key.is_empty() {
        errors.push(key.invalid("capacityKey must not be an empty string"));
    } else if key.is_set() && !capacities.key(key.text()).is_set() {
        errors.push(key.not_found());
    }
}

/// See upstream: resource.validateNodeAllocatableOverheadMapping
fn validate_overhead(overhead: &FieldValue<'_>, errors: &mut ErrorList) {
    let amounts = [overhead.get("perPod"), overhead.get("perContainer")];
    if !amounts.iter().any(|amount| amount.is_set()) {
        let detail = "at least one of perPod or perContainer must be set";
        errors.push(overhead.with_value(&Value::from("")).invalid(detail));
    }

    for amount in amounts.iter().filter(|amount| quantity(amount).sign() < 0) {
        errors.push(amount.invalid("must be non-negative"));
    }
}
