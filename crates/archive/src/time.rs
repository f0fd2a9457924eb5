//! Wall clock times of the archive, and how people type and read them.

use chrono::{DateTime, Local, MappedLocalTime, NaiveDateTime, NaiveTime, TimeZone};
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
const TIMES: [&str; 2] = ["%H:%M:%S%.f", "%H:%M"];

impl Timestamp {
    /// The current time.
    pub fn now() -> Timestamp {
        Timestamp(millis(Sources.since_epoch()))
    }

    /// Parses RFC 3339, a local date and time, a local time of today, or a duration followed by `ago`.
    ///
    /// # Errors
    /// [`TimeError`].
    pub fn parse(text: &str) -> Result<Timestamp, TimeError> {
        parse_in(text.trim(), &Local, Timestamp::now())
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

    let text = text.replace("UTC", "Z").replacen('T', " ", 1);
    for form in DATE_TIMES {
        if let Ok(time) = DateTime::parse_from_str(&text, &format!("{form} %#z")) {
            return Ok(Timestamp(time.timestamp_millis()));
        }
    }

    let today = zone.timestamp_millis_opt(now.0).single().ok_or(TimeError::Syntax)?.date_naive();
    let with_date = DATE_TIMES.iter().find_map(|form| NaiveDateTime::parse_from_str(&text, form).ok());
    let of_today = TIMES.iter().find_map(|form| NaiveTime::parse_from_str(&text, form).ok());
    let local = with_date.or(of_today.map(|time| today.and_time(time))).ok_or(TimeError::Syntax)?;

    match zone.from_local_datetime(&local) {
        MappedLocalTime::Single(time) => Ok(Timestamp(time.timestamp_millis())),
        MappedLocalTime::Ambiguous(..) | MappedLocalTime::None => Err(TimeError::NotUnique),
    }
}

/// A duration in Go's syntax, or a number of days.
fn parse_age(text: &str) -> Option<Duration> {
    if let Some(days) = text.strip_suffix('d') {
        let days: u32 = days.parse().ok()?;
        return Some(Duration::from_secs(u64::from(days) * 86_400));
    }

    let nanos = pintle_meta::time::Duration::parse(text).ok()?.nanos();
    u64::try_from(nanos).ok().map(Duration::from_nanos)
}

#[cfg(test)]
mod tests {
    use super::*;
    use chrono::FixedOffset;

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
            ("1d ago", 600_000 - 86_400_000),
        ] {
            assert_eq!(parse_in(text, &zone, now), Ok(Timestamp(THREE + after_three)), "{text}");
        }
        for text in ["", "ago", "10m", "-10m ago", "2026-12-28", "2026-02-30 03:00", "2026-12-28 03:00 CET"] {
            assert_eq!(parse_in(text, &zone, now), Err(TimeError::Syntax), "{text}");
        }
    }

    #[test]
    fn printed_time_can_be_typed() {
        let time = Timestamp(THREE + 123);
        assert_eq!(Timestamp::parse(&time.to_string()), Ok(time));
    }
}
