//! Wall clock times of the archive.

use jiff::tz::TimeZone;
use pintle_input::time::{TimeError, TypedTime};
use pintle_sources::Sources;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::time::Duration;

/// Milliseconds since the Unix epoch. It is displayed in the local zone, with its offset.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Timestamp(pub i64);

impl Timestamp {
    /// The current time.
    pub fn now() -> Timestamp {
        Timestamp::after_epoch(Sources.since_epoch())
    }

    pub(crate) fn after_epoch(duration: Duration) -> Timestamp {
        Timestamp(millis(duration))
    }

    /// The moment that a typed time means when the clock shows `now`.
    ///
    /// # Errors
    /// If there is no such moment, or more than one.
    pub fn of_typed(typed: &TypedTime, now: Timestamp) -> Result<Timestamp, TimeError> {
        let now = now.local().ok_or(TimeError::Date)?.timestamp();
        Ok(Timestamp(typed.at(now)?.as_millisecond()))
    }

    /// Whether both have the same date in the local zone.
    pub fn is_on_same_day(self, other: Timestamp) -> bool {
        let date = |time: Timestamp| time.local().map(|time| time.date());
        date(self) == date(other)
    }

    /// `None` outside of the calendar.
    fn local(self) -> Option<jiff::Zoned> {
        Some(jiff::Timestamp::from_millisecond(self.0).ok()?.to_zoned(TimeZone::system()))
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
        match self.local() {
            Some(time) => write!(f, "{}", time.strftime("%Y-%m-%d %H:%M:%S%.3f %:z")),
            None => write!(f, "{} ms after 1970", self.0),
        }
    }
}

fn millis(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn printed_time_can_be_typed() {
        let time = Timestamp(1_798_426_800_123);
        assert_eq!(Timestamp::of_typed(&time.to_string().parse().unwrap(), Timestamp::now()), Ok(time));
    }
}
