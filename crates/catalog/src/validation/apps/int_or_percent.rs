//! Limits that are a number of pods or a percentage.

use pintle_meta::{Value, names};
use pintle_schema::validation::{ErrorList, FieldValue, validate_nonnegative_field};
use std::num::{IntErrorKind, ParseIntError};

/// Number of at least 0, or a percentage.
///
/// Upstream: apps.ValidatePositiveIntOrPercent
pub(in crate::validation) fn validate_positive_int_or_percent(
    limit: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    match limit.value().plain() {
        Value::String(text) => errors.extend(limit.each_invalid(names::percent(text))),
        _ => validate_nonnegative_field(limit, errors),
    }
}

/// Percentage of at most 100.
///
/// Upstream: apps.IsNotMoreThan100Percent
pub(in crate::validation) fn at_most_100_percent(limit: &FieldValue<'_>, errors: &mut ErrorList) {
    if percent_value(limit).is_some_and(|percent| percent > 100) {
        errors.push(limit.invalid("must not be greater than 100%"));
    }
}

/// Whether the limit is 0 or no number.
pub(in crate::validation) fn is_zero(limit: &FieldValue<'_>) -> bool {
    match limit.value().plain() {
        Value::String(text) => percent_value(limit).unwrap_or_else(|| parse_saturating(text)) == 0,
        _ => limit.int() == 0,
    }
}

fn percent_value(limit: &FieldValue<'_>) -> Option<i64> {
    let text = limit.value().as_str()?;
    if !names::percent(text).is_empty() {
        return None;
    }
    Some(parse_saturating(text.trim_end_matches('%')))
}

/// Number in `text`: the nearest `i64` on overflow, 0 if there is none.
fn parse_saturating(text: &str) -> i64 {
    text.parse().unwrap_or_else(|error: ParseIntError| match error.kind() {
        IntErrorKind::PosOverflow => i64::MAX,
        IntErrorKind::NegOverflow => i64::MIN,
        _ => 0,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_numbers_and_percentages() {
        for (text, wanted) in [("5", 5), ("-5", -5), ("abc", 0), ("", 0), ("99999999999999999999", i64::MAX)]
        {
            assert_eq!(parse_saturating(text), wanted, "{text:?}");
        }
    }
}
