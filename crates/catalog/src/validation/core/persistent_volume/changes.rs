//! Updates of a PersistentVolume: its source is immutable, and without a feature gate its node affinity too.

use super::sources::source_names;
use crate::catalog;
use crate::feature_gates::{FeatureGates, Gate};
use crate::validation::node_labels::replacement;
use pintle_meta::Value;
use pintle_schema::validation::{ErrorList, FieldValue, immutable};

/// Validates an update.
///
/// Upstream: core.ValidatePersistentVolumeUpdate
pub(super) fn update(
    object: &FieldValue<'_>,
    old: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    source(&object.get("spec"), &old.get("spec"), errors);
    // kube-apiserver reports these two paths without `spec`.
    let mode = object.get("spec.volumeMode");
    let error_path = object.error_path("volumeMode");
    immutable(&mode.reported_at(&error_path), &old.get("spec.volumeMode"), errors);
    let affinity = object.get("spec.nodeAffinity");
    let error_path = object.error_path("nodeAffinity");
    let before = old.get("spec.nodeAffinity");
    if before.is_set()
        && !gates.is_enabled(Gate::MutablePVNodeAffinity)
        && !affinity.is_equal(&before)
        && !affinity.is_equal(&before.with_value(&with_stable_labels(&affinity, &before)))
    {
        let detail = "field is immutable, except for updating from beta label to GA";
        errors.push(affinity.reported_at(&error_path).invalid(detail));
    }
    let class = object.get("spec.volumeAttributesClassName");
    let before = old.get("spec.volumeAttributesClassName");
    if before.is_set() && !class.is_set() {
        errors.push(class.forbidden("update from non-nil value to nil is forbidden"));
    }
}

/// The source is immutable.
fn source(spec: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    const EXPAND: &str = "controllerExpandSecretRef";
    let is_same = |spec: &FieldValue<'_>| source_names().all(|name| spec.get(name).is_equal(&old.get(name)));
    if is_same(spec) {
        return;
    }
    let mut spec = spec.value().clone();
    // `controllerExpandSecretRef` can be added later.
    let lacks = |spec: &Value| spec.at(&["csi", EXPAND]).is_none_or(Value::is_null);
    if !old.get("csi").value().is_null() && lacks(old.value()) {
        spec.take_at(&["csi", EXPAND]);
    }
    let Some(ty) = catalog().definition("io.k8s.api.core.v1.PersistentVolumeSource") else { return };
    let now = FieldValue::root(&spec, ty);
    let before = FieldValue::root(old.value(), ty);
    if source_names().all(|name| now.get(name).is_equal(&before.get(name))) {
        return;
    }
    let detail =
        format!("spec.persistentvolumesource is immutable after creation\n{}", now.difference(&before));
    errors.push(pintle_meta::FieldError::forbidden("spec.persistentvolumesource", detail));
}

/// Old affinity with the replacements of deprecated labels that the new one uses.
fn with_stable_labels(affinity: &FieldValue<'_>, before: &FieldValue<'_>) -> Value {
    let mut renamed = before.value().clone();
    let terms = ["required", "nodeSelectorTerms"];
    let Some(Value::List(all)) = renamed.entry_at(&terms) else { return renamed };
    for (term, now) in all.make_mut().iter_mut().zip(affinity.get("required.nodeSelectorTerms").items()) {
        for list in ["matchExpressions", "matchFields"] {
            let Some(Value::List(requirements)) = term.as_map_mut().and_then(|term| term.get_mut(list))
            else {
                continue;
            };
            for (requirement, now) in requirements.make_mut().iter_mut().zip(now.get(list).items()) {
                let newer = replacement(requirement.text_at(&["key"]));
                if let (Some(newer), Some(map)) = (newer, requirement.as_map_mut())
                    && now.get("key").text() == newer
                {
                    map.insert("key", Value::from(newer));
                }
            }
        }
    }
    renamed
}
