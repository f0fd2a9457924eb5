//! Durations as people type them: `90s`, `1h30m`, `1d12h`, `2 weeks`. A day has 24 hours.

use jiff::SpanRelativeTo;
use jiff::fmt::friendly::SpanParser;
use std::time::Duration;

/// Why a text is no duration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DurationError {
    /// It has no known form.
    #[error(
        "expected lower-case units from large to small, and whole days, such as 90s, 1.5h, 1h30m, 1d12h or '2 weeks'"
    )]
    Syntax,
    /// A comma or a point may separate thousands.
    #[error(
        "a number has no comma, and at most two digits after a point, because 1,440 and 1.440 have two readings; write 1440m or 1.5h"
    )]
    Separator,
    /// It has a minus sign, or ends with `ago`.
    #[error("a duration can't be negative or end with `ago`; write it as 90s or 1h30m")]
    Negative,
    /// It is zero where that makes no sense.
    #[error("expected a duration above zero, such as 500ms or 30s")]
    Zero,
    /// It has months or years.
    #[error("months and years have no fixed length; write them in days, such as 30d or 365d")]
    Calendar,
}

/// Reads a duration. Only `0` needs no unit.
///
/// # Errors
/// [`DurationError`].
pub fn parse(text: &str) -> Result<Duration, DurationError> {
    let text = text.trim();
    if text == "0" {
        return Ok(Duration::ZERO);
    }
    // The parser would read the time `14:00:00` as 14 hours.
    if text.contains(':') {
        return Err(DurationError::Syntax);
    }

    let span = SpanParser::new().parse_span(text).map_err(|_| DurationError::Syntax)?;
    let is_short = |fraction: &str| fraction.bytes().take_while(u8::is_ascii_digit).count() <= 2;
    if text.contains(',') || !text.split('.').skip(1).all(is_short) {
        return Err(DurationError::Separator);
    }

    let signed =
        span.to_duration(SpanRelativeTo::days_are_24_hours()).map_err(|_| DurationError::Calendar)?;
    Duration::try_from(signed).map_err(|_| DurationError::Negative)
}

/// Like [`parse`], for a flag that needs more than zero.
///
/// # Errors
/// [`DurationError`].
pub fn parse_positive(text: &str) -> Result<Duration, DurationError> {
    Some(parse(text)?).filter(|duration| !duration.is_zero()).ok_or(DurationError::Zero)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_read_as_people_type_them() {
        for (text, millis) in [
            ("0", 0),
            ("0s", 0),
            ("250ms", 250),
            ("1.5s", 1500),
            ("1h30m0s", 5_400_000),
            ("87600h", 87_600 * 3_600_000),
            ("1d12h", 36 * 3_600_000),
            ("365d", 365 * 86_400_000),
            (" 10 minutes ", 600_000),
            ("1 hour 5 min", 3_900_000),
            ("2 weeks", 14 * 86_400_000),
        ] {
            assert_eq!(parse(text), Ok(Duration::from_millis(millis)), "{text}");
        }
    }

    #[test]
    fn nothing_is_read_as_something_else() {
        for text in ["", "60", "14:00", "14:00:00", "1.5d", "1M", "5m3", "1h-2h", "99999999999999999999d"] {
            assert_eq!(parse(text), Err(DurationError::Syntax), "{text}");
        }
        for text in ["8,760h", "8.760h", "1,5h"] {
            assert_eq!(parse(text), Err(DurationError::Separator), "{text}");
        }
        assert_eq!(parse("-5m"), Err(DurationError::Negative));
        assert_eq!(parse("5m ago"), Err(DurationError::Negative));
        assert_eq!(parse("1y"), Err(DurationError::Calendar));
        assert_eq!(parse("3 months"), Err(DurationError::Calendar));
    }
}
