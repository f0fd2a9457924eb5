//! PodTemplate.

use crate::feature_gates::FeatureGates;
use crate::strategy::pod_features::drop_disabled;
use crate::strategy::pod_template::{self, default_template, names_and_images};
use pintle_meta::Value;
use pintle_schema::{FieldMask, Strategy, ValidationContext};

/// Path of the pod spec.
const POD_SPEC: [&str; 2] = ["template", "spec"];

/// core PodTemplate.
#[derive(Debug, Default)]
pub(in crate::strategy) struct PodTemplate {
    pub(in crate::strategy) gates: FeatureGates,
}

impl Strategy for PodTemplate {
    fn set_defaults(&self, _version: &str, object: &mut Value) {
        default_template(object, &["template"], self.gates);
    }

    fn defaulting_inputs(&self) -> FieldMask {
        FieldMask::At(&[("template", pod_template::INPUTS)])
    }

    fn prepare_for_create(&self, object: &mut Value, ctx: &ValidationContext<'_>) {
        drop_disabled(object, None, &POD_SPEC, ctx.gates);
    }

    fn prepare_for_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        drop_disabled(object, Some(old), &POD_SPEC, ctx.gates);
    }

    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        names_and_images(object.at(&POD_SPEC)).into()
    }
}
