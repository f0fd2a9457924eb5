//! Type of a scalar, by YAML 1.1 in go-yaml v2: `y`, `no` and `off` are booleans, `0644` is octal, `1:30` is text, and
//! a timestamp stays text.

use super::YamlError;
use super::grammar::Scalar;
use super::number::{self, Integer};
use pintle_meta::{Str, base64};
use std::borrow::Cow;
use std::ops::RangeInclusive;

/// A scalar's value; as a key each kind is different from the others.
#[derive(Clone, Debug)]
pub(super) enum Plain {
    Null,
    Bool(bool),
    Int(i64),
    /// An integer beyond i64.
    Uint(u64),
    Float(f64),
    Text(Str),
}

/// The kinds that text can be resolved to, by their tags.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Null,
    Bool,
    Int,
    Float,
    Timestamp,
    Text,
}

/// Prefix of the tags that YAML defines; `!!` is short for it.
const YAML_TAG: &str = "tag:yaml.org,2002:";

/// The value of `scalar`.
///
/// # Errors
/// When it has a tag that does not fit it.
pub(super) fn resolve(scalar: &Scalar<'_>) -> Result<Plain, YamlError> {
    let text = scalar.text.as_ref();
    let as_text = || Ok(Plain::Text(Str::from(text)));
    if scalar.tag.is_empty() && !scalar.implicit {
        return as_text();
    }

    match scalar.tag.strip_prefix(YAML_TAG) {
        None if scalar.tag.is_empty() => Ok(infer(text, true).1),
        Some("binary") => match base64::decode(text.as_bytes()) {
            Ok(bytes) => Ok(Plain::Text(Str::from(replace_invalid_utf8(&bytes)))),
            Err(_) => Err(YamlError::new("!!binary value contains invalid base64 data")),
        },
        Some(name @ ("bool" | "int" | "float" | "null" | "timestamp")) => {
            let (kind, value) = infer(text, name == "timestamp");
            match (name, value) {
                ("float", Plain::Int(number)) => Ok(Plain::Float(number as f64)),
                (_, value) if kind.name() == name => Ok(value),
                _ => Err(tag_mismatch(kind, text, name)),
            }
        }
        _ => as_text(),
    }
}

/// Whether `text` without quotes would be read as text.
pub(super) fn is_text(text: &str) -> bool {
    infer(text, true).0 == Kind::Text
}

/// Whether `scalar`, as a key, merges other maps into its map.
pub(super) fn is_merge(scalar: &Scalar<'_>) -> bool {
    scalar.text == "<<" && (scalar.implicit || scalar.tag.strip_prefix(YAML_TAG) == Some("merge"))
}

fn infer(text: &str, timestamps: bool) -> (Kind, Plain) {
    let resolved = match text.as_bytes().first() {
        None | Some(b'~' | b'y' | b'Y' | b'n' | b'N' | b't' | b'T' | b'f' | b'F' | b'o' | b'O') => {
            keyword(text)
        }
        Some(b'.') => special_float(text).or_else(|| point_float(text)),
        Some(b'0'..=b'9') if timestamps && is_timestamp(text) => {
            Some((Kind::Timestamp, Plain::Text(Str::from(text))))
        }
        Some(b'+' | b'-' | b'0'..=b'9') => special_float(text).or_else(|| numeric(text)),
        Some(_) => None,
    };
    resolved.unwrap_or_else(|| (Kind::Text, Plain::Text(Str::from(text))))
}

fn keyword(text: &str) -> Option<(Kind, Plain)> {
    match text {
        "" | "~" | "null" | "Null" | "NULL" => Some((Kind::Null, Plain::Null)),
        "y" | "Y" | "yes" | "Yes" | "YES" | "true" | "True" | "TRUE" | "on" | "On" | "ON" => {
            Some((Kind::Bool, Plain::Bool(true)))
        }
        "n" | "N" | "no" | "No" | "NO" | "false" | "False" | "FALSE" | "off" | "Off" | "OFF" => {
            Some((Kind::Bool, Plain::Bool(false)))
        }
        _ => None,
    }
}

fn special_float(text: &str) -> Option<(Kind, Plain)> {
    let number = match text {
        ".nan" | ".NaN" | ".NAN" => f64::NAN,
        ".inf" | ".Inf" | ".INF" | "+.inf" | "+.Inf" | "+.INF" => f64::INFINITY,
        "-.inf" | "-.Inf" | "-.INF" => f64::NEG_INFINITY,
        _ => return None,
    };
    Some((Kind::Float, Plain::Float(number)))
}

/// Number that starts with a point. Underscores are allowed only between digits.
fn point_float(text: &str) -> Option<(Kind, Plain)> {
    let bytes = text.as_bytes();
    let is_between_digits = |index: usize| {
        bytes[index - 1].is_ascii_digit() && bytes.get(index + 1).is_some_and(u8::is_ascii_digit)
    };
    if (0..bytes.len()).any(|index| bytes[index] == b'_' && !is_between_digits(index)) {
        return None;
    }
    number::decimal(&without_underscores(text)).map(|number| (Kind::Float, Plain::Float(number)))
}

fn numeric(text: &str) -> Option<(Kind, Plain)> {
    let text = without_underscores(text);
    match number::integer(&text) {
        Some(Integer::Signed(number)) => Some((Kind::Int, Plain::Int(number))),
        Some(Integer::Unsigned(number)) => Some((Kind::Int, Plain::Uint(number))),
        None => number::decimal(&text).map(|number| (Kind::Float, Plain::Float(number))),
    }
}

fn without_underscores(text: &str) -> Cow<'_, str> {
    if text.contains('_') { Cow::Owned(text.replace('_', "")) } else { Cow::Borrowed(text) }
}

/// Bytes as text; like Go's JSON it puts one U+FFFD for each bad byte.
fn replace_invalid_utf8(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        text.extend(chunk.invalid().iter().map(|_| '\u{fffd}'));
    }
    text
}

fn tag_mismatch(kind: Kind, text: &str, name: &str) -> YamlError {
    YamlError::new(format_args!("cannot decode !!{} `{text}` as a !!{name}", kind.name()))
}

impl Kind {
    fn name(self) -> &'static str {
        match self {
            Kind::Null => "null",
            Kind::Bool => "bool",
            Kind::Int => "int",
            Kind::Float => "float",
            Kind::Timestamp => "timestamp",
            Kind::Text => "str",
        }
    }
}

/// Whether text is a timestamp to go-yaml. It stays text either way, but is quoted when printed.
///
/// The forms are `2006-1-2T15:4:5.9Z` (also with `t` or an offset), `2006-1-2 15:4:5.9` and `2006-1-2`, read
/// with the leniency of Go's time.Parse: fields of one or two digits, any number of spaces, comma or point.
fn is_timestamp(text: &str) -> bool {
    rest_of_timestamp(text.as_bytes()).is_some_and(<[u8]>::is_empty)
}

/// Text after the timestamp at the start of `text`.
fn rest_of_timestamp(text: &[u8]) -> Option<&[u8]> {
    let (year, rest) = text.split_first_chunk::<4>()?;
    if !year.iter().all(u8::is_ascii_digit) {
        return None;
    }

    let year = year.iter().fold(0, |year, digit| year * 10 + u32::from(digit - b'0'));
    let (month, rest) = field(rest.strip_prefix(b"-")?, 1..=12)?;
    let (_, rest) = field(rest.strip_prefix(b"-")?, 1..=days_in_month(year, month))?;

    match rest.first() {
        None => Some(rest),
        Some(b'T' | b't') => skip_zone(skip_clock(&rest[1..])?),
        Some(b' ') => {
            let spaces = rest.iter().take_while(|byte| **byte == b' ').count();
            skip_clock(&rest[spaces..])
        }
        Some(_) => None,
    }
}

/// A number of one or two digits.
fn field(text: &[u8], range: RangeInclusive<u32>) -> Option<(u32, &[u8])> {
    let digits = text.iter().take(2).take_while(|byte| byte.is_ascii_digit()).count();
    let number = text[..digits].iter().fold(0, |number, digit| number * 10 + u32::from(digit - b'0'));
    if digits == 0 || !range.contains(&number) {
        return None;
    }
    Some((number, &text[digits..]))
}

fn days_in_month(year: u32, month: u32) -> u32 {
    let leap = year.is_multiple_of(4) && (!year.is_multiple_of(100) || year.is_multiple_of(400));
    match month {
        2 if leap => 29,
        2 => 28,
        4 | 6 | 9 | 11 => 30,
        _ => 31,
    }
}

/// Text after `15:4:5` and an optional fraction.
fn skip_clock(text: &[u8]) -> Option<&[u8]> {
    let (_, rest) = field(text, 0..=23)?;
    let (_, rest) = field(rest.strip_prefix(b":")?, 0..=59)?;
    let (_, rest) = field(rest.strip_prefix(b":")?, 0..=59)?;
    match rest {
        [b'.' | b',', fraction @ ..] if fraction.first().is_some_and(u8::is_ascii_digit) => {
            let digits = fraction.iter().take_while(|byte| byte.is_ascii_digit()).count();
            Some(&fraction[digits..])
        }
        _ => Some(rest),
    }
}

/// Text after `Z` or an offset such as `+07:00`. Go accepts offsets of up to 24 hours and 60 minutes.
fn skip_zone(text: &[u8]) -> Option<&[u8]> {
    if let Some(rest) = text.strip_prefix(b"Z") {
        return Some(rest);
    }

    let rest = text.strip_prefix(b"+").or_else(|| text.strip_prefix(b"-"))?;
    let two_digits = |text: &[u8]| text.len() > 1 && text[0].is_ascii_digit() && text[1].is_ascii_digit();
    if !two_digits(rest) || rest.get(2) != Some(&b':') || !two_digits(&rest[3..]) {
        return None;
    }

    let (_, rest) = field(rest, 0..=24)?;
    field(&rest[1..], 0..=60).map(|(_, rest)| rest)
}
