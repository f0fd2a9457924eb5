//! The formats of a date and a time. A text must have one of them as a whole, so no word is read as another part.

use super::TimeError;
use super::parts::{Day, Parts};
use jiff::civil::Time;
use jiff::fmt::strtime::{self, BrokenDownTime};
use jiff::tz::Offset;
use regex::{Captures, Regex};
use std::str::FromStr;

/// Patterns for a text in upper case with single spaces. The names in braces are those of [`PIECES`].
const FORMATS: [&str; 8] = [
    // 23:50 UTC, and yesterday at 11 PM
    "((?<relative>TODAY|YESTERDAY) (AT )?)?{clock}{zone}?",
    // 2026-12-28 03:00, and systemd's Mon 2026-12-28 03:00:00 CET
    "({weekday} )?{date}([T ]{clock}{zone}?)?",
    // ISO 8601 and RFC 3339. Only there does a minus touch the time, because `09:00-10:00` is more often a period.
    "{date}T{clock}(?<offset>-[0-9]{2}(:?[0-9]{2})?)",
    r"{date} (?<clock>[0-9]{2}:[0-9]{2}:[0-9]{2}(\.[0-9]+)?)(?<offset>-[0-9]{2}(:?[0-9]{2})?)",
    // Go prints the offset, the name of the zone and its monotonic clock: 2026-12-28 04:00:00 +0100 CET m=+0.01
    "{date} {clock} (?<offset>[+-][0-9]{4}) ([A-Z]{3,5}|[+-][0-9]+)( M=[+-][0-9.]+)?",
    // `date`, Helm and journalctl: Mon Dec 28 03:00:00 UTC 2026, and Dec 28 03:00:00
    "({weekday} )?{month} {day},? {clock}{zone}?( {year})?",
    // Dec 28, 2026, 3:00 AM
    "({weekday} )?{month} {day},? {year},? {clock}{zone}?",
    // `date` in other locales, and HTTP: Mon, 28 Dec 2026 03:00:00 GMT
    "({weekday} )?{day} {month}( {year})?,? {clock}{zone}?",
];

const PIECES: [(&str, &str); 7] = [
    ("{date}", "(?<year>[0-9]{4})-(?<month>[0-9]{1,2})-(?<day>[0-9]{1,2})"),
    ("{year}", "(?<year>20[0-9]{2})"),
    ("{month}", "(?<month>[A-Z]{3,9})"),
    ("{day}", "(?<day>[0-9]{1,2})"),
    ("{weekday}", "(?<weekday>[A-Z]{3,9}),?"),
    ("{clock}", "(?<clock>[0-9]{1,2}(:[0-9]{2}(:[0-9]{2}([.,][0-9]+)?)?)?)( ?(?<half>AM|PM))?"),
    ("{zone}", r"((?<offset>( ?\+| -| ?(UTC|GMT)[+-])[0-9]{1,2}(:?[0-9]{2})?)| ?(?<zone>[A-Z]{1,5}))"),
];

/// A dash, and one more time after a time.
const PERIOD: &str = ":[0-9]{2} ?(-|–) ?[0-9]";

pub(super) fn parse(text: &str) -> Result<Parts, TimeError> {
    let text = Vec::from_iter(text.split_whitespace()).join(" ").to_uppercase();
    let Some(found) = FORMATS.into_iter().find_map(|format| compile(format).captures(&text)) else {
        return Err(why_unknown(&text));
    };

    let word = |name| found.name(name).map(|word| word.as_str());
    Ok(Parts {
        day: day(&found).ok_or(TimeError::Syntax)?,
        time: word("clock")
            .map_or(Some(Time::midnight()), |clock| time(clock, word("half")))
            .ok_or(TimeError::Syntax)?,
        offset: word("offset").map(offset).transpose()?,
        zone_name: word("zone").map(str::to_owned),
    })
}

fn compile(format: &str) -> Regex {
    let pattern =
        PIECES.into_iter().fold(format.to_owned(), |pattern, (name, piece)| pattern.replace(name, piece));
    Regex::new(&format!("^(?:{pattern})$")).expect("the formats are valid")
}

fn why_unknown(text: &str) -> TimeError {
    if ["TODAY", "YESTERDAY"].contains(&text) {
        return TimeError::DayAlone;
    }
    if Regex::new(PERIOD).expect("the pattern is valid").is_match(text) {
        return TimeError::Period;
    }
    TimeError::Syntax
}

fn day(found: &Captures<'_>) -> Option<Day> {
    let word = |name| found.name(name).map(|word| word.as_str());
    let Some(month) = word("month") else {
        return Some(match word("relative") {
            None => Day::Unnamed,
            Some("TODAY") => Day::Today,
            Some(_) => Day::Yesterday,
        });
    };

    let weekday = match word("weekday") {
        Some(name) => Some(first_fit(&["%a", "%A"], name)?.weekday()?),
        None => None,
    };
    Some(Day::Date {
        year: word("year").map(number),
        month: first_fit(&["%m", "%b", "%B"], month)?.month()?,
        day: number(word("day")?),
        weekday,
    })
}

/// `half` is `AM` or `PM`. Without it, an hour needs its minutes.
fn time(clock: &str, half: Option<&str>) -> Option<Time> {
    let clock = clock.replace(',', ".");
    let parsed = match half {
        None => first_fit(&["%H:%M:%S%.f", "%H:%M"], &clock),
        Some(half) => first_fit(&["%I:%M:%S%.f %p", "%I:%M %p", "%I %p"], &format!("{clock} {half}")),
    };
    parsed?.to_time().ok()
}

fn first_fit(formats: &[&str], text: &str) -> Option<BrokenDownTime> {
    formats.iter().find_map(|format| strtime::parse(format, text).ok())
}

/// Reads `+3`, `-05`, `+0530` or `UTC+5:30`.
fn offset(text: &str) -> Result<Offset, TimeError> {
    let digits: String = text.chars().filter(char::is_ascii_digit).collect();
    let (hours, minutes) =
        if digits.len() > 2 { digits.split_at(digits.len() - 2) } else { (&*digits, "00") };

    let sign = if text.contains('-') { -1 } else { 1 };
    let total = sign * (60 * number::<i32>(hours) + number::<i32>(minutes));
    // `+130` may be a slip for `+1300`.
    let is_ambiguous = digits.len() == 3 && !text.contains(':');
    if is_ambiguous || !["00", "30", "45"].contains(&minutes) || !(-12 * 60..=14 * 60).contains(&total) {
        return Err(TimeError::Offset);
    }
    Offset::from_seconds(60 * total).map_err(|_| TimeError::Offset)
}

fn number<T: FromStr<Err: std::fmt::Debug>>(digits: &str) -> T {
    digits.parse().expect("the patterns allow only so many digits as fit")
}
