//! Times and durations in the formats of the API: metav1.Time, MicroTime and Duration, and readable ages.
//!
//! Parsing follows Go's time.Parse and time.ParseDuration, including the errors. Nothing here reads a clock: callers
//! pass the current time.

mod duration;
mod parse;
mod quote;

pub use duration::{Duration, DurationError, human_duration};
pub use parse::TimeError;

use crate::value::{Original, Value};
use parse::Layout;
use std::fmt;

/// Go's zero time, the first of January of year 1, in seconds since 1970.
const GO_ZERO: i64 = -62_135_596_800;
const MICROS: i64 = 1_000_000;
/// The years 0 to 9999, in seconds since 1970. RFC 3339 has no others.
const FOUR_DIGIT_YEARS: std::ops::Range<i64> = -62_167_219_200..253_402_300_800;

/// metav1.Time: a time in whole seconds since 1970 UTC.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Time(i64);

impl Time {
    /// Go's zero time, which is null in JSON.
    pub const ZERO: Time = Time(GO_ZERO);

    /// The time `seconds` after 1970.
    pub fn from_unix(seconds: i64) -> Time {
        Time(seconds)
    }

    /// Seconds since 1970.
    pub fn unix(self) -> i64 {
        self.0
    }

    /// `2006-01-02T15:04:05` in UTC; `None` if the year does not have four digits.
    pub fn digits(self) -> Option<[u8; 19]> {
        Civil::from_unix(self.0).digits()
    }

    /// Parses RFC 3339 with any offset. A fraction of a second is allowed and ignored.
    ///
    /// # Errors
    /// Go's message.
    pub fn parse(text: &str) -> Result<Time, TimeError> {
        parse::parse(text, Layout::Seconds).map(|(seconds, _)| Time(seconds))
    }

    /// Parses a time in UTC that has no offset: `2006-01-02T15:04:05`.
    pub(crate) fn parse_local(text: &str) -> Result<Time, TimeError> {
        parse::parse(text, Layout::Local).map(|(seconds, _)| Time(seconds))
    }

    /// Parses a date such as `2006-01-02`, as its first second in UTC.
    ///
    /// # Errors
    /// Go's message.
    pub fn parse_date(text: &str) -> Result<Time, TimeError> {
        parse::parse(text, Layout::Date).map(|(seconds, _)| Time(seconds))
    }

    /// Whether this is [`Time::ZERO`].
    pub fn is_zero(self) -> bool {
        self == Time::ZERO
    }

    /// The time as a value of a document, which is null for the zero time.
    pub fn to_value(self) -> Value {
        if !FOUR_DIGIT_YEARS.contains(&self.0) {
            return Value::lossy(self.to_string().into(), Original::Time { seconds: self.0, micros: 0 });
        }
        if self.is_zero() { Value::Null } else { self.with_text(|text| Value::from(text)) }
    }

    /// The time in a field of a document, also one that [`Time::parse`] can't read; `None` for null.
    pub fn from_value(value: &Value) -> Option<Time> {
        match value.original() {
            Some(Original::Time { seconds, .. }) => Some(Time(*seconds)),
            _ => Time::parse(value.as_str()?).ok(),
        }
    }

    /// Calls `read` with the text, which is on the stack: nearly every object has several times.
    fn with_text<T>(self, read: impl FnOnce(&str) -> T) -> T {
        let civil = Civil::from_unix(self.0);
        let Some(seconds) = civil.digits() else { return read(&format!("{civil}Z")) };

        let mut text = *b"0000-00-00T00:00:00Z";
        text[..seconds.len()].copy_from_slice(&seconds);
        read(std::str::from_utf8(&text).expect("it is ASCII"))
    }
}

/// `2006-01-02T15:04:05Z`
impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.with_text(|text| f.write_str(text))
    }
}

/// metav1.MicroTime: a time in whole microseconds since 1970 UTC.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct MicroTime(i64);

impl MicroTime {
    /// Go's zero time, which is null in JSON.
    pub const ZERO: MicroTime = MicroTime(GO_ZERO * MICROS);

    /// The time `micros` microseconds after 1970.
    pub fn from_unix_micros(micros: i64) -> MicroTime {
        MicroTime(micros)
    }

    /// Microseconds since 1970.
    pub fn unix_micros(self) -> i64 {
        self.0
    }

    /// Parses RFC 3339 with any offset and a fraction of exactly six digits.
    ///
    /// # Errors
    /// Go's message.
    pub fn parse(text: &str) -> Result<MicroTime, TimeError> {
        parse::parse(text, Layout::Micros).map(|(seconds, micros)| MicroTime(seconds * MICROS + micros))
    }

    /// Whether this is [`MicroTime::ZERO`].
    pub fn is_zero(self) -> bool {
        self == MicroTime::ZERO
    }

    /// The time as a value of a document, which is null for the zero time.
    pub fn to_value(self) -> Value {
        MicroTime::value_of(0, self.0)
    }

    /// [`MicroTime::to_value`] for `seconds` and `micros` after 1970, whose sum may be too large for this type.
    pub fn value_of(seconds: i64, micros: i64) -> Value {
        let seconds = seconds.wrapping_add(micros.div_euclid(MICROS));
        let micros = micros.rem_euclid(MICROS);
        if !FOUR_DIGIT_YEARS.contains(&seconds) {
            let text = format!("{}.{micros:06}Z", Civil::from_unix(seconds));
            return Value::lossy(text.into(), Original::Time { seconds, micros });
        }

        let time = MicroTime(seconds * MICROS + micros);
        if time.is_zero() { Value::Null } else { time.with_text(|text| Value::from(text)) }
    }

    /// Calls `read` with the text, which is on the stack.
    fn with_text<T>(self, read: impl FnOnce(&str) -> T) -> T {
        let civil = Civil::from_unix(self.0.div_euclid(MICROS));
        let mut micros = self.0.rem_euclid(MICROS);
        let Some(seconds) = civil.digits() else { return read(&format!("{civil}.{micros:06}Z")) };

        let mut text = *b"0000-00-00T00:00:00.000000Z";
        text[..seconds.len()].copy_from_slice(&seconds);
        for digit in text[20..26].iter_mut().rev() {
            *digit += (micros % 10) as u8;
            micros /= 10;
        }
        read(std::str::from_utf8(&text).expect("it is ASCII"))
    }
}

/// `2006-01-02T15:04:05.000000Z`
impl fmt::Display for MicroTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.with_text(|text| f.write_str(text))
    }
}

const DAY: i64 = 86_400;
const DAYS_PER_ERA: i64 = 146_097;
/// Days from the first of March of year 0 to 1970.
const EPOCH: i64 = 719_468;

/// A date of the proleptic Gregorian calendar and a time of day. Days are counted in eras of 400 years that begin in
/// March.
///
/// `jiff` ends at the year 9999. Go also prints later times, which a timestamp in protobuf can hold.
struct Civil {
    year: i64,
    month: i64,
    day: i64,
    hour: i64,
    minute: i64,
    second: i64,
}

impl Civil {
    fn from_unix(seconds: i64) -> Civil {
        let days = seconds.div_euclid(DAY) + EPOCH;
        let era = days.div_euclid(DAYS_PER_ERA);
        let day_of_era = days.rem_euclid(DAYS_PER_ERA);
        let year_of_era =
            (day_of_era - day_of_era / 1_460 + day_of_era / 36_524 - day_of_era / 146_096) / 365;
        let day_of_year = day_of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
        let from_march = (5 * day_of_year + 2) / 153;
        let month = if from_march < 10 { from_march + 3 } else { from_march - 9 };

        let of_day = seconds.rem_euclid(DAY);
        Civil {
            year: year_of_era + era * 400 + i64::from(month <= 2),
            month,
            day: day_of_year - (153 * from_march + 2) / 5 + 1,
            hour: of_day / 3_600,
            minute: of_day / 60 % 60,
            second: of_day % 60,
        }
    }

    /// Seconds since 1970. The year must have four digits, or be one year outside that range.
    fn unix(&self) -> i64 {
        let year = self.year - i64::from(self.month <= 2);
        let era = year.div_euclid(400);
        let year_of_era = year.rem_euclid(400);
        let from_march = (self.month + 9) % 12;
        let day_of_year = (153 * from_march + 2) / 5 + self.day - 1;
        let day_of_era = year_of_era * 365 + year_of_era / 4 - year_of_era / 100 + day_of_year;
        let days = era * DAYS_PER_ERA + day_of_era - EPOCH;
        days * DAY + self.hour * 3_600 + self.minute * 60 + self.second
    }

    fn days_in_month(&self) -> i64 {
        let leap = self.year % 4 == 0 && (self.year % 100 != 0 || self.year % 400 == 0);
        match self.month {
            2 if leap => 29,
            2 => 28,
            4 | 6 | 9 | 11 => 30,
            _ => 31,
        }
    }

    /// `2006-01-02T15:04:05`; `None` if the year does not have four digits.
    fn digits(&self) -> Option<[u8; 19]> {
        let Civil { year, month, day, hour, minute, second } = *self;
        if !(0..=9999).contains(&year) {
            return None;
        }

        let mut text = *b"0000-00-00T00:00:00";
        let numbers =
            [(0, year / 100), (2, year % 100), (5, month), (8, day), (11, hour), (14, minute), (17, second)];
        for (at, number) in numbers {
            // Each number has two digits.
            text[at] += (number / 10) as u8;
            text[at + 1] += (number % 10) as u8;
        }
        Some(text)
    }
}

/// `2006-01-02T15:04:05`
impl fmt::Display for Civil {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Civil { year, month, day, hour, minute, second } = *self;
        let sign = if year < 0 { "-" } else { "" };
        let year = year.abs();
        write!(f, "{sign}{year:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_testkit::random::Rng;

    #[test]
    fn times_print_in_utc() {
        for (text, printed) in [
            ("2024-02-29T12:30:45Z", "2024-02-29T12:30:45Z"),
            ("2024-01-01T00:30:00+01:00", "2023-12-31T23:30:00Z"),
            ("2024-12-31T23:30:00-01:30", "2025-01-01T01:00:00Z"),
            ("1969-12-31T23:59:59.999Z", "1969-12-31T23:59:59Z"),
            ("2024-01-01T1:00:00Z", "2024-01-01T01:00:00Z"),
            ("2024-01-01T01:00:00,5Z", "2024-01-01T01:00:00Z"),
            ("0000-01-01T00:00:00Z", "0000-01-01T00:00:00Z"),
            ("9999-12-31T23:59:59Z", "9999-12-31T23:59:59Z"),
            ("0001-01-01T00:00:00Z", "0001-01-01T00:00:00Z"),
        ] {
            assert_eq!(Time::parse(text).unwrap().to_string(), printed, "{text:?}");
        }
        assert_eq!(Time::from_unix(1_136_239_445).to_string(), "2006-01-02T22:04:05Z");
        assert_eq!(Time::parse("2006-01-02T15:04:05-07:00").unwrap().unix(), 1_136_239_445);
        assert!(Time::parse("0001-01-01T00:00:00Z").unwrap().to_value().is_null());
    }

    #[test]
    fn micro_times_keep_six_digits() {
        for (text, printed) in [
            ("2024-02-29T12:30:45.000000Z", "2024-02-29T12:30:45.000000Z"),
            ("1969-12-31T23:59:59.999999Z", "1969-12-31T23:59:59.999999Z"),
            ("2024-01-01T00:00:00.123456+02:00", "2023-12-31T22:00:00.123456Z"),
        ] {
            assert_eq!(MicroTime::parse(text).unwrap().to_string(), printed, "{text:?}");
        }
        assert_eq!(MicroTime::from_unix_micros(-1).to_string(), "1969-12-31T23:59:59.999999Z");
    }

    #[test]
    fn errors_match_go() {
        for (text, problem) in [
            ("yesterday", r#" as "2006-01-02T15:04:05Z07:00": cannot parse "yesterday" as "2006""#),
            ("", r#" as "2006-01-02T15:04:05Z07:00": cannot parse "" as "2006""#),
            ("2024", r#" as "2006-01-02T15:04:05Z07:00": cannot parse "" as "-""#),
            (
                "2024-1-01T00:00:00Z",
                r#" as "2006-01-02T15:04:05Z07:00": cannot parse "1-01T00:00:00Z" as "01""#,
            ),
            ("2024-01-01", r#" as "2006-01-02T15:04:05Z07:00": cannot parse "" as "T""#),
            ("2024-01-01 00:00:00Z", r#" as "2006-01-02T15:04:05Z07:00": cannot parse " 00:00:00Z" as "T""#),
            ("2024-01-01T00:00:00", r#" as "2006-01-02T15:04:05Z07:00": cannot parse "" as "Z07:00""#),
            (
                "2024-01-01T00:00:00+0100",
                r#" as "2006-01-02T15:04:05Z07:00": cannot parse "+0100" as "Z07:00""#,
            ),
            ("2024-01-01T00:00:00Zx", r#": extra text: "x""#),
            ("2024-13-01T00:00:00Z", ": month out of range"),
            ("2024-02-30T00:00:00Z", ": day out of range"),
            ("2023-02-29T00:00:00Z", ": day out of range"),
            ("2024-01-01T24:00:00Z", ": hour out of range"),
            ("2024-01-01T00:60:00Z", ": minute out of range"),
            ("2024-01-01T00:00:60Z", ": second out of range"),
            ("2024-01-01T00:00:00+25:00", ": time zone offset hour out of range"),
        ] {
            let expected = format!("parsing time \"{text}\"{problem}");
            assert_eq!(Time::parse(text).unwrap_err().to_string(), expected);
        }
        assert_eq!(
            Time::parse("é\"").unwrap_err().to_string(),
            r#"parsing time "\xc3\xa9\"" as "2006-01-02T15:04:05Z07:00": cannot parse "\xc3\xa9\"" as "2006""#
        );
        assert_eq!(
            MicroTime::parse("2024-01-01T00:00:00Z").unwrap_err().to_string(),
            "parsing time \"2024-01-01T00:00:00Z\" as \"2006-01-02T15:04:05.000000Z07:00\": cannot parse \"Z\" as \
             \".000000\""
        );
    }

    #[test]
    fn every_day_parses_to_the_same_day() {
        let mut at = Time::parse("1896-01-01T00:00:00Z").unwrap();
        let end = Time::parse("2108-01-01T00:00:00Z").unwrap();
        while at < end {
            assert_eq!(Time::parse(&at.to_string()).unwrap(), at);
            at = Time::from_unix(at.unix() + 86_400 - 1);
        }
    }

    #[test]
    fn random_text_does_not_panic() {
        let good = "2024-02-28T12:30:45.123456+01:00";
        let mut rng = Rng::new(1);

        for _ in 0..50_000 {
            let mut text: Vec<char> = good.chars().collect();
            text[rng.below(32) as usize] = rng.choose(&['0', '9', ':', 'é', '-', 'Z', '+', '.']);
            text.truncate(rng.below(34) as usize);
            let text: String = text.into_iter().collect();
            let _ = (Time::parse(&text), MicroTime::parse(&text), Duration::parse(&text));
        }

        for seconds in [i64::MIN, i64::MAX, 0] {
            let _ = (Time::from_unix(seconds).to_string(), MicroTime::from_unix_micros(seconds).to_string());
        }
    }
}
