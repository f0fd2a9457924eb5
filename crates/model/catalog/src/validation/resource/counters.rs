//! Counters of a ResourceSlice: the sets that it shares, and what its devices consume from them.

use super::names::{validate_label, validate_label_key};
use super::{by_name, validate_map, validate_set};
use crate::feature_gates::FeatureGates;
use crate::validation::declarative::{Rule, validate_rules};
use crate::validation::field_rules::required;
use pintle_meta::{UngatedChange, Value, names};
use pintle_schema::validation::{ErrorList, FieldValue};
use std::collections::HashMap;

/// Counter sets of a slice.
const SETS_MAX: usize = 8;
/// Counter sets from which a device consumes.
const CONSUMPTIONS_MAX: usize = 2;
/// Counters of a set, or that a device consumes from it. In 1.34 it is the limit for all sets together.
const COUNTERS_MAX: usize = 32;
/// Counters that all devices of a slice consume together, in 1.34.
const CONSUMED_IN_SLICE_MAX: usize = 1024;

const COMPATIBILITY_GROUPS: &[Rule] =
    &[Rule::MaxItems(2), Rule::Unique(""), Rule::EachItem(&[Rule::Format(names::dns1123_label)])];

/// `sharedCounters` of a slice.
///
/// Upstream: resource.validateCounterSet
pub(super) fn validate_counter_sets(sets: &FieldValue<'_>, gates: FeatureGates, errors: &mut ErrorList) {
    validate_set(sets, list_limit(SETS_MAX, gates), errors, by_name, |set, errors| {
        validate_named_counters(&set.get("name"), &set.get("counters"), errors);
    });
}

/// `consumesCounters` of a device.
///
/// Upstream: resource.validateDeviceCounterConsumption
pub(super) fn validate_counter_consumptions(
    consumptions: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    validate_set(
        consumptions,
        list_limit(CONSUMPTIONS_MAX, gates),
        errors,
        counter_set,
        |consumption, errors| {
            validate_named_counters(&consumption.get("counterSet"), &consumption.get("counters"), errors);
            validate_rules(&consumption.get("compatibilityGroups"), None, COMPATIBILITY_GROUPS, errors);
        },
    );
}

/// Rules of 1.34, in which devices consume the counters of their own slice, and totals have limits.
pub(super) fn validate_counters_within_slice(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let shared = spec.get("sharedCounters");
    let sets: HashMap<&str, &Value> =
        shared.list().iter().map(|set| (by_name(set), &set["counters"])).collect();

    let devices = spec.get("devices");
    let mut consumed_in_slice = 0;
    for device in devices.items() {
        let consumptions = device.get("consumesCounters");
        let consumed = count_counters(&consumptions);
        consumed_in_slice += consumed;

        validate_total(&device, "counters", consumed, COUNTERS_MAX, errors);
        consumptions.items().for_each(|consumption| validate_references(&consumption, &sets, errors));
    }

    validate_total(&devices, "counters in devices", consumed_in_slice, CONSUMED_IN_SLICE_MAX, errors);
    validate_total(&shared, "shared counters", count_counters(&shared), COUNTERS_MAX, errors);
}

/// 1.34 limits only the totals of counters, not the lists.
fn list_limit(max: usize, gates: FeatureGates) -> usize {
    if UngatedChange::CountersAreInOwnSlices.applies(gates) { max } else { usize::MAX }
}

fn counter_set(consumption: &Value) -> &str {
    consumption.text_at(&["counterSet"])
}

/// Name of a counter set, and the counters that it has or that a device consumes from it.
fn validate_named_counters(name: &FieldValue<'_>, counters: &FieldValue<'_>, errors: &mut ErrorList) {
    if name.is_empty() {
        errors.push(name.required(""));
    } else {
        validate_label(name, errors);
    }

    required(counters, errors);
    validate_map(counters, COUNTERS_MAX, errors, validate_label_key, |_, _| {});
}

fn count_counters(list: &FieldValue<'_>) -> usize {
    list.items().map(|item| item.get("counters").len()).sum()
}

fn validate_total(field: &FieldValue<'_>, counted: &str, total: usize, max: usize, errors: &mut ErrorList) {
    if total > max {
        let detail = format!("the total number of {counted} must not exceed {max}");
        errors.push(field.with_value(&Value::Int(total as i64)).invalid(detail));
    }
}

/// `sets` has the counters of the slice, by the name of their set.
fn validate_references(consumption: &FieldValue<'_>, sets: &HashMap<&str, &Value>, errors: &mut ErrorList) {
    let name = consumption.get("counterSet");
    let Some(defined) = sets.get(name.text()) else {
        errors.push(name.invalid("must reference a counterSet defined in the ResourceSlice sharedCounters"));
        return;
    };

    let counters = consumption.get("counters");
    // A larger map has an error already, and its lookups would take quadratic time.
    if defined.as_map().is_some_and(|defined| defined.len() > COUNTERS_MAX) {
        return;
    }
    for (counter, _) in counters.entries().filter(|(counter, _)| defined.get(counter).is_none()) {
        let detail = "must reference a counter defined in the ResourceSlice sharedCounters";
        errors.push(counters.with_value(&counter.into()).invalid(detail));
    }
}
