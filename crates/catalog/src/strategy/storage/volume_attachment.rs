//! VolumeAttachment.

use crate::feature_gates::Gate;
use crate::strategy::gated_fields::{GatedFields, drop_gated, gated};
use pintle_meta::Value;
use pintle_schema::{Strategy, ValidationContext};

const STATUS_FIELDS: [GatedFields; 2] = [
    gated(Gate::MutableCSINodeAllocatableCount, &["status.attachError.errorCode"]),
    gated(Gate::MutableCSINodeAllocatableCount, &["status.detachError.errorCode"]),
];

/// storage.k8s.io VolumeAttachment.
#[derive(Debug)]
pub(super) struct VolumeAttachment;

impl Strategy for VolumeAttachment {
    fn prepare_for_subresource_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        drop_gated(&STATUS_FIELDS, object, Some(old), ctx.gates);
    }

    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        vec![object.text_at(&["spec", "source", "persistentVolumeName"]).into()]
    }
}
