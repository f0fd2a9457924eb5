//! ResourceClaim and ResourceClaimTemplate. Their specs are immutable.

use super::allocation::validate_allocation_result;
use super::names::{validate_label, validate_pool_name, validate_uid};
use super::requests::{validate_device_claim, validate_raw_extension};
use super::{by_itself, validate_set};
use crate::feature_gates::FeatureGates;
use crate::validation::field_rules::required;
use crate::validation::pod::{validate_csi_driver_name, validate_template_object_meta};
use pintle_meta::{FieldError, Object, Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_conditions, validate_immutable_field,
    validate_object_meta, validate_object_meta_update,
};

/// ResourceClaim.
#[derive(Debug)]
pub(super) struct ResourceClaim;

impl Validation for ResourceClaim {
    /// Upstream: resource.ValidateResourceClaim, resource.validateResourceClaimSpec
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);
        validate_device_claim(&object.get("spec.devices"), ctx.gates, errors);
    }

    /// Upstream: resource.ValidateResourceClaimUpdate, resource.ValidateResourceClaimStatusUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        if ctx.subresource == "status" {
            validate_object_meta_update(object, old, errors);
            validate_claim_status_update(object, old, ctx.gates, errors);
            return;
        }

        validate_object_meta(object, ctx, errors);
        validate_object_meta_update(object, old, errors);
        validate_immutable_field(&object.get("spec"), &old.get("spec"), errors);
    }
}

/// ResourceClaimTemplate.
#[derive(Debug)]
pub(super) struct ResourceClaimTemplate;

impl Validation for ResourceClaimTemplate {
    /// Upstream: resource.ValidateResourceClaimTemplate, resource.validateResourceClaimTemplateSpec
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);
        validate_template_object_meta(&object.get("spec.metadata"), errors);
        validate_device_claim(&object.get("spec.spec.devices"), ctx.gates, errors);
    }

    /// Upstream: resource.ValidateResourceClaimTemplateUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        // An earlier release may have accepted selectors that a new template can't have.
        if object.get("spec").is_equal(&old.get("spec")) {
            validate_object_meta(object, ctx, errors);
        } else {
            self.validate(object, ctx, errors);
        }
        validate_object_meta_update(object, old, errors);
        validate_immutable_field(&object.get("spec"), &old.get("spec"), errors);
    }
}

const CONSUMERS_MAX: usize = 256;
const CONDITIONS_MAX: usize = 8;
const INTERFACE_MAX: usize = 256;
const HARDWARE_ADDRESS_MAX: usize = 128;
const ADDRESSES_MAX: usize = 16;

/// Status as an update of the one in `old`: allocation, consumers and device status.
///
/// Upstream: resource.validateResourceClaimStatusUpdate, resource.validateResourceClaimUserReference
fn validate_claim_status_update(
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
        required(&consumer.get(member), errors);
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

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update};
    use pintle_testkit::{json_text, quoted};

    const KIND: &str = "resource.k8s.io/v1/ResourceClaim";
    const VALID: &str =
        r#"{"spec":{"devices":{"requests":[{"name":"r","exactly":{"deviceClassName":"c"}}]}}}"#;

    #[test]
    fn validates_requests_and_references() {
        check_create(KIND, VALID, &[]);
        check_create(
            KIND,
            r#"{"spec":{"devices":{"requests":[{"name":"r"},{"name":"s","firstAvailable":[{"name":"a","deviceClassName":"c","allocationMode":"All"}]},
                    {"name":"s","exactly":{"deviceClassName":"c","count":-1,"tolerations":[{"operator":"Exists","value":"x"}]}}],
                "constraints":[{"requests":["s/a","s/b"],"matchAttribute":"a/b"}],
                "config":[{"requests":["r"],"opaque":{"driver":"d","parameters":[]}}]}}}"#,
            &[
                "spec.devices.requests[0]: Required value: exactly one of `exactly` or `firstAvailable` is required",
                "spec.devices.requests[2].exactly.count: Invalid value: -1: must be greater than zero",
                r#"spec.devices.requests[2].exactly.tolerations[0].value: Invalid value: "x": must be empty for operator `Exists`"#,
                r#"spec.devices.requests[2]: Duplicate value: "s""#,
                r#"spec.devices.constraints[0].requests[1]: Invalid value: "s/b": must be the name of a request in the claim or the name of a request and a subrequest separated by '/'"#,
                r#"spec.devices.config[0].opaque.parameters: Invalid value: "<value omitted>": must be a valid JSON object"#,
            ],
        );
    }

    #[test]
    fn allocation_is_immutable_and_can_be_reserved() {
        let with_status =
            |status: &str| VALID.replace(r#"{"spec""#, &format!(r#"{{"status":{status},"spec""#));
        let allocated = r#"{"allocation":{"devices":{"results":[{"request":"r","driver":"d","pool":"p","device":"x"}]}}}"#;

        check_update(KIND, "status", VALID, &with_status(allocated), &[]);
        check_update(
            KIND,
            "status",
            VALID,
            &with_status(r#"{"reservedFor":[{"resource":"pods","name":"","uid":"1"}]}"#),
            &[
                "status.reservedFor[0].name: Required value",
                "status.reservedFor: Forbidden: may not be specified when `allocated` is not set",
            ],
        );
        check_update(
            KIND,
            "status",
            VALID,
            &with_status(&allocated.replace("\"x\"", "\"X\"").replace("\"r\"", "\"q\"")),
            &[
                r#"status.allocation.devices.results[0].request: Invalid value: "q": must be the name of a request in the claim or the name of a request and a subrequest separated by '/'"#,
                r#"status.allocation.devices.results[0].device: Invalid value: "X": a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with an alphanumeric character (e.g. 'my-name',  or '123-abc', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?')"#,
            ],
        );
    }

    #[test]
    fn template_update_validates_whole_spec() {
        let template = |name: &str| {
            json_text!({"spec": {"spec": {
                "devices": {"requests": [{"name": quoted!("{name}"), "exactly": {"deviceClassName": "c"}}]}
            }}})
        };

        let errors = crate::validation::testing::update_errors(
            "resource.k8s.io/v1/ResourceClaimTemplate",
            &template("r"),
            &template("R"),
        );
        let paths: Vec<&str> = errors.iter().filter_map(|error| error.split(": ").next()).collect();
        assert_eq!(paths, ["spec.spec.devices.requests[0].name", "spec"]);
    }
}
