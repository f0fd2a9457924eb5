//! Status of a ResourceClaim: allocation, consumers and device status.

use super::allocation::allocation;
use super::lists::{by_itself, set};
use super::names::{label, pool, uid};
use super::requests::parameters;
use crate::validation::pod::csi_driver;
use pintle_meta::{FieldError, Object, Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue, conditions, immutable};

const USERS_MAX: usize = 256;
const CONDITIONS_MAX: usize = 8;
const INTERFACE_MAX: usize = 256;
const HARDWARE_ADDRESS_MAX: usize = 128;
const ADDRESSES_MAX: usize = 16;

/// Status as an update of the one in `old`.
///
/// Upstream: resource.validateResourceClaimStatusUpdate, resource.validateResourceClaimUserReference
pub(super) fn status_change(object: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    let status = object.get("status");
    let before = old.get("status");
    let users = status.get("reservedFor");
    set(
        &users,
        USERS_MAX,
        errors,
        |user| user.text_at(&["uid"]),
        |user, errors| {
            for member in ["resource", "name", "uid"] {
                errors.extend(user.get(member).is_empty().then(|| user.get(member).required("")));
            }
        },
    );
    let allocated = status.get("allocation");
    devices(&status.get("devices"), allocated.value(), errors);
    if !users.is_empty() && !allocated.is_set() {
        errors.push(users.forbidden("may not be specified when `allocated` is not set"));
    } else if object.value().deletion_timestamp().is_some() && has_more(&users, &before.get("reservedFor")) {
        let detail =
            "new entries may not be added while `deallocationRequested` or `deletionTimestamp` are set";
        errors.push(users.forbidden(detail));
    }
    if allocated.is_set() && before.get("allocation").is_set() {
        immutable(&allocated, &before.get("allocation"), errors);
    } else if allocated.is_set() {
        allocation(&allocated, object.get("spec.devices").value(), errors);
    }
}

fn has_more(users: &FieldValue<'_>, before: &FieldValue<'_>) -> bool {
    let identity =
        |user| ["apiGroup", "resource", "name", "uid"].map(|member| Value::text_at(user, &[member]));
    let known = Lookup::of(before.list().iter().map(identity));
    users.list().iter().any(|user| !known.has(identity(user)))
}

/// Upstream: resource.validateDeviceStatus
fn devices(devices: &FieldValue<'_>, allocation: &Value, errors: &mut ErrorList) {
    let results =
        allocation.at(&["devices", "results"]).and_then(Value::as_list).map_or(&[][..], |list| list);
    let allocated = Lookup::of(results.iter().map(identity));
    devices.items().for_each(|device| {
        one(&device, errors);
        if !allocated.has(identity(device.value())) {
            let key = device.error_path(KEY);
            let shown = shown(identity(device.value()));
            let error = key.with_value(&shown).invalid("must be an allocated device in the claim");
            errors.push(FieldError { path: device.path(), ..error });
        }
        conditions_and_data(&device, errors);
    });
    let mut seen = Lookup::new();
    for (device, value) in devices.items().zip(devices.list()) {
        if !seen.add(identity(value)) {
            let key = device.error_path(KEY);
            let shown = shown(identity(value));
            errors.push(FieldError { path: device.path(), ..key.with_value(&shown).duplicate() });
        }
    }
}

/// Driver, pool, device and share id.
type Identity<'a> = [&'a str; 4];

fn identity(device: &Value) -> Identity<'_> {
    ["driver", "pool", "device", "shareID"].map(|member| device.text_at(&[member]))
}

/// No field of a device has this name, so errors show the value as it is.
const KEY: &str = "identity";

/// The Go struct that identifies a device in errors.
fn shown([driver, pool, device, share]: Identity<'_>) -> Value {
    let text = |text: &str| Value::from(text);
    Value::from([
        ("Driver", text(driver)),
        ("Pool", text(pool)),
        ("Device", text(device)),
        ("ShareID", text(share)),
    ])
}

fn one(device: &FieldValue<'_>, errors: &mut ErrorList) {
    csi_driver(&device.get("driver"), errors);
    pool(&device.get("pool"), errors);
    label(&device.get("device"), errors);
    if device.get("shareID").is_set() {
        uid(&device.get("shareID"), errors);
    }
}

/// Upstream: resource.validateNetworkDeviceData, resource.validateRawExtension
fn conditions_and_data(device: &FieldValue<'_>, errors: &mut ErrorList) {
    let list = device.get("conditions");
    if list.len() > CONDITIONS_MAX {
        errors.push(list.too_many(CONDITIONS_MAX));
    }
    conditions(&list, errors);
    if device.get("data").is_set() {
        parameters(&device.get("data"), errors);
    }
    let network = device.get("networkData");
    for (member, max) in [("interfaceName", INTERFACE_MAX), ("hardwareAddress", HARDWARE_ADDRESS_MAX)] {
        errors.extend((network.get(member).byte_len() > max).then(|| network.get(member).too_long(max)));
    }
    set(&network.get("ips"), ADDRESSES_MAX, errors, by_itself, |address, errors| {
        errors.extend(address.each_invalid(names::interface_address(address.text())));
    });
}
