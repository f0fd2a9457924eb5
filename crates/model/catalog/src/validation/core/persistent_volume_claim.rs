//! PersistentVolumeClaim.

use super::claim_spec::validate_persistent_volume_claim_spec;
use crate::feature_gates::{FeatureGates, Gate};
use crate::validation::core::STORAGE_CLASS;
use crate::validation::core::persistent_volume::validate_basic_resource;
use crate::validation::core::volume_health::validate_volume_health_status;
use crate::validation::pod::{is_native, validate_resource_quantity_value};
use pintle_meta::field::go_quote;
use pintle_meta::{Value, names};
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, quantity, validate_immutable_field,
    validate_object_meta, validate_object_meta_update,
};

/// core PersistentVolumeClaim.
#[derive(Debug)]
pub(super) struct PersistentVolumeClaim;

impl Validation for PersistentVolumeClaim {
    /// Upstream: core.ValidatePersistentVolumeClaim
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_persistent_volume_claim(object, None, ctx, errors);
    }

    /// Upstream: core.ValidatePersistentVolumeClaimUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        if ctx.subresource == "status" {
            validate_persistent_volume_claim_status_update(object, old, errors);
            return;
        }

        validate_persistent_volume_claim(object, Some(old), ctx, errors);
        validate_object_meta_update(object, old, errors);
        validate_persistent_volume_claim_update(object, old, ctx.gates, errors);
    }

    fn warnings(&self, object: &FieldValue<'_>, _old: Option<&FieldValue<'_>>) -> Vec<String> {
        persistent_volume_claim_warnings(object)
    }

    fn subresource_warnings(
        &self,
        _object: &FieldValue<'_>,
        _old: &FieldValue<'_>,
        _subresource: &str,
    ) -> Vec<String> {
        Vec::new()
    }
}

fn validate_persistent_volume_claim(
    object: &FieldValue<'_>,
    old: Option<&FieldValue<'_>>,
    ctx: &ValidationContext<'_>,
    errors: &mut ErrorList,
) {
    validate_object_meta(object, ctx, errors);
    let old_spec = old.map(|old| old.get("spec"));
    validate_persistent_volume_claim_spec(&object.get("spec"), old_spec.as_ref(), errors);
}

/// Validates an update. A claim is bound once, gets its class once, and can grow while it is bound.
///
/// Upstream: core.ValidatePersistentVolumeClaimUpdate
fn validate_persistent_volume_claim_update(
    object: &FieldValue<'_>,
    old: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let spec = object.get("spec");
    let old_spec = old.get("spec");

    if !is_class_upgrade_from_annotation(object, old) {
        validate_class_annotation(object, old, errors);
    }
    if !spec.is_equal(&old_spec) {
        validate_immutable_fields(object, old, errors);
    }
    validate_size_update(object, old, errors);

    // kube-apiserver reports this path without `spec`.
    let volume_mode = object.get("spec.volumeMode");
    let error_path = object.error_path("volumeMode");
    validate_immutable_field(&volume_mode.reported_at(&error_path), &old.get("spec.volumeMode"), errors);

    validate_attributes_class_update(object, old, gates, errors);
}

/// Whether the storage class moves from the annotation to its field.
fn is_class_upgrade_from_annotation(object: &FieldValue<'_>, old: &FieldValue<'_>) -> bool {
    let annotations = object.get("metadata.annotations");
    let old_annotations = old.get("metadata.annotations");
    let annotation = annotations.key(STORAGE_CLASS);
    let old_annotation = old_annotations.key(STORAGE_CLASS);
    let class = object.get("spec.storageClassName");

    old_annotation.is_set()
        && !old.get("spec.storageClassName").is_set()
        && class.is_set()
        && class.text() == old_annotation.text()
        && (!annotation.is_set() || annotation.text() == old_annotation.text())
}

/// Upstream: core.ValidateImmutableAnnotation
fn validate_class_annotation(object: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    let annotations = object.get("metadata.annotations");
    let old_annotations = old.get("metadata.annotations");
    let class = annotations.key(STORAGE_CLASS).text();
    if class != old_annotations.key(STORAGE_CLASS).text() {
        errors.push(annotations.get(STORAGE_CLASS).with_value(&class.into()).invalid("field is immutable"));
    }
}

/// The specs are equal, apart from the fields that can change.
fn validate_immutable_fields(object: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    const DETAIL: &str = "spec is immutable after creation except resources.requests and volumeAttributesClassName for bound claims";
    let spec = object.get("spec");
    let old_spec = old.get("spec");
    let mut spec_copy = spec.value().clone();
    let mut old_spec_copy = old_spec.value().clone();
    let class = |spec: &Value| spec.get("storageClassName").filter(|class| !class.is_null()).cloned();

    if old_spec_copy.text_at(&["volumeName"]).is_empty() {
        copy_field(&mut old_spec_copy, &spec_copy, "volumeName");
    }

    if is_class_upgrade_from_annotation(object, old) {
        spec_copy.take_at(&["storageClassName"]);
    } else if class(&old_spec_copy).is_none()
        && let Some(new_class) = class(&spec_copy)
    {
        // A claim without a class can get one: the one in its annotation, if there is any.
        let annotations = old.get("metadata.annotations");
        let annotation = annotations.key(STORAGE_CLASS);
        if !annotation.is_set() || new_class.as_str() == Some(annotation.text()) {
            spec_copy.take_at(&["storageClassName"]);
        }
    }

    if object.get("status.phase").text() == "Bound" {
        const REQUESTS: [&str; 2] = ["resources", "requests"];
        let old_size = old_spec_copy.at(&REQUESTS).and_then(|requests| requests.get("storage")).cloned();
        if spec_copy.at(&REQUESTS).is_some_and(|requests| !requests.is_null())
            && let Some(Value::Map(requests)) = spec_copy.entry_at(&REQUESTS)
        {
            requests.insert("storage", old_size.unwrap_or_else(|| "0".into()));
        }
        copy_field(&mut spec_copy, &old_spec_copy, "volumeAttributesClassName");
    }

    let spec_copy = spec.with_value(&spec_copy);
    let old_spec_copy = old_spec.with_value(&old_spec_copy);
    if !spec_copy.is_equal(&old_spec_copy) {
        errors.push(spec_copy.forbidden(format!("{DETAIL}\n{}", spec_copy.difference(&old_spec_copy))));
    }
}

/// Copies a field from `other`, or removes it.
fn copy_field(spec: &mut Value, other: &Value, member: &str) {
    let Some(value) = other.get(member) else {
        spec.take_at(&[member]);
        return;
    };
    if let Some(spec) = spec.as_map_mut() {
        spec.insert(member, value.clone());
    }
}

/// A failed expansion can be reverted, but not below the capacity.
fn validate_size_update(object: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    const REQUESTS: [&str; 3] = ["spec", "resources", "requests"];
    let storage = |object: &FieldValue<'_>, path: &[&str]| {
        let list = object.value().at(path).cloned().unwrap_or_default();
        quantity(&object.with_value(&list).key("storage"))
    };

    let new_size = storage(object, &REQUESTS);
    if new_size < storage(old, &REQUESTS) && new_size <= storage(old, &["status", "capacity"]) {
        let field = object.get("spec.resources.requests.storage");
        errors.push(field.forbidden("field can not be less than status.capacity"));
    }
}

/// A volume attributes class can be changed, but not removed.
fn validate_attributes_class_update(
    object: &FieldValue<'_>,
    old: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let class = object.get("spec.volumeAttributesClassName");
    let old_class = old.get("spec.volumeAttributesClassName");
    let is_changed = class.value() != old_class.value();
    if is_changed && !gates.is_enabled(Gate::VolumeAttributesClass) {
        errors.push(
            class.forbidden("update is forbidden when the VolumeAttributesClass feature gate is disabled"),
        );
    }
    if !is_changed || !old.get("status.currentVolumeAttributesClassName").is_set() {
        return;
    }

    let new_value = match (class.is_set(), class.text()) {
        (false, _) => "nil",
        (true, "") => "empty string",
        _ => return,
    };
    let detail =
        format!("update to {new_value} is forbidden when status.currentVolumeAttributesClassName is not nil");
    errors.push(class.forbidden(detail));
}

/// States of an expansion.
const RESIZE_STATUSES: [&str; 5] = [
    "ControllerResizeInProgress",
    "ControllerResizeInfeasible",
    "NodeResizeInProgress",
    "NodeResizeInfeasible",
    "NodeResizePending",
];

/// Validates an update of the status: the capacity, and the progress of an expansion.
///
/// Upstream: core.ValidatePersistentVolumeClaimStatusUpdate
fn validate_persistent_volume_claim_status_update(
    object: &FieldValue<'_>,
    old: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    validate_object_meta_update(object, old, errors);
    if object.get("metadata.resourceVersion").is_empty() {
        errors.push(object.error_path("resourceVersion").required(""));
    }
    if object.get("spec.accessModes").is_empty() {
        errors.push(object.error_path("Spec.accessModes").required(""));
    }

    object.get("status.capacity").entries().for_each(|(_, amount)| validate_basic_resource(&amount, errors));
    validate_volume_health_status(&object.get("status.healthStatus"), errors);

    let resize_statuses = object.get("status.allocatedResourceStatuses");
    for (name, resize_status) in resize_statuses.entries() {
        validate_resource_key(name, &resize_statuses, errors);
        if !RESIZE_STATUSES.contains(&resize_status.text()) {
            errors.push(resize_statuses.with_value(&name.into()).not_supported(&RESIZE_STATUSES));
        }
    }

    let allocated = object.get("status.allocatedResources");
    for (name, amount) in allocated.entries() {
        if !validate_resource_key(name, &allocated, errors) {
            continue;
        }

        let error_count = errors.len();
        validate_basic_resource(&amount, errors);
        if errors.len() == error_count {
            validate_resource_quantity_value("storage", &amount, errors);
        }
    }
}

/// Storage or an extended resource. Returns whether the name is valid.
///
/// Upstream: core.validatePersistentVolumeClaimResourceKey
fn validate_resource_key(name: &str, list: &FieldValue<'_>, errors: &mut ErrorList) -> bool {
    let error_count = errors.len();
    errors.extend(list.with_value(&name.into()).each_invalid(names::qualified_name(name)));
    if errors.len() == error_count && is_native(name) && name != "storage" {
        errors.push(list.with_value(&name.into()).not_supported(&["storage"]));
    }
    errors.len() == error_count
}

/// Warnings of a claim.
fn persistent_volume_claim_warnings(object: &FieldValue<'_>) -> Vec<String> {
    let mut warnings = Vec::new();
    if object.get("metadata.annotations").key(STORAGE_CLASS).is_set() {
        warnings.push(format!(
            "metadata.annotations[{STORAGE_CLASS}]: deprecated since v1.8; use \"storageClassName\" attribute instead"
        ));
    }

    warnings.extend(spec_warnings(&object.get("spec")));
    warnings
}

/// Warnings of a claim's spec: fractions of a byte.
pub(in crate::validation) fn spec_warnings(spec: &FieldValue<'_>) -> Vec<String> {
    let mut warnings = Vec::new();
    for list in ["resources.requests", "resources.limits"] {
        let list = spec.get(list);
        let size = list.key("storage");
        let amount = quantity(&size);
        if amount.has_fraction() {
            let path = size.path();
            let quoted = go_quote(&amount.to_string());
            warnings.push(format!("{path}: fractional byte value {quoted} is invalid, must be an integer"));
        }
    }
    warnings
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_update, check_update_with_status, create_warnings};
    use pintle_testkit::{json_text, quoted};

    const KIND: &str = "v1/PersistentVolumeClaim";

    /// Claim that requests `size`, with `more` in its spec and this status.
    fn claim(size: &str, more: &str, status: &str) -> String {
        json_text!({
            "spec": {
                "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": quoted!("{size}")}}, ..more
            },
            "status": {..status}
        })
    }

    /// Error of a spec update with this diff.
    fn immutable(difference: &str) -> String {
        format!(
            "spec: Forbidden: spec is immutable after creation except resources.requests and volumeAttributesClassName for bound claims\n{difference}"
        )
    }

    #[test]
    fn volume_and_storage_class_are_set_once() {
        let bound = claim("1Gi", r#","volumeName":"v","storageClassName":"c""#, "");
        check_update(KIND, "", &claim("1Gi", "", ""), &bound, &[]);

        check_update(
            KIND,
            "",
            &bound,
            &claim("1Gi", r#","volumeName":"w","storageClassName":"c""#, ""),
            &[&immutable(
                "@@ -9,7 +9,7 @@\n    \"storage\": \"1Gi\"\n   }\n  },\n- \"VolumeName\": \"v\",\n+ \"VolumeName\": \"w\",\n  \"StorageClassName\": \"c\",\n  \"VolumeMode\": \"Filesystem\",\n  \"DataSource\": null,\n",
            )],
        );
    }

    #[test]
    fn bound_claims_can_grow() {
        let status = r#""phase":"Bound","capacity":{"storage":"1Gi"}"#;
        let sized = |size: &str| claim(size, "", status);

        check_update_with_status(KIND, &sized("1Gi"), &sized("2Gi"), &[]);
        check_update_with_status(KIND, &sized("3Gi"), &sized("2Gi"), &[]);
        check_update_with_status(
            KIND,
            &sized("3Gi"),
            &sized("1Gi"),
            &["spec.resources.requests.storage: Forbidden: field can not be less than status.capacity"],
        );
    }

    #[test]
    fn volume_attributes_class_cannot_be_removed() {
        let status = r#""phase":"Bound","currentVolumeAttributesClassName":"a""#;
        let with_class = |class: &str| claim("1Gi", class, status);
        check_update_with_status(
            KIND,
            &with_class(r#","volumeAttributesClassName":"a""#),
            &with_class(""),
            &[
                "spec.volumeAttributesClassName: Forbidden: update to nil is forbidden when status.currentVolumeAttributesClassName is not nil",
            ],
        );
    }

    #[test]
    fn status_resources_must_be_storage() {
        check_update(
            KIND,
            "status",
            &claim("1Gi", "", ""),
            &claim(
                "1Gi",
                "",
                r#""capacity":{"storage":"-1"},"allocatedResources":{"cpu":"1"},"allocatedResourceStatuses":{"storage":"x"}"#,
            ),
            &[
                "status.capacity[storage]: Invalid value: -1: must be a valid resource quantity",
                "status.allocatedResourceStatuses: Unsupported value: \"storage\": supported values: \"ControllerResizeInProgress\", \"ControllerResizeInfeasible\", \"NodeResizeInProgress\", \"NodeResizeInfeasible\", \"NodeResizePending\"",
                "status.allocatedResources: Unsupported value: \"cpu\": supported values: \"storage\"",
            ],
        );
    }

    #[test]
    fn fractional_bytes_cause_warnings() {
        assert_eq!(
            create_warnings(KIND, &claim("1500m", "", "")),
            [
                "spec.resources.requests[storage]: fractional byte value \"1500m\" is invalid, must be an integer"
            ]
        );
    }
}
