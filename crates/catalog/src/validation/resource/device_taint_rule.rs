//! DeviceTaintRule.

use super::names::{validate_label, validate_pool_name};
use super::taints;
use crate::validation::pod::validate_csi_driver_name;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_conditions, validate_object_meta,
    validate_object_meta_update,
};

const CONDITIONS_MAX: usize = 8;

/// resource.k8s.io DeviceTaintRule.
#[derive(Debug)]
pub(super) struct DeviceTaintRule;

impl Validation for DeviceTaintRule {
    /// Upstream: resource.ValidateDeviceTaintRule
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);
        validate_device_taint_selector(&object.get("spec.deviceSelector"), errors);
        taints::validate_device_taint(&object.get("spec.taint"), errors);
    }

    /// Upstream: resource.ValidateDeviceTaintRuleUpdate, resource.ValidateDeviceTaintRuleStatusUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_object_meta_update(object, old, errors);
        if ctx.subresource == "status" {
            let condition_list = object.get("status.conditions");
            validate_conditions(&condition_list, errors);
            if condition_list.len() > CONDITIONS_MAX {
                errors.push(condition_list.too_many(CONDITIONS_MAX));
            }
            return;
        }

        validate_device_taint_selector(&object.get("spec.deviceSelector"), errors);
        taints::validate_key_and_value(&object.get("spec.taint"), errors);
        // A newer server may have stored an effect that this one does not know.
        let effect = object.get("spec.taint.effect");
        if effect.text() != old.get("spec.taint.effect").text() {
            taints::validate_effect(&effect, errors);
        }
    }
}

/// Upstream: resource.validateDeviceTaintSelector
fn validate_device_taint_selector(selector: &FieldValue<'_>, errors: &mut ErrorList) {
    if selector.get("driver").is_set() {
        validate_csi_driver_name(&selector.get("driver"), errors);
    }
    if selector.get("pool").is_set() {
        validate_pool_name(&selector.get("pool"), errors);
    }
    if selector.get("device").is_set() {
        validate_label(&selector.get("device"), errors);
    }
}
