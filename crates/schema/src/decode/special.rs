//! Types that unmarshal themselves in Go: canonical text or error.

use crate::types::{Field, Special, Type};
use pintle_meta::Value;
use pintle_meta::base64;
use pintle_meta::quantity::Quantity;
use pintle_meta::time::{Duration, MicroTime, Time};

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
        Special::Time => text(value, |text| Time::parse(text).map(Time::to_value)),
        Special::MicroTime => text(value, |text| MicroTime::parse(text).map(MicroTime::to_value)),
        Special::Duration => {
            text(value, |text| Duration::parse(text).map(|duration| duration.to_string().into()))
        }
        Special::Quantity => quantity(value),
        Special::IntOrString => int_or_string(value),
        Special::RawExtension | Special::FieldsV1 | Special::Json => Ok(Some(value)),
        Special::SchemaOrArray | Special::SchemaOrBool | Special::SchemaOrStrings => Ok(Some(value)),
    }
}

/// Whether `value` spells Go's zero time in a MicroTime that is no pointer. It keeps its text until the object is stored:
/// the parsed time has a zone, so the validation of events, which compares it with `time.Time{}`, finds it set.
pub(crate) fn is_given_zero_time(field: &Field, value: &Value) -> bool {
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

fn text<E: ToString>(
    value: Value,
    canonical: impl FnOnce(&str) -> Result<Value, E>,
) -> Result<Option<Value>, UnmarshalError> {
    match &value {
        Value::String(text) => {
            let printed = canonical(text).map_err(|error| UnmarshalError::Text(error.to_string()))?;
            Ok(Some(if printed == value { value } else { printed }))
        }
        other => Err(UnmarshalError::Type { found: other.json_kind().to_owned(), wanted: "string" }),
    }
}

fn quantity(value: Value) -> Result<Option<Value>, UnmarshalError> {
    let printed = match &value {
        Value::String(text) => quantity_of(text)?,
        other => quantity_of(&String::from_utf8_lossy(&pintle_meta::value::to_json(other)))?,
    };
    Ok(Some(if printed == value { value } else { printed }))
}

/// Quantity in JSON text; `None` for null. The spelling of a number matters: `1e3` is not `1k`.
pub(super) fn quantity_in(json: &str) -> Result<Option<Value>, UnmarshalError> {
    let quoted = json.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
    if json == "null" { Ok(None) } else { quantity_of(quoted.unwrap_or(json)).map(Some) }
}

fn quantity_of(text: &str) -> Result<Value, UnmarshalError> {
    let quantity = Quantity::parse(text.trim()).map_err(|error| UnmarshalError::Text(error.to_string()))?;
    Ok(quantity.to_value())
}

fn int_or_string(value: Value) -> Result<Option<Value>, UnmarshalError> {
    let found = match &value {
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
