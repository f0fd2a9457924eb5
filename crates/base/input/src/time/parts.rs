//! The parts of a date and a time that a text has named, and the moment that they mean.

use super::TimeError;
use jiff::civil::{Date, Time, Weekday};
use jiff::tz::{AmbiguousOffset, Offset, TimeZone};
use jiff::{Timestamp, ToSpan};

/// Names of zones that stand for one offset only, in hours. Others, such as CST and IST, are used in several countries,
/// so they count only as names of the local zone.
const ZONES: [(&str, i8); 15] = [
    ("Z", 0),
    ("UTC", 0),
    ("GMT", 0),
    ("WET", 0),
    ("WEST", 1),
    ("CET", 1),
    ("CEST", 2),
    ("EET", 2),
    ("EEST", 3),
    ("JST", 9),
    ("EDT", -4),
    ("EST", -5),
    ("MDT", -6),
    ("MST", -7),
    ("PDT", -7),
];

#[derive(Clone, Debug)]
pub(super) struct Parts {
    pub(super) day: Day,
    pub(super) time: Time,
    pub(super) offset: Option<Offset>,
    /// In upper case.
    pub(super) zone_name: Option<String>,
}

/// How a text names its day.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Day {
    /// It is a time of day.
    Unnamed,
    Today,
    Yesterday,
    Date {
        year: Option<i16>,
        month: i8,
        day: i8,
        weekday: Option<Weekday>,
    },
}

impl Parts {
    pub(super) fn is_time_of_day(&self) -> bool {
        self.day == Day::Unnamed
    }

    /// `local` is `None` if the local zone is unknown.
    pub(super) fn moment(&self, local: Option<&TimeZone>, now: Timestamp) -> Result<Timestamp, TimeError> {
        let (zone, local_name) = match self.fixed_offset() {
            Some(offset) => (TimeZone::fixed(offset), None),
            None => (local.ok_or(TimeError::UnknownLocalZone)?.clone(), self.zone_name.as_deref()),
        };
        let has_name = |moment: &Timestamp| {
            local_name
                .is_none_or(|name| zone.to_offset_info(*moment).abbreviation().eq_ignore_ascii_case(name))
        };
        let moments_on = |day: Date| {
            let mut moments = moments_at(&zone, day, self.time);
            moments.retain(has_name);
            moments
        };
        let not_found = || local_name.map_or(TimeError::NotUnique, |name| TimeError::Zone(name.to_owned()));

        let today = zone.to_datetime(now).date();
        if self.is_time_of_day() {
            // A change of the clock may have skipped the time yesterday.
            let recent = today.series(-1.day()).take(3).flat_map(moments_on);
            return recent.filter(|moment| *moment <= now).max().ok_or_else(not_found);
        }
        match moments_on(self.date(today).ok_or(TimeError::Date)?)[..] {
            [moment] => Ok(moment),
            [] => Err(not_found()),
            _ => Err(TimeError::NotUnique),
        }
    }

    fn fixed_offset(&self) -> Option<Offset> {
        let of_name = ZONES.iter().find(|(name, _)| Some(*name) == self.zone_name.as_deref());
        self.offset.or(of_name.map(|(_, hours)| Offset::constant(*hours)))
    }

    /// A date without a year, as journalctl prints it, is of this year. Only a date over half a year ahead is of the last one,
    /// so that a slip such as tomorrow's date does not reach back a whole year.
    fn date(&self, today: Date) -> Option<Date> {
        match self.day {
            Day::Unnamed | Day::Today => Some(today),
            Day::Yesterday => today.yesterday().ok(),
            Day::Date { year, month, day, weekday } => {
                let recent_year = today.year() - i16::from(month > today.month() + 6);
                let date = Date::new(year.unwrap_or(recent_year), month, day).ok()?;
                weekday.is_none_or(|weekday| weekday == date.weekday()).then_some(date)
            }
        }
    }
}

/// When the clocks of a zone show this time: twice or never if they are changed then.
fn moments_at(zone: &TimeZone, day: Date, time: Time) -> Vec<Timestamp> {
    let shown = day.to_datetime(time);
    let offsets = match zone.to_ambiguous_timestamp(shown).offset() {
        AmbiguousOffset::Unambiguous { offset } => vec![offset],
        AmbiguousOffset::Fold { before, after } => vec![before, after],
        AmbiguousOffset::Gap { .. } => Vec::new(),
    };
    offsets.into_iter().filter_map(|offset| offset.to_timestamp(shown).ok()).collect()
}
