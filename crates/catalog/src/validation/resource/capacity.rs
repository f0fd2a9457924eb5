//! Device capacities, and the request policy of shared devices.

use pintle_meta::{Quantity, Value};
use pintle_schema::validation::{ErrorList, FieldValue, quantity};

const VALUES_MAX: usize = 10;

/// A request policy needs a `shared` device.
///
/// Upstream: resource.validateMultiAllocatableDeviceCapacity, resource.validateSingleAllocatableDeviceCapacity
/// Upstream: resource.validateRequestPolicy
pub(super) fn capacity(capacity: &FieldValue<'_>, shared: bool, errors: &mut ErrorList) {
    let policy = capacity.get("requestPolicy");
    if !policy.is_set() {
        return;
    }
    if !shared {
        return errors.push(policy.forbidden("allowMultipleAllocations must be true"));
    }
    let values = policy.get("validValues");
    let range = policy.get("validRange");
    let default = policy.get("default");
    let all = quantity(&capacity.get("value"));
    match (!values.is_empty(), range.is_set()) {
        (true, true) => errors.push(policy.forbidden(
            "exactly one policy can be specified, cannot specify \"validValues\" and \"validRange\" at the same time",
        )),
        (true, false) if !default.is_set() => {
            errors.push(default.required("required when validValues is defined"));
        }
        (false, true) if !default.is_set() => {
            errors.push(default.required("required when validRange is defined"));
        }
        (true, false) => valid_values(&values, &default, &all, errors),
        (false, true) => valid_range(&range, &default, &all, errors),
        (false, false) => {}
    }
}

/// Upstream: resource.validateRequestPolicyValidValues, resource.validateValidRequestValues
fn valid_values(values: &FieldValue<'_>, default: &FieldValue<'_>, all: &Quantity, errors: &mut ErrorList) {
    let amounts: Vec<Quantity> = values.items().map(|value| quantity(&value)).collect();
    for (index, pair) in amounts.windows(2).enumerate() {
        if pair[0] > pair[1] {
            errors.push(values.item(index + 1).invalid("values must be sorted in ascending order"));
        }
    }
    let are_too_many = values.len() > VALUES_MAX;
    if are_too_many {
        errors.push(values.too_many(VALUES_MAX));
    } else {
        each_option(values, &amounts, all, errors);
    }
    if are_too_many || !amounts.contains(&quantity(default)) {
        errors.push(
            values
                .with_value(default.value())
                .invalid("default value is not valid according to the requestPolicy"),
        );
    }
}

fn each_option(values: &FieldValue<'_>, amounts: &[Quantity], all: &Quantity, errors: &mut ErrorList) {
    for (value, amount) in values.items().zip(amounts) {
        if amount > all {
            errors.push(value.invalid(format!("option is larger than capacity value: {all}")));
        }
    }
    // kube-apiserver compares integers here.
    for (index, amount) in amounts.iter().enumerate() {
        if amounts[..index].iter().any(|before| before.value() == amount.value()) {
            let shown = Value::from(amount.value().to_string());
            errors.push(values.item(index).with_value(&shown).duplicate());
        }
    }
}

/// Values from `min` to `max` in steps.
///
/// Upstream: resource.validateRequestPolicyRange, resource.validateRequestPolicyRangeStep
fn valid_range(range: &FieldValue<'_>, default: &FieldValue<'_>, all: &Quantity, errors: &mut ErrorList) {
    let min = range.get("min");
    let max = range.get("max");
    let step = range.get("step");
    if !min.is_set() {
        return errors.push(min.required("required when validRange is defined"));
    }
    let [least, most, usual, step_by] = [&min, &max, default, &step].map(quantity);
    if least > *all {
        errors.push(min.invalid(format!("min is larger than capacity value: {all}")));
    }
    if usual < least {
        errors.push(min.with_value(default.value()).invalid(format!("default is less than min: {least}")));
    }
    if max.is_set() {
        if least > most {
            errors.push(max.with_value(min.value()).invalid(format!("min is larger than max: {most}")));
        }
        if most > *all {
            errors.push(max.invalid(format!("max is larger than capacity value: {all}")));
        }
        if usual > most {
            errors.push(max.with_value(default.value()).invalid(format!("default is more than max: {most}")));
        }
    }
    if !step.is_set() {
        return;
    }
    if step_by.value() <= 0 {
        return errors.push(step.invalid("must be greater than zero"));
    }
    let mut first = least.clone();
    first.add(&step_by);
    if first > *all {
        errors.push(step.invalid(format!("one step {first} is larger than capacity value: {all}")));
    }
    for reached in [default, &max].into_iter().filter(|field| field.is_set()) {
        let amount = quantity(reached);
        if amount.value().wrapping_sub(least.value()) % step_by.value() != 0 {
            let detail = format!("value is not a multiple of a given step ({step_by}) from ({least})");
            errors.push(step.with_value(reached.value()).invalid(detail));
        }
    }
}
