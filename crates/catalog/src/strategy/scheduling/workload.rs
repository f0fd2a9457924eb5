//! Workload.

use super::pod_group::SPEC_FIELDS;
use crate::fields::items_mut;
use crate::strategy::gated_fields::drop_gated;
use pintle_meta::Value;
use pintle_schema::{Strategy, ValidationContext};

const TEMPLATES: [&str; 2] = ["spec", "podGroupTemplates"];

/// scheduling.k8s.io Workload.
#[derive(Debug)]
pub(super) struct Workload;

impl Strategy for Workload {
    fn prepare_for_create(&self, object: &mut Value, ctx: &ValidationContext<'_>) {
        self.prepare_for_update(object, &Value::Null, ctx);
    }

    fn prepare_for_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        let old_templates = old.items_at(&TEMPLATES);
        for (index, template) in items_mut(object, &TEMPLATES).iter_mut().enumerate() {
            drop_gated(&SPEC_FIELDS, template, old_templates.get(index), ctx.gates);
        }
    }
}
