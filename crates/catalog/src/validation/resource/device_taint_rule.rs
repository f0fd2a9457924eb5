//! DeviceTaintRule.

use super::names::{label, pool};
use super::taints;
use crate::validation::pod::csi_driver;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, conditions, metadata, metadata_update,
};

const CONDITIONS_MAX: usize = 8;

/// resource.k8s.io DeviceTaintRule.
#[derive(Debug)]
pub(super) struct DeviceTaintRule;

impl Validation for DeviceTaintRule {
    /// Upstream: resource.ValidateDeviceTaintRule
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        metadata(object, ctx, errors);
        selector(&object.get("spec.deviceSelector"), errors);
        taints::taint(&object.get("spec.taint"), errors);
    }

    /// Upstream: resource.ValidateDeviceTaintRuleUpdate, resource.ValidateDeviceTaintRuleStatusUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        metadata_update(object, old, errors);
        if ctx.subresource == "status" {
            let all = object.get("status.conditions");
            conditions(&all, errors);
            if all.len() > CONDITIONS_MAX {
                errors.push(all.too_many(CONDITIONS_MAX));
            }
            return;
        }

        selector(&object.get("spec.deviceSelector"), errors);
        taints::key_and_value(&object.get("spec.taint"), errors);
        // A newer server may have stored an effect that this one does not know.
        let effect = object.get("spec.taint.effect");
        if effect.text() != old.get("spec.taint.effect").text() {
            taints::effect(&effect, errors);
        }
    }
}

/// Upstream: resource.validateDeviceTaintSelector
fn selector(selector: &FieldValue<'_>, errors: &mut ErrorList) {
    if selector.get("driver").is_set() {
        csi_driver(&selector.get("driver"), errors);
    }
    if selector.get("pool").is_set() {
        pool(&selector.get("pool"), errors);
    }
    if selector.get("device").is_set() {
        label(&selector.get("device"), errors);
    }
}
