//! Updates of a PersistentVolumeClaim: it is bound once, gets its class once, and can grow while it is bound.

use crate::validation::core::STORAGE_CLASS;
use pintle_meta::Value;
use pintle_schema::validation::{ErrorList, FieldValue, immutable, quantity};

/// Validates an update.
///
/// Upstream: core.ValidatePersistentVolumeClaimUpdate
pub(super) fn update(object: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    let spec = object.get("spec");
    let before = old.get("spec");
    if !moves_class(object, old) {
        class_annotation(object, old, errors);
    }
    if !spec.is_equal(&before) {
        immutable_fields(object, old, errors);
    }
    size(object, old, errors);
    // kube-apiserver reports this path without `spec`.
    let mode = object.get("spec.volumeMode");
    let error_path = object.error_path("volumeMode");
    immutable(&mode.reported_at(&error_path), &old.get("spec.volumeMode"), errors);
    attributes_class(object, old, errors);
}

/// Whether the storage class moves from the annotation to its field.
fn moves_class(object: &FieldValue<'_>, old: &FieldValue<'_>) -> bool {
    let annotations = object.get("metadata.annotations");
    let before = old.get("metadata.annotations");
    let annotation = annotations.key(STORAGE_CLASS);
    let before = before.key(STORAGE_CLASS);
    let class = object.get("spec.storageClassName");
    before.is_set()
        && !old.get("spec.storageClassName").is_set()
        && class.is_set()
        && class.text() == before.text()
        && (!annotation.is_set() || annotation.text() == before.text())
}

/// Upstream: core.ValidateImmutableAnnotation
fn class_annotation(object: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    let annotations = object.get("metadata.annotations");
    let before = old.get("metadata.annotations");
    let now = annotations.key(STORAGE_CLASS).text();
    if now != before.key(STORAGE_CLASS).text() {
        errors.push(annotations.get(STORAGE_CLASS).with_value(&now.into()).invalid("field is immutable"));
    }
}

/// Spec without the fields that can change.
fn immutable_fields(object: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    const DETAIL: &str = "spec is immutable after creation except resources.requests and volumeAttributesClassName for bound claims";
    let spec = object.get("spec");
    let old_spec = old.get("spec");
    let mut now = spec.value().clone();
    let mut before = old_spec.value().clone();
    let class = |spec: &Value| spec.get("storageClassName").filter(|class| !class.is_null()).cloned();
    if before.text_at(&["volumeName"]).is_empty() {
        keep(&mut before, &now, "volumeName");
    }
    if moves_class(object, old) {
        now.take_at(&["storageClassName"]);
    } else if class(&before).is_none()
        && let Some(chosen) = class(&now)
    {
        // A claim without a class can get one: the one in its annotation, if there is any.
        let annotations = old.get("metadata.annotations");
        let annotation = annotations.key(STORAGE_CLASS);
        if !annotation.is_set() || chosen.as_str() == Some(annotation.text()) {
            now.take_at(&["storageClassName"]);
        }
    }
    if object.get("status.phase").text() == "Bound" {
        const REQUESTS: [&str; 2] = ["resources", "requests"];
        let size = before.at(&REQUESTS).and_then(|requests| requests.get("storage")).cloned();
        if now.at(&REQUESTS).is_some_and(|requests| !requests.is_null())
            && let Some(Value::Map(requests)) = now.entry_at(&REQUESTS)
        {
            requests.insert("storage", size.unwrap_or_else(|| "0".into()));
        }
        keep(&mut now, &before, "volumeAttributesClassName");
    }
    let now = spec.with_value(&now);
    let before = old_spec.with_value(&before);
    if !now.is_equal(&before) {
        errors.push(now.forbidden(format!("{DETAIL}\n{}", now.difference(&before))));
    }
}

/// Copies a field from `other`, or removes it.
fn keep(spec: &mut Value, other: &Value, member: &str) {
    match (other.get(member), spec.as_map_mut()) {
        (Some(value), Some(spec)) => drop(spec.insert(member, value.clone())),
        (None, _) => drop(spec.take_at(&[member])),
        _ => {}
    }
}

/// A failed expansion can be reverted, but not below the capacity.
fn size(object: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    const SIZE: [&str; 3] = ["spec", "resources", "requests"];
    let amount = |object: &FieldValue<'_>, path: &[&str]| {
        let list = object.value().at(path).cloned().unwrap_or_default();
        quantity(&object.with_value(&list).key("storage"))
    };
    let now = amount(object, &SIZE);
    if now < amount(old, &SIZE) && now <= amount(old, &["status", "capacity"]) {
        let field = object.get("spec.resources.requests.storage");
        errors.push(field.forbidden("field can not be less than status.capacity"));
    }
}

/// A volume attributes class can be changed, but not removed.
fn attributes_class(object: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    let class = object.get("spec.volumeAttributesClassName");
    let before = old.get("spec.volumeAttributesClassName");
    let is_changed = class.value() != before.value();
    if !is_changed || !old.get("status.currentVolumeAttributesClassName").is_set() {
        return;
    }
    let to = match (class.is_set(), class.text()) {
        (false, _) => "nil",
        (true, "") => "empty string",
        _ => return,
    };
    let detail =
        format!("update to {to} is forbidden when status.currentVolumeAttributesClassName is not nil");
    errors.push(class.forbidden(detail));
}
