//! Decodes protobuf documents to JSON, for tests and tools.

use super::Form;
use super::table::{Field, Message, Messages, NAME, Shape, Source, Ty, VALUE, YAML};
use crate::protobuf::wire::{FieldContent, Fields};
use pintle_meta::{List, Map, Str, Value};

/// The bytes are not a document of their form.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not an OpenAPI document in protobuf")]
pub struct DecodeError;

/// JSON form of a document. `yaml` parses values that are YAML text.
///
/// # Errors
/// [`DecodeError`] if the message is invalid.
pub fn decode(form: Form, bytes: &[u8], yaml: &dyn Fn(&str) -> Value) -> Result<Value, DecodeError> {
    let messages = Messages::of(form);
    Reader { messages: &messages, yaml }.message(messages.document(), bytes).ok_or(DecodeError)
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
            Source::Member(key) => {
                members.insert(Str::from(key.as_str()), self.value(field.ty, content)?);
            }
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
