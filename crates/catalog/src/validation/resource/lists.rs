//! Lists and maps with a maximal length. Items of longer ones are not validated.

use pintle_meta::Value;
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// At most `max` items, which `validate_item` validates. Returns whether the list is short enough.
///
/// Upstream: resource.validateSlice, resource.validateItems
pub(super) fn validate_slice(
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
pub(super) fn validate_set(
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
pub(super) fn by_name(item: &Value) -> &str {
    item.text_at(&["name"])
}

/// Key of an item: its text.
pub(super) fn by_itself(item: &Value) -> &str {
    item.as_str().unwrap_or_default()
}

/// At most `max` entries, whose keys `validate_key` validates.
///
/// Upstream: resource.validateMap
pub(super) fn validate_map(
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
