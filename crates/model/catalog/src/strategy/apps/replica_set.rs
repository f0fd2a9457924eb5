//! ReplicaSet.

use crate::feature_gates::{FeatureGates, Gate};
use crate::fields::{definition, set_at};
use crate::strategy::gated_fields::{GatedFields, drop_gated, gated};
use crate::strategy::pod_features::drop_disabled;
use crate::strategy::pod_template::{self, POD_SPEC, default_template, names_and_images};
use pintle_meta::Value;
use pintle_schema::strategy::LabelDefault;
use pintle_schema::{FieldMask, Strategy, ValidationContext};

const FIELDS: [GatedFields; 1] =
    [gated(Gate::DeploymentReplicaSetTerminatingReplicas, &["status.terminatingReplicas"])];

/// apps ReplicaSet.
#[derive(Debug, Default)]
pub(in crate::strategy) struct ReplicaSet {
    pub(in crate::strategy) gates: FeatureGates,
}

impl Strategy for ReplicaSet {
    fn set_defaults(&self, _version: &str, object: &mut Value) {
        default_template(object, &["spec", "template"], self.gates);
    }

    fn complete_empty_object(&self, object: &mut Value) {
        set_at(definition("io.k8s.api.apps.v1.ReplicaSet"), object, &["spec", "replicas"], 0);
    }

    fn label_default(&self) -> Option<LabelDefault> {
        Some(LabelDefault::TemplateInRemovedVersions)
    }

    fn defaulting_inputs(&self) -> FieldMask {
        FieldMask::At(&[("spec", FieldMask::At(&[("template", pod_template::INPUTS)]))])
    }

    fn prepare_for_create(&self, object: &mut Value, ctx: &ValidationContext<'_>) {
        drop_disabled(object, None, &POD_SPEC, ctx.gates);
    }

    fn prepare_for_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        drop_disabled(object, Some(old), &POD_SPEC, ctx.gates);
        drop_gated(&FIELDS, object, Some(old), ctx.gates);
    }

    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        names_and_images(object.at(&POD_SPEC)).into()
    }
}
