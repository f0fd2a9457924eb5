//! Allocation result of a ResourceClaim.

use super::device_taint_rule::validate_device_toleration;
use super::names::{validate_label, validate_pool_name, validate_uid};
use super::requests::{
    ITEMS_MAX, validate_device_configuration, validate_request_name_ref, validate_request_name_refs,
};
use super::validate_slice;
use crate::feature_gates::FeatureGates;
use crate::validation::declarative::{Rule, validate_rules};
use crate::validation::field_rules::required_enum;
use crate::validation::pod::{validate_csi_driver_name, validate_node_selector};
use pintle_meta::{UngatedChange, Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Binding conditions, and binding failure conditions.
const BINDING_MAX: usize = 4;

const ALL_OPERATIONS: &str = "*";
const PREPARE: &str = "NodePrepareResources";
const UNPREPARE: &str = "NodeUnprepareResources";
const NODE_OPERATIONS: &[Rule] =
    &[Rule::Unique(""), Rule::EachItem(&[Rule::Enum(&[ALL_OPERATIONS, PREPARE, UNPREPARE])])];

/// New allocation for the requests in `devices`.
///
/// Upstream: resource.validateAllocationResult, resource.validateDeviceAllocationResult
/// Upstream: resource.validateDeviceRequestAllocationResult, resource.validateDeviceAllocationConfiguration
/// Upstream: resource.validateAllocationConfigSource
pub(super) fn validate_allocation_result(
    allocation: &FieldValue<'_>,
    devices: &Value,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    validate_slice(&allocation.get("devices.results"), ITEMS_MAX, errors, |result, errors| {
        validate_request_name_ref(&result.get("request"), devices, errors);
        validate_csi_driver_name(&result.get("driver"), errors);
        validate_pool_name(&result.get("pool"), errors);
        validate_label(&result.get("device"), errors);
        validate_device_binding_parameters(result, errors);
        if UngatedChange::AllocatedTolerationsAreValidated.applies(gates) {
            for toleration in result.get("tolerations").items() {
                validate_device_toleration(&toleration, errors);
            }
        }
        if result.get("shareID").is_set() {
            validate_uid(&result.get("shareID"), errors);
        }
        validate_skip_node_operations(&result.get("skipNodeOperations"), errors);
    });

    // Configuration of the claim and of its device class.
    validate_slice(&allocation.get("devices.config"), 2 * ITEMS_MAX, errors, |config, errors| {
        required_enum(&config.get("source"), &["FromClaim", "FromClass"], errors);
        validate_request_name_refs(&config.get("requests"), devices, errors);
        validate_device_configuration(config, errors);
    });

    if allocation.get("nodeSelector").is_set() {
        validate_node_selector(&allocation.get("nodeSelector"), false, errors);
    }
}

/// Calls of the driver that the kubelet omits.
///
/// See upstream: resource.validateSkipNodeOperations
pub(super) fn validate_skip_node_operations(operations: &FieldValue<'_>, errors: &mut ErrorList) {
    let skips = |name: &str| operations.list().iter().any(|operation| operation.as_str() == Some(name));
    if skips(PREPARE) && !skips(UNPREPARE) && !skips(ALL_OPERATIONS) {
        errors.push(
            operations.invalid(format!("{PREPARE} cannot be skipped unless {UNPREPARE} is also skipped")),
        );
    }
    validate_rules(operations, None, NODE_OPERATIONS, errors);
}

/// Binding conditions and binding failure conditions: both or none.
///
/// Upstream: resource.validateDeviceBindingParameters
pub(super) fn validate_device_binding_parameters(device: &FieldValue<'_>, errors: &mut ErrorList) {
    let conditions = device.get("bindingConditions");
    let failures = device.get("bindingFailureConditions");

    for list in [&conditions, &failures] {
        validate_slice(list, BINDING_MAX, errors, |condition, errors| {
            errors.extend(condition.each_invalid(names::qualified_name(condition.text())));
        });
    }

    let mut condition_names = Lookup::new();
    let mut failure_names = Lookup::new();
    for (condition, value) in conditions.items().zip(conditions.list()) {
        if !condition_names.add(value.as_str().unwrap_or_default()) {
            errors.push(condition.duplicate());
        }
    }
    for (condition, value) in failures.items().zip(failures.list()) {
        let name = value.as_str().unwrap_or_default();
        if !failure_names.add(name) {
            errors.push(condition.duplicate());
        }
        if condition_names.has(name) {
            errors
                .push(condition.invalid("bindingFailureConditions must not overlap with bindingConditions"));
        }
    }

    if conditions.is_empty() && !failures.is_empty() {
        errors.push(conditions.invalid("bindingConditions are required to use bindingFailureConditions"));
    }
    if failures.is_empty() && !conditions.is_empty() {
        errors.push(failures.invalid("bindingFailureConditions are required to use bindingConditions"));
    }
}
