//! CSINode.

use crate::feature_gates::Gate;
use crate::strategy::gated_fields::{GatedFields, drop_gated, gated};
use pintle_meta::Value;
use pintle_schema::{Strategy, ValidationContext};

const STATUS_FIELDS: [GatedFields; 1] = [gated(Gate::CSIVolumeHealth, &["status.storageHealth"])];

/// storage.k8s.io CSINode.
#[derive(Debug)]
pub(super) struct CsiNode;

impl Strategy for CsiNode {
    /// Upstream: csinode.dropDisabledCSINodeFields
    fn prepare_for_subresource_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        drop_gated(&STATUS_FIELDS, object, Some(old), ctx.gates);
    }
}
