//! Lists and maps with a maximal length. Items of longer ones are not validated.

use pintle_meta::Value;
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// At most `max` items, which `each` validates.
///
/// Upstream: resource.validateSlice, resource.validateItems
pub(super) fn list(
    list: &FieldValue<'_>,
    max: usize,
    errors: &mut ErrorList,
    mut each: impl FnMut(&FieldValue<'_>, &mut ErrorList),
) -> bool {
    if list.len() > max {
        errors.push(list.too_many(max));
        return false;
    }
    list.items().for_each(|item| each(&item, errors));
    true
}

/// [`list`] with items that are unique by `key`.
///
/// Upstream: resource.validateSet
pub(super) fn set(
    list: &FieldValue<'_>,
    max: usize,
    errors: &mut ErrorList,
    key: fn(&Value) -> &str,
    each: impl FnMut(&FieldValue<'_>, &mut ErrorList),
) {
    if !self::list(list, max, errors, each) {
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

/// At most `max` entries, whose keys `name` validates.
///
/// Upstream: resource.validateMap
pub(super) fn map(
    map: &FieldValue<'_>,
    max: usize,
    errors: &mut ErrorList,
    name: fn(&FieldValue<'_>, &str, &mut ErrorList),
    mut each: impl FnMut(&FieldValue<'_>, &mut ErrorList),
) {
    if map.len() > max {
        return errors.push(map.too_many(max));
    }
    for (key, value) in map.entries() {
        name(map, key, errors);
        each(&value, errors);
    }
}
