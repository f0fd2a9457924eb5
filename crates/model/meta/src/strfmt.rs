//! Formats of OpenAPI that both schemas and CEL expressions check or read.
//!
//! Upstream: kube-openapi's validation/strfmt

use crate::base64::{self, Base64Error};
use crate::regexp::Regexp;
use crate::time::{Duration, Time, TimeError};
use std::sync::LazyLock;

const SECOND: i64 = 1_000_000_000;

/// Units of durations: abbreviations, the beginning of the word, and nanoseconds.
const UNITS: [(&[&str], &str, i64); 8] = [
    (&["ns"], "nano", 1),
    (&["us", "µs"], "micro", 1_000),
    (&["ms"], "milli", 1_000_000),
    (&["s"], "sec", SECOND),
    (&["m"], "min", 60 * SECOND),
    (&["h", "hr"], "hour", 3_600 * SECOND),
    (&["d"], "day", 86_400 * SECOND),
    (&["w", "wk"], "week", 604_800 * SECOND),
];

static TIME_OF_DAY: LazyLock<Regexp> =
    LazyLock::new(|| Regexp::new(r"^([01]\d|2[0-3]):[0-5]\d:[0-5]\d(.\d+)?(z|([+-]\d{2}:\d{2}))$"));

/// Whether a text is standard base64 with padding, and not empty.
pub fn is_base64(text: &str) -> bool {
    let digits = text.trim_end_matches('=');
    let is_digit = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'/');
    !digits.is_empty()
        && text.len().is_multiple_of(4)
        && text.len() - digits.len() < 3
        && digits.bytes().all(is_digit)
}

/// Bytes of a text with the format `byte`. Kubernetes validates it with the standard alphabet, and reads it
/// with that for URLs. Both are read here.
///
/// Upstream: strfmt.Base64.UnmarshalText
///
/// # Errors
/// If the text is not base64.
pub fn parse_bytes(text: &str) -> Result<Vec<u8>, Base64Error> {
    let to_standard = |byte| match byte {
        b'-' => b'+',
        b'_' => b'/',
        other => other,
    };
    base64::decode(&text.bytes().map(to_standard).collect::<Vec<u8>>())
}

/// Whether a text has the format `date-time`.
///
/// Upstream: strfmt.IsDateTime
pub fn is_date_time(text: &str) -> bool {
    let lower = text.to_lowercase();
    let mut parts = lower.split('t');
    let (Some(date), Some(time)) = (parts.next(), parts.next()) else { return false };
    Time::parse_date(date).is_ok() && TIME_OF_DAY.is_match(time).unwrap_or_default()
}

/// Parses RFC 3339, with or without an offset. The empty text is the start of 1970.
///
/// Upstream: strfmt.ParseDateTime
///
/// # Errors
/// Go's message for the layout without an offset, which it tries last.
pub fn parse_date_time(text: &str) -> Result<Time, TimeError> {
    if text.is_empty() {
        return Ok(Time::from_unix(0));
    }
    Time::parse(text).or_else(|_| Time::parse_local(text))
}

/// Parses a duration of Go, or adds up all numbers with units in a text such as `1 week and 2d`.
///
/// Upstream: strfmt.ParseDuration
///
/// # Errors
/// Go's message if no number has a known unit, or one is too large.
pub fn parse_duration(text: &str) -> Result<Duration, String> {
    if let Ok(duration) = Duration::parse(text) {
        return Ok(duration);
    }

    let mut sum: Option<i64> = None;
    let mut rest = text;
    while let Some(start) = rest.find(|c: char| c.is_ascii_digit()) {
        let (digits, after_digits) = split_while(&rest[start..], |c| c.is_ascii_digit());
        let (word, after_word) =
            split_while(after_digits.trim_ascii_start(), |c| c.is_ascii_alphabetic() || c == 'µ');
        rest = after_word;
        if word.is_empty() {
            continue;
        }

        let count: i64 =
            digits.parse().map_err(|_| format!("strconv.Atoi: parsing \"{digits}\": value out of range"))?;
        if let Some(unit) = nanos_of_unit(&word.to_ascii_lowercase()) {
            // Go does not check for an overflow.
            sum = Some(sum.unwrap_or(0).wrapping_add(count.wrapping_mul(unit)));
        }
    }
    sum.map(Duration::from_nanos).ok_or_else(|| format!("unable to parse {text} as duration"))
}

fn split_while(text: &str, belongs: fn(char) -> bool) -> (&str, &str) {
    text.split_at(text.find(|c| !belongs(c)).unwrap_or(text.len()))
}

fn nanos_of_unit(word: &str) -> Option<i64> {
    let unit = UNITS.iter().find(|(short, long, _)| short.contains(&word) || word.starts_with(long));
    unit.map(|(_, _, nanos)| *nanos)
}

/// Whether a text is a UUID with or without dashes, of any version or the given one.
pub fn is_uuid(text: &str, version: Option<char>) -> bool {
    let mut rest = text;
    for (index, length) in [8, 4, 4, 4, 12].into_iter().enumerate() {
        if index > 0 {
            rest = rest.strip_prefix('-').unwrap_or(rest);
        }
        let Some((group, after)) = rest.split_at_checked(length) else { return false };

        let is_variant = |c: char| matches!(c.to_ascii_lowercase(), '8' | '9' | 'a' | 'b');
        let has_version_bits = match (index, version) {
            (2, Some(version)) => group.starts_with(version),
            (3, Some('4' | '5')) => group.starts_with(is_variant),
            _ => true,
        };
        if !has_version_bits || !group.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return false;
        }
        rest = after;
    }
    rest.is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_sums_of_their_parts() {
        for (text, seconds) in
            [("90s", 90), ("7d", 604_800), ("1 Week and 2 mins", 604_920), ("3x 4 hr", 14_400)]
        {
            assert_eq!(parse_duration(text).unwrap().seconds(), seconds, "{text}");
        }
        assert_eq!(parse_duration("3 years").unwrap_err(), "unable to parse 3 years as duration");
    }

    #[test]
    fn bytes_are_read_with_the_alphabet_for_urls() {
        assert_eq!(parse_bytes("-_8=").unwrap(), [0xfb, 0xff]);
        assert_eq!(parse_bytes("+/8=").unwrap(), [0xfb, 0xff]);
        assert_eq!(parse_bytes("a*8=").unwrap_err().offset, 1);
    }

    #[test]
    fn times_need_no_offset() {
        assert_eq!(parse_date_time("1970-01-01T00:01:00").unwrap().unix(), 60);
        assert!(
            parse_date_time("1970-01-01T00:01:00z").unwrap_err().to_string().ends_with("extra text: \"z\"")
        );
    }
}
