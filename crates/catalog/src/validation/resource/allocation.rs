//! Allocation result of a ResourceClaim.

use super::lists::list;
use super::names::{label, pool, uid};
use super::requests::{ITEMS_MAX, configuration, reference, references};
use crate::validation::pod::{csi_driver, node_selector};
use pintle_meta::{Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Binding conditions, and binding failure conditions.
const BINDING_MAX: usize = 4;

/// New allocation for the requests in `devices`.
///
/// Upstream: resource.validateAllocationResult, resource.validateDeviceAllocationResult
/// Upstream: resource.validateDeviceRequestAllocationResult, resource.validateDeviceAllocationConfiguration
/// Upstream: resource.validateAllocationConfigSource
pub(super) fn allocation(allocation: &FieldValue<'_>, devices: &Value, errors: &mut ErrorList) {
    list(&allocation.get("devices.results"), ITEMS_MAX, errors, |one, errors| {
        reference(&one.get("request"), devices, errors);
        csi_driver(&one.get("driver"), errors);
        pool(&one.get("pool"), errors);
        label(&one.get("device"), errors);
        binding(one, errors);
        if one.get("shareID").is_set() {
            uid(&one.get("shareID"), errors);
        }
    });
    // Configuration of the claim and of its device class.
    list(&allocation.get("devices.config"), 2 * ITEMS_MAX, errors, |one, errors| {
        let source = one.get("source");
        match source.text() {
            "FromClaim" | "FromClass" => {}
            "" => errors.push(source.required("")),
            _ => errors.push(source.not_supported(&["FromClaim", "FromClass"])),
        }
        references(&one.get("requests"), devices, errors);
        configuration(one, errors);
    });
    if allocation.get("nodeSelector").is_set() {
        node_selector(&allocation.get("nodeSelector"), false, errors);
    }
}

/// Binding conditions and binding failure conditions: both or none.
///
/// Upstream: resource.validateDeviceBindingParameters
pub(super) fn binding(device: &FieldValue<'_>, errors: &mut ErrorList) {
    let conditions = device.get("bindingConditions");
    let failures = device.get("bindingFailureConditions");
    for all in [&conditions, &failures] {
        list(all, BINDING_MAX, errors, |one, errors| {
            errors.extend(one.each_invalid(names::qualified_name(one.text())));
        });
    }
    let mut wanted = Lookup::new();
    let mut unwanted = Lookup::new();
    for (one, value) in conditions.items().zip(conditions.list()) {
        errors.extend((!wanted.add(value.as_str().unwrap_or_default())).then(|| one.duplicate()));
    }
    for (one, value) in failures.items().zip(failures.list()) {
        let name = value.as_str().unwrap_or_default();
        errors.extend((!unwanted.add(name)).then(|| one.duplicate()));
        if wanted.has(name) {
            errors.push(one.invalid("bindingFailureConditions must not overlap with bindingConditions"));
        }
    }
    if conditions.is_empty() && !failures.is_empty() {
        errors.push(conditions.invalid("bindingConditions are required to use bindingFailureConditions"));
    }
    if failures.is_empty() && !conditions.is_empty() {
        errors.push(failures.invalid("bindingFailureConditions are required to use bindingConditions"));
    }
}
