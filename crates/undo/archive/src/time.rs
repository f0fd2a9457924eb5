//! Wall clock times of the archive, and how people type and read them.

use chrono::{DateTime, FixedOffset, Local, MappedLocalTime, NaiveDate, NaiveDateTime, NaiveTime, TimeZone};
use pintle_sources::Sources;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::time::Duration;

/// Milliseconds since the Unix epoch. It is displayed in the local zone, with its offset.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Timestamp(pub i64);

/// Why a text is not a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TimeError {
    /// It has no known form.
    #[error("expected a time such as 2026-12-28T03:00:00Z, '2026-12-28 03:00', 03:00 or '10m ago'")]
    Syntax,
    /// The local clock has shown it twice, or never.
    #[error("the local clock was changed at that time; add an offset, such as +01:00")]
    NotUnique,
}

/// Forms of a date and time, after a `T` between them has become a space.
const DATE_TIMES: [&str; 2] = ["%Y-%m-%d %H:%M:%S%.f", "%Y-%m-%d %H:%M"];
/// The form that `helm history` prints.
const HELM_HISTORY: &str = "%a %b %e %H:%M:%S %Y";
/// Forms that `date` prints in common locales, after the name of the zone has become an offset.
const DATE_OUTPUTS: [&str; 5] = [
    "%a %b %e %H:%M:%S %#z %Y",
    "%a %b %e %I:%M:%S %p %#z %Y",
    "%a %e %b %H:%M:%S %#z %Y",
    "%a %e %b %Y %I:%M:%S %p %#z",
    "%a, %e %b %Y %H:%M:%S %#z",
];
/// Names of zones that stand for one offset only. Others, such as CST, IST and PST, are used in several countries.
const ZONES: [(&str, &str); 14] = [
    ("UTC", "+0000"),
    ("GMT", "+0000"),
    ("WET", "+0000"),
    ("WEST", "+0100"),
    ("CET", "+0100"),
    ("CEST", "+0200"),
    ("EET", "+0200"),
    ("EEST", "+0300"),
    ("JST", "+0900"),
    ("EDT", "-0400"),
    ("EST", "-0500"),
    ("MDT", "-0600"),
    ("MST", "-0700"),
    ("PDT", "-0700"),
];
/// Units of an age in words, and their seconds.
const UNITS: [(&[&str], u64); 5] = [
    (&["s", "sec", "secs", "second", "seconds"], 1),
    (&["m", "min", "mins", "minute", "minutes"], 60),
    (&["h", "hour", "hours"], 3600),
    (&["d", "day", "days"], 86_400),
    (&["week", "weeks"], 604_800),
];

impl Timestamp {
    /// The current time.
    pub fn now() -> Timestamp {
        Timestamp::after_epoch(Sources.since_epoch())
    }

    pub(crate) fn after_epoch(duration: Duration) -> Timestamp {
        Timestamp(millis(duration))
    }

    /// Parses RFC 3339, a local date and time, a time of day, the output of `date` or of Go, Unix seconds,
    /// or a duration followed by `ago`. A time of day means the most recent one, and is local unless it has an offset.
    ///
    /// # Errors
    /// [`TimeError`].
    pub fn parse(text: &str) -> Result<Timestamp, TimeError> {
        Timestamp::parse_at(text, Timestamp::now())
    }

    /// Like [`parse`](Self::parse), by a clock that shows `now`.
    ///
    /// # Errors
    /// [`TimeError`].
    pub fn parse_at(text: &str, now: Timestamp) -> Result<Timestamp, TimeError> {
        parse_in(text.trim(), &Local, now)
    }

    /// Whether a text is a time without a date, such as `23:50`.
    pub fn is_time_of_day(text: &str) -> bool {
        let on_any_day = on_any_day(text.trim());
        parse_with_offset(&on_any_day).is_some() || parse_local(&on_any_day).is_some()
    }

    /// Whether both have the same date in the local zone.
    pub fn is_on_same_day(self, other: Timestamp) -> bool {
        let date =
            |time: Timestamp| Local.timestamp_millis_opt(time.0).single().map(|time| time.date_naive());
        date(self) == date(other)
    }

    /// The time that is `duration` earlier.
    #[must_use]
    pub fn minus(self, duration: Duration) -> Timestamp {
        Timestamp(self.0.saturating_sub(millis(duration)))
    }

    /// Time since `earlier`; zero if that is later.
    pub fn since(self, earlier: Timestamp) -> Duration {
        Duration::from_millis(u64::try_from(self.0.saturating_sub(earlier.0)).unwrap_or_default())
    }
}

impl fmt::Display for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match Local.timestamp_millis_opt(self.0).single() {
            Some(time) => write!(f, "{}", time.format("%Y-%m-%d %H:%M:%S%.3f %:z")),
            None => write!(f, "{} ms after 1970", self.0),
        }
    }
}

fn millis(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}

fn parse_in(text: &str, zone: &impl TimeZone, now: Timestamp) -> Result<Timestamp, TimeError> {
    if let Some(age) = text.strip_suffix("ago") {
        return parse_age(age.trim()).map(|age| now.minus(age)).ok_or(TimeError::Syntax);
    }

    if let Some(time) = text.strip_prefix("yesterday") {
        let today = zone.timestamp_millis_opt(now.0).single().ok_or(TimeError::Syntax)?;
        let yesterday = today.date_naive().pred_opt().ok_or(TimeError::Syntax)?;
        // As for `date`, the word alone means this time of the day.
        let time = if time.is_empty() { &today.time().to_string() } else { time };
        return parse_in(&format!("{yesterday} {time}"), zone, now);
    }

    if let Some(time) = parse_unix(text) {
        return Ok(time);
    }

    // Otherwise `26-12-29` would be a day of the year 26.
    let leading_digits = text.chars().take_while(char::is_ascii_digit).count();
    if text[leading_digits..].starts_with('-') && leading_digits != 4 {
        return Err(TimeError::Syntax);
    }

    let on_any_day = on_any_day(text);
    if let Some(time) = parse_with_offset(&on_any_day) {
        return most_recent(time.time(), time.offset(), now).ok_or(TimeError::Syntax);
    }
    if let Some(local) = parse_local(&on_any_day) {
        return most_recent(local.time(), zone, now).ok_or(TimeError::Syntax);
    }

    let text = normalized(text);
    if let Some(time) = parse_with_offset(&text) {
        return Ok(Timestamp(time.timestamp_millis()));
    }

    let local = parse_local(&text).ok_or(TimeError::Syntax)?;
    match zone.from_local_datetime(&local) {
        MappedLocalTime::Single(time) => Ok(Timestamp(time.timestamp_millis())),
        MappedLocalTime::Ambiguous(..) | MappedLocalTime::None => Err(TimeError::NotUnique),
    }
}

/// With any date before it, a time of day has one of the usual forms.
fn on_any_day(text: &str) -> String {
    normalized(&format!("2000-01-01 {text}"))
}

fn parse_with_offset(text: &str) -> Option<DateTime<FixedOffset>> {
    let with_offset = DATE_TIMES.map(|form| format!("{form} %#z"));
    let mut forms = with_offset.iter().map(String::as_str).chain(DATE_OUTPUTS);
    forms.find_map(|form| DateTime::parse_from_str(text, form).ok())
}

fn parse_local(text: &str) -> Option<NaiveDateTime> {
    DATE_TIMES.iter().chain([&HELM_HISTORY]).find_map(|form| NaiveDateTime::parse_from_str(text, form).ok())
}

/// The last moment up to `now` at which the clocks of `zone` showed `time`. `None` if `now` is outside of the calendar.
fn most_recent(time: NaiveTime, zone: &impl TimeZone, now: Timestamp) -> Option<Timestamp> {
    let today = zone.timestamp_millis_opt(now.0).single()?.date_naive();
    // Daylight saving time may have skipped the time yesterday.
    let days = std::iter::successors(Some(today), NaiveDate::pred_opt).take(3);

    days.map(|day| zone.from_local_datetime(&day.and_time(time)))
        .flat_map(|moments| [moments.clone().earliest(), moments.latest()])
        .flatten()
        // For the very second of a change, chrono also returns the time with the offset that has just ended.
        .filter(|moment| moment.with_timezone(zone).time() == time)
        .map(|moment| Timestamp(moment.timestamp_millis()))
        .filter(|moment| *moment <= now)
        .max()
}

/// The text in upper case, with a space in place of the `T` after a date, and with one offset for its zone.
fn normalized(text: &str) -> String {
    const DATE_LENGTH: usize = "2026-12-28".len();

    let mut text = text.to_uppercase();
    if text.starts_with(|first: char| first.is_ascii_digit())
        && text.get(DATE_LENGTH..=DATE_LENGTH) == Some("T")
    {
        text.replace_range(DATE_LENGTH..=DATE_LENGTH, " ");
    }
    if let Some(time) = text.strip_suffix("UTC") {
        text = format!("{time} UTC");
    }

    let mut words = Vec::new();
    let full_offset;
    for word in text.split_whitespace() {
        // After the offset, Go prints the name of the zone and the monotonic clock.
        if word.starts_with(['+', '-']) {
            full_offset = with_all_digits(word);
            words.push(full_offset.as_str());
            let rest = text.rsplit(' ').next().filter(|last| last.len() == 4 && last.parse::<u16>().is_ok());
            words.extend(rest);
            break;
        }
        words.push(ZONES.iter().find(|(name, _)| *name == word).map_or(word, |(_, offset)| offset));
    }
    words.join(" ")
}

/// `+3` and `+03` become `+03:00`, or the parser would take the minutes from the year that follows.
fn with_all_digits(offset: &str) -> String {
    let (sign, digits) = offset.split_at(1);
    match digits.split_once(':').unwrap_or((digits, "00")) {
        (hours, minutes) if (1..=2).contains(&hours.len()) => format!("{sign}{hours:0>2}:{minutes}"),
        _ => offset.to_owned(),
    }
}

/// Unix time in seconds, with an optional `@` and fraction, or in milliseconds. A number before the year 2020 is more
/// likely a revision: each restore adds a billion.
fn parse_unix(text: &str) -> Option<Timestamp> {
    let text = text.strip_prefix('@').unwrap_or(text);
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    if !whole.chars().chain(fraction.chars()).all(|digit| digit.is_ascii_digit()) {
        return None;
    }

    let millis = match whole.len() {
        10 => format!("{whole}{fraction:0<3.3}").parse().ok(),
        13 => whole.parse().ok(),
        _ => None,
    };
    millis.filter(|millis| *millis >= 1_600_000_000_000).map(Timestamp)
}

/// A duration in Go's syntax, or a number with a unit: `2d`, `10 minutes`.
fn parse_age(text: &str) -> Option<Duration> {
    let (number, unit) = text.split_at(text.chars().take_while(char::is_ascii_digit).count());
    if let Some((_, seconds)) = UNITS.iter().find(|(names, _)| names.contains(&unit.trim())) {
        let number: u32 = number.parse().ok()?;
        return Some(Duration::from_secs(u64::from(number) * seconds));
    }

    let nanos = pintle_meta::time::Duration::parse(text).ok()?.nanos();
    u64::try_from(nanos).ok().map(Duration::from_nanos)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 2026-12-28T03:00:00Z
    const THREE: i64 = 1_798_426_800_000;

    #[test]
    fn times_are_read_as_people_type_them() {
        let zone = FixedOffset::east_opt(3600).unwrap();
        let now = Timestamp(THREE + 600_000);

        for (text, after_three) in [
            ("2026-12-28T03:00:00Z", 0),
            ("2026-12-28T05:00:00.25+02:00", 250),
            ("2026-12-28 03:00 UTC", 0),
            ("2026-12-28 04:00", 0),
            ("2026-12-28T04:00:07", 7000),
            ("04:01", 60_000),
            ("10m ago", 0),
            ("10 minutes ago", 0),
            ("2026-12-28t03:00:00z", 0),
            ("2026-12-28 04:00:00.5 +0100 CET m=+0.01", 500),
            ("2026-12-28 03:00:00 +0000 UTC", 0),
            ("2026-12-28 04:00 CET", 0),
            ("Mon Dec 28 03:00:00 UTC 2026", 0),
            ("Mon Dec 28 06:00:00 +03 2026", 0),
            ("Mon Dec 28 04:00:00 AM CET 2026", 0),
            ("Mon, 28 Dec 2026 04:00:00 +0100", 0),
            ("2026-12-28 05:00 +2", 0),
            ("2026-12-28 08:30 +5:30", 0),
            ("Mon Dec 28 04:00:00 2026", 0),
            ("yesterday", 600_000 - 86_400_000),
            ("yesterday 04:00", -86_400_000),
            ("1798426800", 0),
            ("@1798426800.25", 250),
            ("1798426800007", 7),
            ("1d ago", 600_000 - 86_400_000),
        ] {
            assert_eq!(parse_in(text, &zone, now), Ok(Timestamp(THREE + after_three)), "{text}");
        }
        for text in [
            "",
            "ago",
            "10m",
            "-10m ago",
            "2026-12-28",
            "2026-02-30 03:00",
            "2026-12-28 03:00 CST",
            "26-12-28 03:00",
            "2026-12-28 03:00 +130",
            "2026-12-28 03:00 +",
            "8812",
            "1000000123",
        ] {
            assert_eq!(parse_in(text, &zone, now), Err(TimeError::Syntax), "{text}");
        }
    }

    #[test]
    fn time_without_a_date_is_the_most_recent_one() {
        let zone = FixedOffset::east_opt(3600).unwrap();
        let exact = |text| Timestamp(DateTime::parse_from_rfc3339(text).unwrap().timestamp_millis());
        let now = exact("2027-01-01T00:10:00+01:00");

        for (text, expected) in [
            ("00:00", "2027-01-01T00:00:00+01:00"),
            ("00:10", "2027-01-01T00:10:00+01:00"),
            ("23:50", "2026-12-31T23:50:00+01:00"),
            ("3:00", "2026-12-31T03:00:00+01:00"),
            ("00:10:00.001", "2026-12-31T00:10:00.001+01:00"),
            ("23:05Z", "2026-12-31T23:05:00Z"),
            ("23:50:00 UTC", "2026-12-30T23:50:00Z"),
            ("00:05 CET", "2027-01-01T00:05:00+01:00"),
            ("12:50 +13:45", "2027-01-01T12:50:00+13:45"),
            ("19:00-05:00", "2026-12-30T19:00:00-05:00"),
        ] {
            assert_eq!(parse_in(text, &zone, now), Ok(exact(expected)), "{text}");
        }
        for text in ["24:00", "23", "23:50 CST", "23:50 +25:00"] {
            assert_eq!(parse_in(text, &zone, now), Err(TimeError::Syntax), "{text}");
        }
    }

    #[test]
    fn printed_time_can_be_typed() {
        let time = Timestamp(THREE + 123);
        assert_eq!(Timestamp::parse(&time.to_string()), Ok(time));
    }
}
