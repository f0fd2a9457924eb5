//! DeviceClass.

use crate::feature_gates::Gate;
use crate::strategy::gated_fields::{GatedFields, drop_gated, gated};
use pintle_meta::Value;
use pintle_schema::{Strategy, ValidationContext};

const FIELDS: [GatedFields; 1] = [gated(Gate::DRAExtendedResource, &["spec.extendedResourceName"])];

/// resource.k8s.io DeviceClass.
#[derive(Debug)]
pub(super) struct DeviceClass;

impl Strategy for DeviceClass {
    fn prepare_for_create(&self, object: &mut Value, ctx: &ValidationContext<'_>) {
        drop_gated(&FIELDS, object, None, ctx.gates);
    }

    fn prepare_for_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        drop_gated(&FIELDS, object, Some(old), ctx.gates);
    }
}
