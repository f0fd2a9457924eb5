//! DeviceTaintRule, and the taints and tolerations of devices.

use super::names::{validate_label, validate_pool_name};
use super::selectors::{gates_of_stored_selectors, validate_selectors};
use crate::feature_gates::FeatureGates;
use crate::validation::declarative::name_if_set;
use crate::validation::field_rules::required_enum;
use crate::validation::pod::validate_csi_driver_name;
use pintle_meta::{Value, names};
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_conditions, validate_object_meta,
    validate_object_meta_update,
};

const CONDITIONS_MAX: usize = 8;

const EFFECTS: [&str; 3] = ["NoExecute", "NoSchedule", "None"];

/// resource.k8s.io DeviceTaintRule.
#[derive(Debug)]
pub(super) struct DeviceTaintRule;

impl Validation for DeviceTaintRule {
    /// Upstream: resource.ValidateDeviceTaintRule
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);
        validate_device_taint_selector(&object.get("spec.deviceSelector"), None, ctx.gates, errors);
        validate_device_taint(&object.get("spec.taint"), errors);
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

        let selector = object.get("spec.deviceSelector");
        let is_stored = selector.value()["selectors"] == old.value()["spec"]["deviceSelector"]["selectors"];
        let gates = if is_stored { gates_of_stored_selectors() } else { ctx.gates };
        validate_device_taint_selector(&selector, Some(old.value()), gates, errors);

        validate_key_and_value(&object.get("spec.taint"), errors);
        // A newer server may have stored an effect that this one does not know.
        let effect = object.get("spec.taint.effect");
        if effect.text() != old.get("spec.taint.effect").text() {
            validate_effect(&effect, errors);
        }
    }
}

/// Only 1.34 has `deviceClassName` and `selectors`, whose expressions are compiled with `gates`.
///
/// Upstream: resource.validateDeviceTaintSelector
fn validate_device_taint_selector(
    selector: &FieldValue<'_>,
    old: Option<&Value>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    name_if_set(&selector.try_get("deviceClassName"), names::dns1123_subdomain, errors);
    if selector.get("driver").is_set() {
        validate_csi_driver_name(&selector.get("driver"), errors);
    }
    if selector.get("pool").is_set() {
        validate_pool_name(&selector.get("pool"), errors);
    }
    if selector.get("device").is_set() {
        validate_label(&selector.get("device"), errors);
    }
    validate_selectors(&selector.try_get("selectors"), old, gates, errors);
}

/// A taint.
///
/// Upstream: resource.validateDeviceTaint
pub(super) fn validate_device_taint(taint: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_key_and_value(taint, errors);
    validate_effect(&taint.get("effect"), errors);
}

/// Key and value of a taint.
fn validate_key_and_value(taint: &FieldValue<'_>, errors: &mut ErrorList) {
    let key = taint.get("key");
    let value = taint.get("value");
    errors.extend(key.each_invalid(names::qualified_name(key.text())));
    errors.extend(value.each_invalid(names::label_value(value.text())));
}

/// Effect of a taint.
fn validate_effect(effect: &FieldValue<'_>, errors: &mut ErrorList) {
    required_enum(effect, &EFFECTS, errors);
}

/// An empty key matches all taints.
///
/// Upstream: resource.validateDeviceToleration
pub(super) fn validate_device_toleration(toleration: &FieldValue<'_>, errors: &mut ErrorList) {
    let key = toleration.get("key");
    let operator = toleration.get("operator");
    let value = toleration.get("value");
    let effect = toleration.get("effect");

    if !key.is_empty() {
        errors.extend(key.each_invalid(names::qualified_name(key.text())));
    }

    match operator.text() {
        "Exists" if !value.is_empty() => errors.push(value.invalid("must be empty for operator `Exists`")),
        "Exists" => {}
        "Equal" => errors.extend(value.each_invalid(names::label_value(value.text()))),
        "" => errors.push(operator.required("")),
        _ => errors.push(operator.not_supported(&["Equal", "Exists"])),
    }

    if !effect.is_empty() && !EFFECTS.contains(&effect.text()) {
        errors.push(effect.not_supported(&EFFECTS));
    }
}
