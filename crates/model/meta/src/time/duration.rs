//! metav1.Duration: Go's time.Duration with its text form, such as `1h2m3s`, `1.5s` or `100ms`. Also prints ages.

use super::quote::quote;
use std::fmt;

const SECOND: u64 = 1_000_000_000;

/// A duration in nanoseconds, which may be negative.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Duration(i64);

/// Why a text is not a duration.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DurationError {
    /// The text is malformed, or longer than 292 years.
    #[error("time: invalid duration {}", quote(.0))]
    Invalid(String),
    /// A number without a unit.
    #[error("time: missing unit in duration {}", quote(.0))]
    MissingUnit(String),
    /// The unit is not one of `ns`, `us`, `ms`, `s`, `m`, `h`.
    #[error("time: unknown unit {} in duration {}", quote(.unit), quote(.text))]
    UnknownUnit {
        /// The unit.
        unit: String,
        /// The whole text.
        text: String,
    },
}

impl Duration {
    /// A duration of `nanos` nanoseconds.
    pub fn from_nanos(nanos: i64) -> Duration {
        Duration(nanos)
    }

    /// A duration of `seconds` seconds, or `None` beyond 292 years.
    pub fn from_seconds(seconds: i64) -> Option<Duration> {
        seconds.checked_mul(1_000_000_000).map(Duration)
    }

    /// The duration between two times in seconds since 1970. Limited to 292 years, as in Go.
    pub fn between(from: i64, to: i64) -> Duration {
        Duration(to.saturating_sub(from).saturating_mul(1_000_000_000))
    }

    /// The duration in nanoseconds.
    pub fn nanos(self) -> i64 {
        self.0
    }

    /// The duration in whole seconds, rounded towards zero.
    pub fn seconds(self) -> i64 {
        self.0 / 1_000_000_000
    }

    /// Parses Go's text form.
    ///
    /// # Errors
    /// Go's message.
    pub fn parse(text: &str) -> Result<Duration, DurationError> {
        let invalid = || DurationError::Invalid(text.to_owned());
        let (negative, mut rest) = match text.as_bytes().first() {
            Some(b'-') => (true, &text[1..]),
            Some(b'+') => (false, &text[1..]),
            _ => (false, text),
        };

        if rest == "0" {
            return Ok(Duration(0));
        }
        if rest.is_empty() {
            return Err(invalid());
        }

        let mut total = 0u64;
        while !rest.is_empty() {
            let (nanos, after) = component(rest, text)?;
            total = total.checked_add(nanos).filter(|sum| *sum <= 1 << 63).ok_or_else(invalid)?;
            rest = after;
        }

        if negative {
            // The only total that does not fit is 2^63, whose negative does.
            return Ok(Duration(i64::try_from(total).map_or(i64::MIN, |nanos| -nanos)));
        }
        i64::try_from(total).map(Duration).map_err(|_| invalid())
    }
}

/// Parses one number and its unit at the start of `rest`. Returns the nanoseconds and the remaining text.
fn component<'a>(rest: &'a str, text: &str) -> Result<(u64, &'a str), DurationError> {
    let invalid = || DurationError::Invalid(text.to_owned());
    let (whole, after) = split_digits(rest);
    let (fraction, after) = match after.strip_prefix('.') {
        Some(after) => split_digits(after),
        None => ("", after),
    };
    if whole.is_empty() && fraction.is_empty() {
        return Err(invalid());
    }
    let number: u64 = if whole.is_empty() { 0 } else { whole.parse().map_err(|_| invalid())? };

    let end = after.find(|c: char| c == '.' || c.is_ascii_digit()).unwrap_or(after.len());
    let (unit, after) = after.split_at(end);
    let scale = match unit {
        "" => return Err(DurationError::MissingUnit(text.to_owned())),
        "ns" => 1,
        "us" | "\u{b5}s" | "\u{3bc}s" => 1_000,
        "ms" => 1_000_000,
        "s" => SECOND,
        "m" => 60 * SECOND,
        "h" => 3_600 * SECOND,
        _ => return Err(DurationError::UnknownUnit { unit: unit.to_owned(), text: text.to_owned() }),
    };

    let nanos = number.checked_mul(scale).filter(|nanos| *nanos <= 1 << 63).ok_or_else(invalid)?;
    Ok((nanos + fraction_nanos(fraction, scale), after))
}

/// The nanoseconds of a decimal fraction of a unit. Go computes them as a float and rounds towards zero, so this does
/// too.
fn fraction_nanos(digits: &str, unit: u64) -> u64 {
    let mut number = 0u64;
    let mut scale = 1f64;
    for byte in digits.bytes() {
        let next = number.checked_mul(10).and_then(|tens| tens.checked_add(u64::from(byte - b'0')));
        match next.filter(|next| *next <= 1 << 63) {
            Some(next) => number = next,
            None => break,
        }
        scale *= 10.0;
    }

    (number as f64 * (unit as f64 / scale)) as u64
}

fn split_digits(text: &str) -> (&str, &str) {
    text.split_at(text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len()))
}

/// Prints it as Go does: the largest units first, a fraction only in the last one, and `0s` for zero.
impl fmt::Display for Duration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let nanos = self.0.unsigned_abs();
        if self.0 < 0 {
            f.write_str("-")?;
        }

        match nanos {
            0 => f.write_str("0s"),
            1..1_000 => write!(f, "{nanos}ns"),
            1_000..1_000_000 => write_scaled(f, nanos, 1_000, "\u{b5}s"),
            1_000_000..SECOND => write_scaled(f, nanos, 1_000_000, "ms"),
            _ => {
                let minutes = nanos / (60 * SECOND);
                if minutes >= 60 {
                    write!(f, "{}h", minutes / 60)?;
                }
                if minutes > 0 {
                    write!(f, "{}m", minutes % 60)?;
                }
                write_scaled(f, nanos % (60 * SECOND), SECOND, "s")
            }
        }
    }
}

fn write_scaled(f: &mut fmt::Formatter<'_>, nanos: u64, unit: u64, name: &str) -> fmt::Result {
    let whole = nanos / unit;
    let fraction = nanos % unit;
    if fraction == 0 {
        return write!(f, "{whole}{name}");
    }

    let width = unit.ilog10() as usize;
    let digits = format!("{fraction:0width$}");
    write!(f, "{whole}.{}{name}", digits.trim_end_matches('0'))
}

/// An age as kubectl prints it: at most two units, and larger units for higher ages. Examples are `5s`, `3m20s`, `2d3h`
/// or `5y12d`, and `<invalid>` for a time more than a second in the future.
pub fn human_duration(duration: Duration) -> String {
    let seconds = duration.seconds();
    let minutes = seconds / 60;
    let hours = seconds / 3_600;
    let days = hours / 24;
    let years = hours / 24 / 365;

    match seconds {
        ..-1 => "<invalid>".to_owned(),
        -1 => "0s".to_owned(),
        0..120 => format!("{seconds}s"),
        _ if minutes < 10 => pair(minutes, "m", seconds % 60, "s"),
        _ if minutes < 180 => format!("{minutes}m"),
        _ if hours < 8 => pair(hours, "h", minutes % 60, "m"),
        _ if hours < 48 => format!("{hours}h"),
        _ if days < 8 => pair(days, "d", hours % 24, "h"),
        _ if years < 2 => format!("{days}d"),
        _ if years < 8 => pair(years, "y", days % 365, "d"),
        _ => format!("{years}y"),
    }
}

fn pair(large: i64, large_unit: &str, small: i64, small_unit: &str) -> String {
    match small {
        0 => format!("{large}{large_unit}"),
        _ => format!("{large}{large_unit}{small}{small_unit}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_print_as_in_go() {
        for (text, printed) in [
            ("0", "0s"),
            ("-0s", "0s"),
            ("+5s", "5s"),
            ("1h2m3s", "1h2m3s"),
            ("90m", "1h30m0s"),
            ("1500ms", "1.5s"),
            ("100ms", "100ms"),
            ("1.5us", "1.5\u{b5}s"),
            ("3\u{3bc}s", "3\u{b5}s"),
            ("12ns", "12ns"),
            (".5s", "500ms"),
            ("1.s", "1s"),
            ("-1h", "-1h0m0s"),
            ("60s", "1m0s"),
            ("1h1h", "2h0m0s"),
            ("0.000000001h", "3.6\u{b5}s"),
            ("2562047h47m16.854775807s", "2562047h47m16.854775807s"),
            ("-2562047h47m16.854775808s", "-2562047h47m16.854775808s"),
            ("0.3333333333333333333h", "20m0s"),
        ] {
            assert_eq!(Duration::parse(text).unwrap().to_string(), printed, "{text:?}");
        }
    }

    #[test]
    fn errors_match_go() {
        for (text, error) in [
            ("", r#"time: invalid duration """#),
            ("-", r#"time: invalid duration "-""#),
            ("x", r#"time: invalid duration "x""#),
            (".s", r#"time: invalid duration ".s""#),
            ("1 banana", r#"time: unknown unit " banana" in duration "1 banana""#),
            ("1", r#"time: missing unit in duration "1""#),
            ("1d", r#"time: unknown unit "d" in duration "1d""#),
            ("1h-2m", r#"time: unknown unit "h-" in duration "1h-2m""#),
            ("2562047h47m16.854775808s", r#"time: invalid duration "2562047h47m16.854775808s""#),
            ("9223372036854775809ns", r#"time: invalid duration "9223372036854775809ns""#),
            ("99999999999999999999s", r#"time: invalid duration "99999999999999999999s""#),
            ("1é", r#"time: unknown unit "\xc3\xa9" in duration "1\xc3\xa9""#),
        ] {
            assert_eq!(Duration::parse(text).unwrap_err().to_string(), error);
        }
    }

    #[test]
    fn ages_match_kubectl() {
        let minute = 60;
        let hour = 3_600;
        let day = 86_400;
        let year = 365 * 86_400;

        for (seconds, expected) in [
            (-2, "<invalid>"),
            (-1, "0s"),
            (0, "0s"),
            (119, "119s"),
            (2 * minute, "2m"),
            (3 * minute + 20, "3m20s"),
            (10 * minute + 1, "10m"),
            (179 * minute + 59, "179m"),
            (3 * hour, "3h"),
            (7 * hour + 59 * minute, "7h59m"),
            (8 * hour + minute, "8h"),
            (47 * hour, "47h"),
            (2 * day + 3 * hour, "2d3h"),
            (8 * day + hour, "8d"),
            (2 * year - 1, "729d"),
            (2 * year, "2y"),
            (5 * year + 12 * day, "5y12d"),
            (8 * year + 12 * day, "8y"),
        ] {
            let duration = Duration::from_seconds(seconds).unwrap();
            assert_eq!(human_duration(duration), expected);
        }
        assert_eq!(human_duration(Duration::from_nanos(-1)), "0s");
    }
}
