//! Converts between JSON and Kubernetes' protobuf encoding, so that scenarios and checks see only JSON.
//!
//! It must not use the server's codec or its tables: a wrong field number there would be undone here. It knows
//! only the fields in `messages`, and skips all others.

mod messages;

use messages::{Field, TYPE_META, Type};
use serde_json::{Value, json};

pub(crate) const MEDIA_TYPE: &str = "application/vnd.kubernetes.protobuf";

/// Start of each encoded object. A `runtime.Unknown` follows.
const MAGIC: &[u8] = b"k8s\0";

/// Member that marks a recorded document as converted from protobuf.
const MARK: &str = "encodedAs";

// The wire types of protobuf. A message is a sequence of numbered fields, whose exact types only the reader knows.
const VARINT: u64 = 0;
const FIXED_64: u64 = 1;
const DELIMITED: u64 = 2;
const FIXED_32: u64 = 5;

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Error {
    #[error("malformed protobuf")]
    Malformed,
    #[error("protobuf of the unexpected kind {0:?}")]
    UnknownKind(String),
    #[error("no protobuf field for {0}")]
    UnknownField(String),
}

/// Whether a recorded document was sent or received as protobuf.
pub(crate) fn is_marked(document: &Value) -> bool {
    document[MARK] == "protobuf"
}

pub(super) fn mark(document: &mut Value) {
    document[MARK] = "protobuf".into();
}

/// Encodes an object with `apiVersion` and `kind`.
pub(crate) fn encode(object: &Value) -> Result<Vec<u8>, Error> {
    let mut content = object.as_object().cloned().unwrap_or_default();
    let type_meta = json!({"apiVersion": content.remove("apiVersion"), "kind": content.remove("kind")});
    let fields = message_of(&type_meta)?;

    let mut out = MAGIC.to_vec();
    Wire::Bytes(&encode_message(TYPE_META, &type_meta)?).write(1, &mut out);
    Wire::Bytes(&encode_message(fields, &content.into())?).write(2, &mut out);
    Ok(out)
}

/// Decodes an object, a list or a `Status`, and marks it.
pub(crate) fn decode(bytes: &[u8]) -> Result<Value, Error> {
    let unknown = bytes.strip_prefix(MAGIC).ok_or(Error::Malformed)?;
    let type_meta = decode_message(TYPE_META, bytes_of(unknown, 1)?)?;

    let mut object = decode_message(message_of(&type_meta)?, bytes_of(unknown, 2)?)?;
    object["apiVersion"] = type_meta["apiVersion"].clone();
    object["kind"] = type_meta["kind"].clone();
    mark(&mut object);
    Ok(object)
}

/// Decodes a `WatchEvent` without its length prefix.
pub(super) fn decode_event(event: &[u8]) -> Result<Value, Error> {
    let event_type = text(bytes_of(event, 1)?)?;
    let raw_extension = bytes_of(event, 2)?;

    let mut event = json!({"type": event_type});
    event["object"] = decode(bytes_of(raw_extension, 1)?)?;
    Ok(event)
}

fn message_of(type_meta: &Value) -> Result<&'static [Field], Error> {
    let kind = type_meta["kind"].as_str().unwrap_or_default();

    messages::of_kind(kind).ok_or_else(|| Error::UnknownKind(kind.to_owned()))
}

fn encode_message(fields: &[Field], message: &Value) -> Result<Vec<u8>, Error> {
    let mut out = Vec::new();

    for (name, value) in message.as_object().into_iter().flatten() {
        let field = fields.iter().find(|(_, known, _)| known == name);
        encode_field(*field.ok_or_else(|| Error::UnknownField(name.clone()))?, value, &mut out)?;
    }
    Ok(out)
}

fn encode_field((number, name, field_type): Field, value: &Value, out: &mut Vec<u8>) -> Result<(), Error> {
    let mismatch = || Error::UnknownField(name.to_owned());

    match (field_type, value) {
        (_, Value::Null) => {}
        (Type::Text, Value::String(text)) => Wire::Bytes(text.as_bytes()).write(number, out),
        (Type::Integer, _) => Wire::Number(value.as_u64().ok_or_else(mismatch)?).write(number, out),
        (Type::Boolean, Value::Bool(is_set)) => Wire::Number(u64::from(*is_set)).write(number, out),
        (Type::Message(fields), Value::Object(_)) => {
            Wire::Bytes(&encode_message(fields, value)?).write(number, out);
        }
        (Type::Repeated(item_type), Value::Array(items)) => {
            for item in items {
                encode_field((number, name, *item_type), item, out)?;
            }
        }
        (Type::Map, Value::Object(entries)) => {
            for (key, value) in entries {
                let mut entry = Vec::new();
                Wire::Bytes(key.as_bytes()).write(1, &mut entry);
                encode_field((2, name, Type::Text), value, &mut entry)?;
                Wire::Bytes(&entry).write(number, out);
            }
        }
        _ => return Err(mismatch()),
    }
    Ok(())
}

fn decode_message(fields: &[Field], bytes: &[u8]) -> Result<Value, Error> {
    let mut message = json!({});

    // As in JSON, an empty list has `items`.
    for (_, name, field_type) in fields {
        if matches!(field_type, Type::Repeated(_)) {
            message[name] = json!([]);
        }
    }

    for (number, value) in read_fields(bytes)? {
        if let Some((_, name, field_type)) = fields.iter().find(|(known, ..)| *known == number) {
            decode_field(*field_type, value, &mut message[name])?;
        }
    }

    // Go encodes empty strings, which JSON omits.
    if let Value::Object(members) = &mut message {
        members.retain(|_, value| value != "");
    }
    Ok(message)
}

/// `slot` has what earlier fields with the same number have left.
fn decode_field(field_type: Type, value: Wire<'_>, slot: &mut Value) -> Result<(), Error> {
    match (field_type, value) {
        (Type::Text, Wire::Bytes(bytes)) => *slot = text(bytes)?.into(),
        (Type::Integer, Wire::Number(number)) => *slot = number.cast_signed().into(),
        (Type::Boolean, Wire::Number(number)) => *slot = (number != 0).into(),
        (Type::Message(fields), Wire::Bytes(bytes)) => *slot = decode_message(fields, bytes)?,
        (Type::Map, Wire::Bytes(entry)) => {
            slot[text(bytes_of(entry, 1)?)?] = text(bytes_of(entry, 2)?)?.into()
        }
        (Type::Repeated(item_type), _) => {
            let mut item = Value::Null;
            decode_field(*item_type, value, &mut item)?;
            slot.as_array_mut().expect("a repeated field starts as an empty list").push(item);
        }
        _ => return Err(Error::Malformed),
    }
    Ok(())
}

fn text(bytes: &[u8]) -> Result<&str, Error> {
    str::from_utf8(bytes).map_err(|_| Error::Malformed)
}

/// The value of one field.
#[derive(Clone, Copy, Debug)]
enum Wire<'a> {
    Number(u64),
    Bytes(&'a [u8]),
}

impl Wire<'_> {
    /// Appends the field with this number.
    fn write(self, number: u64, out: &mut Vec<u8>) {
        match self {
            Wire::Number(value) => {
                write_varint(number << 3 | VARINT, out);
                write_varint(value, out);
            }
            Wire::Bytes(bytes) => {
                write_varint(number << 3 | DELIMITED, out);
                write_varint(bytes.len() as u64, out);
                out.extend_from_slice(bytes);
            }
        }
    }
}

/// The fields of a message, with their numbers.
fn read_fields(mut message: &[u8]) -> Result<Vec<(u64, Wire<'_>)>, Error> {
    let mut fields = Vec::new();

    while !message.is_empty() {
        let key = read_varint(&mut message)?;
        let value = match key & 7 {
            VARINT => Wire::Number(read_varint(&mut message)?),
            FIXED_64 => Wire::Bytes(take(&mut message, 8)?),
            FIXED_32 => Wire::Bytes(take(&mut message, 4)?),
            DELIMITED => {
                let length = read_varint(&mut message)?;
                Wire::Bytes(take(&mut message, length)?)
            }
            _ => return Err(Error::Malformed),
        };
        fields.push((key >> 3, value));
    }
    Ok(fields)
}

/// The bytes of the field with this number; none if it is missing.
fn bytes_of(message: &[u8], number: u64) -> Result<&[u8], Error> {
    match read_fields(message)?.into_iter().rfind(|(found, _)| *found == number) {
        Some((_, Wire::Bytes(bytes))) => Ok(bytes),
        Some((_, Wire::Number(_))) => Err(Error::Malformed),
        None => Ok(&[]),
    }
}

fn take<'a>(input: &mut &'a [u8], length: u64) -> Result<&'a [u8], Error> {
    let length = usize::try_from(length).map_err(|_| Error::Malformed)?;

    input.split_off(..length).ok_or(Error::Malformed)
}

fn read_varint(input: &mut &[u8]) -> Result<u64, Error> {
    let mut value = 0;

    for shift in (0..u64::BITS).step_by(7) {
        let byte = take(input, 1)?[0];
        value |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Ok(value);
        }
    }
    Err(Error::Malformed)
}

fn write_varint(mut value: u64, out: &mut Vec<u8>) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

#[cfg(test)]
mod tests {
    //! The codec against bytes that are written out, because a round trip would hide a wrong number.

    use super::*;

    const CONFIG_MAP: &[u8] =
        b"k8s\0\x0a\x0f\x0a\x02v1\x12\x09ConfigMap\x12\x0d\x12\x06\x0a\x01k\x12\x01v\x0a\x03\x0a\x01a";

    fn config_map() -> Value {
        json!({"apiVersion": "v1", "kind": "ConfigMap", "data": {"k": "v"}, "metadata": {"name": "a"}})
    }

    #[test]
    fn an_object_is_encoded_and_decoded() {
        assert_eq!(encode(&config_map()).unwrap(), CONFIG_MAP);

        let mut expected = config_map();
        mark(&mut expected);
        assert_eq!(decode(CONFIG_MAP).unwrap(), expected);
    }

    #[test]
    fn an_empty_list_has_items_and_no_empty_strings() {
        // With `selfLink`, which is unknown here, and an empty `continue`.
        let list =
        b"k8s\0\x0a\x0d\x0a\x02v1\x12\x07PodList\x12\x09\x0a\x07\x0a\x00\x12\x017\x1a\x00\x1a\x00\x22\x00";
        let list = decode(list).unwrap();

        assert_eq!(list["metadata"], json!({"resourceVersion": "7"}));
        assert_eq!(list["items"], json!([]));
    }

    #[test]
    fn an_error_event_has_its_code() {
        let event = b"\x0a\x05ERROR\x12\x19\x0a\x17k8s\0\x0a\x0c\x0a\x02v1\x12\x06Status\x12\x03\x30\x9a\x03";
        let event = decode_event(event).unwrap();

        assert_eq!(event["type"], "ERROR");
        assert_eq!(event["object"]["code"], 410);
    }

    #[test]
    fn what_does_not_fit_is_an_error() {
        assert_eq!(decode(&CONFIG_MAP[..CONFIG_MAP.len() - 1]), Err(Error::Malformed));
        assert_eq!(decode(&CONFIG_MAP[1..]), Err(Error::Malformed));
        assert_eq!(decode(b"k8s\0\x0a\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"), Err(Error::Malformed));

        let mut object = config_map();
        object["immutable"] = true.into();
        assert_eq!(encode(&object), Err(Error::UnknownField("immutable".to_owned())));
    }
}
