//! Device capacities, and the request policy of shared devices.

use pintle_meta::{Quantity, Value};
use pintle_schema::validation::{ErrorList, FieldValue, quantity};

const VALUES_MAX: usize = 10;

/// A request policy needs a device that allows multiple allocations.
///
/// Upstream: resource.validateMultiAllocatableDeviceCapacity, resource.validateSingleAllocatableDeviceCapacity
/// Upstream: resource.validateRequestPolicy
pub(super) fn validate_device_capacity(
    capacity: &FieldValue<'_>,
    allow_multiple_allocations: bool,
    errors: &mut ErrorList,
) {
    let policy = capacity.get("requestPolicy");
    if !policy.is_set() {
        return;
    }
    if !allow_multiple_allocations {
        errors.push(policy.forbidden("allowMultipleAllocations must be true"));
        return;
    }

    let values = policy.get("validValues");
    let range = policy.get("validRange");
    let default = policy.get("default");
    let capacity_value = quantity(&capacity.get("value"));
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
        (true, false) => validate_request_policy_values(&values, &default, &capacity_value, errors),
        (false, true) => validate_request_policy_range(&range, &default, &capacity_value, errors),
        (false, false) => {}
    }
}

/// Upstream: resource.validateRequestPolicyValidValues, resource.validateValidRequestValues
fn validate_request_policy_values(
    values: &FieldValue<'_>,
    default: &FieldValue<'_>,
    capacity_value: &Quantity,
    errors: &mut ErrorList,
) {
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
        validate_options(values, &amounts, capacity_value, errors);
    }

    if are_too_many || !amounts.contains(&quantity(default)) {
        let detail = "default value is not valid according to the requestPolicy";
        errors.push(values.with_value(default.value()).invalid(detail));
    }
}

fn validate_options(
    values: &FieldValue<'_>,
    amounts: &[Quantity],
    capacity_value: &Quantity,
    errors: &mut ErrorList,
) {
    for (value, amount) in values.items().zip(amounts) {
        if amount > capacity_value {
            errors.push(value.invalid(format!("option is larger than capacity value: {capacity_value}")));
        }
    }

    // kube-apiserver compares integers here.
    for (index, amount) in amounts.iter().enumerate() {
        if amounts[..index].iter().any(|earlier| earlier.value() == amount.value()) {
            let duplicate = Value::from(amount.value().to_string());
            errors.push(values.item(index).with_value(&duplicate).duplicate());
        }
    }
}

/// Values from `min` to `max` in steps.
///
/// Upstream: resource.validateRequestPolicyRange, resource.validateRequestPolicyRangeStep
fn validate_request_policy_range(
    range: &FieldValue<'_>,
    default: &FieldValue<'_>,
    capacity_value: &Quantity,
    errors: &mut ErrorList,
) {
    let min = range.get("min");
    let max = range.get("max");
    let step = range.get("step");
    if !min.is_set() {
        errors.push(min.required("required when validRange is defined"));
        return;
    }

    let [min_value, max_value, default_value, step_value] = [&min, &max, default, &step].map(quantity);
    if min_value > *capacity_value {
        errors.push(min.invalid(format!("min is larger than capacity value: {capacity_value}")));
    }
    if default_value < min_value {
        errors
            .push(min.with_value(default.value()).invalid(format!("default is less than min: {min_value}")));
    }

    if max.is_set() {
        if min_value > max_value {
            errors.push(max.with_value(min.value()).invalid(format!("min is larger than max: {max_value}")));
        }
        if max_value > *capacity_value {
            errors.push(max.invalid(format!("max is larger than capacity value: {capacity_value}")));
        }
        if default_value > max_value {
            errors.push(
                max.with_value(default.value()).invalid(format!("default is more than max: {max_value}")),
            );
        }
    }

    if !step.is_set() {
        return;
    }
    if step_value.value() <= 0 {
        errors.push(step.invalid("must be greater than zero"));
        return;
    }

    let mut first_step = min_value.clone();
    first_step.add(&step_value);
    if first_step > *capacity_value {
        errors.push(
            step.invalid(format!("one step {first_step} is larger than capacity value: {capacity_value}")),
        );
    }

    for bound in [default, &max].into_iter().filter(|field| field.is_set()) {
        let amount = quantity(bound);
        if amount.value().wrapping_sub(min_value.value()) % step_value.value() != 0 {
            let detail = format!("value is not a multiple of a given step ({step_value}) from ({min_value})");
            errors.push(step.with_value(bound.value()).invalid(detail));
        }
    }
}
