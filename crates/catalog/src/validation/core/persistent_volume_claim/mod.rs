//! PersistentVolumeClaim.

mod changes;
mod status;
#[cfg(test)]
mod tests;
mod warnings;

pub(in crate::validation) use warnings::spec_warnings;

use super::claim_spec::validate_persistent_volume_claim_spec;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_object_meta, validate_object_meta_update,
};

/// core PersistentVolumeClaim.
#[derive(Debug)]
pub(super) struct PersistentVolumeClaim;

impl Validation for PersistentVolumeClaim {
    /// Upstream: core.ValidatePersistentVolumeClaim
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_persistent_volume_claim(object, None, ctx, errors);
    }

    /// Upstream: core.ValidatePersistentVolumeClaimUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        if ctx.subresource == "status" {
            status::validate_persistent_volume_claim_status_update(object, old, errors);
            return;
        }

        validate_persistent_volume_claim(object, Some(old), ctx, errors);
        validate_object_meta_update(object, old, errors);
        changes::validate_persistent_volume_claim_update(object, old, ctx.gates, errors);
    }

    fn warnings(&self, object: &FieldValue<'_>, _old: Option<&FieldValue<'_>>) -> Vec<String> {
        warnings::persistent_volume_claim_warnings(object)
    }

    fn subresource_warnings(
        &self,
        _object: &FieldValue<'_>,
        _old: &FieldValue<'_>,
        _subresource: &str,
    ) -> Vec<String> {
        Vec::new()
    }
}

fn validate_persistent_volume_claim(
    object: &FieldValue<'_>,
    old: Option<&FieldValue<'_>>,
    ctx: &ValidationContext<'_>,
    errors: &mut ErrorList,
) {
    validate_object_meta(object, ctx, errors);
    let old_spec = old.map(|old| old.get("spec"));
    validate_persistent_volume_claim_spec(&object.get("spec"), old_spec.as_ref(), errors);
}
