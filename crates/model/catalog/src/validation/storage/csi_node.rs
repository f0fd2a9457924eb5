//! CSINode. Of an existing driver only `allocatable` can change.

use crate::feature_gates::Gate;
use crate::validation::field_rules::{required, validate_enum};
use crate::validation::pod::validate_csi_driver_name;
use pintle_meta::{FieldError, Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_condition_reason,
    validate_nonnegative_field, validate_object_meta, validate_object_meta_update,
};

/// Bytes of a `nodeID`.
const NODE_ID_MAX: usize = 256;
/// Health conditions of one driver.
const CONDITIONS_MAX: usize = 16;
/// Bytes of the reason of a health condition.
const REASON_MAX: usize = 256;
/// Bytes of the message of a health condition.
const MESSAGE_MAX: usize = 1024;

const HEALTH_STATUSES: [&str; 2] = ["StorageDegraded", "StorageUnreachable"];
/// Optional fields of a health condition, with their values.
const MODES: [(&str, &[&str]); 2] = [
    ("accessMode", &["ReadOnlyMany", "ReadWriteMany", "ReadWriteOnce", "ReadWriteOncePod"]),
    ("volumeMode", &["Filesystem", "Block"]),
];

/// storage.k8s.io CSINode.
#[derive(Debug)]
pub(super) struct CsiNode;

impl Validation for CsiNode {
    /// Upstream: storage.ValidateCSINode, storage.validateCSINodeSpec, storage.validateCSINodeDrivers
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);

        let drivers = object.get("spec.drivers");
        let mut seen = Lookup::new();
        for (driver, value) in drivers.items().zip(drivers.list()) {
            let is_duplicate = !seen.add(driver_name(value));
            validate_csi_node_driver(&driver, is_duplicate, errors);
        }
    }

    /// Upstream: storage.ValidateCSINodeUpdate, storage.ValidateCSINodeStatusUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        if ctx.subresource == "status" {
            validate_object_meta_update(object, old, errors);
            validate_storage_health(&object.get("status.storageHealth"), errors);
            return;
        }

        self.validate(object, ctx, errors);

        let drivers = object.get("spec.drivers");
        let old_drivers = old.get("spec.drivers");
        let indexes = Lookup::last(drivers.list().iter().map(driver_name));
        let is_count_mutable = ctx.gates.is_enabled(Gate::MutableCSINodeAllocatableCount);
        let immutable_part_of =
            |driver: &Value| if is_count_mutable { without_allocatable(driver) } else { driver.clone() };

        for old_driver in old_drivers.list() {
            let Some(index) = indexes.get(driver_name(old_driver)) else { continue };
            let driver = drivers.item(index);
            let immutable_part = immutable_part_of(driver.value());
            if !driver
                .with_value(&immutable_part)
                .is_equal(&driver.with_value(&immutable_part_of(old_driver)))
            {
                let error = driver.with_value(&immutable_part).invalid("field is immutable");
                errors.push(FieldError { path: drivers.path(), ..error });
            }
        }
    }
}

fn driver_name(driver: &Value) -> &str {
    driver.text_at(&["name"])
}

/// `is_duplicate`: an earlier driver has the same name.
///
/// Upstream: storage.validateCSINodeDriver, storage.validateCSINodeDriverNodeID
/// Upstream: storage.validateCSINodeDriverAllocatable
fn validate_csi_node_driver(driver: &FieldValue<'_>, is_duplicate: bool, errors: &mut ErrorList) {
    let name = driver.get("name");
    let node_id = driver.get("nodeID");
    let keys = driver.get("topologyKeys");

    validate_csi_driver_name(&name, errors);
    required(&node_id, errors);
    if node_id.byte_len() > NODE_ID_MAX {
        errors.push(node_id.invalid(format!("must be {NODE_ID_MAX} characters or less")));
    }

    validate_nonnegative_field(&driver.get("allocatable.count"), errors);
    if is_duplicate {
        errors.push(name.duplicate());
    }

    let mut seen = Lookup::new();
    for key in keys.items() {
        // kube-apiserver reports the driver, not the key.
        let field = driver.with_value(key.value());
        if key.text().is_empty() {
            errors.push(field.required(""));
        }
        if !seen.add(key.text()) {
            errors.push(field.duplicate());
        }
        errors.extend(field.each_invalid(names::qualified_name(key.text())));
    }
}

fn without_allocatable(driver: &Value) -> Value {
    let mut driver = driver.clone();
    driver.take_at(&["allocatable"]);
    driver
}

/// Upstream: storage.validateStorageHealth
fn validate_storage_health(drivers: &FieldValue<'_>, errors: &mut ErrorList) {
    let mut seen = Lookup::new();
    for (driver, value) in drivers.items().zip(drivers.list()) {
        let name = driver.get("name");
        if !seen.add(driver_name(value)) {
            errors.push(FieldError { path: driver.path(), ..name.duplicate() });
        }
        validate_csi_driver_name(&name, errors);

        let conditions = driver.get("healthConditions");
        if conditions.len() > CONDITIONS_MAX {
            errors.push(conditions.too_many(CONDITIONS_MAX));
        } else {
            conditions.items().for_each(|condition| validate_storage_health_condition(&condition, errors));
        }
    }
}

/// Upstream: storage.validateStorageHealthCondition
fn validate_storage_health_condition(condition: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_enum(&condition.get("status"), &HEALTH_STATUSES, errors);

    validate_condition_reason(&condition.get("reason"), REASON_MAX, errors);
    let message = condition.get("message");
    if message.byte_len() > MESSAGE_MAX {
        errors.push(message.too_long(MESSAGE_MAX));
    }

    for (member, supported) in MODES {
        let mode = condition.get(member);
        if mode.is_set() && !supported.contains(&mode.text()) {
            errors.push(mode.not_supported(supported));
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update, check_update_with, context_as};
    use pintle_schema::ValidationContext;

    const KIND: &str = "storage.k8s.io/v1/CSINode";

    #[test]
    fn drivers_are_unique_and_have_node_id() {
        check_create(KIND, r#"{"spec":{"drivers":[{"name":"D","nodeID":"n","topologyKeys":["a/b"]}]}}"#, &[]);
        check_create(
            KIND,
            r#"{"spec":{"drivers":[{"name":"d","nodeID":"n","topologyKeys":["z","z"]},
                {"name":"d","nodeID":"","allocatable":{"count":-1}}]}}"#,
            &[
                "spec.drivers[0]: Duplicate value: \"z\"",
                "spec.drivers[1].nodeID: Required value",
                "spec.drivers[1].allocatable.count: Invalid value: -1: must be greater than or equal to 0",
                "spec.drivers[1].name: Duplicate value: \"d\"",
            ],
        );
    }

    #[test]
    fn only_allocatable_can_change() {
        let old = r#"{"spec":{"drivers":[{"name":"d","nodeID":"n","allocatable":{"count":1}}]}}"#;
        let extended = r#"{"spec":{"drivers":[{"name":"e","nodeID":"m"},{"name":"d","nodeID":"n","allocatable":{"count":2}}]}}"#;
        check_update(KIND, "", old, extended, &[]);

        let no_keys = r#"{"spec":{"drivers":[{"name":"d","nodeID":"n","topologyKeys":[]}]}}"#;
        check_update(KIND, "", old, no_keys, &[]);
        check_update(
            KIND,
            "",
            old,
            r#"{"spec":{"drivers":[{"name":"d","nodeID":"m"}]}}"#,
            &[
                "spec.drivers: Invalid value: {\"Name\":\"d\",\"NodeID\":\"m\",\"TopologyKeys\":null,\"Allocatable\":null}: field is immutable",
            ],
        );
    }

    #[test]
    fn status_has_valid_health_conditions_of_each_driver_once() {
        let status = r#"{"status":{"storageHealth":[
            {"name":"d","healthConditions":[
                {"status":"StorageDegraded","reason":"Slow","volumeMode":"Block"}]},
            {"name":"d","healthConditions":[{"status":"Odd","volumeMode":"Odd"}]}]}}"#;
        check_update_with(
            ValidationContext { subresource: "status", ..context_as(37) },
            KIND,
            "{}",
            status,
            &[
                "status.storageHealth[1]: Duplicate value: \"d\"",
                "status.storageHealth[1].healthConditions[0].status: Unsupported value: \"Odd\": \
                 supported values: \"StorageDegraded\", \"StorageUnreachable\"",
                "status.storageHealth[1].healthConditions[0].reason: Required value",
                "status.storageHealth[1].healthConditions[0].volumeMode: Unsupported value: \"Odd\": \
                 supported values: \"Filesystem\", \"Block\"",
            ],
        );
    }
}
