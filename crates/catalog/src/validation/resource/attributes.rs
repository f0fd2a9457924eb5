//! Device attributes.

use pintle_meta::{Map, Value};
use pintle_schema::validation::{ErrorList, FieldValue};

/// Bytes of a text value.
const TEXT_MAX: usize = 64;

/// Fields of an attribute with one value.
const SINGLES: [&str; 4] = ["bool", "int", "string", "version"];
/// Fields of an attribute with several values.
const LISTS: [&str; 4] = ["bools", "ints", "strings", "versions"];

/// Exactly one value, or one list of values.
///
/// Upstream: resource.validateDeviceAttribute
pub(super) fn validate_device_attribute(attribute: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_string_value(&attribute.get("string"), errors);
    if attribute.get("version").is_set() {
        validate_version_value(&attribute.get("version"), errors);
    }

    for name in LISTS {
        let list = attribute.get(name);
        if list.is_set() && list.is_empty() {
            errors.push(list.invalid("must not be empty if specified"));
        }
        match name {
            "strings" => list.items().for_each(|item| validate_string_value(&item, errors)),
            "versions" => list.items().for_each(|item| validate_version_value(&item, errors)),
            _ => {}
        }
    }

    match SINGLES.iter().chain(&LISTS).filter(|member| attribute.get(member).is_set()).count() {
        1 => {}
        0 => {
            errors.push(attribute.with_value(&Value::from("")).invalid("exactly one value must be specified"))
        }
        _ => errors.push(attribute.invalid("exactly one value must be specified")),
    }
}

/// Upstream: resource.validateDeviceAttributeStringValue
fn validate_string_value(text: &FieldValue<'_>, errors: &mut ErrorList) {
    if text.byte_len() > TEXT_MAX {
        errors.push(text.too_long(TEXT_MAX));
    }
}

/// Upstream: resource.validateDeviceAttributeVersionValue
fn validate_version_value(version: &FieldValue<'_>, errors: &mut ErrorList) {
    if semver::Version::parse(version.text()).is_err() {
        errors.push(version.invalid("must be a string compatible with semver.org spec 2.0.0"));
    }
    validate_string_value(version, errors);
}

/// Number of values in all attributes of a device.
///
/// See upstream: resource.numEntriesDeviceAttribute
pub(super) fn count_values(device: &Value) -> usize {
    let count_list_items =
        |attribute: &Value| LISTS.iter().map(|list| attribute.items_at(&[list]).len()).sum::<usize>();
    attributes_of(device).map(|attribute| count_list_items(attribute).max(1)).sum()
}

/// Whether an attribute of the device is a list.
pub(super) fn has_lists(device: &Value) -> bool {
    attributes_of(device).any(|attribute| LISTS.iter().any(|list| !attribute[*list].is_null()))
}

fn attributes_of(device: &Value) -> impl Iterator<Item = &Value> {
    device["attributes"].as_map().into_iter().flat_map(Map::values)
}
