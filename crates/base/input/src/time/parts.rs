//! The parts of a date and a time. Programs print them in many orders, so each word is recognized by itself, and each
//! part may occur once.

use super::TimeError;
use jiff::civil::{Date, Time, Weekday};
use jiff::fmt::strtime;
use jiff::tz::{AmbiguousOffset, Offset, TimeZone};
use jiff::{Timestamp, ToSpan};
use std::str::FromStr;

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

/// The longest names of zones have five letters, such as ACWST.
const ZONE_NAME_MAX: usize = 5;

#[derive(Clone, Debug, Default)]
pub(super) struct Parts {
    year: Option<i16>,
    month: Option<i8>,
    day: Option<i8>,
    weekday: Option<Weekday>,
    /// 0 for `today`, and 1 for `yesterday`.
    days_ago: Option<i8>,
    time: Option<Time>,
    is_afternoon: Option<bool>,
    offset: Option<Offset>,
    /// In upper case. Go prints it after the offset, which then counts.
    zone_name: Option<String>,
}

/// How a time of day follows what is before it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Written {
    Apart,
    /// As in `2026-12-28T03:00`.
    AfterT,
}

impl FromStr for Parts {
    type Err = TimeError;

    fn from_str(text: &str) -> Result<Parts, TimeError> {
        let is_separator = |letter: char| letter.is_whitespace() || letter == ',';
        let mut parts = Parts::default();
        for word in text.to_uppercase().split(is_separator).filter(|word| !word.is_empty()) {
            parts.add_word(word)?;
        }

        if let Some(is_afternoon) = parts.is_afternoon {
            let time = parts.time.filter(|time| (1..=12).contains(&time.hour())).ok_or(TimeError::Syntax)?;
            let hour = time.hour() % 12 + if is_afternoon { 12 } else { 0 };
            parts.time = Some(time.with().hour(hour).build().map_err(|_| TimeError::Syntax)?);
        }
        if parts.days_ago.is_some() && parts.time.is_none() {
            return Err(TimeError::DayAlone);
        }
        if parts.is_complete() { Ok(parts) } else { Err(TimeError::Syntax) }
    }
}

impl Parts {
    fn add_word(&mut self, word: &str) -> Result<(), TimeError> {
        let is_number = word.bytes().all(|byte| byte.is_ascii_digit());
        let named = |forms: [&str; 2]| forms.into_iter().find_map(|form| strtime::parse(form, word).ok());

        match word.as_bytes() {
            b"TODAY" => set(&mut self.days_ago, 0),
            b"YESTERDAY" => set(&mut self.days_ago, 1),
            b"AM" | b"PM" => set(&mut self.is_afternoon, word == "PM"),
            b"AT" => Ok(()),
            // Go ends a time with the reading of its monotonic clock.
            [b'M', b'=', ..] => Ok(()),
            [_] | [_, _] if is_number => set(&mut self.day, number(word)?),
            [_, _, _, _] if is_number => set(&mut self.year, number(word)?),
            [b'+' | b'-', ..] => match offset(word)? {
                // Go prints the name of a zone after its offset, and that name may be the offset again.
                repeated if self.offset == Some(repeated) => Ok(()),
                offset => set(&mut self.offset, offset),
            },
            [b'0'..=b'9', b'0'..=b'9', b'0'..=b'9', b'0'..=b'9', b'-', ..] => self.add_date(word),
            [b'0'..=b'9', ..] => self.add_time(word, Written::Apart),
            _ if !word.bytes().all(|byte| byte.is_ascii_alphabetic()) => Err(TimeError::Syntax),
            _ => match (named(["%b", "%B"]).and_then(|name| name.month()), named(["%a", "%A"])) {
                (Some(month), _) => set(&mut self.month, month),
                (None, Some(name)) => set(&mut self.weekday, name.weekday().ok_or(TimeError::Syntax)?),
                (None, None) if word.len() <= ZONE_NAME_MAX => set(&mut self.zone_name, word.to_owned()),
                (None, None) => Err(TimeError::Syntax),
            },
        }
    }

    /// Adds `2026-12-28`, which a `T` and a time may follow.
    fn add_date(&mut self, word: &str) -> Result<(), TimeError> {
        let (date, time) = word.split_once('T').map_or((word, None), |(date, time)| (date, Some(time)));
        let [year, month, day] = Vec::from_iter(date.split('-'))[..] else { return Err(TimeError::Syntax) };

        set(&mut self.year, number(year)?)?;
        set(&mut self.month, number(month)?)?;
        set(&mut self.day, number(day)?)?;
        time.map_or(Ok(()), |time| self.add_time(time, Written::AfterT))
    }

    /// Adds `3:00` or `03:00:07.25`, which a zone may follow without a space.
    fn add_time(&mut self, word: &str, written: Written) -> Result<(), TimeError> {
        let is_of_zone = |letter: char| !letter.is_ascii_digit() && !":.".contains(letter);
        let (clock, zone) = word.split_at(word.find(is_of_zone).unwrap_or(word.len()));
        let is_clock =
            |text: &str| text.split(':').skip(1).all(|part| part.find('.').unwrap_or(part.len()) == 2);
        let time = ["%H:%M:%S%.f", "%H:%M"].into_iter().find_map(|form| Time::strptime(form, clock).ok());
        set(&mut self.time, time.filter(|_| is_clock(clock)).ok_or(TimeError::Syntax)?)?;

        // `09:00-10:00` could be a time in Hawaii. Only ISO 8601 and RFC 3339 put an offset there, so the date must be complete.
        let is_rfc_3339 = self.year.is_some() && clock.matches(':').count() == 2;
        let is_as_printed = (written == Written::AfterT || is_rfc_3339) && zone.matches(':').count() < 2;
        if zone.starts_with('–') || (zone.starts_with('-') && !is_as_printed) {
            return Err(TimeError::Period);
        }
        if zone.is_empty() { Ok(()) } else { self.add_word(zone) }
    }

    /// Whether the parts name a day, a time, or both, and the day in one way only.
    fn is_complete(&self) -> bool {
        match (self.month, self.day) {
            (Some(_), Some(_)) => self.days_ago.is_none(),
            (None, None) => self.time.is_some() && self.year.is_none() && self.weekday.is_none(),
            _ => false,
        }
    }

    pub(super) fn is_time_of_day(&self) -> bool {
        self.day.is_none() && self.days_ago.is_none()
    }

    /// A date without a time means its midnight. `local` is `None` if the local zone is unknown.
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
            let mut moments = moments_at(&zone, day, self.time.unwrap_or_default());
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
        let (Some(month), Some(day)) = (self.month, self.day) else {
            return today.checked_sub(self.days_ago?.days()).ok();
        };
        let recent_year = today.year() - i16::from(month > today.month() + 6);
        let date = Date::new(self.year.unwrap_or(recent_year), month, day).ok()?;
        self.weekday.is_none_or(|weekday| weekday == date.weekday()).then_some(date)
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

/// Reads `+3`, `-05`, `+0530` or `+5:30`.
fn offset(word: &str) -> Result<Offset, TimeError> {
    let (sign, digits) = word.split_at(1);
    let (hours, minutes) = match digits.split_once(':') {
        Some(both) => both,
        None if digits.len() == 4 => digits.split_at_checked(2).ok_or(TimeError::Syntax)?,
        None if digits.is_empty() => {
            return Err(if sign == "-" { TimeError::Period } else { TimeError::Syntax });
        }
        None => (digits, "00"),
    };

    let minutes_in_all = i32::from(number::<u8>(hours)?) * 60 + i32::from(number::<u8>(minutes)?);
    let signed = if sign == "-" { -minutes_in_all } else { minutes_in_all };
    if !["00", "30", "45"].contains(&minutes) || !(-12 * 60..=14 * 60).contains(&signed) {
        return Err(TimeError::Offset);
    }
    Offset::from_seconds(signed * 60).map_err(|_| TimeError::Offset)
}

fn number<T: FromStr>(digits: &str) -> Result<T, TimeError> {
    let has_only_digits = digits.bytes().all(|byte| byte.is_ascii_digit());
    digits.parse().ok().filter(|_| has_only_digits).ok_or(TimeError::Syntax)
}

fn set<T>(part: &mut Option<T>, value: T) -> Result<(), TimeError> {
    if part.replace(value).is_none() { Ok(()) } else { Err(TimeError::Syntax) }
}
