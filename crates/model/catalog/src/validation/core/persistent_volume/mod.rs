//! PersistentVolume.

mod spec;
#[cfg(test)]
mod tests;

pub(super) use spec::validate_basic_resource;
pub(in crate::validation) use spec::validate_inline_volume_spec;

use crate::catalog_of;
use crate::feature_gates::{FeatureGates, Gate};
use crate::validation::core::STORAGE_CLASS;
use crate::validation::node_labels::{expression_warnings, replacement};
use pintle_meta::Value;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_immutable_field, validate_object_meta,
    validate_object_meta_update,
};
use spec::source_names;

/// Annotation that `mountOptions` replaced.
const MOUNT_OPTIONS: &str = "volume.beta.kubernetes.io/mount-options";

/// core PersistentVolume.
#[derive(Debug)]
pub(super) struct PersistentVolume;

impl Validation for PersistentVolume {
    /// Upstream: core.ValidatePersistentVolume
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_persistent_volume(object, None, ctx, errors);
        validate_mount_options(object, errors);
    }

    /// kube-apiserver validates the object twice: as a new one, and as an update.
    ///
    /// Upstream: core.ValidatePersistentVolumeStatusUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        if ctx.subresource == "status" {
            validate_object_meta_update(object, old, errors);
            if object.get("metadata.resourceVersion").is_empty() {
                errors.push(object.error_path("resourceVersion").required(""));
            }
            return;
        }

        let error_count = errors.len();
        validate_persistent_volume(object, Some(old), ctx, errors);
        let volume_errors = errors[error_count..].to_vec();
        validate_mount_options(object, errors);
        // Both of kube-apiserver's validations report these errors.
        errors.extend(volume_errors);

        validate_persistent_volume_update(object, old, ctx.gates, errors);
    }

    fn warnings(&self, object: &FieldValue<'_>, _old: Option<&FieldValue<'_>>) -> Vec<String> {
        persistent_volume_warnings(object)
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

fn validate_persistent_volume(
    object: &FieldValue<'_>,
    old: Option<&FieldValue<'_>>,
    ctx: &ValidationContext<'_>,
    errors: &mut ErrorList,
) {
    validate_object_meta(object, ctx, errors);
    let old_spec = old.map(|old| old.get("spec"));
    spec::validate_persistent_volume_spec(&object.get("spec"), old_spec.as_ref(), errors);
}

/// Only some volume types have mount options.
fn validate_mount_options(object: &FieldValue<'_>, errors: &mut ErrorList) {
    const MOUNTED: [&str; 13] = [
        "gcePersistentDisk",
        "awsElasticBlockStore",
        "glusterfs",
        "nfs",
        "rbd",
        "quobyte",
        "iscsi",
        "cinder",
        "cephfs",
        "azureFile",
        "vsphereVolume",
        "azureDisk",
        "photonPersistentDisk",
    ];

    let annotations = object.get("metadata.annotations");
    if !annotations.key(MOUNT_OPTIONS).is_set() {
        return;
    }

    let spec = object.get("spec");
    if !MOUNTED.into_iter().any(|source| spec.get(source).is_set()) {
        let annotation = annotations.get(MOUNT_OPTIONS);
        errors.push(annotation.forbidden("may not specify mount options for this volume type"));
    }
}

/// Validates an update. The source is immutable, and without a feature gate the node affinity too.
///
/// Upstream: core.ValidatePersistentVolumeUpdate
fn validate_persistent_volume_update(
    object: &FieldValue<'_>,
    old: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    validate_source_unchanged(&object.get("spec"), &old.get("spec"), gates, errors);

    // kube-apiserver reports these two paths without `spec`.
    let volume_mode = object.get("spec.volumeMode");
    let error_path = object.error_path("volumeMode");
    validate_immutable_field(&volume_mode.reported_at(&error_path), &old.get("spec.volumeMode"), errors);

    let affinity = object.get("spec.nodeAffinity");
    let error_path = object.error_path("nodeAffinity");
    let old_affinity = old.get("spec.nodeAffinity");
    if old_affinity.is_set()
        && !gates.is_enabled(Gate::MutablePVNodeAffinity)
        && !affinity.is_equal(&old_affinity)
        && !affinity.is_equal(&old_affinity.with_value(&with_stable_labels(&affinity, &old_affinity)))
    {
        let detail = "field is immutable, except for updating from beta label to GA";
        errors.push(affinity.reported_at(&error_path).invalid(detail));
    }

    let class = object.get("spec.volumeAttributesClassName");
    let old_class = old.get("spec.volumeAttributesClassName");
    if !gates.is_enabled(Gate::VolumeAttributesClass) && class.value() != old_class.value() {
        errors.push(
            class.forbidden("update is forbidden when the VolumeAttributesClass feature gate is disabled"),
        );
    }
    if old_class.is_set() && !class.is_set() {
        errors.push(class.forbidden("update from non-nil value to nil is forbidden"));
    }
}

/// The source is immutable.
fn validate_source_unchanged(
    spec: &FieldValue<'_>,
    old: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    const EXPAND: &str = "controllerExpandSecretRef";
    let is_same = |spec: &FieldValue<'_>| source_names().all(|name| spec.get(name).is_equal(&old.get(name)));
    if is_same(spec) {
        return;
    }

    let mut spec = spec.value().clone();
    // `controllerExpandSecretRef` can be added later.
    let lacks_expand_secret = |spec: &Value| spec.at(&["csi", EXPAND]).is_none_or(Value::is_null);
    if !old.get("csi").value().is_null() && lacks_expand_secret(old.value()) {
        spec.take_at(&["csi", EXPAND]);
    }

    let catalog = catalog_of(gates.version());
    let Some(ty) = catalog.definition("io.k8s.api.core.v1.PersistentVolumeSource") else { return };
    let source = FieldValue::root(&spec, ty);
    let old_source = FieldValue::root(old.value(), ty);
    if source_names().all(|name| source.get(name).is_equal(&old_source.get(name))) {
        return;
    }

    let detail = format!(
        "spec.persistentvolumesource is immutable after creation\n{}",
        source.difference(&old_source)
    );
    errors.push(pintle_meta::FieldError::forbidden("spec.persistentvolumesource", detail));
}

/// Old affinity with the replacements of deprecated labels that the new one uses.
fn with_stable_labels(affinity: &FieldValue<'_>, old_affinity: &FieldValue<'_>) -> Value {
    let mut renamed = old_affinity.value().clone();
    let terms = ["required", "nodeSelectorTerms"];
    let Some(Value::List(old_terms)) = renamed.entry_at(&terms) else { return renamed };

    let new_terms = affinity.get("required.nodeSelectorTerms");
    for (term, new_term) in old_terms.make_mut().iter_mut().zip(new_terms.items()) {
        for list in ["matchExpressions", "matchFields"] {
            let Some(Value::List(requirements)) = term.as_map_mut().and_then(|term| term.get_mut(list))
            else {
                continue;
            };
            for (requirement, new_requirement) in
                requirements.make_mut().iter_mut().zip(new_term.get(list).items())
            {
                let stable_label = replacement(requirement.text_at(&["key"]));
                if let (Some(stable_label), Some(map)) = (stable_label, requirement.as_map_mut())
                    && new_requirement.get("key").text() == stable_label
                {
                    map.insert("key", Value::from(stable_label));
                }
            }
        }
    }
    renamed
}

/// Deprecated volume types: field, name in the warning, and text.
const DEPRECATED: [(&str, &str, &str); 6] = [
    ("cephfs", "cephfs", "deprecated in v1.28, non-functional in v1.31+"),
    ("photonPersistentDisk", "photonPersistentDisk", "deprecated in v1.11, non-functional in v1.16+"),
    ("scaleIO", "scaleIO", "deprecated in v1.16, non-functional in v1.22+"),
    ("storageos", "storageOS", "deprecated in v1.22, non-functional in v1.25+"),
    ("glusterfs", "glusterfs", "deprecated in v1.25, non-functional in v1.26+"),
    ("rbd", "rbd", "deprecated in v1.28, non-functional in v1.31+"),
];

/// Warnings of deprecated fields and volume types, in kube-apiserver's order.
fn persistent_volume_warnings(object: &FieldValue<'_>) -> Vec<String> {
    let mut warnings = Vec::new();
    if object.get("metadata.annotations").key(STORAGE_CLASS).is_set() {
        warnings.push(format!(
            "metadata.annotations[{STORAGE_CLASS}]: deprecated since v1.8; use \"storageClassName\" attribute instead"
        ));
    }

    if object.get("spec.persistentVolumeReclaimPolicy").text() == "Recycle" {
        warnings.push(
            "spec.persistentVolumeReclaimPolicy: The Recycle reclaim policy is deprecated. Instead, the recommended approach is to use dynamic provisioning."
                .to_owned(),
        );
    }

    for term in object.get("spec.nodeAffinity.required.nodeSelectorTerms").items() {
        warnings.extend(expression_warnings(&term.get("matchExpressions")));
    }

    let spec = object.get("spec");
    let used = DEPRECATED.into_iter().filter(|(source, ..)| spec.get(source).is_set());
    warnings.extend(used.map(|(_, field, text)| format!("spec.{field}: {text}")));
    warnings
}
