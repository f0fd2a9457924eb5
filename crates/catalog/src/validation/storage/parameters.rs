//! Provisioner and parameters of storage classes and volume attributes classes.

use pintle_meta::names;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Number of parameters.
const COUNT_MAX: usize = 512;
/// Bytes of all keys and values.
const SIZE_MAX: usize = 256 * 1024;

/// Qualified name in any case.
///
/// Upstream: storage.validateProvisioner
pub(super) fn validate_provisioner(name: &FieldValue<'_>, errors: &mut ErrorList) {
    if name.text().is_empty() {
        errors.push(name.required(""));
        return;
    }

    let lowercase = name.text().to_lowercase();
    let messages = names::qualified_name(&lowercase);
    errors.extend(name.with_value(&lowercase.into()).each_invalid(messages));
}

/// Validates the parameters for a provisioner: a map with a limited total size.
///
/// Upstream: storage.validateParameters
pub(super) fn validate_parameters(parameters: &FieldValue<'_>, errors: &mut ErrorList) {
    if parameters.len() > COUNT_MAX {
        errors.push(parameters.too_long(COUNT_MAX));
        return;
    }

    let mut size = 0;
    for (key, value) in parameters.entries() {
        if key.is_empty() {
            errors.push(parameters.with_value(&"".into()).invalid("field can not be empty."));
        }
        size += key.len() + value.byte_len();
    }

    if size > SIZE_MAX {
        errors.push(parameters.too_long(SIZE_MAX));
    }
}
