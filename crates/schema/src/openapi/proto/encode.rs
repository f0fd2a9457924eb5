//! Encodes JSON documents. Members without a protobuf field are omitted. Messages are written from the end to the
//! start.

use super::table::{Field, Message, Messages, NAME, Shape, Source, Ty, VALUE, YAML};
use super::yaml;
use crate::protobuf::wire::ReverseWriter;
use pintle_meta::Value;

/// Puts the fields of `message` that `value` has.
pub(super) fn put_message(messages: &Messages, message: &Message, value: &Value, out: &mut ReverseWriter) {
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
