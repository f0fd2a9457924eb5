//! PersistentVolumeClaim.

use super::persistent_volume::{access_modes, phase, spec_text, storage, storage_class};
use crate::cells::{is_set, non_null_at};
use crate::feature_gates::{FeatureGates, Gate};
use crate::fields::{definition, set_at};
use crate::strategy::gated_fields::{GatedFields, drop_gated, gated};
use pintle_meta::Value;
use pintle_schema::{FieldMask, Strategy, Struct, ValidationContext};

const SOURCE: [&str; 2] = ["spec", "dataSource"];
const REFERENCE: [&str; 2] = ["spec", "dataSourceRef"];

/// Upstream: persistentvolumeclaim.DropDisabledFields
const FIELDS: [GatedFields; 1] = [gated(Gate::VolumeAttributesClass, &["spec.volumeAttributesClassName"])];

/// Upstream: persistentvolumeclaim.DropDisabledFieldsFromStatus
const STATUS_FIELDS: [GatedFields; 3] = [
    gated(Gate::CSIVolumeHealth, &["status.healthStatus"]),
    gated(Gate::VolumeAttributesClass, &["status.currentVolumeAttributesClassName"]),
    gated(Gate::VolumeAttributesClass, &["status.modifyVolumeStatus"]),
];

/// core PersistentVolumeClaim.
#[derive(Debug)]
pub(super) struct PersistentVolumeClaim;

impl Strategy for PersistentVolumeClaim {
    fn prepare_for_create(&self, object: &mut Value, ctx: &ValidationContext<'_>) {
        drop_gated(&FIELDS, object, None, ctx.gates);
        drop_cross_namespace_source(object, ctx.gates);
        drop_unknown_source(object);
        normalize_data_sources(object);
    }

    fn prepare_for_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        drop_gated(&FIELDS, object, Some(old), ctx.gates);
        if !is_set(old, &REFERENCE) {
            drop_cross_namespace_source(object, ctx.gates);
        }
        if !is_set(old, &SOURCE) && !is_set(old, &REFERENCE) {
            drop_unknown_source(object);
        }
        normalize_data_sources(object);
    }

    fn prepare_for_subresource_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        drop_gated(&STATUS_FIELDS, object, Some(old), ctx.gates);
    }

    /// Old claims have one of the two fields only. They are read with both, because clients send both back and the spec
    /// is immutable.
    fn default_on_read(&self, object: &mut Value) {
        normalize_data_sources(object);
    }

    fn defaulting_inputs(&self) -> FieldMask {
        FieldMask::At(&[(
            "spec",
            FieldMask::At(&[("dataSource", FieldMask::Whole), ("dataSourceRef", FieldMask::Whole)]),
        )])
    }

    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        let is_bound = !object.text_at(&["spec", "volumeName"]).is_empty();
        let capacity = if is_bound { storage(object, &["status", "capacity"]) } else { "" };
        let modes = if is_bound { access_modes(object, &["status", "accessModes"]) } else { String::new() };

        vec![
            phase(object).into(),
            capacity.into(),
            modes.into(),
            storage_class(object).into(),
            spec_text(object, "volumeAttributesClassName").into(),
            spec_text(object, "volumeMode").into(),
        ]
    }
}

/// References to other namespaces need a feature gate.
fn drop_cross_namespace_source(object: &mut Value, gates: FeatureGates) {
    if gates.is_enabled(Gate::CrossNamespaceVolumeDataSource) {
        return;
    }

    if object.at(&REFERENCE).is_some_and(|reference| !reference.text_at(&["namespace"]).is_empty()) {
        object.take_at(&REFERENCE);
    }
}

/// `dataSource` supports claims and snapshots only; others are dropped.
fn drop_unknown_source(object: &mut Value) {
    if is_set(object, &REFERENCE) || !is_set(object, &SOURCE) {
        return;
    }

    let text = |member: &str| object.text_at(&[SOURCE[0], SOURCE[1], member]);
    let supported = [("PersistentVolumeClaim", ""), ("VolumeSnapshot", "snapshot.storage.k8s.io")];
    if !supported.contains(&(text("kind"), text("apiGroup"))) {
        object.take_at(&SOURCE);
    }
}

/// Copies `dataSource` to `dataSourceRef`, or the other way round.
fn normalize_data_sources(object: &mut Value) {
    match (non_null_at(object, &SOURCE).cloned(), non_null_at(object, &REFERENCE).cloned()) {
        (Some(source), None) => set_at(ty(), object, &REFERENCE, source),
        (None, Some(reference)) if reference.text_at(&["namespace"]).is_empty() => {
            let mut source = reference;
            source.take_at(&["namespace"]);
            set_at(ty(), object, &SOURCE, source);
        }
        _ => {}
    }
}

fn ty() -> &'static Struct {
    definition("io.k8s.api.core.v1.PersistentVolumeClaim")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check;
    use pintle_meta::value::parse;

    #[test]
    fn table_cells_match_kube_apiserver() {
        check(
            &PersistentVolumeClaim,
            &[
                (
                    r#"{"spec":{},"status":{"phase":"Pending"}}"#,
                    r#"["Pending","","","","<unset>","<unset>"]"#,
                ),
                (
                    r#"{"metadata":{"deletionTimestamp":"x"},"spec":{"volumeName":"v","volumeMode":"Block","storageClassName":"s"},
                        "status":{"phase":"Bound","capacity":{"storage":"1Gi"},"accessModes":["ReadOnlyMany","ReadOnlyMany"]}}"#,
                    r#"["Terminating","1Gi","ROX","s","<unset>","Block"]"#,
                ),
            ],
        );
    }

    #[test]
    fn copies_data_source_between_its_fields() {
        for (spec, expected) in [
            (
                r#"{"dataSource":{"kind":"PersistentVolumeClaim","name":"n"}}"#,
                r#"{"dataSource":{"kind":"PersistentVolumeClaim","name":"n"},
                    "dataSourceRef":{"kind":"PersistentVolumeClaim","name":"n"}}"#,
            ),
            (r#"{"dataSource":{"kind":"k","name":"n"}}"#, r#"{}"#),
            (
                r#"{"dataSourceRef":{"kind":"k","name":"n"}}"#,
                r#"{"dataSource":{"kind":"k","name":"n"},"dataSourceRef":{"kind":"k","name":"n"}}"#,
            ),
            (r#"{"dataSourceRef":{"kind":"k","name":"n","namespace":"x"}}"#, r#"{}"#),
        ] {
            let mut claim = Value::from([("spec", parse(spec.as_bytes()).unwrap())]);
            PersistentVolumeClaim.prepare_for_create(&mut claim, &ValidationContext::default());
            assert_eq!(claim["spec"], parse(expected.as_bytes()).unwrap(), "{spec}");
        }
    }

    #[test]
    fn reads_old_claims_with_both_fields() {
        let source = parse(br#"{"kind":"VolumeSnapshot","name":"n"}"#).unwrap();
        let mut claim = Value::from([("spec", Value::from([("dataSource", source.clone())]))]);
        PersistentVolumeClaim.default_on_read(&mut claim);
        assert_eq!(claim.at(&REFERENCE), Some(&source));
    }
}
