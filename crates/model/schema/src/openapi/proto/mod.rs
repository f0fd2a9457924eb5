//! Protobuf form of the documents, as defined by gnostic: JSON objects are messages, maps are lists of named values,
//! and values without a message (`x-...`, `enum`, `default` in version 2) are YAML text. Encoding and decoding use the
//! same table of messages.

mod repair;
mod table;
mod yaml;

pub use repair::repair_v2;

use crate::protobuf::wire::{FieldContent, Fields, ReverseWriter};
use bytes::Bytes;
use pintle_meta::{List, Map, Value};
use table::{Field, Message, Messages, NAME, Shape, Source, Ty, VALUE, YAML};

/// A version of the documents' protobuf form.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Form {
    /// `application/com.github.proto-openapi.spec.v2.v1.0+protobuf`
    V2,
    /// `application/com.github.proto-openapi.spec.v3.v1.0+protobuf`
    V3,
}

/// Version 2's protobuf form of a document.
pub fn v2(document: &Value) -> Bytes {
    encode(Form::V2, document)
}

/// Protobuf form of a document of version 3. Defaults that are objects or lists are empty, because the messages have no
/// fields for their content.
pub fn v3(document: &Value) -> Bytes {
    encode(Form::V3, document)
}

/// Protobuf form of one member of a message such as `Paths`. The message is the concatenation of its members. A member
/// that is nested too deeply is empty.
///
/// # Panics
/// If the form has no such message.
pub fn member(form: Form, message: &str, name: &str, value: &Value) -> Bytes {
    let messages = Messages::of(form);
    let mut out = ReverseWriter::with_capacity(4096);
    put_message(messages, messages.get(message), &Value::from([(name, value.clone())]), &mut out);
    out.finish().unwrap_or_default()
}

/// Protobuf form of a document in either version.
pub fn encode(form: Form, document: &Value) -> Bytes {
    let messages = Messages::of(form);
    let mut out = ReverseWriter::with_capacity(64 * 1024);
    put_message(messages, messages.document(), document, &mut out);
    // A document that is nested more deeply than the writer allows has no protobuf form.
    out.finish().unwrap_or_default()
}

/// Puts the fields of `message` that `value` has. Members without a protobuf field are omitted. Messages are written
/// from the end to the start.
fn put_message(messages: &Messages, message: &Message, value: &Value, out: &mut ReverseWriter) {
    match message.shape {
        Shape::Any => out.text(YAML, yaml::write(value).as_bytes()),
        Shape::Choice => {
            if let Some(field) = message.chosen(value) {
                put_value(messages, field.number, field.ty, value, out);
            }
        }
        Shape::List | Shape::OneOrMore => {
            for field in message.fields.iter().rev() {
                match value {
                    Value::List(items) => put_items(messages, field, items, out),
                    item => put_value(messages, field.number, field.ty, item, out),
                }
            }
        }
        Shape::Object => {
            for field in message.fields.iter().rev() {
                put_field(messages, message, field, value, out);
            }
        }
    }
}

fn put_field(messages: &Messages, message: &Message, field: &Field, value: &Value, out: &mut ReverseWriter) {
    match &field.source {
        Source::Member(key) => match value.get(key) {
            None => {}
            Some(Value::List(items)) if field.repeated => put_items(messages, field, items, out),
            // Go omits the zero values of scalars that are not repeated.
            Some(value) if value.is_empty() && !matches!(field.ty, Ty::Message(_)) => {}
            Some(value) => put_value(messages, field.number, field.ty, value, out),
        },
        Source::Extensions => put_named_values(messages, field, value, |key| key.starts_with("x-"), out),
        Source::Entries => {
            let has_extensions =
                message.fields.iter().any(|other| matches!(other.source, Source::Extensions));
            let has_own_field = |key: &str| {
                message
                    .fields
                    .iter()
                    .any(|other| matches!(&other.source, Source::Member(name) if name == key))
            };
            let is_extension = |key: &str| has_extensions && key.starts_with("x-");
            put_named_values(messages, field, value, |key| !has_own_field(key) && !is_extension(key), out);
        }
    }
}

fn put_items(messages: &Messages, field: &Field, items: &[Value], out: &mut ReverseWriter) {
    for item in items.iter().rev() {
        put_value(messages, field.number, field.ty, item, out);
    }
}

/// Puts the members that belong to `field`, as named values.
fn put_named_values(
    messages: &Messages,
    field: &Field,
    value: &Value,
    belongs: impl Fn(&str) -> bool,
    out: &mut ReverseWriter,
) {
    let ty = messages.value_of(field.ty);
    let members = value.as_map().into_iter().flat_map(|map| map.iter());
    for (key, value) in members.rev().filter(|(key, _)| belongs(key)) {
        out.message(field.number, |out| {
            put_value(messages, VALUE, ty, value, out);
            out.text(NAME, key.as_bytes());
        });
    }
}

fn put_value(messages: &Messages, number: u32, ty: Ty, value: &Value, out: &mut ReverseWriter) {
    match (ty, value) {
        (Ty::String, Value::String(value)) => out.text(number, value.as_bytes()),
        (Ty::Bool, Value::Bool(flag)) => out.number(number, u64::from(*flag)),
        (Ty::Int, Value::Int(value)) => out.number(number, value.cast_unsigned()),
        (Ty::Double, Value::Int(value)) => out.double(number, *value as f64),
        (Ty::Double, Value::Float(value)) => out.double(number, *value),
        (Ty::Message(name), value) => {
            out.message(number, |out| put_message(messages, messages.get(name), value, out));
        }
        // The message has no field for this type.
        _ => {}
    }
}

/// The bytes are not a document of their form.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not an OpenAPI document in protobuf")]
pub struct DecodeError;

/// JSON form of a document. `yaml` parses values that are YAML text. Only tests and tools decode.
///
/// # Errors
/// [`DecodeError`] if the message is invalid.
pub fn decode(form: Form, bytes: &[u8], yaml: &dyn Fn(&str) -> Value) -> Result<Value, DecodeError> {
    let messages = Messages::of(form);
    Reader { messages, yaml }.message(messages.document(), bytes).ok_or(DecodeError)
}

struct Reader<'a> {
    messages: &'a Messages,
    yaml: &'a dyn Fn(&str) -> Value,
}

impl Reader<'_> {
    fn message(&self, message: &Message, bytes: &[u8]) -> Option<Value> {
        let fields = read_fields(bytes)?;
        match message.shape {
            Shape::Any => {
                let text = fields.iter().find(|(number, _)| *number == YAML).map(|(_, content)| *content);
                Some(text.map_or(Value::Null, |text| (self.yaml)(string(text).unwrap_or_default())))
            }
            // An empty choice is an object without fields that the message has.
            Shape::Choice => match fields.first() {
                None => Some(Value::map()),
                Some((number, content)) => self.value(message.field(*number)?.ty, *content),
            },
            Shape::List | Shape::OneOrMore => {
                let items = fields
                    .iter()
                    .map(|(number, content)| self.value(message.field(*number)?.ty, *content))
                    .collect::<Option<List>>()?;
                match (&items[..], message.shape) {
                    ([item], Shape::OneOrMore) => Some(item.clone()),
                    _ => Some(Value::List(items)),
                }
            }
            Shape::Object => {
                let mut members = Map::new();
                for (number, content) in fields {
                    self.member(message.field(number)?, content, &mut members)?;
                }
                Some(Value::Map(members))
            }
        }
    }

    fn member(&self, field: &Field, content: FieldContent<'_>, members: &mut Map) -> Option<()> {
        match &field.source {
            Source::Member(key) if field.repeated => {
                let item = self.value(field.ty, content)?;
                let list = members.entry(key);
                if list.is_null() {
                    *list = Value::List(List::new());
                }
                list.as_list_mut()?.push(item);
            }
            Source::Member(key) => merge(members.entry(key), self.value(field.ty, content)?),
            Source::Extensions | Source::Entries => {
                let FieldContent::Bytes(bytes) = content else { return None };

                let mut name = "";
                let mut value = None;
                for (number, content) in read_fields(bytes)? {
                    match number {
                        NAME => name = string(content)?,
                        VALUE => value = Some(self.value(self.messages.value_of(field.ty), content)?),
                        _ => return None,
                    }
                }
                members.insert(name, value?);
            }
        }
        Some(())
    }

    fn value(&self, ty: Ty, content: FieldContent<'_>) -> Option<Value> {
        match (ty, content) {
            (Ty::String, content) => string(content).map(Value::from),
            (Ty::Bool, FieldContent::Varint(number)) => Some(Value::Bool(number != 0)),
            (Ty::Int, FieldContent::Varint(number)) => Some(Value::Int(number.cast_signed())),
            (Ty::Double, FieldContent::Fixed64(bits)) => Some(number(f64::from_bits(bits))),
            (Ty::Message(name), FieldContent::Bytes(bytes)) => self.message(self.messages.get(name), bytes),
            _ => None,
        }
    }
}

/// A message that occurs several times has the fields of all occurrences. Of any other value, the last one counts.
fn merge(earlier: &mut Value, later: Value) {
    match (earlier, later) {
        (Value::Map(members), Value::Map(added)) => {
            for (name, value) in added.iter() {
                merge(members.entry(name), value.clone());
            }
        }
        (earlier, later) => *earlier = later,
    }
}

fn string(content: FieldContent<'_>) -> Option<&str> {
    match content {
        FieldContent::Bytes(bytes) => std::str::from_utf8(bytes).ok(),
        _ => None,
    }
}

/// JSON has no difference between 1.0 and 1.
fn number(value: f64) -> Value {
    let integer = value as i64;
    if integer as f64 == value { Value::Int(integer) } else { Value::Float(value) }
}

/// Fields of a message; `None` if it is invalid.
fn read_fields(bytes: &[u8]) -> Option<Vec<(u32, FieldContent<'_>)>> {
    Fields::new(bytes).collect::<Result<_, _>>().ok()
}
