//! Decoder for messages as Kubernetes writes them: valid, with the fields in the order of their numbers, and of common
//! types. It needs one pass, and gives up on anything else, which [`super::decode`] decodes or explains.

use super::decode::{Origin, Reader, View};
use super::special;
use super::wire::{FieldContent, Fields};
use crate::decode::special::is_canonical;
use crate::decode::{StructBuilder, zero, zero_of};
use crate::types::{Field, MessageLayout, Omit, Special, Struct, Type, Unset};
use pintle_meta::{List, Map, Str, Value, base64};

/// Levels of structs in a regular message.
const LEVELS_MAX: usize = 100;

/// Canonical form of a regular message.
pub(super) fn decode(ty: &Struct, message: &[u8], view: View<'_>) -> Option<Value> {
    let mut decoder = Decoder { root: ty, builder: StructBuilder::new(), levels: LEVELS_MAX };
    decoder.structure(ty, message, view)
}

struct Decoder<'a> {
    root: &'a Struct,
    builder: StructBuilder,
    /// Structs that may still be nested.
    levels: usize,
}

impl Decoder<'_> {
    fn structure(&mut self, ty: &Struct, message: &[u8], view: View<'_>) -> Option<Value> {
        // As in the general decoder, a part of an empty message has all fields that Go prints.
        if message.is_empty() && !view.is_whole() {
            return Some(zero(ty));
        }

        let begun = self.builder.begin();
        self.levels = self.levels.checked_sub(1)?;
        self.members(ty, ty.message_layout(), message, view)?;
        self.levels += 1;

        if view.is_whole() {
            Some(self.builder.finish(ty, begun))
        } else {
            Some(self.builder.finish_part(ty, begun))
        }
    }

    fn members(
        &mut self,
        home: &Struct,
        layout: &MessageLayout,
        message: &[u8],
        view: View<'_>,
    ) -> Option<()> {
        let tags = layout.tags();
        let mut fields = Fields::new(message);
        let mut previous = 0;
        let mut position = 0;

        while let Some(field) = fields.next() {
            let (number, content) = field.ok()?;
            if number <= previous {
                return None;
            }
            previous = number;

            while tags.get(position).is_some_and(|tag| tag.number < number) {
                position += 1;
            }
            let Some(tag) = tags.get(position).filter(|tag| tag.number == number) else { continue };

            // About half of all fields have their zero value. A part only has those that Go prints.
            let index = usize::from(tag.index);
            let is_zero = matches!(
                (tag.unset, content),
                (Unset::Zero, FieldContent::Varint(0)) | (Unset::Empty, FieldContent::Bytes([]))
            );
            if is_zero && (view.is_whole() || home.fields()[index].omit != Omit::Never) {
                continue;
            }

            let Some(field) = home.fields().get(index) else {
                self.members(home, layout.embedded(position)?, bytes(content)?, view)?;
                continue;
            };

            // The run is taken first, so that a field outside the view is skipped as a whole.
            let run =
                if is_repeated(field) { Run::take(number, content, &mut fields) } else { Run::of(content) };
            let Some(inner) = view.of(field) else { continue };

            let value = match &field.ty {
                Type::List(list) if !list.boxed => self.list(&list.item, run, inner)?,
                Type::Map(map) => self.map(&map.value, run, inner)?,
                ty => self.value(ty, content, inner)?,
            };

            if view.is_whole() {
                self.builder.set(index, field, value)?;
            } else {
                self.builder.set_in_part(tag.index, value);
            }
        }

        Some(())
    }

    fn value(&mut self, ty: &Type, content: FieldContent<'_>, view: View<'_>) -> Option<Value> {
        match (ty, content) {
            (Type::String, FieldContent::Bytes(bytes)) => Some(Value::from_bytes(bytes)),
            (Type::Bool, FieldContent::Varint(number)) => Some(Value::Bool(number != 0)),
            (Type::Int(int), FieldContent::Varint(number)) => {
                Some(Value::Int(int.wrap(number.cast_signed())))
            }
            (Type::Bytes, FieldContent::Bytes(bytes)) => Some(Value::from(base64::encode(bytes))),
            (Type::Struct(ty), FieldContent::Bytes(message)) => self.structure(ty, message, view),
            (Type::Special(_), FieldContent::Bytes(_)) if view.is_presence() => Some(zero_of(ty)),
            (Type::Special(special), FieldContent::Bytes(message)) => self.special(*special, message),
            _ => None,
        }
    }

    fn special(&self, ty: Special, message: &[u8]) -> Option<Value> {
        if matches!(ty, Special::SchemaOrArray | Special::SchemaOrBool | Special::SchemaOrStrings) {
            return None;
        }

        let value = special::decode(Reader::new(self.root, Origin::Request), ty, message).ok()?;
        if value.is_null() || is_canonical(ty, &value) { Some(value) } else { None }
    }

    /// Item of a list or value of a map.
    fn element(&mut self, ty: &Type, content: FieldContent<'_>, view: View<'_>) -> Option<Value> {
        self.value(ty, content, view).filter(|value| !value.is_null())
    }

    fn list(&mut self, item: &Type, run: Run<'_>, view: View<'_>) -> Option<Value> {
        let mut items = List::with_capacity(run.length);
        for content in run.contents() {
            items.push(self.element(item, content, view)?);
        }
        Some(Value::List(items))
    }

    fn map(&mut self, member: &Type, run: Run<'_>, view: View<'_>) -> Option<Value> {
        let mut entries: Vec<(Str, Value)> = Vec::with_capacity(run.length);
        for entry in run.contents() {
            let mut parts = Fields::new(bytes(entry)?);
            let (1, key) = parts.next()?.ok()? else { return None };
            let (2, value) = parts.next()?.ok()? else { return None };
            if parts.next().is_some() {
                return None;
            }

            let key = std::str::from_utf8(bytes(key)?).ok()?;
            entries.push((Str::from(key), self.element(member, value, view)?));
        }

        let mut map = Map::from_entries(entries, |_| {});
        map.sort();
        Some(Value::Map(map))
    }
}

/// Consecutive fields with the same number.
struct Run<'m> {
    first: FieldContent<'m>,
    /// The fields after the first one.
    later: Fields<'m>,
    length: usize,
}

impl<'m> Run<'m> {
    /// The run of a field that occurs once.
    fn of(first: FieldContent<'m>) -> Run<'m> {
        Run { first, later: Fields::new(&[]), length: 1 }
    }

    /// Takes the rest of the run that begins with `first` from `fields`.
    fn take(number: u32, first: FieldContent<'m>, fields: &mut Fields<'m>) -> Run<'m> {
        let mut run = Run { first, later: fields.clone(), length: 1 };
        let mut ahead = fields.clone();
        while matches!(ahead.next(), Some(Ok((next, _))) if next == number) {
            *fields = ahead.clone();
            run.length += 1;
        }
        run
    }

    fn contents(self) -> impl Iterator<Item = FieldContent<'m>> {
        let later = self.later.take(self.length - 1).flatten();
        std::iter::once(self.first).chain(later.map(|(_, content)| content))
    }
}

fn is_repeated(field: &Field) -> bool {
    match &field.ty {
        Type::List(list) => !list.boxed,
        ty => matches!(ty, Type::Map(_)),
    }
}

fn bytes(content: FieldContent<'_>) -> Option<&[u8]> {
    match content {
        FieldContent::Bytes(bytes) => Some(bytes),
        _ => None,
    }
}
