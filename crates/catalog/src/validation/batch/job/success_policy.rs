//! `successPolicy` of an indexed Job: it succeeds with a part of its indexes.

use super::indexes;
use pintle_schema::validation::{ErrorList, FieldValue, validate_nonnegative_field};

/// Rules of a policy.
const SUCCESS_RULES_MAX: usize = 20;
/// Bytes of `succeededIndexes`.
const INDEXES_MAX: usize = 64 * 1024;

/// `successPolicy` of an indexed job's spec.
///
/// Upstream: batch.validateSuccessPolicy
pub(super) fn validate_success_policy(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let policy = spec.get("successPolicy");
    let rules = policy.get("rules");
    if rules.is_empty() {
        let detail = "at least one rules must be specified when the successPolicy is specified";
        errors.push(rules.required(detail));
    }
    if rules.len() > SUCCESS_RULES_MAX {
        errors.push(rules.too_many(SUCCESS_RULES_MAX));
    }

    let completions = spec.get("completions").int();
    rules.items().for_each(|rule| validate_success_policy_rule(&rule, completions, errors));
}

/// Upstream: batch.validateSuccessPolicyRule
fn validate_success_policy_rule(rule: &FieldValue<'_>, completions: i64, errors: &mut ErrorList) {
    let count = rule.get("succeededCount");
    let indexes = rule.get("succeededIndexes");
    if !count.is_set() && !indexes.is_set() {
        errors.push(rule.required("at least one of succeededCount or succeededIndexes must be specified"));
    }

    let mut total_indexes = 0;
    if indexes.is_set() {
        if indexes.byte_len() > INDEXES_MAX {
            errors.push(indexes.too_long(INDEXES_MAX));
        }
        match indexes::count(indexes.text(), completions) {
            Ok(count) => total_indexes = count,
            Err(error) => {
                errors.push(indexes.invalid(format!("error parsing succeededIndexes: {error}")));
            }
        }
    }

    if !count.is_set() {
        return;
    }
    validate_nonnegative_field(&count, errors);
    if count.int() > completions {
        errors.push(count.invalid(format!(
            "must be less than or equal to {completions} (the number of specified completions)"
        )));
    }
    if indexes.is_set() && count.int() > total_indexes {
        errors.push(count.invalid(format!(
            "must be less than or equal to {total_indexes} (the number of indexes in the specified succeededIndexes field)"
        )));
    }
}
