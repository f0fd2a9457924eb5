//! Status of a ResourceClaim: allocation, consumers and device status.

use super::allocation::validate_allocation_result;
use super::lists::{by_itself, validate_set};
use super::names::{validate_label, validate_pool_name, validate_uid};
use super::requests::validate_raw_extension;
use crate::feature_gates::FeatureGates;
use crate::validation::pod::validate_csi_driver_name;
use pintle_meta::{FieldError, Object, Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue, validate_conditions, validate_immutable_field};

const CONSUMERS_MAX: usize = 256;
const CONDITIONS_MAX: usize = 8;
const INTERFACE_MAX: usize = 256;
const HARDWARE_ADDRESS_MAX: usize = 128;
const ADDRESSES_MAX: usize = 16;

/// Status as an update of the one in `old`.
///
/// Upstream: resource.validateResourceClaimStatusUpdate, resource.validateResourceClaimUserReference
pub(super) fn validate_claim_status_update(
    object: &FieldValue<'_>,
    old: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let status = object.get("status");
    let old_status = old.get("status");
    let consumers = status.get("reservedFor");
    validate_set(&consumers, CONSUMERS_MAX, errors, by_uid, validate_consumer_reference);

    let allocation = status.get("allocation");
    validate_device_statuses(&status.get("devices"), allocation.value(), errors);

    if !consumers.is_empty() && !allocation.is_set() {
        errors.push(consumers.forbidden("may not be specified when `allocated` is not set"));
    } else if object.value().deletion_timestamp().is_some()
        && has_new_consumers(&consumers, &old_status.get("reservedFor"))
    {
        let detail =
            "new entries may not be added while `deallocationRequested` or `deletionTimestamp` are set";
        errors.push(consumers.forbidden(detail));
    }

    if allocation.is_set() && old_status.get("allocation").is_set() {
        validate_immutable_field(&allocation, &old_status.get("allocation"), errors);
    } else if allocation.is_set() {
        validate_allocation_result(&allocation, object.get("spec.devices").value(), gates, errors);
    }
}

fn by_uid(consumer: &Value) -> &str {
    consumer.text_at(&["uid"])
}

fn validate_consumer_reference(consumer: &FieldValue<'_>, errors: &mut ErrorList) {
    for member in ["resource", "name", "uid"] {
        let field = consumer.get(member);
        if field.is_empty() {
            errors.push(field.required(""));
        }
    }
}

fn has_new_consumers(consumers: &FieldValue<'_>, old_consumers: &FieldValue<'_>) -> bool {
    let identity =
        |consumer| ["apiGroup", "resource", "name", "uid"].map(|member| Value::text_at(consumer, &[member]));
    let old_identities = Lookup::of(old_consumers.list().iter().map(identity));
    consumers.list().iter().any(|consumer| !old_identities.has(identity(consumer)))
}

/// Upstream: resource.validateDeviceStatus
fn validate_device_statuses(devices: &FieldValue<'_>, allocation: &Value, errors: &mut ErrorList) {
    let results = allocation.items_at(&["devices", "results"]);
    let allocated_devices = Lookup::of(results.iter().map(device_id));
    for device in devices.items() {
        validate_device_id(&device, errors);
        if !allocated_devices.has(device_id(device.value())) {
            let key = device.error_path(KEY);
            let id = device_id_value(device_id(device.value()));
            let error = key.with_value(&id).invalid("must be an allocated device in the claim");
            errors.push(FieldError { path: device.path(), ..error });
        }
        validate_conditions_and_data(&device, errors);
    }

    let mut seen = Lookup::new();
    for (device, value) in devices.items().zip(devices.list()) {
        if !seen.add(device_id(value)) {
            let key = device.error_path(KEY);
            let id = device_id_value(device_id(value));
            errors.push(FieldError { path: device.path(), ..key.with_value(&id).duplicate() });
        }
    }
}

/// Driver, pool, device and share id.
type DeviceId<'a> = [&'a str; 4];

fn device_id(device: &Value) -> DeviceId<'_> {
    ["driver", "pool", "device", "shareID"].map(|member| device.text_at(&[member]))
}

/// No field of a device has this name, so errors show the value as it is.
const KEY: &str = "identity";

/// The Go struct that identifies a device in errors.
fn device_id_value([driver, pool, device, share]: DeviceId<'_>) -> Value {
    let text = |text: &str| Value::from(text);
    Value::from([
        ("Driver", text(driver)),
        ("Pool", text(pool)),
        ("Device", text(device)),
        ("ShareID", text(share)),
    ])
}

fn validate_device_id(device: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_csi_driver_name(&device.get("driver"), errors);
    validate_pool_name(&device.get("pool"), errors);
    validate_label(&device.get("device"), errors);
    if device.get("shareID").is_set() {
        validate_uid(&device.get("shareID"), errors);
    }
}

/// Upstream: resource.validateNetworkDeviceData, resource.validateRawExtension
fn validate_conditions_and_data(device: &FieldValue<'_>, errors: &mut ErrorList) {
    let list = device.get("conditions");
    if list.len() > CONDITIONS_MAX {
        errors.push(list.too_many(CONDITIONS_MAX));
    }
    validate_conditions(&list, errors);

    if device.get("data").is_set() {
        validate_raw_extension(&device.get("data"), errors);
    }

    let network = device.get("networkData");
    for (member, max) in [("interfaceName", INTERFACE_MAX), ("hardwareAddress", HARDWARE_ADDRESS_MAX)] {
        let field = network.get(member);
        if field.byte_len() > max {
            errors.push(field.too_long(max));
        }
    }
    validate_set(&network.get("ips"), ADDRESSES_MAX, errors, by_itself, |address, errors| {
        errors.extend(address.each_invalid(names::interface_address(address.text())));
    });
}
