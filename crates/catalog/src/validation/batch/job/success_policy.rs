//! `successPolicy` of an indexed Job: it succeeds with a part of its indexes.

use super::indexes;
use pintle_schema::validation::{ErrorList, FieldValue, non_negative};

/// Rules of a policy.
const RULES_MAX: usize = 20;
/// Bytes of `succeededIndexes`.
const INDEXES_MAX: usize = 64 * 1024;

/// `successPolicy` of an indexed job's spec.
///
/// Upstream: batch.validateSuccessPolicy
pub(super) fn success_policy(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let policy = spec.get("successPolicy");
    let rules = policy.get("rules");
    if rules.is_empty() {
        errors
            .push(rules.required("at least one rules must be specified when the successPolicy is specified"));
    }
    if rules.len() > RULES_MAX {
        errors.push(rules.too_many(RULES_MAX));
    }
    let completions = spec.get("completions").int();
    rules.items().for_each(|item| rule(&item, completions, errors));
}

/// Upstream: batch.validateSuccessPolicyRule
fn rule(rule: &FieldValue<'_>, completions: i64, errors: &mut ErrorList) {
    let count = rule.get("succeededCount");
    let indexes = rule.get("succeededIndexes");
    if !count.is_set() && !indexes.is_set() {
        errors.push(rule.required("at least one of succeededCount or succeededIndexes must be specified"));
    }
    let mut named = 0;
    if indexes.is_set() {
        if indexes.byte_len() > INDEXES_MAX {
            errors.push(indexes.too_long(INDEXES_MAX));
        }
        match indexes::count(indexes.text(), completions) {
            Ok(count) => named = count,
            Err(error) => {
                errors.push(indexes.invalid(format!("error parsing succeededIndexes: {error}")));
            }
        }
    }
    if !count.is_set() {
        return;
    }
    non_negative(&count, errors);
    if count.int() > completions {
        errors.push(count.invalid(format!(
            "must be less than or equal to {completions} (the number of specified completions)"
        )));
    }
    if indexes.is_set() && count.int() > named {
        errors.push(count.invalid(format!(
            "must be less than or equal to {named} (the number of indexes in the specified succeededIndexes field)"
        )));
    }
}
