//! Replica counts in specs and statuses.

use pintle_schema::validation::{ErrorList, FieldValue, validate_nonnegative_field};

/// Each of `members` is at least 0.
pub(in crate::validation) fn non_negative_each(
    holder: &FieldValue<'_>,
    members: &[&str],
    errors: &mut ErrorList,
) {
    members.iter().for_each(|member| validate_nonnegative_field(&holder.get(member), errors));
}

/// Each of `members` is at most the member `limit`, which errors call `limit_name`.
pub(in crate::validation) fn each_at_most(
    holder: &FieldValue<'_>,
    limit: &str,
    limit_name: &str,
    members: &[&str],
    errors: &mut ErrorList,
) {
    let max = holder.get(limit).int();
    for member in members {
        let count = holder.get(member);
        if count.int() > max {
            errors.push(count.invalid(format!("cannot be greater than {limit_name}")));
        }
    }
}

/// `collisionCount` never decreases.
pub(in crate::validation) fn validate_collision_count(
    count: &FieldValue<'_>,
    old: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    if old.is_set() && (!count.is_set() || count.int() < old.int()) {
        errors.push(count.with_value(&count.int().into()).invalid("cannot be decremented"));
    }
}
