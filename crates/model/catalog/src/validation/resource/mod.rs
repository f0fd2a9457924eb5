//! Validation of resource.k8s.io (dynamic resource allocation).
//!
//! Lists and maps have a maximal length. Items of longer ones are not validated.

mod allocation;
mod capacity;
mod counters;
mod device;
mod device_class;
mod device_taint_rule;
mod names;
mod requests;
mod resource_claim;
mod resource_pool_status_request;
mod resource_slice;
mod selectors;
#[cfg(test)]
mod tests;

pub use selectors::gates_of_stored_selectors;

use pintle_meta::Value;
use pintle_schema::validation::{ErrorList, FieldValue};
use pintle_schema::{Lookup, Validation};

/// Validation of a kind in this group; `None` if only its metadata is validated.
pub(super) fn of(kind: &str) -> Option<Box<dyn Validation>> {
    Some(match kind {
        "DeviceClass" => Box::new(device_class::DeviceClass),
        "DeviceTaintRule" => Box::new(device_taint_rule::DeviceTaintRule),
        "ResourceClaim" => Box::new(resource_claim::ResourceClaim),
        "ResourceClaimTemplate" => Box::new(resource_claim::ResourceClaimTemplate),
        "ResourcePoolStatusRequest" => Box::new(resource_pool_status_request::ResourcePoolStatusRequest),
        "ResourceSlice" => Box::new(resource_slice::ResourceSlice),
        _ => return None,
    })
}

/// At most `max` items, which `validate_item` validates. Returns whether the list is short enough.
///
/// Upstream: resource.validateSlice, resource.validateItems
fn validate_slice(
    list: &FieldValue<'_>,
    max: usize,
    errors: &mut ErrorList,
    mut validate_item: impl FnMut(&FieldValue<'_>, &mut ErrorList),
) -> bool {
    if list.len() > max {
        errors.push(list.too_many(max));
        return false;
    }
    list.items().for_each(|item| validate_item(&item, errors));
    true
}

/// [`validate_slice`] with items that are unique by `key`.
///
/// Upstream: resource.validateSet
fn validate_set(
    list: &FieldValue<'_>,
    max: usize,
    errors: &mut ErrorList,
    key: fn(&Value) -> &str,
    validate_item: impl FnMut(&FieldValue<'_>, &mut ErrorList),
) {
    if !validate_slice(list, max, errors, validate_item) {
        return;
    }

    let mut seen = Lookup::new();
    for (item, value) in list.items().zip(list.list()) {
        if !seen.add(key(value)) {
            errors.push(item.with_value(&Value::from(key(value))).duplicate());
        }
    }
}

/// Key of an item: its name.
fn by_name(item: &Value) -> &str {
    item.text_at(&["name"])
}

/// Key of an item: its text.
fn by_itself(item: &Value) -> &str {
    item.as_str().unwrap_or_default()
}

/// At most `max` entries, whose keys `validate_key` validates.
///
/// Upstream: resource.validateMap
fn validate_map(
    map: &FieldValue<'_>,
    max: usize,
    errors: &mut ErrorList,
    validate_key: fn(&FieldValue<'_>, &str, &mut ErrorList),
    mut validate_value: impl FnMut(&FieldValue<'_>, &mut ErrorList),
) {
    if map.len() > max {
        errors.push(map.too_many(max));
        return;
    }

    for (key, value) in map.entries() {
        validate_key(map, key, errors);
        validate_value(&value, errors);
    }
}
