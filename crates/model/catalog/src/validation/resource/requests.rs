//! Device requests, constraints and configuration of a claim.

use super::device_taint_rule::validate_device_toleration;
use super::names::{validate_fully_qualified_name, validate_label, validate_subdomain};
use super::selectors::validate_selectors;
use super::{by_itself, by_name, validate_set, validate_slice};
use crate::feature_gates::{FeatureGates, Gate};
use crate::validation::pod::validate_csi_driver_name;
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
pub(super) fn validate_device_claim(devices: &FieldValue<'_>, gates: FeatureGates, errors: &mut ErrorList) {
    validate_set(&devices.get("requests"), ITEMS_MAX, errors, by_name, |request, errors| {
        validate_device_request(request, gates, errors)
    });
    validate_slice(&devices.get("constraints"), ITEMS_MAX, errors, |constraint, errors| {
        validate_device_constraint(constraint, devices.value(), gates, errors)
    });
    validate_slice(&devices.get("config"), ITEMS_MAX, errors, |config, errors| {
        validate_request_name_refs(&config.get("requests"), devices.value(), errors);
        validate_device_configuration(config, errors);
    });
}

/// Upstream: resource.validateDeviceRequest, resource.validateDeviceSubRequest
fn validate_device_request(request: &FieldValue<'_>, gates: FeatureGates, errors: &mut ErrorList) {
    validate_label(&request.get("name"), errors);

    let exactly = request.get("exactly");
    let alternatives = request.get("firstAvailable");
    match (exactly.is_set(), !alternatives.is_empty()) {
        (false, false) => {
            errors.push(request.required("exactly one of `exactly` or `firstAvailable` is required"));
        }
        (true, true) => errors.push(request.with_value(&Value::Null).invalid(
            "exactly one of `exactly` or `firstAvailable` is required, but multiple fields are set",
        )),
        (true, false) => validate_exact_device_request(&exactly, gates, errors),
        (false, true) => {
            validate_set(&alternatives, ALTERNATIVES_MAX, errors, by_name, |subrequest, errors| {
                validate_label(&subrequest.get("name"), errors);
                validate_exact_device_request(subrequest, gates, errors);
            })
        }
    }
}

/// Upstream: resource.validateExactDeviceRequest, resource.validateDeviceAllocationMode
fn validate_exact_device_request(request: &FieldValue<'_>, gates: FeatureGates, errors: &mut ErrorList) {
    validate_subdomain(&request.get("deviceClassName"), errors);
    validate_selectors(&request.get("selectors"), None, gates, errors);

    let mode = request.get("allocationMode");
    let count = request.get("count");
    match mode.text() {
        "All" if count.int() != 0 => {
            errors.push(count.invalid("must not be specified when allocationMode is 'All'"));
        }
        "ExactCount" if count.int() <= 0 => errors.push(count.invalid("must be greater than zero")),
        "All" | "ExactCount" => {}
        _ => errors.push(mode.not_supported(&["All", "ExactCount"])),
    }

    request.get("tolerations").items().for_each(|toleration| validate_device_toleration(&toleration, errors));
}

/// Upstream: resource.validateDeviceConstraint
fn validate_device_constraint(
    constraint: &FieldValue<'_>,
    devices: &Value,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    validate_request_name_refs(&constraint.get("requests"), devices, errors);

    let match_attribute = constraint.get("matchAttribute");
    let distinct_attribute = constraint.get("distinctAttribute");
    if match_attribute.is_set() {
        validate_fully_qualified_name(&match_attribute, errors);
    } else if distinct_attribute.is_set() {
        validate_fully_qualified_name(&distinct_attribute, errors);
    } else if !gates.is_enabled(Gate::DRAConsumableCapacity) {
        errors.push(match_attribute.required(""));
    } else {
        errors.push(constraint.required(
            "exactly one of \"matchAttribute\" or \"distinctAttribute\" is required, but multiple fields are set",
        ));
    }
}

/// References to requests of the claim.
pub(super) fn validate_request_name_refs(list: &FieldValue<'_>, devices: &Value, errors: &mut ErrorList) {
    validate_set(list, ITEMS_MAX, errors, by_itself, |name, errors| {
        validate_request_name_ref(name, devices, errors)
    });
}

/// Name of a request, or of a request and a subrequest: `gpu`, `gpu/small`. Requests beyond the maximum are not
/// searched: the claim is rejected anyway.
///
/// Upstream: resource.validateRequestNameRef
pub(super) fn validate_request_name_ref(name: &FieldValue<'_>, devices: &Value, errors: &mut ErrorList) {
    const NOT_FOUND: &str = "must be the name of a request in the claim or the name of a request and a subrequest separated by '/'";

    let parts: Vec<&str> = name.text().split('/').collect();
    if parts.len() > 2 {
        errors.push(name.invalid(NOT_FOUND));
        return;
    }
    parts.iter().for_each(|part| validate_label(&name.with_value(&Value::from(*part)), errors));

    let find_by_name = |list: Option<&Value>, name: &str| {
        list.and_then(Value::as_list)?.iter().take(ITEMS_MAX).find(|item| by_name(item) == name).cloned()
    };
    let request = find_by_name(devices.get("requests"), parts[0]);
    let found = match parts.get(1) {
        Some(subrequest) => {
            request.and_then(|request| find_by_name(request.get("firstAvailable"), subrequest))
        }
        None => request,
    };
    if found.is_none() {
        errors.push(name.invalid(NOT_FOUND));
    }
}

/// Opaque configuration for a driver.
///
/// Upstream: resource.validateDeviceConfiguration, resource.validateOpaqueConfiguration
pub(super) fn validate_device_configuration(holder: &FieldValue<'_>, errors: &mut ErrorList) {
    let opaque = holder.get("opaque");
    if !opaque.is_set() {
        errors.push(opaque.required(""));
        return;
    }
    validate_csi_driver_name(&opaque.get("driver"), errors);
    validate_raw_extension(&opaque.get("parameters"), errors);
}

/// JSON object of limited size.
pub(super) fn validate_raw_extension(field: &FieldValue<'_>, errors: &mut ErrorList) {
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
