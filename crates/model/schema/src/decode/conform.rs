//! Canonical form of edited documents. Most values are canonical already and stay shared. If there is an error,
//! [`super::walk`] decodes the whole document and finds its text.
//!
//! Shared parts are compared by their pointers, so an apply without changes is cheap.

use super::mark::MarkBuilder;
use super::normal::{Slots, always_printed, assemble, is_always_printed, is_printed, nil_item, printed};
use super::{Nulls, special};
use crate::types::{Checks, Field, ListType, Struct, Type};
use pintle_meta::{List, Map, Str, Value};
use serde::de::value::{MapDeserializer, SeqDeserializer, StrDeserializer};
use serde::de::{Deserializer, IntoDeserializer, Visitor};
use serde::forward_to_deserialize_any;
use smallvec::SmallVec;

/// Canonical form of a value.
enum Canonical {
    /// The value itself.
    Same,
    /// Another value.
    Other(Value),
    /// None: null leaves a Go value unchanged.
    Nothing,
}

/// Canonical form of `document`; `None` if its type is not `ty` or it has unknown fields.
pub(super) fn conform(ty: &Struct, document: &Value, nulls: Nulls) -> Option<Value> {
    match conform_struct(ty, document.as_map()?, nulls, &mut MarkBuilder::new(Checks::NONE))? {
        Canonical::Other(canonical) => Some(canonical),
        Canonical::Same | Canonical::Nothing => Some(document.clone()),
    }
}

/// `mark` is that of the struct that contains the value.
fn conform_value(ty: &Type, value: &Value, nulls: Nulls, mark: &mut MarkBuilder) -> Option<Canonical> {
    match (ty, value) {
        (Type::Special(special), Value::Null) if nulls.is_value_of(*special) => Some(Canonical::Same),
        (Type::Special(special), value) if special::is_canonical(*special, value) => Some(Canonical::Same),
        (Type::Special(special), value) => match special::unmarshal(*special, value.clone()).ok()? {
            Some(canonical) if canonical == *value => Some(Canonical::Same),
            Some(canonical) => {
                // A zero time becomes null, and a few quantities change again when they are read a second time.
                if !special::is_canonical(*special, &canonical) {
                    mark.limit_to(Checks::NONE);
                }
                Some(Canonical::Other(canonical))
            }
            None => Some(Canonical::Nothing),
        },
        (_, Value::Null) => {
            // It may stand for a struct without its defaults, or for bytes that protobuf makes empty.
            mark.exclude(Checks::DEFAULTED | Checks::WITHOUT_EMPTY);
            Some(Canonical::Nothing)
        }
        (Type::Bool, Value::Bool(_))
        | (Type::String, Value::String(_) | Value::Lossy(_))
        | (Type::Float, Value::Float(_)) => Some(Canonical::Same),
        (Type::Float, Value::Int(number)) => Some(Canonical::Other(Value::Float(*number as f64))),
        (Type::Int(int), Value::Int(number)) if int.fits(*number) => Some(Canonical::Same),
        (Type::Bytes, Value::String(text)) => match special::bytes(text).ok()? {
            canonical if canonical == *value => Some(Canonical::Same),
            canonical => Some(Canonical::Other(canonical)),
        },
        // A JSON patch has copied raw JSON here. Its text must go, because it may say more than its entries.
        (_, Value::Map(map)) if map.raw_json().is_some() => None,
        (Type::Struct(ty), Value::Map(map)) => conform_struct(ty, map, nulls, mark),
        (Type::List(ty), Value::List(items)) => conform_list(ty, items, nulls, mark),
        (Type::Map(ty), Value::Map(members)) => conform_map(&ty.value, members, nulls, mark),
        _ => None,
    }
}

fn conform_struct(ty: &Struct, map: &Map, nulls: Nulls, outer_mark: &mut MarkBuilder) -> Option<Canonical> {
    let wanted = match nulls {
        Nulls::Nil => Checks::CANONICAL,
        Nulls::ZeroTime => Checks::CANONICAL_WITH_ZERO_TIMES,
    };
    let passed = ty.passed_by(map);
    if passed.contains(wanted) {
        outer_mark.limit_to(passed);
        return Some(Canonical::Same);
    }

    let mut mark = MarkBuilder::new(wanted);
    let canonical = conform_fields(ty, map, nulls, &mut mark)?;

    let checks = mark.finish(ty);
    match &canonical {
        Canonical::Other(rewritten) => ty.note_passed(rewritten.as_map()?, checks),
        Canonical::Same | Canonical::Nothing => ty.note_passed(map, checks),
    }
    outer_mark.limit_to(checks);
    Some(canonical)
}

fn conform_fields(ty: &Struct, map: &Map, nulls: Nulls, mark: &mut MarkBuilder) -> Option<Canonical> {
    let mut fields: SmallVec<[(usize, Canonical); 16]> = SmallVec::with_capacity(map.len());
    let mut is_same = true;
    let mut next_index = 0;
    let mut always_printed_count = 0;

    for (name, original) in map.iter() {
        let (index, field) = ty.field(name)?;
        // Go prints fields in the order of their indexes.
        is_same &= index >= next_index;
        next_index = index + 1;
        always_printed_count += usize::from(is_always_printed(field));

        let canonical = if special::is_explicit_zero_time(field, original) {
            mark.exclude(Checks::WITHOUT_EMPTY);
            Canonical::Same
        } else {
            conform_value(&field.ty, original, nulls, mark)?
        };
        match &canonical {
            Canonical::Same => mark.add(index, field, original),
            Canonical::Other(other) => mark.add(index, field, other),
            Canonical::Nothing => {}
        }

        is_same &= is_printed_unchanged(field, original, &canonical);
        fields.push((index, canonical));
    }

    if is_same && always_printed_count == always_printed(ty).len() {
        return Some(Canonical::Same);
    }

    let slots: Slots = map
        .iter()
        .zip(fields)
        .filter_map(|((_, original), (index, canonical))| {
            Some((u16::try_from(index).ok()?, canonical.or(original)?))
        })
        .collect();
    Some(Canonical::Other(assemble(ty, slots)))
}

/// Whether Go prints the member as it is.
fn is_printed_unchanged(field: &Field, original: &Value, canonical: &Canonical) -> bool {
    match canonical {
        Canonical::Same => is_printed(field, original),
        Canonical::Other(_) => false,
        Canonical::Nothing => printed(field, None).is_some_and(|printed| printed.is_null()),
    }
}

fn conform_list(ty: &ListType, items: &List, nulls: Nulls, mark: &mut MarkBuilder) -> Option<Canonical> {
    let mut copy: Option<List> = None;
    for (index, original) in items.iter().enumerate() {
        let item = conform_value(&ty.item, original, nulls, mark)?;
        if let Some(other) = item.replacement(|| nil_item(ty.pointer_items, &ty.item)) {
            *copy.get_or_insert_with(|| items.clone()).get_mut(index)? = other;
        }
    }

    Some(copy.map_or(Canonical::Same, |list| Canonical::Other(Value::List(list))))
}

fn conform_map(ty: &Type, members: &Map, nulls: Nulls, mark: &mut MarkBuilder) -> Option<Canonical> {
    let mut copy: Option<Map> = None;
    for (name, original) in members.iter() {
        if let Some(other) = conform_value(ty, original, nulls, mark)?.replacement(|| nil_item(false, ty)) {
            copy.get_or_insert_with(|| members.clone()).insert(name.clone(), other);
        }
    }

    if !members.keys().is_sorted() {
        copy.get_or_insert_with(|| members.clone()).sort();
    }
    Some(copy.map_or(Canonical::Same, |map| Canonical::Other(Value::Map(map))))
}

impl Canonical {
    /// Value for a field of a struct.
    fn or(self, original: &Value) -> Option<Value> {
        match self {
            Canonical::Same => Some(original.clone()),
            Canonical::Other(canonical) => Some(canonical),
            Canonical::Nothing => None,
        }
    }

    /// Replacement of an item or member, if it changes; `nil` replaces null.
    fn replacement(self, nil: impl FnOnce() -> Value) -> Option<Value> {
        match self {
            Canonical::Same => None,
            Canonical::Other(canonical) => Some(canonical),
            Canonical::Nothing => {
                let nil = nil();
                if nil.is_null() { None } else { Some(nil) }
            }
        }
    }
}

/// Parsed document as a serde deserializer, so that edited documents are decoded like JSON text.
pub(super) struct ValueSource(pub(super) Value);

/// Deserializer of a key.
pub(super) struct KeySource(Str);

impl<'de> Deserializer<'de> for ValueSource {
    type Error = serde_json::Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Self::Error> {
        match self.0 {
            Value::Null => visitor.visit_unit(),
            Value::Bool(flag) => visitor.visit_bool(flag),
            Value::Int(number) => visitor.visit_i64(number),
            Value::Float(number) => visitor.visit_f64(number),
            Value::Number(text) => visitor.visit_f64(text.parse().unwrap_or_default()),
            Value::String(text) => visitor.visit_str(&text),
            Value::Lossy(lossy) => visitor.visit_str(lossy.text()),
            Value::List(mut list) => visitor.visit_seq(SeqDeserializer::new(list.take().map(ValueSource))),
            Value::Map(mut map) => {
                let entries = map.take().map(|(key, value)| (KeySource(key), ValueSource(value)));
                visitor.visit_map(MapDeserializer::new(entries))
            }
        }
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf option unit
        unit_struct newtype_struct seq tuple tuple_struct map struct enum identifier ignored_any
    }
}

impl<'de> IntoDeserializer<'de, serde_json::Error> for ValueSource {
    type Deserializer = ValueSource;

    fn into_deserializer(self) -> ValueSource {
        self
    }
}

impl<'de> Deserializer<'de> for KeySource {
    type Error = serde_json::Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Self::Error> {
        StrDeserializer::new(&self.0).deserialize_any(visitor)
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf option unit
        unit_struct newtype_struct seq tuple tuple_struct map struct enum identifier ignored_any
    }
}

impl<'de> IntoDeserializer<'de, serde_json::Error> for KeySource {
    type Deserializer = KeySource;

    fn into_deserializer(self) -> KeySource {
        self
    }
}
