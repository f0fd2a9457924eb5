//! CSIDriver.

use crate::cells::{is_set, joined};
use crate::feature_gates::{FeatureGates, Gate};
use crate::fields::{definition, set_at};
use crate::strategy::gated_fields::{GatedFields, drop_gated, gated};
use pintle_meta::Value;
use pintle_schema::{FieldMask, Strategy, ValidationContext};

/// Fields of the spec that are false by default while their gate is on.
const DEFAULTS: [(Gate, &str); 2] = [
    (Gate::SELinuxMountReadWriteOncePod, "seLinuxMount"),
    (Gate::VolumeLimitScaling, "preventPodSchedulingIfMissing"),
];

const FIELDS: [GatedFields; 4] = [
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
        for (gate, member) in DEFAULTS {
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
        drop_gated(&FIELDS, object, None, ctx.gates);
    }

    fn prepare_for_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        drop_gated(&FIELDS, object, Some(old), ctx.gates);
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check;

    #[test]
    fn table_cells_match_kube_apiserver() {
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
}
