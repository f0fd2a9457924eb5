//! Device capacities, and the request policy of shared devices.

use crate::feature_gates::{FeatureGates, Gate};
use pintle_meta::quantity::{Format, Scale};
use pintle_meta::{Quantity, UngatedChange, Value};
use pintle_schema::validation::{ErrorList, FieldValue, quantity};

const VALUES_MAX: usize = 10;

/// A request policy needs a device that allows multiple allocations.
///
/// Upstream: resource.validateMultiAllocatableDeviceCapacity, resource.validateSingleAllocatableDeviceCapacity
/// Upstream: resource.validateRequestPolicy
pub(super) fn validate_device_capacity(
    capacity: &FieldValue<'_>,
    allow_multiple_allocations: bool,
    gates: FeatureGates,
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
        (true, false) => validate_request_policy_values(&values, &default, &capacity_value, gates, errors),
        (false, true) => validate_request_policy_range(&range, &default, &capacity_value, gates, errors),
        (false, false) => {}
    }
}

/// Upstream: resource.validateRequestPolicyValidValues, resource.validateValidRequestValues
fn validate_request_policy_values(
    values: &FieldValue<'_>,
    default: &FieldValue<'_>,
    capacity_value: &Quantity,
    gates: FeatureGates,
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
        validate_options(values, &amounts, capacity_value, gates, errors);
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
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    for (value, amount) in values.items().zip(amounts) {
        if amount > capacity_value {
            errors.push(value.invalid(format!("option is larger than capacity value: {capacity_value}")));
        }
    }

    // Without the gate, kube-apiserver compares integers here.
    let is_exact = gates.is_enabled(Gate::DRAFractionalCapacityRange);
    let key = |amount: &Quantity| {
        if is_exact && is_fractional(amount) { amount.to_string() } else { amount.value().to_string() }
    };
    for (index, amount) in amounts.iter().enumerate() {
        let is_same =
            |other: &Quantity| if is_exact { other == amount } else { other.value() == amount.value() };
        if amounts[..index].iter().any(is_same) {
            errors.push(values.item(index).with_value(&Value::from(key(amount))).duplicate());
        }
    }
}

/// Values from `min` to `max` in steps.
///
/// Upstream: resource.validateRequestPolicyRange
fn validate_request_policy_range(
    range: &FieldValue<'_>,
    default: &FieldValue<'_>,
    capacity_value: &Quantity,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let min = range.get("min");
    let max = range.get("max");
    let step = range.get("step");
    if !min.is_set() {
        errors.push(min.required("required when validRange is defined"));
        return;
    }

    // kube-apiserver reports the default as if it were in the range; before 1.37, at the bound that it exceeds.
    let default_path = range.error_path("default");
    let default = default_path.with_value(default.value());
    let default_error = |bound: &FieldValue<'_>, detail: String| {
        if UngatedChange::CapacityDefaultHasOwnErrors.applies(gates) {
            default.invalid(detail)
        } else {
            bound.with_value(default.value()).invalid(detail)
        }
    };

    let [min_value, max_value, default_value] = [&min, &max, &default].map(quantity);
    if min_value > *capacity_value {
        errors.push(min.invalid(format!("min is larger than capacity value: {capacity_value}")));
    }
    if default_value < min_value {
        errors.push(default_error(&min, format!("default is less than min: {min_value}")));
    }

    if max.is_set() {
        if min_value > max_value {
            errors.push(max.with_value(min.value()).invalid(format!("min is larger than max: {max_value}")));
        }
        if max_value > *capacity_value {
            errors.push(max.invalid(format!("max is larger than capacity value: {capacity_value}")));
        }
        if default_value > max_value {
            errors.push(default_error(&max, format!("default is more than max: {max_value}")));
        }
    }

    validate_steps(&[default, min, max, step], capacity_value, gates, errors);
}

/// The default and the maximum are whole steps above the minimum. `fields` are default, min, max and step.
///
/// Upstream: resource.validateRequestPolicyRangeStep
fn validate_steps(
    fields: &[FieldValue<'_>; 4],
    capacity_value: &Quantity,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let use_milli = gates.is_enabled(Gate::DRAFractionalCapacityRange)
        && fields.iter().any(|field| is_fractional(&quantity(field)));
    if use_milli && !validate_each(fields, milli_error, errors) {
        return;
    }

    let [default, min, max, step] = fields;
    if !step.is_set() {
        return;
    }

    let min_value = quantity(min);
    let step_value = quantity(step);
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

    let needs_int64 = !use_milli && UngatedChange::CapacityRangeFitsInt64.applies(gates);
    if needs_int64 && !validate_each(fields, int64_error, errors) {
        return;
    }

    let units = |amount: &Quantity| if use_milli { amount.milli_value() } else { amount.value() };
    for bound in [default, max].into_iter().filter(|field| field.is_set()) {
        if units(&quantity(bound)).wrapping_sub(units(&min_value)) % units(&step_value) != 0 {
            let detail = format!("value is not a multiple of a given step ({step_value}) from ({min_value})");
            errors.push(step.with_value(bound.value()).invalid(detail));
        }
    }
}

/// Returns whether `error_of` finds no error in any of the quantities.
fn validate_each(
    fields: &[FieldValue<'_>],
    error_of: fn(&Quantity) -> Option<&'static str>,
    errors: &mut ErrorList,
) -> bool {
    let mut are_valid = true;
    for field in fields {
        if let Some(detail) = error_of(&quantity(field)) {
            errors.push(field.invalid(detail));
            are_valid = false;
        }
    }
    are_valid
}

fn milli_error(amount: &Quantity) -> Option<&'static str> {
    match Quantity::parse(&format!("{}m", amount.milli_value())) {
        Ok(milli) if milli == *amount => None,
        _ => Some("value cannot be represented as a milli value"),
    }
}

/// See upstream: resource.validateInt64Range
fn int64_error(amount: &Quantity) -> Option<&'static str> {
    if amount.sign() < 0 {
        Some("must be greater than or equal to 0")
    } else if *amount > Quantity::new(i64::MAX, Format::DecimalSi) {
        Some("must not be larger than 9223372036854775807")
    } else {
        None
    }
}

/// See upstream: resource.isFractionalQuantity
fn is_fractional(amount: &Quantity) -> bool {
    let mut whole = amount.clone();
    whole.round_up(Scale::One);
    whole != *amount
}
