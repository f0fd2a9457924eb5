//! Syntax of schedules, as the library robfig/cron parses them: five fields or a word like `@daily`, after an optional
//! time zone.
//!
//! Only the errors are used here. Clients get them in the words of that library.

use super::time_zone;
use pintle_meta::field::go_quote;
use pintle_meta::time::Duration;
use std::num::IntErrorKind;

/// Values of a field, and their names.
struct Range {
    min: u64,
    max: u64,
    /// The first one is the name of `min`.
    names: &'static [&'static str],
}

const FIELDS: [Range; 5] = [
    Range { min: 0, max: 59, names: &[] },
    Range { min: 0, max: 23, names: &[] },
    Range { min: 1, max: 31, names: &[] },
    Range {
        min: 1,
        max: 12,
        names: &["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"],
    },
    Range { min: 0, max: 6, names: &["sun", "mon", "tue", "wed", "thu", "fri", "sat"] },
];

const WORDS: [&str; 7] = ["@yearly", "@annually", "@monthly", "@weekly", "@daily", "@midnight", "@hourly"];

/// Error of a schedule that is not empty.
pub(super) fn check(schedule: &str) -> Result<(), String> {
    let schedule = match schedule.strip_prefix("TZ=").or_else(|| schedule.strip_prefix("CRON_TZ=")) {
        Some(zoned) => strip_time_zone(zoned)?,
        None => schedule,
    };
    if schedule.starts_with('@') {
        return descriptor(schedule);
    }
    let fields: Vec<&str> = schedule.split_whitespace().collect();
    if fields.len() != FIELDS.len() {
        let wanted = FIELDS.len();
        let found = fields.len();
        return Err(format!("expected exactly {wanted} fields, found {found}: [{}]", fields.join(" ")));
    }
    fields.iter().zip(&FIELDS).try_for_each(|(text, range)| field(text, range))
}

/// Removes the time zone.
fn strip_time_zone(zoned: &str) -> Result<&str, String> {
    let Some((zone, schedule)) = zoned.split_once(' ') else {
        // The library panics here, and kube-apiserver returns the text of the panic.
        return Err("invalid schedule format: runtime error: slice bounds out of range [:-1]".to_owned());
    };
    time_zone::find(zone).map_err(|error| format!("provided bad location {zone}: {error}"))?;
    Ok(schedule.trim())
}

fn descriptor(word: &str) -> Result<(), String> {
    if WORDS.contains(&word) {
        return Ok(());
    }
    let Some(every) = word.strip_prefix("@every ") else {
        return Err(format!("unrecognized descriptor: {word}"));
    };
    match Duration::parse(every) {
        Ok(_) => Ok(()),
        Err(error) => Err(format!("failed to parse duration {word}: {error}")),
    }
}

/// Comma-separated list of ranges. Empty ones are ignored.
fn field(text: &str, range: &Range) -> Result<(), String> {
    text.split(',').filter(|part| !part.is_empty()).try_for_each(|part| field_range(part, range))
}

/// `*`, `3` or `3-5`, with an optional step: `*/5`.
fn field_range(text: &str, range: &Range) -> Result<(), String> {
    let mut parts = text.split('/');
    let limits = parts.next().unwrap_or_default();
    let step = parts.next();
    let more = parts.next();
    let mut limits = limits.split('-');
    let low = limits.next().unwrap_or_default();
    let high = limits.next();
    let beyond = limits.next();
    let (start, mut end) = if matches!(low, "*" | "?") {
        (range.min, range.max)
    } else {
        let start = number_or_name(low, range)?;
        match high {
            Some(_) if beyond.is_some() => return Err(format!("too many hyphens: {text}")),
            Some(high) => (start, number_or_name(high, range)?),
            None => (start, start),
        }
    };
    if more.is_some() {
        return Err(format!("too many slashes: {text}"));
    }
    let step = step.map(number).transpose()?;
    if step.is_some() && high.is_none() {
        end = range.max;
    }
    if start < range.min {
        return Err(format!("beginning of range ({start}) below minimum ({}): {text}", range.min));
    }
    if end > range.max {
        return Err(format!("end of range ({end}) above maximum ({}): {text}", range.max));
    }
    if start > end {
        return Err(format!("beginning of range ({start}) beyond end of range ({end}): {text}"));
    }
    if step == Some(0) {
        return Err(format!("step of range should be a positive number: {text}"));
    }
    Ok(())
}

fn number_or_name(text: &str, range: &Range) -> Result<u64, String> {
    let name = range.names.iter().position(|name| name.eq_ignore_ascii_case(text));
    name.map_or_else(|| number(text), |at| Ok(range.min + at as u64))
}

fn number(text: &str) -> Result<u64, String> {
    let error = match text.parse::<i64>() {
        Ok(number) => {
            return u64::try_from(number)
                .map_err(|_| format!("negative number ({number}) not allowed: {text}"));
        }
        Err(error) => match error.kind() {
            IntErrorKind::PosOverflow | IntErrorKind::NegOverflow => "value out of range",
            _ => "invalid syntax",
        },
    };
    Err(format!("failed to parse int from {text}: strconv.Atoi: parsing {}: {error}", go_quote(text)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_schedules_of_cron_library() {
        for schedule in [
            "*/5 * * * *",
            "0 9-17/2 * JAN-MAR MON-FRI",
            "? ? ? ? ?",
            " 1,2,,3\t4 5 6 0 ",
            "5/10 * * * *",
            "+5 * * * *",
            "@weekly",
            "@every 1h30m",
            "TZ=Europe/Vienna 0 0 * * *",
            "CRON_TZ=UTC @daily",
        ] {
            assert_eq!(check(schedule), Ok(()), "{schedule}");
        }
    }

    #[test]
    fn reports_errors_of_cron_library() {
        for (schedule, error) in [
            ("* * *", "expected exactly 5 fields, found 3: [* * *]"),
            ("61 * * * *", "end of range (61) above maximum (59): 61"),
            ("* * 0 * *", "beginning of range (0) below minimum (1): 0"),
            ("* * * * 5-3", "beginning of range (5) beyond end of range (3): 5-3"),
            ("* * * * 7", "end of range (7) above maximum (6): 7"),
            ("*/0 * * * *", "step of range should be a positive number: */0"),
            ("1-2-3 * * * *", "too many hyphens: 1-2-3"),
            ("1/2/3 * * * *", "too many slashes: 1/2/3"),
            ("*/-1 * * * *", "negative number (-1) not allowed: -1"),
            ("x * * * *", "failed to parse int from x: strconv.Atoi: parsing \"x\": invalid syntax"),
            (
                "99999999999999999999 * * * *",
                "failed to parse int from 99999999999999999999: strconv.Atoi: parsing \"99999999999999999999\": value out of range",
            ),
            ("@reboot", "unrecognized descriptor: @reboot"),
            ("@every x", "failed to parse duration @every x: time: invalid duration \"x\""),
            ("TZ=Nowhere 0 0 * * *", "provided bad location Nowhere: unknown time zone Nowhere"),
            ("TZ=UTC", "invalid schedule format: runtime error: slice bounds out of range [:-1]"),
        ] {
            assert_eq!(check(schedule), Err(error.to_owned()), "{schedule}");
        }
    }
}
