//! PersistentVolume, and the table cells that it shares with claims.

use crate::cells::{is_set, text_or};
use crate::feature_gates::Gate;
use crate::fields::{definition, set_at};
use crate::strategy::gated_fields::{GatedFields, drop_gated, gated};
use pintle_meta::Value;
use pintle_meta::time::Time;
use pintle_schema::{FieldMask, Strategy, ValidationContext};

/// Upstream: persistentvolume.DropDisabledSpecFields
const FIELDS: [GatedFields; 1] = [gated(Gate::VolumeAttributesClass, &["spec.volumeAttributesClassName"])];

/// Annotation that `storageClassName` replaced.
const CLASS: [&str; 3] = ["metadata", "annotations", "volume.beta.kubernetes.io/storage-class"];

/// core PersistentVolume.
#[derive(Debug)]
pub(super) struct PersistentVolume;

impl Strategy for PersistentVolume {
    /// Inline volumes of VolumeAttachments have the same type, but no defaults.
    fn set_defaults(&self, _version: &str, object: &mut Value) {
        for (member, value) in [("persistentVolumeReclaimPolicy", "Retain"), ("volumeMode", "Filesystem")] {
            if !is_set(object, &["spec", member]) {
                set_at(definition("io.k8s.api.core.v1.PersistentVolume"), object, &["spec", member], value);
            }
        }
    }

    fn defaulting_inputs(&self) -> FieldMask {
        FieldMask::At(&[(
            "spec",
            FieldMask::At(&[
                ("persistentVolumeReclaimPolicy", FieldMask::PRESENCE),
                ("volumeMode", FieldMask::PRESENCE),
            ]),
        )])
    }

    fn prepare_for_create(&self, object: &mut Value, ctx: &ValidationContext<'_>) {
        drop_gated(&FIELDS, object, None, ctx.gates);

        let ty = definition("io.k8s.api.core.v1.PersistentVolume");
        let now = object["metadata"]["creationTimestamp"].clone();
        set_at(ty, object, &["status", "phase"], "Pending");
        set_at(ty, object, &["status", "lastPhaseTransitionTime"], now);
    }

    fn prepare_for_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        drop_gated(&FIELDS, object, Some(old), ctx.gates);
    }

    /// Sets the time of the last phase transition, unless the client does.
    fn prepare_for_subresource_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        const PHASE: [&str; 2] = ["status", "phase"];
        const TIME: [&str; 2] = ["status", "lastPhaseTransitionTime"];
        let is_same_phase = object.text_at(&PHASE) == old.text_at(&PHASE);
        let has_time = is_set(object, &TIME);
        let has_old_time = object.at(&TIME) == old.at(&TIME);

        let time = if is_same_phase && !has_time {
            old.at(&TIME).cloned().unwrap_or_default()
        } else if !is_same_phase && (!has_time || has_old_time) {
            Time::from_unix(ctx.now_unix_seconds).to_value()
        } else {
            return;
        };

        if !time.is_null() {
            set_at(definition("io.k8s.api.core.v1.PersistentVolume"), object, &TIME, time);
        }
    }

    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        vec![
            storage(object, &["spec", "capacity"]).into(),
            access_modes(object, &["spec", "accessModes"]).into(),
            phase(object).into(),
            claim(object).into(),
            storage_class(object).into(),
            spec_text(object, "volumeAttributesClassName").into(),
            spec_text(object, "volumeMode").into(),
        ]
    }
}

/// `namespace/name` of the claim.
fn claim(volume: &Value) -> String {
    const CLAIM: [&str; 2] = ["spec", "claimRef"];
    if !is_set(volume, &CLAIM) {
        return String::new();
    }

    let text = |member: &str| volume.text_at(&[CLAIM[0], CLAIM[1], member]);
    format!("{}/{}", text("namespace"), text("name"))
}

/// Access modes and their abbreviations, in the order of the cell.
const MODES: [(&str, &str); 4] = [
    ("ReadWriteOnce", "RWO"),
    ("ReadOnlyMany", "ROX"),
    ("ReadWriteMany", "RWX"),
    ("ReadWriteOncePod", "RWOP"),
];

/// Abbreviated access modes at `path`.
pub(super) fn access_modes(object: &Value, path: &[&str]) -> String {
    let values = object.items_at(path);
    let has = |mode: &str| values.iter().any(|value| value.as_str() == Some(mode));
    let modes: Vec<&str> = MODES.iter().filter(|(mode, _)| has(mode)).map(|(_, short)| *short).collect();
    modes.join(",")
}

/// Storage class in the annotation or the field.
pub(super) fn storage_class(object: &Value) -> &str {
    text_or(object, &CLASS, object.text_at(&["spec", "storageClassName"]))
}

/// Amount of storage in the resource list at `path`.
pub(super) fn storage<'a>(object: &'a Value, path: &[&str]) -> &'a str {
    object.at(path).map_or("0", |list| text_or(list, &["storage"], "0"))
}

/// Phase, or Terminating if the object is being deleted.
pub(super) fn phase(object: &Value) -> &str {
    match object.text_at(&["metadata", "deletionTimestamp"]) {
        "" => object.text_at(&["status", "phase"]),
        _ => "Terminating",
    }
}

/// Optional text of the spec.
pub(super) fn spec_text<'a>(object: &'a Value, member: &str) -> &'a str {
    text_or(object, &["spec", member], "<unset>")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check;

    #[test]
    fn sets_time_of_phase_transition() {
        let volume = |phase: &str, since: &str| {
            let since = if since.is_empty() { Value::Null } else { Value::from(since) };
            Value::from([(
                "status",
                Value::from([("phase", Value::from(phase)), ("lastPhaseTransitionTime", since)]),
            )])
        };

        let old = volume("Pending", "old");
        for (phase, since, expected) in [
            ("Pending", "", "old"),
            ("Pending", "own", "own"),
            ("Bound", "", "1970-01-01T00:00:01Z"),
            ("Bound", "old", "1970-01-01T00:00:01Z"),
            ("Bound", "own", "own"),
        ] {
            let mut updated = volume(phase, since);
            let ctx = ValidationContext { now_unix_seconds: 1, ..ValidationContext::default() };
            PersistentVolume.prepare_for_subresource_update(&mut updated, &old, &ctx);
            assert_eq!(updated, volume(phase, expected));
        }
    }

    #[test]
    fn table_cells_match_kube_apiserver() {
        check(
            &PersistentVolume,
            &[
                (r#"{}"#, r#"["0","","","","","<unset>","<unset>"]"#),
                (
                    r#"{"metadata":{"annotations":{"volume.beta.kubernetes.io/storage-class":"old"}},
                        "spec":{"capacity":{"storage":"5Gi"},"accessModes":["ReadWriteOncePod","ReadWriteOnce"],"storageClassName":"new",
                        "claimRef":{"namespace":"n","name":"c"},"volumeAttributesClassName":"v","volumeMode":"Block"},
                        "status":{"phase":"Bound"}}"#,
                    r#"["5Gi","RWO,RWOP","Bound","n/c","old","v","Block"]"#,
                ),
            ],
        );
    }
}
