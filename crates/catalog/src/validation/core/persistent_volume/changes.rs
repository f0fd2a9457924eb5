//! Updates of a PersistentVolume: its source is immutable, and without a feature gate its node affinity too.

use super::sources::source_names;
use crate::catalog_of;
use crate::feature_gates::{FeatureGates, Gate};
use crate::validation::node_labels::replacement;
use pintle_meta::Value;
use pintle_schema::validation::{ErrorList, FieldValue, validate_immutable_field};

/// Validates an update.
///
/// Upstream: core.ValidatePersistentVolumeUpdate
pub(super) fn validate_persistent_volume_update(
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
