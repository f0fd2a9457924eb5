//! Updates of a PersistentVolumeClaim: it is bound once, gets its class once, and can grow while it is bound.

use crate::feature_gates::{FeatureGates, Gate};
use crate::validation::core::STORAGE_CLASS;
use pintle_meta::Value;
use pintle_schema::validation::{ErrorList, FieldValue, quantity, validate_immutable_field};

/// Validates an update.
///
/// Upstream: core.ValidatePersistentVolumeClaimUpdate
pub(super) fn validate_persistent_volume_claim_update(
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
