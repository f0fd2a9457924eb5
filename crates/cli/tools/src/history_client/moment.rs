//! Moments as people type them. An age such as `20m` becomes a time by the clock of the server, because that clock, and
//! not the user's, is synchronized with those that have labelled the history.

use http::HeaderMap;
use http::header::DATE;
use pintle_archive::{Target, Timestamp};
use pintle_command::failure::Failure;
use pintle_input::time::{TimeError, TypedTime};
use pintle_reports::history::When;
use std::time::{Duration, UNIX_EPOCH};

/// Age from which yesterday's time is more likely a mistyped one of today.
const SURPRISING_AGE: Duration = Duration::from_secs(12 * 3600);
/// The header `Date` has only whole seconds.
const DATE_PRECISION_MILLIS: i64 = 999;

/// The value of `--since`, `--until` or `--at`.
#[derive(Clone, Debug)]
pub(crate) enum Moment {
    Revision(u64),
    Time(TypedTime),
}

/// Why a text is no moment of history.
#[derive(Debug, thiserror::Error)]
pub(crate) enum InvalidMoment {
    #[error("{}, or a revision such as revision=8812", TimeError::Syntax)]
    Syntax,
    #[error(transparent)]
    Time(TimeError),
}

impl From<TimeError> for InvalidMoment {
    fn from(error: TimeError) -> InvalidMoment {
        if error == TimeError::Syntax { InvalidMoment::Syntax } else { InvalidMoment::Time(error) }
    }
}

/// The time at which a command has begun.
#[derive(Clone, Copy)]
pub(super) struct Clock {
    now: Timestamp,
    /// No time up to this one is in the future.
    latest: Timestamp,
}

impl Clock {
    /// Only for a command that reads an archive while the cluster is down.
    pub(super) fn local() -> Clock {
        let now = Timestamp::now();
        Clock { now, latest: now }
    }

    /// The clock of the server that has just sent these headers. The local clock only chooses within that second.
    pub(super) fn of_server(headers: &HeaderMap) -> Option<Clock> {
        let date = httpdate::parse_http_date(headers.get(DATE)?.to_str().ok()?).ok()?;
        let earliest = Timestamp(i64::try_from(date.duration_since(UNIX_EPOCH).ok()?.as_millis()).ok()?);
        let latest = Timestamp(earliest.0 + DATE_PRECISION_MILLIS);
        Some(Clock { now: Timestamp::now().clamp(earliest, latest), latest })
    }
}

impl Moment {
    /// Reads a time, an age, or `revision=N`.
    pub(crate) fn parse(text: &str) -> Result<Moment, InvalidMoment> {
        if let Some(revision) = text.strip_prefix("revision=").and_then(|number| number.parse().ok()) {
            return Ok(Moment::Revision(revision));
        }

        let typed = text.parse()?;
        Timestamp::of_typed(&typed, Timestamp::now())?;
        Ok(Moment::Time(typed))
    }

    /// Like [`parse`](Self::parse), for a command that reads an archive and has no server. So the local clock counts.
    pub(crate) fn parse_target(text: &str) -> Result<Target, InvalidMoment> {
        Ok(match Moment::parse(text)? {
            Moment::Revision(revision) => Target::Revision(revision),
            Moment::Time(typed) => Target::Time(Timestamp::of_typed(&typed, Timestamp::now())?),
        })
    }

    /// Fails for a time in the future: a mistyped date must not look as if nothing had changed.
    pub(super) fn resolve(&self, clock: Option<Clock>) -> Result<When, Failure> {
        let typed = match self {
            Moment::Revision(revision) => return Ok(When::Revision(*revision)),
            Moment::Time(typed) => typed,
        };
        let Some(Clock { now, latest }) = clock else {
            return Err(Failure::with_help(
                "the responses of the API server have no valid header Date, so its clock is unknown",
                "name a revision, such as revision=8812",
            ));
        };

        // A time that history has just printed must not become that of yesterday.
        let now = if typed.is_time_of_day() { latest } else { now };
        let time = Timestamp::of_typed(typed, now).map_err(|error| Failure::Usage(error.to_string()))?;
        if time > latest {
            return Err(Failure::Usage(format!(
                "{time} is in the future by the clock of the server; check the date and the time zone, or use a duration such as 2h"
            )));
        }
        Ok(When::Time(time))
    }

    /// At 14:00, `--since 14:05` means yesterday, and would undo a whole day.
    pub(super) fn check_for_writing(&self, clock: Option<Clock>) -> Result<(), Failure> {
        let (Moment::Time(typed), Some(Clock { now, .. })) = (self, clock) else { return Ok(()) };
        match self.resolve(clock)? {
            When::Time(time)
                if typed.is_time_of_day()
                    && !time.is_on_same_day(now)
                    && now.since(time) > SURPRISING_AGE =>
            {
                Err(Failure::with_help(
                    format!(
                        "the time without a date means {time}, which is over 12 hours ago; nothing was changed"
                    ),
                    "check the time and its zone; if you mean that day, add the date",
                ))
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn age_counts_from_the_clock_of_the_server() {
        let headers = HeaderMap::from_iter([(DATE, "Tue, 01 Jan 2019 00:00:00 GMT".parse().unwrap())]);
        let resolve = |text| Moment::parse(text).unwrap().resolve(Clock::of_server(&headers));

        let latest =
            Timestamp("2018-12-31T22:00:00.999Z".parse::<jiff::Timestamp>().unwrap().as_millisecond());
        assert_eq!(resolve("2h").unwrap(), When::Time(latest));
        assert_eq!(resolve("revision=7").unwrap(), When::Revision(7));
        assert!(resolve("2019-01-01T00:00:01Z").unwrap_err().to_string().contains("in the future"));
        assert!(Moment::parse("2h").unwrap().resolve(None).is_err());
    }
}
