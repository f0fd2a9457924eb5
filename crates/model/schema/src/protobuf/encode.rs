//! Encodes canonical form like kube-apiserver: scalars and structs that are not pointers are always written, pointers
//! if they are set, fields in the order of their numbers, maps sorted by key. Messages are written from the end to the
//! start.

use super::layout::can_be_nil;
use super::special;
use super::wire::{ReverseWriter, TooDeep};
use crate::types::{Field, MapType, MessageLayout, Omit, Special, Struct, Type, Unset};
use bytes::Bytes;
use pintle_meta::{Value, base64};
use smallvec::SmallVec;

/// Message of a document in canonical form.
///
/// # Errors
/// [`TooDeep`]
pub fn encode(ty: &Struct, document: &Value) -> Result<Bytes, TooDeep> {
    let mut out = ReverseWriter::reused();
    put(ty, document, &mut out);
    out.finish()
}

/// Writes the fields of a document.
pub fn put(ty: &Struct, document: &Value, out: &mut ReverseWriter) {
    let mut values = Values::from_elem(None, ty.fields().len());
    if let Value::Map(map) = document {
        for (name, value) in map.iter() {
            if let Some((index, _)) = ty.field(name) {
                values[index] = Some(value);
            }
        }
    }

    put_members(ty, ty.message_layout(), &values, out);
}

/// Members of a struct by field index, with room for those of a PodSpec.
type Values<'v> = SmallVec<[Option<&'v Value>; 64]>;

fn put_members(home: &Struct, layout: &MessageLayout, values: &[Option<&Value>], out: &mut ReverseWriter) {
    for (position, tag) in layout.tags().iter().enumerate().rev() {
        let index = usize::from(tag.index);
        let value = values.get(index).copied().flatten();
        match (tag.unset, value) {
            (Unset::Omitted, None) => {}
            (Unset::Zero, None) => out.number(tag.number, 0),
            (Unset::Empty, None) => out.begin(tag.number, 0),
            (Unset::Empty, Some(Value::String(text))) => out.text(tag.number, text.as_bytes()),
            _ => match layout.embedded(position) {
                Some(embedded) => out.message(tag.number, |out| put_members(home, embedded, values, out)),
                None => put_field(home, &home.fields()[index], value, tag.number, out),
            },
        }
    }
}

fn put_field(home: &Struct, field: &Field, value: Option<&Value>, number: u32, out: &mut ReverseWriter) {
    let is_zero_time = value.is_some_and(Value::is_null) && is_optional_time(field);
    let value = value.unwrap_or(&Value::Null);
    if value.is_null() && can_be_nil(field) && !is_zero_time {
        return;
    }

    match &field.ty {
        Type::List(list) if !list.boxed => {
            for item in value.as_list().into_iter().flat_map(|items| items.iter().rev()) {
                put_value(home, &list.item, item, number, out);
            }
        }
        Type::Map(map) => put_entries(home, map, value, number, out),
        ty => put_value(home, ty, value, number, out),
    }
}

/// Whether the field is a pointer to a time with `omitempty`, for which null is the zero time.
fn is_optional_time(field: &Field) -> bool {
    let is_time = matches!(field.ty, Type::Special(Special::Time | Special::MicroTime));
    is_time && field.pointer && field.omit != Omit::Never
}

/// Map: a message for each entry, with the key in field 1 and the value in field 2.
fn put_entries(home: &Struct, map: &MapType, value: &Value, number: u32, out: &mut ReverseWriter) {
    let Some(entries) = value.as_map() else { return };
    let mut members: SmallVec<[(&[u8], &Value); 8]> =
        entries.iter().map(|(key, value)| (entries.key_bytes(key), value)).collect();
    if !members.is_sorted_by_key(|(key, _)| *key) {
        members.sort_by_key(|(key, _)| *key);
    }

    for (key, value) in members.into_iter().rev() {
        out.message(number, |out| {
            // Nil bytes are left out; every other value is written.
            if !(value.is_null() && matches!(map.value, Type::Bytes)) {
                put_value(home, &map.value, value, 2, out);
            }
            out.text(1, key);
        });
    }
}

/// Writes one value. Null is written as Go's zero value.
pub(super) fn put_value(home: &Struct, ty: &Type, value: &Value, number: u32, out: &mut ReverseWriter) {
    match ty {
        Type::Bool => out.number(number, u64::from(value.as_bool().unwrap_or_default())),
        Type::Int(_) => out.number(number, value.as_int().unwrap_or_default().cast_unsigned()),
        Type::Float => out.double(number, float(value)),
        Type::String => out.text(number, value.as_bytes().unwrap_or_default()),
        Type::Bytes => {
            let text = value.as_str().unwrap_or_default();
            out.text(number, &base64::decode(text.as_bytes()).unwrap_or_default());
        }
        Type::Struct(ty) => out.message(number, |out| put(ty, value, out)),
        Type::Special(special) => out.message(number, |out| special::put(home, *special, value, out)),
        Type::List(list) => out.message(number, |out| {
            for item in value.as_list().into_iter().flat_map(|items| items.iter().rev()) {
                put_value(home, &list.item, item, 1, out);
            }
        }),
        // No known type has a map in a list or in another map.
        Type::Map(map) => put_entries(home, map, value, number, out),
    }
}

fn float(value: &Value) -> f64 {
    match value {
        Value::Float(number) => *number,
        Value::Int(number) => *number as f64,
        _ => 0.0,
    }
}
