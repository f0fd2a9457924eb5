//! Decoder for the JSON that clients nearly always send: valid, without unknown or duplicate fields, and of common
//! types. It gives up on anything else, which [`super::walk`] decodes or explains.

use super::mark::MarkBuilder;
use super::normal::{assemble_set, assemble_sorted};
use super::special;
use crate::form::is_lost_in_storage;
use crate::types::{Checks, Field, Special, Struct, Type};
use pintle_meta::value::JsonReader;
use pintle_meta::{List, Map, Str, Value};
use std::borrow::Cow;
use std::mem::replace;

/// Items of a list and members of a map for which there is room at first.
const CAPACITY: usize = 8;

/// Canonical form of a regular document.
pub(super) fn decode(json: &[u8], ty: &Struct) -> Option<Value> {
    let mut reader = JsonReader::new(json)?;
    let document = Decoder { builder: StructBuilder::new() }.structure(&mut reader, ty)?;
    reader.end()?;
    Some(document)
}

struct Decoder {
    builder: StructBuilder,
}

impl Decoder {
    fn structure(&mut self, reader: &mut JsonReader<'_>, ty: &Struct) -> Option<Value> {
        let start = self.builder.begin();
        let mut seen = 0u64;

        reader.object(|reader, name| {
            let (index, field) = ty.field(name)?;
            // The mask has 64 bits, so a field with a higher index is left to the general decoder.
            let bit = 1u64.checked_shl(u32::try_from(index).ok()?)?;
            if seen & bit != 0 {
                return None;
            }
            seen |= bit;

            if reader.skip("null") {
                return Some(());
            }
            let value = self.value(reader, &field.ty)?;
            self.builder.set(index, field, value)
        })?;

        Some(self.builder.finish(ty, start))
    }

    /// Reads a value that is not null.
    fn value(&mut self, reader: &mut JsonReader<'_>, ty: &Type) -> Option<Value> {
        match ty {
            Type::String => Some(Value::from(&*reader.string()?)),
            Type::Bool => reader.value()?.as_bool().map(Value::Bool),
            Type::Int(int) => reader.value()?.as_int().filter(|number| int.fits(*number)).map(Value::Int),
            Type::Bytes => special::bytes(&reader.string()?).ok(),
            Type::Special(special) => special_value(reader, *special),
            Type::Struct(ty) => self.structure(reader, ty),
            Type::List(list) => self.list(reader, &list.item),
            Type::Map(map) => self.map(reader, &map.value),
            Type::Float => None,
        }
    }

    fn list(&mut self, reader: &mut JsonReader<'_>, item: &Type) -> Option<Value> {
        let mut items = Vec::with_capacity(CAPACITY);
        reader.array(|reader| {
            items.push(self.value(reader, item)?);
            Some(())
        })?;
        Some(Value::List(List::from_iter(items)))
    }

    fn map(&mut self, reader: &mut JsonReader<'_>, member: &Type) -> Option<Value> {
        let mut entries = Vec::with_capacity(CAPACITY);
        reader.object(|reader, key| {
            entries.push((Str::from(key), self.value(reader, member)?));
            Some(())
        })?;

        let mut has_duplicates = false;
        let mut map = Map::from_entries(entries, |_| has_duplicates = true);
        map.sort();
        if has_duplicates { None } else { Some(Value::Map(map)) }
    }
}

fn special_value(reader: &mut JsonReader<'_>, ty: Special) -> Option<Value> {
    let original = match ty {
        Special::FieldsV1 => reader.key_tree()?,
        // Go reads a quantity without resolving escapes.
        Special::Quantity if reader.peek()? == b'"' => match reader.string()? {
            Cow::Borrowed(text) => Value::from(text),
            Cow::Owned(_) => return None,
        },
        // The spelling of other numbers than integers matters.
        Special::Quantity | Special::IntOrString | Special::Time | Special::MicroTime | Special::Duration => {
            reader.value().filter(|value| matches!(value, Value::String(_) | Value::Int(_)))?
        }
        Special::RawExtension
        | Special::Json
        | Special::SchemaOrArray
        | Special::SchemaOrBool
        | Special::SchemaOrStrings => return None,
    };
    if special::is_canonical(ty, &original) {
        return Some(original);
    }

    // A zero time becomes null, and a few quantities change again when they are read a second time.
    let canonical = special::unmarshal(ty, original).ok()??;
    if special::is_canonical(ty, &canonical) { Some(canonical) } else { None }
}

/// Fields for which a builder has room at first: those on the way to the deepest struct of a Pod.
const FIELDS_MIN: usize = 48;

/// Structs that a decoder has begun and not finished. They are marked as checked, so later passes skip them.
pub(crate) struct StructBuilder {
    /// Fields of all of them, by their index.
    fields: Vec<(u16, Value)>,
    /// Mark of the innermost one.
    mark: MarkBuilder,
}

/// Result of [`StructBuilder::begin`].
pub(crate) struct StructStart {
    /// Position of the struct's first field in the builder.
    first: usize,
    /// Mark of the struct around it.
    outer_mark: MarkBuilder,
}

impl StructBuilder {
    pub(crate) fn new() -> StructBuilder {
        StructBuilder { fields: Vec::with_capacity(FIELDS_MIN), mark: MarkBuilder::new(Checks::CANONICAL) }
    }

    pub(crate) fn begin(&mut self) -> StructStart {
        let outer_mark = replace(&mut self.mark, MarkBuilder::new(Checks::CANONICAL));
        StructStart { first: self.fields.len(), outer_mark }
    }

    /// Sets the field at `index` of the innermost struct to a canonical value. `None` if a later pass would
    /// change it.
    #[inline]
    pub(crate) fn set(&mut self, index: usize, field: &Field, value: Value) -> Option<()> {
        let has_null_as_zero = matches!(field.ty, Type::Special(_)) && !field.pointer;
        let is_nil = value.is_null() && !has_null_as_zero;
        if is_nil || is_lost_in_storage(field, &value) {
            return None;
        }

        self.mark.add(index, field, &value);
        self.set_in_part(u16::try_from(index).ok()?, value);
        Some(())
    }

    /// Sets a field of a struct that [`StructBuilder::finish_part`] finishes.
    #[inline]
    pub(crate) fn set_in_part(&mut self, index: u16, value: Value) {
        self.fields.push((index, value));
    }

    /// The innermost struct with only the fields that were set. It is not marked, and the structs around it must be
    /// parts, too.
    pub(crate) fn finish_part(&mut self, ty: &Struct, start: StructStart) -> Value {
        assemble_set(ty, self.fields.drain(start.first..).collect())
    }

    /// The innermost struct in canonical form. No field may have been set twice.
    pub(crate) fn finish(&mut self, ty: &Struct, start: StructStart) -> Value {
        self.fields[start.first..].sort_unstable_by_key(|(index, _)| *index);
        let map = assemble_sorted(ty, self.fields.drain(start.first..));

        let checks = replace(&mut self.mark, start.outer_mark).finish(ty);
        ty.note_passed(&map, checks);

        // The mark is now that of the enclosing struct, which passes only the checks that this one passes.
        self.mark.limit_to(checks);
        Value::Map(map)
    }
}
