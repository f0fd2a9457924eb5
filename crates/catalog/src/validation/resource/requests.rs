//! Device requests, constraints and configuration of a claim.

use super::lists::{by_itself, by_name, list, set};
use super::names::{fully_qualified, label, subdomain};
use super::selectors::selectors;
use super::taints::toleration;
use crate::feature_gates::{FeatureGates, Gate};
use crate::validation::pod::csi_driver;
use pintle_meta::Value;
use pintle_schema::decode::raw;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Requests, constraints, configurations and selectors, each.
pub(super) const ITEMS_MAX: usize = 32;
const ALTERNATIVES_MAX: usize = 8;
/// Bytes of an expression, and of opaque parameters.
pub(super) const TEXT_MAX: usize = 10 * 1024;

/// `devices` of a claim's spec.
///
/// Upstream: resource.validateDeviceClaim, resource.validateDeviceClaimConfiguration
pub(super) fn devices(devices: &FieldValue<'_>, gates: FeatureGates, errors: &mut ErrorList) {
    set(&devices.get("requests"), ITEMS_MAX, errors, by_name, |one, errors| request(one, gates, errors));
    list(&devices.get("constraints"), ITEMS_MAX, errors, |one, errors| {
        constraint(one, devices.value(), gates, errors)
    });
    list(&devices.get("config"), ITEMS_MAX, errors, |one, errors| {
        references(&one.get("requests"), devices.value(), errors);
        configuration(one, errors);
    });
}

/// Upstream: resource.validateDeviceRequest, resource.validateDeviceSubRequest
fn request(request: &FieldValue<'_>, gates: FeatureGates, errors: &mut ErrorList) {
    label(&request.get("name"), errors);
    let exactly = request.get("exactly");
    let alternatives = request.get("firstAvailable");
    match (exactly.is_set(), !alternatives.is_empty()) {
        (false, false) => {
            errors.push(request.required("exactly one of `exactly` or `firstAvailable` is required"));
        }
        (true, true) => errors.push(request.with_value(&Value::Null).invalid(
            "exactly one of `exactly` or `firstAvailable` is required, but multiple fields are set",
        )),
        (true, false) => exact_request(&exactly, gates, errors),
        (false, true) => set(&alternatives, ALTERNATIVES_MAX, errors, by_name, |one, errors| {
            label(&one.get("name"), errors);
            exact_request(one, gates, errors);
        }),
    }
}

/// Upstream: resource.validateExactDeviceRequest, resource.validateDeviceAllocationMode
fn exact_request(wanted: &FieldValue<'_>, gates: FeatureGates, errors: &mut ErrorList) {
    subdomain(&wanted.get("deviceClassName"), errors);
    selectors(&wanted.get("selectors"), gates, errors);
    let mode = wanted.get("allocationMode");
    let count = wanted.get("count");
    match mode.text() {
        "All" if count.int() != 0 => {
            errors.push(count.invalid("must not be specified when allocationMode is 'All'"));
        }
        "ExactCount" if count.int() <= 0 => errors.push(count.invalid("must be greater than zero")),
        "All" | "ExactCount" => {}
        _ => errors.push(mode.not_supported(&["All", "ExactCount"])),
    }
    wanted.get("tolerations").items().for_each(|one| toleration(&one, errors));
}

/// Upstream: resource.validateDeviceConstraint
fn constraint(constraint: &FieldValue<'_>, devices: &Value, gates: FeatureGates, errors: &mut ErrorList) {
    references(&constraint.get("requests"), devices, errors);
    let same = constraint.get("matchAttribute");
    let other = constraint.get("distinctAttribute");
    if same.is_set() {
        fully_qualified(&same, errors);
    } else if other.is_set() {
        fully_qualified(&other, errors);
    } else if !gates.is_enabled(Gate::DRAConsumableCapacity) {
        errors.push(same.required(""));
    } else {
        errors.push(constraint.required(
            "exactly one of \"matchAttribute\" or \"distinctAttribute\" is required, but multiple fields are set",
        ));
    }
}

/// References to requests of the claim.
pub(super) fn references(list: &FieldValue<'_>, devices: &Value, errors: &mut ErrorList) {
    set(list, ITEMS_MAX, errors, by_itself, |name, errors| reference(name, devices, errors));
}

/// Name of a request, or of a request and a subrequest: `gpu`, `gpu/small`. Requests beyond the maximum are not
/// searched: the claim is rejected anyway.
///
/// Upstream: resource.validateRequestNameRef
pub(super) fn reference(name: &FieldValue<'_>, devices: &Value, errors: &mut ErrorList) {
    const NOT_FOUND: &str = "must be the name of a request in the claim or the name of a request and a subrequest separated by '/'";
    let parts: Vec<&str> = name.text().split('/').collect();
    if parts.len() > 2 {
        return errors.push(name.invalid(NOT_FOUND));
    }
    parts.iter().for_each(|part| label(&name.with_value(&Value::from(*part)), errors));
    let named = |list: Option<&Value>, name: &str| {
        list.and_then(Value::as_list)?.iter().take(ITEMS_MAX).find(|item| by_name(item) == name).cloned()
    };
    let request = named(devices.get("requests"), parts[0]);
    let found = match parts.get(1) {
        Some(sub) => request.and_then(|request| named(request.get("firstAvailable"), sub)),
        None => request,
    };
    if found.is_none() {
        errors.push(name.invalid(NOT_FOUND));
    }
}

/// Opaque configuration for a driver.
///
/// Upstream: resource.validateDeviceConfiguration, resource.validateOpaqueConfiguration
pub(super) fn configuration(holder: &FieldValue<'_>, errors: &mut ErrorList) {
    let opaque = holder.get("opaque");
    if !opaque.is_set() {
        return errors.push(opaque.required(""));
    }
    csi_driver(&opaque.get("driver"), errors);
    parameters(&opaque.get("parameters"), errors);
}

/// JSON object of limited size.
pub(super) fn parameters(field: &FieldValue<'_>, errors: &mut ErrorList) {
    let json = raw::bytes(field.value());
    let omitted = Value::from("<value omitted>");

    if !field.is_set() {
        errors.push(field.required(""));
    } else if json.len() > TEXT_MAX {
        errors.push(field.too_long(TEXT_MAX));
    } else if let Some(error) = raw::overflow_error(&json) {
        errors.push(field.with_value(&omitted).invalid(format!("error parsing data as JSON: {error}")));
    } else if field.value().as_map().is_none() {
        errors.push(field.with_value(&omitted).invalid("must be a valid JSON object"));
    }
}
