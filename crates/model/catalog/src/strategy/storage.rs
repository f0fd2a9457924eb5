//! Strategies of CSIDriver, CSINode, StorageClass and VolumeAttachment, in storage.k8s.io.

use crate::cells::{annotated, is_set, joined, text_or};
use crate::feature_gates::{FeatureGates, Gate};
use crate::fields::{definition, set_at};
use crate::strategy::gated_fields::{GatedFields, drop_gated, gated};
use pintle_meta::time::Time;
use pintle_meta::{UngatedChange, Value};
use pintle_schema::{FieldMask, Strategy, ValidationContext};

const NODE_STATUS_FIELDS: [GatedFields; 1] = [gated(Gate::CSIVolumeHealth, &["status.storageHealth"])];

/// Strategy of a kind in this group; `None` for the default one.
pub(super) fn of(kind: &str) -> Option<Box<dyn Strategy>> {
    match kind {
        "CSIDriver" => Some(Box::new(CsiDriver::default())),
        "CSINode" => Some(Box::new(CsiNode)),
        "StorageClass" => Some(Box::new(StorageClass::default())),
        "VolumeAttachment" => Some(Box::new(VolumeAttachment)),
        _ => None,
    }
}

/// Fields of the spec that are false by default while their gate is on.
const DRIVER_DEFAULTS: [(Gate, &str); 2] = [
    (Gate::SELinuxMountReadWriteOncePod, "seLinuxMount"),
    (Gate::VolumeLimitScaling, "preventPodSchedulingIfMissing"),
];

const DRIVER_FIELDS: [GatedFields; 4] = [
    gated(Gate::CSIServiceAccountTokenSecrets, &["spec.serviceAccountTokenInSecrets"]),
    gated(Gate::MutableCSINodeAllocatableCount, &["spec.nodeAllocatableUpdatePeriodSeconds"]),
    gated(Gate::SELinuxMountReadWriteOncePod, &["spec.seLinuxMount"]),
    gated(Gate::VolumeLimitScaling, &["spec.preventPodSchedulingIfMissing"]),
];

/// storage.k8s.io CSIDriver.
#[derive(Debug, Default)]
pub(in crate::strategy) struct CsiDriver {
    pub(in crate::strategy) gates: FeatureGates,
}

impl Strategy for CsiDriver {
    fn set_defaults(&self, _version: &str, object: &mut Value) {
        for (gate, member) in DRIVER_DEFAULTS {
            if self.gates.is_enabled(gate) && !is_set(object, &["spec", member]) {
                set_at(definition("io.k8s.api.storage.v1.CSIDriver"), object, &["spec", member], false);
            }
        }
    }

    fn defaulting_inputs(&self) -> FieldMask {
        FieldMask::At(&[(
            "spec",
            FieldMask::At(&[
                ("seLinuxMount", FieldMask::Whole),
                ("preventPodSchedulingIfMissing", FieldMask::Whole),
            ]),
        )])
    }

    fn prepare_for_create(&self, object: &mut Value, ctx: &ValidationContext<'_>) {
        drop_gated(&DRIVER_FIELDS, object, None, ctx.gates);
    }

    fn prepare_for_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        drop_gated(&DRIVER_FIELDS, object, Some(old), ctx.gates);
    }

    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        let flag = |name: &str, default: bool| {
            Value::Bool(object.at(&["spec", name]).and_then(Value::as_bool).unwrap_or(default))
        };
        vec![
            flag("attachRequired", true),
            flag("podInfoOnMount", false),
            flag("storageCapacity", false),
            audiences(object).into(),
            flag("requiresRepublish", false),
            modes(object).into(),
        ]
    }
}

fn audiences(object: &Value) -> String {
    let requests = object.items_at(&["spec", "tokenRequests"]);
    if requests.is_empty() {
        return "<unset>".to_owned();
    }
    requests.iter().map(|request| request.text_at(&["audience"])).collect::<Vec<_>>().join(",")
}

fn modes(object: &Value) -> String {
    let modes = joined(object.items_at(&["spec", "volumeLifecycleModes"]), ",");
    if modes.is_empty() { "<none>".to_owned() } else { modes }
}

/// storage.k8s.io CSINode.
#[derive(Debug)]
struct CsiNode;

impl Strategy for CsiNode {
    /// Upstream: csinode.dropDisabledCSINodeFields
    fn prepare_for_subresource_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        drop_gated(&NODE_STATUS_FIELDS, object, Some(old), ctx.gates);
    }
}

/// Annotations of the default class.
const DEFAULT_CLASS: [&str; 2] =
    ["storageclass.kubernetes.io/is-default-class", "storageclass.beta.kubernetes.io/is-default-class"];

/// storage.k8s.io StorageClass.
#[derive(Debug, Default)]
pub(in crate::strategy) struct StorageClass {
    pub(in crate::strategy) gates: FeatureGates,
}

impl Strategy for StorageClass {
    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        let mut name = object.text_at(&["metadata", "name"]).to_owned();
        if self.default_rank().is_none() && is_default(object) {
            name.push_str(" (default)");
        }

        let allows_expansion = object.get("allowVolumeExpansion").and_then(Value::as_bool).unwrap_or(false);
        vec![
            name.into(),
            text_or(object, &["reclaimPolicy"], "Delete").into(),
            text_or(object, &["volumeBindingMode"], "Immediate").into(),
            allows_expansion.into(),
        ]
    }

    /// Claims get the newest default class. Before 1.37 the rows of all default classes are marked.
    ///
    /// Upstream: internalversion.getEffectiveDefaultStorageClass
    fn default_rank(&self) -> Option<fn(&Value) -> Option<i64>> {
        if UngatedChange::OnlyEffectiveDefaultClassIsMarked.applies(self.gates) {
            Some(creation_time_of_default)
        } else {
            None
        }
    }
}

fn is_default(class: &Value) -> bool {
    DEFAULT_CLASS.iter().any(|annotation| annotated(class, annotation, "true"))
}

fn creation_time_of_default(class: &Value) -> Option<i64> {
    if !is_default(class) {
        return None;
    }
    Time::parse(class.text_at(&["metadata", "creationTimestamp"])).ok().map(Time::unix)
}

const ATTACHMENT_STATUS_FIELDS: [GatedFields; 2] = [
    gated(Gate::MutableCSINodeAllocatableCount, &["status.attachError.errorCode"]),
    gated(Gate::MutableCSINodeAllocatableCount, &["status.detachError.errorCode"]),
];

/// storage.k8s.io VolumeAttachment.
#[derive(Debug)]
struct VolumeAttachment;

impl Strategy for VolumeAttachment {
    fn prepare_for_subresource_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        drop_gated(&ATTACHMENT_STATUS_FIELDS, object, Some(old), ctx.gates);
    }

    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        vec![object.text_at(&["spec", "source", "persistentVolumeName"]).into()]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check;

    #[test]
    fn csi_driver_cells_match_kube_apiserver() {
        check(
            &CsiDriver::default(),
            &[
                (r#"{"spec":{}}"#, r#"[true,false,false,"<unset>",false,"<none>"]"#),
                (
                    r#"{"spec":{"attachRequired":false,"podInfoOnMount":true,"storageCapacity":true,
                        "requiresRepublish":true,"tokenRequests":[{"audience":""},{"audience":"a"}],
                        "volumeLifecycleModes":["Persistent","Ephemeral"]}}"#,
                    r#"[false,true,true,",a",true,"Persistent,Ephemeral"]"#,
                ),
            ],
        );
    }

    #[test]
    fn storage_class_cells_match_kube_apiserver() {
        check(
            &StorageClass::default(),
            &[
                (r#"{"metadata":{"name":"a"}}"#, r#"["a","Delete","Immediate",false]"#),
                (
                    r#"{"metadata":{"name":"a","annotations":{"storageclass.kubernetes.io/is-default-class":"true"}},
                        "reclaimPolicy":"Retain","volumeBindingMode":"WaitForFirstConsumer",
                        "allowVolumeExpansion":true}"#,
                    r#"["a (default)","Retain","WaitForFirstConsumer",true]"#,
                ),
                (
                    r#"{"metadata":{"name":"a",
                        "annotations":{"storageclass.beta.kubernetes.io/is-default-class":"true"}}}"#,
                    r#"["a (default)","Delete","Immediate",false]"#,
                ),
            ],
        );
    }
}
