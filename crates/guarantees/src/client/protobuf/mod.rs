//! Converts between JSON and Kubernetes' protobuf encoding, so that scenarios and checks see only JSON.
//!
//! It must not use the server's codec or its tables: a wrong field number there would be undone here. It knows
//! only the fields in `messages`, and skips all others.

mod messages;
#[cfg(test)]
mod tests;
mod wire;

use messages::{Field, TYPE_META, Type};
use serde_json::{Value, json};
use wire::{Wire, bytes_of};

pub(crate) const MEDIA_TYPE: &str = "application/vnd.kubernetes.protobuf";

/// Start of each encoded object. A `runtime.Unknown` follows.
const MAGIC: &[u8] = b"k8s\0";

/// Member that marks a recorded document as converted from protobuf.
const MARK: &str = "encodedAs";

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

    for (number, value) in wire::fields(bytes)? {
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
