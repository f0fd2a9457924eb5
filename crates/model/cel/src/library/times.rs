//! Parts of times and durations.

use crate::declarations::Declaration;
use crate::eval::{EvalError, Evaluated};
use crate::value::Val;
use jiff::civil::DateTime;

/// Part of a time in UTC, and in a time zone.
macro_rules! part {
    ($id:literal, $zoned:literal, $name:literal, $read:expr) => {
        [
            ($id, concat!("timestamp.", $name, "(): int"), |_, values| part(values, $read)),
            ($zoned, concat!("timestamp.", $name, "(string): int"), |_, values| part(values, $read)),
        ]
    };
}

pub(super) fn declarations() -> Vec<Declaration> {
    let parts: [[Declaration; 2]; 10] = [
        part!("timestamp_to_year", "timestamp_to_year_with_tz", "getFullYear", |time| time.year().into()),
        part!("timestamp_to_month", "timestamp_to_month_with_tz", "getMonth", |time| i64::from(time.month())
            - 1),
        part!("timestamp_to_day_of_year", "timestamp_to_day_of_year_with_tz", "getDayOfYear", |time| {
            i64::from(time.day_of_year()) - 1
        }),
        part!("timestamp_to_day_of_month", "timestamp_to_day_of_month_with_tz", "getDayOfMonth", |time| {
            i64::from(time.day()) - 1
        }),
        part!(
            "timestamp_to_day_of_month_1_based",
            "timestamp_to_day_of_month_1_based_with_tz",
            "getDate",
            |time| { time.day().into() }
        ),
        part!("timestamp_to_day_of_week", "timestamp_to_day_of_week_with_tz", "getDayOfWeek", |time| {
            time.weekday().to_sunday_zero_offset().into()
        }),
        part!("timestamp_to_hours", "timestamp_to_hours_with_tz", "getHours", |time| time.hour().into()),
        part!("timestamp_to_minutes", "timestamp_to_minutes_with_tz", "getMinutes", |time| time
            .minute()
            .into()),
        part!("timestamp_to_seconds", "timestamp_to_seconds_tz", "getSeconds", |time| time.second().into()),
        part!("timestamp_to_milliseconds", "timestamp_to_milliseconds_with_tz", "getMilliseconds", |time| {
            time.millisecond().into()
        }),
    ];
    let durations: [Declaration; 4] = [
        ("duration_to_hours", "duration.getHours(): int", |_, values| {
            duration_in_units(values, 3_600_000_000_000)
        }),
        ("duration_to_minutes", "duration.getMinutes(): int", |_, values| {
            duration_in_units(values, 60_000_000_000)
        }),
        ("duration_to_seconds", "duration.getSeconds(): int", |_, values| {
            duration_in_units(values, 1_000_000_000)
        }),
        ("duration_to_milliseconds", "duration.getMilliseconds(): int", |_, values| {
            duration_in_units(values, 1_000_000)
        }),
    ];
    parts.into_iter().flatten().chain(durations).collect()
}

fn part<'a>(values: &[Val<'a>], read: fn(DateTime) -> i64) -> Evaluated<'a> {
    let (time, zone) = match values {
        [Val::Timestamp(time)] => (time, None),
        [Val::Timestamp(time), Val::String(zone)] => (time, Some(zone.as_str())),
        _ => return Err(EvalError::NoOverload),
    };
    Ok(Val::Int(read(time.in_zone(zone)?)))
}

fn duration_in_units<'a>(values: &[Val<'a>], unit: i64) -> Evaluated<'a> {
    match values {
        [Val::Duration(nanos)] => Ok(Val::Int(nanos / unit)),
        _ => Err(EvalError::NoOverload),
    }
}
