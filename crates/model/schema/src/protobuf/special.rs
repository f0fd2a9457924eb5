//! Types with their own message format.

use super::ProtobufError;
use super::decode::{Origin, Reader};
use super::encode;
use super::wire::{FieldContent, Fields, ReverseWriter};
use crate::decode::raw;
use crate::decode::special::is_plain_quantity;
use crate::types::{Special, Struct};
use pintle_meta::quantity::Quantity;
use pintle_meta::time::{Duration, MicroTime, Time};
use pintle_meta::value::{Original, ParseError, lossy_text, parse};
use pintle_meta::{List, Map, Value};
use smallvec::SmallVec;

/// `Type` of an IntOrString that holds a string.
const STRING_TYPE: i64 = 1;
const MICROS_PER_SECOND: i64 = 1_000_000;
const NANOS_PER_MICRO: i64 = 1_000;

/// Decodes a value.
pub(super) fn decode(reader: Reader<'_>, ty: Special, message: &[u8]) -> Result<Value, ProtobufError> {
    let fields = Message::read(ty, message)?;
    match ty {
        // Go's zero time is an empty message.
        Special::Time | Special::MicroTime if message.is_empty() => Ok(Value::Null),
        Special::Time => Ok(Time::from_unix(fields.number(1)).to_value()),
        Special::MicroTime => {
            // Nanoseconds are an int32 to Go.
            let micros = i64::from(fields.number(2) as i32) / NANOS_PER_MICRO;
            Ok(MicroTime::value_of(fields.number(1), micros))
        }
        Special::Duration => Ok(Value::from(Duration::from_nanos(fields.number(1)).to_string())),
        Special::Quantity => match fields.bytes(1) {
            None => Ok(Quantity::default().to_value()),
            Some(bytes) if is_plain_quantity(bytes) => Ok(Value::from_bytes(bytes)),
            Some(bytes) => Quantity::parse(&lossy_text(bytes))
                .map(|quantity| quantity.to_value())
                .map_err(|error| ProtobufError::Value(error.to_string())),
        },
        Special::IntOrString => match fields.number(1) {
            0 => Ok(Value::Int(i64::from(fields.number(2) as i32))),
            STRING_TYPE => Ok(Value::from_bytes(fields.bytes(3).unwrap_or_default())),
            _ => Err(ProtobufError::Value("impossible IntOrString.Type".to_owned())),
        },
        Special::RawExtension | Special::FieldsV1 | Special::Json => match fields.bytes(1) {
            None | Some([]) => Ok(Value::Null),
            Some(json) if let Some(map) = Map::from_key_tree(json) => Ok(Value::Map(map)),
            Some(json) => {
                raw_json(ty, json, reader.origin).map_err(|error| ProtobufError::Value(error.to_string()))
            }
        },
        Special::SchemaOrArray => match fields.all(2) {
            [] => fields.schema(reader, 1),
            schemas => {
                let schemas = schemas.iter().map(|schema| reader.structure(reader.home, schema));
                schemas.collect::<Result<List, _>>().map(Value::List)
            }
        },
        Special::SchemaOrBool => match fields.schema(reader, 2)? {
            Value::Null => Ok(Value::Bool(fields.number(1) != 0)),
            schema => Ok(schema),
        },
        Special::SchemaOrStrings => match fields.all(2) {
            [] => fields.schema(reader, 1),
            texts => Ok(Value::List(texts.iter().map(|bytes| Value::from_bytes(bytes)).collect())),
        },
    }
}

/// Decodes the content of a field for JSON.
fn raw_json(ty: Special, json: &[u8], origin: Origin) -> Result<Value, ParseError> {
    match (ty, origin) {
        // kube-apiserver parses the values in a schema, and prints them again.
        (Special::Json, _) => parse(json),
        // No validation would find a number that is too large for clients.
        (Special::FieldsV1, Origin::Request) => parse(json).map(|value| raw::with_text(value, json)),
        (_, Origin::Request) => raw::parse(json),
        (_, Origin::Storage) => {
            let verbatim = |_| Value::lossy(lossy_text(json), Original::Raw(json.into()));
            Ok(raw::parse(json).unwrap_or_else(verbatim))
        }
    }
}

/// Writes the fields of a value. Schemas have the type `home`.
pub(super) fn put(home: &Struct, ty: Special, value: &Value, out: &mut ReverseWriter) {
    match (ty, value) {
        (Special::Time | Special::MicroTime, Value::Null) => {}
        (Special::Time, value) => {
            let time = Time::from_value(value).unwrap_or(Time::ZERO);
            put_time(time.unix(), 0, out);
        }
        (Special::MicroTime, value) if let Some(Original::Time { seconds, micros }) = value.original() => {
            put_time(*seconds, micros * NANOS_PER_MICRO, out);
        }
        (Special::MicroTime, value) => {
            let time = value.as_str().and_then(|text| MicroTime::parse(text).ok());
            let micros = time.unwrap_or(MicroTime::ZERO).unix_micros();
            let nanos = micros.rem_euclid(MICROS_PER_SECOND) * NANOS_PER_MICRO;
            put_time(micros.div_euclid(MICROS_PER_SECOND), nanos, out);
        }
        (Special::Duration, value) => {
            let duration = value.as_str().and_then(|text| Duration::parse(text).ok());
            out.number(1, duration.unwrap_or_default().nanos().cast_unsigned());
        }
        (Special::Quantity, value) => out.text(1, value.as_str().unwrap_or("0").as_bytes()),
        (Special::IntOrString, value) => {
            out.text(3, value.as_bytes().unwrap_or_default());
            out.number(2, value.as_int().unwrap_or_default().cast_unsigned());
            out.number(1, u64::from(value.as_str().is_some()));
        }
        (Special::RawExtension | Special::FieldsV1 | Special::Json, Value::Null) => {}
        (Special::RawExtension | Special::FieldsV1 | Special::Json, value) => out.text(1, &raw::bytes(value)),
        (Special::SchemaOrArray, Value::List(schemas)) => {
            for schema in schemas.iter().rev() {
                put_schema(home, 2, schema, out);
            }
        }
        (Special::SchemaOrBool, Value::Map(_)) => {
            put_schema(home, 2, value, out);
            out.number(1, 1);
        }
        (Special::SchemaOrBool, value) => out.number(1, u64::from(value.as_bool().unwrap_or_default())),
        (Special::SchemaOrStrings, Value::List(texts)) => {
            for text in texts.iter().rev() {
                out.text(2, text.as_bytes().unwrap_or_default());
            }
        }
        (Special::SchemaOrArray | Special::SchemaOrStrings, Value::Map(_)) => put_schema(home, 1, value, out),
        (Special::SchemaOrArray | Special::SchemaOrStrings, _) => {}
    }
}

fn put_time(seconds: i64, nanos: i64, out: &mut ReverseWriter) {
    out.number(2, nanos.cast_unsigned());
    out.number(1, seconds.cast_unsigned());
}

fn put_schema(home: &Struct, number: u32, schema: &Value, out: &mut ReverseWriter) {
    out.message(number, |out| encode::put(home, schema, out));
}

/// Fields of a small message.
struct Message<'m> {
    numbers: [i64; 3],
    texts: [SmallVec<[&'m [u8]; 1]>; 3],
}

impl<'m> Message<'m> {
    fn read(ty: Special, message: &'m [u8]) -> Result<Message<'m>, ProtobufError> {
        let mut found = Message { numbers: [0; 3], texts: Default::default() };
        let mut wrong_wire = None;
        for next in Fields::new(message) {
            let (number, content) = next.map_err(|error| ProtobufError::within(message_name(ty), error))?;
            let index = number as usize - 1;
            match (content, field(ty, number)) {
                (_, None) => {}
                (FieldContent::Varint(value), Some((_, false))) => found.numbers[index] = value.cast_signed(),
                (FieldContent::Bytes(bytes), Some((_, true))) => found.texts[index].push(bytes),
                (content, Some((field, _))) => {
                    wrong_wire.get_or_insert((content.wire(), field));
                }
            }
        }

        match wrong_wire {
            Some((wire, field)) => Err(ProtobufError::WrongWire { wire, field: field.to_owned() }),
            None => Ok(found),
        }
    }

    fn number(&self, field: usize) -> i64 {
        self.numbers[field - 1]
    }

    fn bytes(&self, field: usize) -> Option<&'m [u8]> {
        self.texts[field - 1].last().copied()
    }

    fn all(&self, field: usize) -> &[&'m [u8]] {
        &self.texts[field - 1]
    }

    /// Schema from merged pieces; null if there are none.
    fn schema(&self, reader: Reader<'_>, field: usize) -> Result<Value, ProtobufError> {
        match self.all(field) {
            [] => Ok(Value::Null),
            [only] => reader.structure(reader.home, only),
            several => reader.structure(reader.home, &several.concat()),
        }
    }
}

/// A field's Go name, and whether it is length-delimited. All others are varints.
fn field(ty: Special, number: u32) -> Option<(&'static str, bool)> {
    Some(match (ty, number) {
        (Special::Time | Special::MicroTime, 1) => ("Seconds", false),
        (Special::Time | Special::MicroTime, 2) => ("Nanos", false),
        (Special::Duration, 1) => ("Duration", false),
        (Special::Quantity, 1) => ("String_", true),
        (Special::IntOrString, 1) => ("Type", false),
        (Special::IntOrString, 2) => ("IntVal", false),
        (Special::IntOrString, 3) => ("StrVal", true),
        (Special::RawExtension | Special::FieldsV1 | Special::Json, 1) => ("Raw", true),
        (Special::SchemaOrArray | Special::SchemaOrStrings, 1) | (Special::SchemaOrBool, 2) => {
            ("Schema", true)
        }
        (Special::SchemaOrArray, 2) => ("JSONSchemas", true),
        (Special::SchemaOrBool, 1) => ("Allows", false),
        (Special::SchemaOrStrings, 2) => ("Property", true),
        _ => return None,
    })
}

/// Go name of the message, which differs from the type for times.
fn message_name(ty: Special) -> &'static str {
    match ty {
        Special::Time | Special::MicroTime => "Timestamp",
        other => other.go_name(),
    }
}
