//! Depth of a whole object. A stored object that Go cannot decode would fail the lists of all its clients.

use super::ErrorList;
use pintle_meta::value::{DEPTH_MAX, STORED_DEPTH_MAX};
use pintle_meta::{FieldError, Value};

/// Levels that lists, tables, watch events, reviews and audit events may add around an object.
const WRAPPERS_MAX: usize = 10;

/// Error of an object, with its defaults and managed fields, that is too deep for a list or an event. If
/// `old` is too deep already, updates stay possible, so that its finalizers can be removed.
pub fn nesting(object: &Value, old: Option<&Value>, errors: &mut ErrorList) {
    let levels = DEPTH_MAX - WRAPPERS_MAX;
    if object.nests_within(levels) {
        return;
    }

    let was_too_deep = old.is_some_and(|old| !old.nests_within(levels));
    if !was_too_deep || !object.nests_within(STORED_DEPTH_MAX - WRAPPERS_MAX) {
        let detail =
            format!("the object, with its managed fields, may not be nested more than {levels} levels deep");
        errors.push(FieldError::forbidden("<nil>", detail));
    }
}
