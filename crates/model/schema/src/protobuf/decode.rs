//! Decodes protobuf messages to canonical form. A field can occur several times (list items, map entries, fragments of
//! a message), so all fields are collected first and then decoded in the order of their numbers.

use super::layout::wire;
use super::wire::{BYTES, FieldContent, Fields, NESTING_MAX, varint};
use super::{ProtobufError, regular, special};
use crate::decode::{Slots, assemble, assemble_set, zero, zero_of};
use crate::field_mask::FieldMask;
use crate::types::{Content, Field, IntType, ListType, MapType, MessageLayout, Special, Struct, Type};
use pintle_meta::value::same_text;
use pintle_meta::{List, Map, Value, base64};
use smallvec::SmallVec;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// Canonical form of a message of type `ty`, without `kind` and `apiVersion`.
///
/// # Errors
/// [`ProtobufError`]
pub fn decode(ty: &Struct, message: &[u8]) -> Result<Value, ProtobufError> {
    Reader::new(ty, Origin::Storage).document(message)
}

/// Canonical form with the fields in `mask` only; others are missing.
///
/// # Errors
/// [`ProtobufError`]
pub fn decode_part(ty: &Struct, message: &[u8], mask: &FieldMask) -> Result<Value, ProtobufError> {
    Reader { view: View::Part(mask), ..Reader::new(ty, Origin::Storage) }.document(message)
}

/// Where a message comes from. kube-apiserver stores any bytes in some fields for raw JSON, and then fails to
/// print them.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    /// Such bytes are rejected.
    Request,
    /// Such bytes are kept, so that the object can be listed and deleted.
    Storage,
}

/// Decoder of fields in a message of type `home`.
#[derive(Clone, Copy)]
pub(super) struct Reader<'a> {
    pub(super) home: &'a Struct,
    pub(super) origin: Origin,
    nesting: usize,
    view: View<'a>,
}

/// Fields to decode.
#[derive(Clone, Copy)]
pub(super) enum View<'a> {
    Whole,
    /// Only the fields of this mask.
    Part(&'a FieldMask),
}

impl<'a> View<'a> {
    /// Whether all fields of a struct are decoded.
    pub(super) fn is_whole(self) -> bool {
        matches!(self, View::Whole | View::Part(FieldMask::Whole))
    }

    /// Whether the value does not matter.
    pub(super) fn is_presence(self) -> bool {
        matches!(self, View::Part(FieldMask::At([])))
    }

    /// View of a field; `None` if it is not needed.
    #[inline]
    pub(super) fn of(self, field: &Field) -> Option<View<'a>> {
        let (members, includes_others) = match self {
            View::Whole | View::Part(FieldMask::Whole) => return Some(View::Whole),
            View::Part(FieldMask::At(members)) => (members, false),
            View::Part(FieldMask::Among(members)) => (members, true),
        };

        match members.iter().find(|(name, _)| same_text(name, &field.name)) {
            Some((_, mask)) => Some(View::Part(mask)),
            None if includes_others => Some(View::Part(&FieldMask::PRESENCE)),
            None => None,
        }
    }
}

/// Pieces of each field, with its position in the layout.
type Found<'a> = SmallVec<[(u32, FieldContent<'a>); 16]>;

impl<'t> Reader<'t> {
    pub(super) fn new(home: &'t Struct, origin: Origin) -> Reader<'t> {
        Reader { home, origin, nesting: 0, view: View::Whole }
    }

    /// The outermost message.
    pub(super) fn document(self, message: &[u8]) -> Result<Value, ProtobufError> {
        match regular::decode(self.home, message, self.view) {
            Some(document) => Ok(document),
            None => self.structure(self.home, message),
        }
    }

    /// Decoder for a nested message of type `home`.
    pub(super) fn within<'h>(self, home: &'h Struct) -> Result<Reader<'h>, ProtobufError>
    where
        't: 'h,
    {
        Reader { home, ..self }.deeper()
    }

    /// Message of type `ty`.
    pub(super) fn structure(self, ty: &Struct, message: &[u8]) -> Result<Value, ProtobufError> {
        if message.is_empty() {
            return Ok(zero(ty));
        }

        let mut slots = Slots::new();
        self.within(ty)?.members(&ty.go_name, ty.message_layout(), message, &mut slots)?;
        Ok(if self.view.is_whole() { assemble(ty, slots) } else { assemble_set(ty, slots) })
    }

    fn deeper(self) -> Result<Reader<'t>, ProtobufError> {
        let nesting = self.nesting + 1;
        if nesting > NESTING_MAX {
            return Err(ProtobufError::TooDeep);
        }
        Ok(Reader { nesting, ..self })
    }

    fn members(
        self,
        name: &str,
        layout: &MessageLayout,
        message: &[u8],
        slots: &mut Slots,
    ) -> Result<(), ProtobufError> {
        let mut found = Found::new();
        self.gather(name, layout, message, &mut found)?;

        for group in found.chunk_by(|left, right| left.0 == right.0) {
            let (position, _) = group[0];
            match &layout.entries()[position as usize].content {
                Content::Inline { name, layout, .. } => self.members(name, layout, &joined(group), slots)?,
                Content::Field(index) => {
                    let field = &self.home.fields()[*index];
                    let Some(view) = self.view.of(field) else { continue };
                    let value = Reader { view, ..self }.field(&field.ty, group)?;
                    slots.push((u16::try_from(*index).unwrap_or(u16::MAX), value));
                }
            }
        }

        Ok(())
    }

    /// Known fields of a message in the order of their numbers.
    fn gather<'m>(
        self,
        name: &str,
        layout: &MessageLayout,
        message: &'m [u8],
        found: &mut Found<'m>,
    ) -> Result<(), ProtobufError> {
        let mut guess = 0;
        let mut sorted = true;
        for field in Fields::new(message) {
            let (number, piece) = field.map_err(|error| ProtobufError::within(name, error))?;
            let Some(position) = layout.find(number, guess) else { continue };
            guess = position;

            let content = &layout.entries()[position].content;
            if let Content::Field(index) = content
                && self.view.of(&self.home.fields()[*index]).is_none()
            {
                continue;
            }

            let wire = piece.wire();
            if wire != content.wire(self.home) && !(wire == BYTES && content.packable(self.home)) {
                let field = content.go_name(self.home).to_owned();
                return Err(ProtobufError::WrongWire { wire, field });
            }

            let position = u32::try_from(position).unwrap_or(u32::MAX);
            sorted &= found.last().is_none_or(|(last, _)| *last <= position);
            found.push((position, piece));
        }

        // The sort must be stable: list items keep their order, and the last value of a scalar wins.
        if !sorted {
            found.sort_by_key(|(position, _)| *position);
        }
        Ok(())
    }

    /// Value of a field from all its pieces.
    fn field(self, ty: &Type, pieces: &[(u32, FieldContent<'_>)]) -> Result<Value, ProtobufError> {
        match ty {
            Type::List(list) if !list.boxed => self.list(list, pieces.iter().map(|(_, content)| *content)),
            Type::Map(map) => self.map(map, pieces),
            Type::Struct(_) | Type::Special(_) | Type::List(_) => {
                self.value(ty, FieldContent::Bytes(&joined(pieces)))
            }
            Type::Bool | Type::Int(_) | Type::Float | Type::String | Type::Bytes => {
                let (_, last) = pieces.last().expect("a group has a member");
                self.value(ty, *last)
            }
        }
    }

    /// Value with the right wire type.
    fn value(self, ty: &Type, content: FieldContent<'_>) -> Result<Value, ProtobufError> {
        match (ty, content) {
            (Type::Bool, FieldContent::Varint(number)) => Ok(Value::Bool(number != 0)),
            (Type::Int(int), FieldContent::Varint(number)) => Ok(integer(*int, number)),
            (Type::Float, FieldContent::Fixed64(bits)) => Ok(Value::Float(f64::from_bits(bits))),
            (Type::String, FieldContent::Bytes(bytes)) => Ok(Value::from_bytes(bytes)),
            (Type::Bytes, FieldContent::Bytes(bytes)) => Ok(Value::from(base64::encode(bytes))),
            (Type::Struct(ty), FieldContent::Bytes(bytes)) => self.structure(ty, bytes),
            (Type::Special(special), FieldContent::Bytes(bytes)) => self.special(*special, bytes),
            (Type::List(list), FieldContent::Bytes(bytes)) => self.boxed(list, bytes),
            (_, content) => Err(ProtobufError::WrongWire { wire: content.wire(), field: String::new() }),
        }
    }

    fn special(self, ty: Special, bytes: &[u8]) -> Result<Value, ProtobufError> {
        if self.view.is_presence() {
            return Ok(zero_of(&Type::Special(ty)));
        }
        special::decode(self.deeper()?, ty, bytes)
    }

    fn list<'m>(
        self,
        list: &ListType,
        pieces: impl ExactSizeIterator<Item = FieldContent<'m>>,
    ) -> Result<Value, ProtobufError> {
        let mut items = List::with_capacity(pieces.len());
        let unpacked = wire(&list.item);
        for piece in pieces {
            match piece {
                FieldContent::Bytes(mut packed) if unpacked != BYTES => {
                    while !packed.is_empty() {
                        let number = packed_number(unpacked, &mut packed)?;
                        items.push(self.value(&list.item, number)?);
                    }
                }
                item => items.push(self.value(&list.item, item)?),
            }
        }
        Ok(Value::List(items))
    }

    /// List that is a message, with the items in field 1.
    fn boxed(self, list: &ListType, message: &[u8]) -> Result<Value, ProtobufError> {
        let mut pieces: SmallVec<[FieldContent<'_>; 8]> = SmallVec::new();
        for (number, content) in fields("Items", message)? {
            match (number, content.wire()) {
                (1, BYTES) => pieces.push(content),
                (1, wire) => return Err(ProtobufError::WrongWire { wire, field: "Items".to_owned() }),
                _ => {}
            }
        }

        // Without items Go's slice stays nil.
        if pieces.is_empty() { Ok(Value::Null) } else { self.list(list, pieces.into_iter()) }
    }

    fn map(self, map: &MapType, pieces: &[(u32, FieldContent<'_>)]) -> Result<Value, ProtobufError> {
        let mut entries = BTreeMap::new();
        for (_, piece) in pieces {
            let FieldContent::Bytes(entry) = piece else { continue };
            let mut key: &[u8] = &[];
            let mut value = None;
            for (number, content) in fields("Entry", entry)? {
                match (number, content) {
                    (1, FieldContent::Bytes(bytes)) => key = bytes,
                    (2, content) => value = Some(self.value(&map.value, content)?),
                    _ => {}
                }
            }

            let value = match value {
                Some(value) => value,
                None => self.absent(&map.value)?,
            };
            entries.insert(key, value);
        }

        Ok(Value::Map(Map::from_byte_keys(entries)))
    }

    /// Value of a map entry without a value.
    fn absent(self, ty: &Type) -> Result<Value, ProtobufError> {
        match ty {
            Type::Bool => Ok(Value::Bool(false)),
            Type::Int(_) => Ok(Value::Int(0)),
            Type::Float => Ok(Value::Float(0.0)),
            _ => self.value(ty, FieldContent::Bytes(&[])),
        }
    }
}

/// Fields of a message with few fields.
pub(super) fn fields<'m>(
    name: &str,
    message: &'m [u8],
) -> Result<SmallVec<[(u32, FieldContent<'m>); 4]>, ProtobufError> {
    Fields::new(message).map(|field| field.map_err(|error| ProtobufError::within(name, error))).collect()
}

/// Concatenated pieces of a message, which is how protobuf merges them.
fn joined<'m>(pieces: &[(u32, FieldContent<'m>)]) -> Cow<'m, [u8]> {
    let bytes = |piece: &(u32, FieldContent<'m>)| match piece.1 {
        FieldContent::Bytes(bytes) => bytes,
        _ => &[],
    };
    match pieces {
        [only] => Cow::Borrowed(bytes(only)),
        several => Cow::Owned(several.iter().flat_map(|piece| bytes(piece).iter().copied()).collect()),
    }
}

/// Go truncates integers to the size of the type.
fn integer(int: IntType, number: u64) -> Value {
    Value::Int(int.wrap(number.cast_signed()))
}

/// Next packed number.
fn packed_number<'m>(wire: u8, packed: &mut &'m [u8]) -> Result<FieldContent<'m>, ProtobufError> {
    if wire == super::wire::VARINT {
        return varint(packed).map(FieldContent::Varint).map_err(ProtobufError::Wire);
    }

    let truncated = ProtobufError::Wire(super::wire::WireError::Truncated);
    let (bits, rest) = packed.split_first_chunk::<8>().ok_or(truncated)?;
    *packed = rest;
    Ok(FieldContent::Fixed64(u64::from_le_bytes(*bits)))
}
