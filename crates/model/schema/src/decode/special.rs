//! Types that unmarshal themselves in Go: canonical text or error.

use crate::types::{Field, Special, Type};
use pintle_meta::Value;
use pintle_meta::base64;
use pintle_meta::quantity::Quantity;
use pintle_meta::time::{Duration, MicroTime, Time};
use pintle_meta::value::Original;

/// Error of such a type.
pub(super) enum UnmarshalError {
    /// Wrong JSON type. Go's error has the path too.
    Type { found: String, wanted: &'static str },
    /// In the type's own words.
    Text(String),
}

/// Canonical form of `value`; `None` if null leaves the Go value unchanged.
pub(super) fn unmarshal(special: Special, value: Value) -> Result<Option<Value>, UnmarshalError> {
    if value.is_null() {
        return Ok(None);
    }

    match special {
        Special::Time | Special::MicroTime if matches!(value.original(), Some(Original::Time { .. })) => {
            Ok(Some(value))
        }
        Special::Time => unmarshal_string(value, |text| Time::parse(text).map(Time::to_value)),
        Special::MicroTime => unmarshal_string(value, |text| MicroTime::parse(text).map(MicroTime::to_value)),
        Special::Duration => {
            unmarshal_string(value, |text| Duration::parse(text).map(|duration| duration.to_string().into()))
        }
        Special::Quantity => unmarshal_quantity(value),
        Special::IntOrString => unmarshal_int_or_string(value),
        Special::RawExtension | Special::FieldsV1 | Special::Json => Ok(Some(value)),
        Special::SchemaOrArray | Special::SchemaOrBool | Special::SchemaOrStrings => Ok(Some(value)),
    }
}

/// Whether `value` is not null, and is its own canonical form.
pub(crate) fn is_canonical(special: Special, value: &Value) -> bool {
    /// Lengths of times in UTC. The other spellings that Go accepts have other lengths.
    const TIME_LENGTH: usize = "2006-01-02T15:04:05Z".len();
    const MICRO_TIME_LENGTH: usize = "2006-01-02T15:04:05.000000Z".len();

    match (special, value) {
        (_, Value::Null) => false,
        (Special::Time, Value::String(text)) => {
            text.len() == TIME_LENGTH && Time::parse(text).is_ok_and(|time| !time.is_zero())
        }
        (Special::MicroTime, Value::String(text)) => {
            // The fraction may also begin with a comma, or have a sign.
            text.len() == MICRO_TIME_LENGTH
                && matches!(text.as_bytes()[TIME_LENGTH - 1..], [b'.', b'0'..=b'9', ..])
                && MicroTime::parse(text).is_ok_and(|time| !time.is_zero())
        }
        (Special::Quantity, Value::String(text)) if is_plain_quantity(text.as_bytes()) => true,
        _ => {
            matches!(unmarshal(special, value.clone()), Ok(Some(canonical)) if canonical.is_identical(value))
        }
    }
}

/// Whether `text` is a number from 1 to 999 with a common suffix. Most quantities are, and those are canonical.
pub(crate) fn is_plain_quantity(text: &[u8]) -> bool {
    let digits = text.iter().take_while(|byte| byte.is_ascii_digit()).count();
    let has_common_suffix =
        matches!(text[digits..], [] | [b'm' | b'k' | b'M' | b'G' | b'T'] | [b'K' | b'M' | b'G' | b'T', b'i']);
    (1..=3).contains(&digits) && text[0] != b'0' && has_common_suffix
}

/// Whether `value` spells Go's zero time in a MicroTime that is no pointer. It keeps its text until the object is
/// stored: the parsed time has a zone, so the validation of events, which compares it with `time.Time{}`, finds it set.
#[inline]
pub(crate) fn is_explicit_zero_time(field: &Field, value: &Value) -> bool {
    matches!(field.ty, Type::Special(Special::MicroTime))
        && !field.pointer
        && value.as_str().is_some_and(|text| MicroTime::parse(text).is_ok_and(MicroTime::is_zero))
}

/// Canonical base64 of a `[]byte`.
pub(super) fn bytes(text: &str) -> Result<Value, String> {
    base64::decode(text.as_bytes()).map(|bytes| encoded(&bytes)).map_err(|error| error.to_string())
}

/// Base64 of a `[]byte`.
pub(super) fn encoded(bytes: &[u8]) -> Value {
    Value::from(base64::encode(bytes))
}

fn unmarshal_string<E: ToString>(
    value: Value,
    canonical: impl FnOnce(&str) -> Result<Value, E>,
) -> Result<Option<Value>, UnmarshalError> {
    match value.plain() {
        Value::String(text) => {
            let printed = canonical(text).map_err(|error| UnmarshalError::Text(error.to_string()))?;
            Ok(Some(if printed == value { value } else { printed }))
        }
        other => Err(UnmarshalError::Type { found: other.json_kind().to_owned(), wanted: "string" }),
    }
}

fn unmarshal_quantity(value: Value) -> Result<Option<Value>, UnmarshalError> {
    let printed = match &value {
        Value::String(text) => canonical_quantity(text)?,
        other => canonical_quantity(&String::from_utf8_lossy(&pintle_meta::value::to_json(other)))?,
    };
    Ok(Some(if printed == value { value } else { printed }))
}

/// Quantity in JSON text; `None` for null. The spelling of a number matters: `1e3` is not `1k`.
pub(super) fn quantity_in(json: &str) -> Result<Option<Value>, UnmarshalError> {
    if json == "null" {
        return Ok(None);
    }

    let unquoted = json.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
    canonical_quantity(unquoted.unwrap_or(json)).map(Some)
}

fn canonical_quantity(text: &str) -> Result<Value, UnmarshalError> {
    let quantity = Quantity::parse(text.trim()).map_err(|error| UnmarshalError::Text(error.to_string()))?;
    Ok(quantity.to_value())
}

fn unmarshal_int_or_string(value: Value) -> Result<Option<Value>, UnmarshalError> {
    let found = match value.plain() {
        Value::String(_) => return Ok(Some(value)),
        Value::Int(number) if i32::try_from(*number).is_ok() => return Ok(Some(value)),
        // JSON's `-0` is an integer for Go.
        Value::Float(number) if *number == 0.0 && number.is_sign_negative() => {
            return Ok(Some(Value::Int(0)));
        }
        Value::Int(number) => format!("number {number}"),
        Value::Float(number) => format!("number {}", pintle_meta::value::float_text(*number)),
        Value::Number(text) => format!("number {text}"),
        other => other.json_kind().to_owned(),
    };
    Err(UnmarshalError::Type { found, wanted: "int32" })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn canonical_texts_are_those_that_unmarshal_to_themselves() {
        let times =
            ["2026-01-02T03:04:05", "2026-01-02T3:04:05", "0001-01-01T00:00:00", "2026-02-30T03:04:05"];
        let ends = ["Z", "+01:00", ".5Z", ".000000Z", ".123456Z", ",123456Z", ".+23456Z", ".1234567Z"];
        let mut texts: Vec<String> =
            times.iter().flat_map(|time| ends.map(|end| format!("{time}{end}"))).collect();

        for number in 0..1100 {
            let suffixes = ["", "m", "k", "M", "G", "T", "Ki", "Mi", "Gi", "Ti", "mi", "K"];
            texts.extend(suffixes.map(|suffix| format!("{number}{suffix}")));
        }

        texts.extend(["", "m", "01", "1.5", " 1"].map(String::from));

        for special in [Special::Time, Special::MicroTime, Special::Quantity] {
            for value in texts.iter().map(|text| Value::from(text.as_str())) {
                let is_kept =
                    matches!(unmarshal(special, value.clone()), Ok(Some(canonical)) if canonical == value);
                assert_eq!(is_canonical(special, &value), is_kept, "{special:?} {value:?}");
            }
        }
    }
}
