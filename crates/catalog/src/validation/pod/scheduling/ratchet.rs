//! Validation ratcheting: an update may keep errors of the old object.

use super::super::PodOptions;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Applies `rule` strictly. If it fails, and `old_spec_rule` fails for the old spec too, applies it leniently.
pub(super) fn ratcheted(
    options: &PodOptions<'_>,
    old_spec_rule: fn(&FieldValue<'_>, &mut ErrorList),
    rule: impl Fn(bool, &mut ErrorList),
    errors: &mut ErrorList,
) {
    let error_count = errors.len();
    rule(false, errors);
    if errors.len() > error_count && options.old_fails(old_spec_rule) {
        errors.truncate(error_count);
        rule(true, errors);
    }
}
