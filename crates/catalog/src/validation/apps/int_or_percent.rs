//! Limits that are a number of pods or a percentage.

use pintle_meta::{Value, names};
use pintle_schema::validation::{ErrorList, FieldValue, non_negative};
use std::num::{IntErrorKind, ParseIntError};

/// Number of at least 0, or a percentage.
///
/// Upstream: apps.ValidatePositiveIntOrPercent
pub(in crate::validation) fn int_or_percent(limit: &FieldValue<'_>, errors: &mut ErrorList) {
    match limit.value().plain() {
        Value::String(text) => errors.extend(limit.each_invalid(names::percent(text))),
        _ => non_negative(limit, errors),
    }
}

/// Percentage of at most 100.
///
/// Upstream: apps.IsNotMoreThan100Percent
pub(in crate::validation) fn at_most_100_percent(limit: &FieldValue<'_>, errors: &mut ErrorList) {
    if percentage(limit).is_some_and(|percent| percent > 100) {
        errors.push(limit.invalid("must not be greater than 100%"));
    }
}

/// Whether the limit is 0 or no number.
pub(in crate::validation) fn is_zero(limit: &FieldValue<'_>) -> bool {
    match limit.value().plain() {
        Value::String(text) => percentage(limit).unwrap_or_else(|| number(text)) == 0,
        _ => limit.int() == 0,
    }
}

fn percentage(limit: &FieldValue<'_>) -> Option<i64> {
    let text = limit.value().as_str()?;
    names::percent(text).is_empty().then(|| number(text.trim_end_matches('%')))
}

/// Number in `text`: the nearest `i64` on overflow, 0 if there is none.
fn number(text: &str) -> i64 {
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
            assert_eq!(number(text), wanted, "{text:?}");
        }
    }
}
