//! `nodeAllocatableResources` of a device: what it takes from the CPU and memory of its node.

use crate::validation::declarative::validate_union;
use crate::validation::pod::is_huge_page;
use pintle_meta::Value;
use pintle_schema::validation::{ErrorList, FieldValue, quantity};

/// See upstream: resource.validateNodeAllocatableResources
pub(super) fn validate_node_allocatable_resources(device: &FieldValue<'_>, errors: &mut ErrorList) {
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
pub(super) fn validate_capacity_key(
    key: &FieldValue<'_>,
    capacities: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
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
