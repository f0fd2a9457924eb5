//! Times as people type them, or copy them from `date`, journalctl, Helm, kubectl and logs.
//!
//! A text is an age (`20m`, `2 days ago`), a Unix time, or has one of a few formats from its start to its end. What a
//! format leaves out is taken from the most recent time that fits.

mod formats;
mod parts;
#[cfg(test)]
mod tests;

use crate::duration::{self, DurationError};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use parts::Parts;
use std::str::FromStr;
use std::time::Duration;

/// A number below this Unix time, in the year 2020, is more likely a revision.
const UNIX_MILLIS_MIN: i64 = 1_600_000_000_000;

/// A time in a valid form. Which moment it means can depend on the present: see [`TypedTime::at`].
#[derive(Clone, Debug)]
pub struct TypedTime(Form);

#[derive(Clone, Debug)]
enum Form {
    Age(Duration),
    Unix(Timestamp),
    Parts(Parts),
}

/// Why a text is no time.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TimeError {
    /// It has no known form.
    #[error(
        "expected a time such as 2026-12-28T03:00:00Z, '2026-12-28 03:00', 'Dec 28 03:00', 'today 03:00' or 03:00, or an age with lower-case units, such as 10m or 1h30m"
    )]
    Syntax,
    /// It is an age with an unusable duration.
    #[error(transparent)]
    Age(DurationError),
    /// It may be a period, such as `09:00-10:00`.
    #[error(
        "this looks like a period, but one time is expected, such as 09:00; write an offset after a space, as in '09:00 -05:00'"
    )]
    Period,
    /// `yesterday` alone means midnight for journalctl, and this time of the day for `date`.
    #[error("this day needs a time, as in 'yesterday 00:00'; or write an age, such as 1d")]
    DayAlone,
    /// It is an age with a sign, which other programs read as the future or as the past.
    #[error("an age has no sign; write it as 20m or '20m ago'")]
    Sign,
    /// No zone has its offset.
    #[error("no time zone has this offset; expected one from -12:00 to +14:00, such as +01:00")]
    Offset,
    /// It names a zone that is used in several countries, or not at all.
    #[error("{0:?} does not tell the time zone here; write an offset in its place, such as +01:00, or UTC")]
    Zone(String),
    /// Its date does not exist, or is on another day of the week.
    #[error("this date does not exist, or is on another day of the week; expected a date such as 2026-12-28")]
    Date,
    /// The local clock has shown it twice, or never.
    #[error("the local clock was changed at that time; add an offset, such as +01:00")]
    NotUnique,
    /// It is local, and `TZ` names a zone that this machine does not know.
    #[error("this machine does not know the time zone in the variable TZ; add an offset, such as +01:00")]
    UnknownLocalZone,
}

impl TypedTime {
    /// The moment that this means when the clock shows `now`.
    ///
    /// # Errors
    /// If there is no such moment, or more than one.
    pub fn at(&self, now: Timestamp) -> Result<Timestamp, TimeError> {
        // A machine without any zone, such as a container, is in UTC.
        let without_zone =
            || std::env::var_os("TZ").is_none_or(|name| name.is_empty()).then_some(TimeZone::UTC);
        self.in_zone(TimeZone::try_system().ok().or_else(without_zone).as_ref(), now)
    }

    /// Whether it is a time without a date, such as `23:50`.
    pub fn is_time_of_day(&self) -> bool {
        matches!(&self.0, Form::Parts(parts) if parts.is_time_of_day())
    }

    fn in_zone(&self, local: Option<&TimeZone>, now: Timestamp) -> Result<Timestamp, TimeError> {
        match &self.0 {
            Form::Age(age) => now.checked_sub(*age).map_err(|_| TimeError::Date),
            Form::Unix(time) => Ok(*time),
            Form::Parts(parts) => parts.moment(local, now),
        }
    }
}

impl FromStr for TypedTime {
    type Err = TimeError;

    fn from_str(text: &str) -> Result<TypedTime, TimeError> {
        let text = text.trim();
        if text.eq_ignore_ascii_case("now") {
            return Ok(TypedTime(Form::Age(Duration::ZERO)));
        }
        if let Some(time) = unix_time(text) {
            return Ok(TypedTime(Form::Unix(time)));
        }
        // A number alone may be a revision, also `0`.
        if text.bytes().all(|byte| byte.is_ascii_digit()) {
            return Err(TimeError::Syntax);
        }

        if text.starts_with(['+', '-']) {
            return Err(TimeError::Sign);
        }

        let age = text.strip_suffix("ago");
        match duration::parse(age.unwrap_or(text)) {
            Ok(age) => Ok(TypedTime(Form::Age(age))),
            Err(DurationError::Syntax) if age.is_none() => Ok(TypedTime(Form::Parts(formats::parse(text)?))),
            Err(error) => Err(TimeError::Age(error)),
        }
    }
}

/// Unix time in seconds, with an optional `@` and fraction, or in milliseconds.
fn unix_time(text: &str) -> Option<Timestamp> {
    let text = text.strip_prefix('@').unwrap_or(text);
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    if !whole.bytes().chain(fraction.bytes()).all(|digit| digit.is_ascii_digit()) {
        return None;
    }

    let millis: i64 = match whole.len() {
        10 => format!("{whole}{fraction:0<3.3}").parse().ok()?,
        13 => whole.parse().ok()?,
        _ => return None,
    };
    Timestamp::from_millisecond(millis).ok().filter(|_| millis >= UNIX_MILLIS_MIN)
}
