//! UTCTime and GeneralizedTime. Go accepts a text only if it prints the parsed time in the same way.

use time::{Date, Month, OffsetDateTime};

pub(crate) const UTC_TIME: u8 = 0x17;
pub(crate) const GENERALIZED_TIME: u8 = 0x18;

/// Unix time in seconds of `YYMMDDhhmm[ss]` and a zone.
///
/// Upstream: asn1.parseUTCTime
pub(crate) fn utc(mut text: &[u8]) -> Option<i64> {
    let year = take_two_digits(&mut text)?;
    let century = if year < 50 { 2000 } else { 1900 };
    let minute = take_minute(&mut text, century + i32::from(year))?;
    let has_second = text.first()?.is_ascii_digit();
    let second = if has_second { take_below(&mut text, 60)? } else { 0 };
    Some(minute + second - zone(text)?)
}

/// Unix time in seconds of `YYYYMMDDhhmmss`, an optional fraction, and a zone.
///
/// Upstream: asn1.parseGeneralizedTime
pub(crate) fn generalized(mut text: &[u8]) -> Option<i64> {
    let century = i32::from(take_two_digits(&mut text)?) * 100;
    let year = century + i32::from(take_two_digits(&mut text)?);
    let minute = take_minute(&mut text, year)?;
    let second = take_below(&mut text, 60)?;

    if let Some(fraction) = text.strip_prefix(b".") {
        let digits = fraction.iter().take_while(|byte| byte.is_ascii_digit()).count();
        if !(1..=9).contains(&digits) || fraction[digits - 1] == b'0' {
            return None;
        }
        text = &fraction[digits..];
    }
    Some(minute + second - zone(text)?)
}

/// Tag and text of a Unix time in seconds: UTCTime before 2050 (RFC 5280, section 5.1.2.4).
pub(crate) fn format(seconds: i64) -> Option<(u8, String)> {
    let time = OffsetDateTime::from_unix_timestamp(seconds).ok()?;
    let (hour, minute, second) = time.to_hms();
    let rest = format!("{:02}{:02}{hour:02}{minute:02}{second:02}Z", u8::from(time.month()), time.day());

    Some(match time.year() {
        year @ 1950..2050 => (UTC_TIME, format!("{:02}{rest}", year % 100)),
        year => (GENERALIZED_TIME, format!("{year:04}{rest}")),
    })
}

/// Unix time in seconds of `MMDDhhmm`.
fn take_minute(text: &mut &[u8], year: i32) -> Option<i64> {
    let month = Month::try_from(take_two_digits(text)?).ok()?;
    let date = Date::from_calendar_date(year, month, take_two_digits(text)?).ok()?;
    let hour = take_below(text, 24)?;
    let minute = take_below(text, 60)?;
    Some(date.midnight().assume_utc().unix_timestamp() + hour * 3600 + minute * 60)
}

/// Offset in seconds of `Z`, `+hhmm` or `-hhmm`.
fn zone(mut text: &[u8]) -> Option<i64> {
    let sign = match text.split_off_first()? {
        b'Z' if text.is_empty() => return Some(0),
        b'+' => 1,
        b'-' => -1,
        _ => return None,
    };
    let offset = take_below(&mut text, 25)? * 3600 + take_below(&mut text, 60)? * 60;
    if offset == 0 || !text.is_empty() {
        return None;
    }
    Some(sign * offset)
}

fn take_below(text: &mut &[u8], limit: u8) -> Option<i64> {
    take_two_digits(text).filter(|number| *number < limit).map(i64::from)
}

fn take_two_digits(text: &mut &[u8]) -> Option<u8> {
    let [tens @ b'0'..=b'9', ones @ b'0'..=b'9', rest @ ..] = *text else { return None };
    *text = rest;
    Some((tens - b'0') * 10 + (ones - b'0'))
}
