//! Unknown fields of stored messages, which a newer server wrote. The canonical form does not have them, so an update
//! copies them from the stored message that it replaces. Otherwise a write by an older server in a mixed cluster would
//! delete them; kube-apiserver does.
//!
//! They belong to the message that contains them: a struct while it is set, a list item while there is one with the
//! same keys, or with the same content if the list has no keys.

use super::decode::decode;
use super::encode::encode;
use super::wire::{FieldContent, Fields, NESTING_MAX, ReverseWriter};
use super::{ProtobufError, TooDeep};
use crate::types::{ListMarker, ListType, MessageLayout, Struct, Type, Unset};
use pintle_meta::Str;
use std::borrow::Cow;
use std::collections::HashMap;

/// Whether a message of type `ty`, or one in it, has unknown fields.
///
/// # Errors
/// [`ProtobufError`] if it is invalid.
pub fn has_unknown(ty: &Struct, message: &[u8]) -> Result<bool, ProtobufError> {
    Shape::of(ty).any_unknown(message, NESTING_MAX)
}

/// Writes `new_message` with the unknown fields of `old_message`, which [`has_unknown`] found.
pub fn put_with_unknown(ty: &Struct, old_message: &[u8], new_message: &[u8], out: &mut ReverseWriter) {
    Shape::of(ty).put_merged(old_message, new_message, out);
}

/// Fields of a struct, or of one that is embedded in it.
#[derive(Clone, Copy)]
struct Shape<'t> {
    home: &'t Struct,
    layout: &'t MessageLayout,
}

impl<'t> Shape<'t> {
    fn of(ty: &'t Struct) -> Shape<'t> {
        Shape { home: ty, layout: ty.message_layout() }
    }

    /// Type of the field at `position` of the layout; `None` for an embedded struct.
    fn type_at(self, position: usize) -> Option<&'t Type> {
        let index = self.layout.tags()[position].index;
        self.home.fields().get(usize::from(index)).map(|field| &field.ty)
    }

    /// Messages in the field at `position`: a struct, list items, or an embedded struct.
    fn inside(self, position: usize) -> Option<Shape<'t>> {
        if let Some(layout) = self.layout.embedded(position) {
            return Some(Shape { layout, ..self });
        }

        match self.type_at(position)? {
            Type::Struct(ty) => Some(Shape::of(ty)),
            Type::List(list) if !list.boxed => list.item.as_struct().map(|ty| Shape::of(ty)),
            _ => None,
        }
    }

    fn any_unknown(self, message: &[u8], nesting: usize) -> Result<bool, ProtobufError> {
        let nesting = nesting.checked_sub(1).ok_or(ProtobufError::TooDeep)?;

        let mut guess = 0;
        for field in Fields::new(message) {
            let (number, content) = field.map_err(ProtobufError::Wire)?;
            let Some(position) = self.layout.find(number, guess) else { return Ok(true) };
            guess = position;

            if let FieldContent::Bytes(bytes @ [_, ..]) = content
                && self.layout.tags()[position].unset != Unset::Empty
                && let Some(inner) = self.inside(position)
                && inner.any_unknown(bytes, nesting)?
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn put_merged(self, old_message: &[u8], new_message: &[u8], out: &mut ReverseWriter) {
        // The writer goes backwards, so the unknown fields end up after the known ones.
        let old_pieces = pieces(old_message);
        let unknown = old_pieces.iter().rev().filter(|piece| self.layout.find(piece.number, 0).is_none());
        for piece in unknown {
            out.bytes(piece.raw);
        }

        let mut earlier = Earlier::of(&old_pieces);
        for piece in pieces(new_message).iter().rev() {
            match self.counterpart(&mut earlier, piece) {
                Some((inner, replaced)) => {
                    out.message(piece.number, |out| inner.put_merged(&replaced, piece.bytes(), out));
                }
                None => out.bytes(piece.raw),
            }
        }
    }

    /// Type of the message in `piece`, and the earlier message that it replaces.
    fn counterpart<'m>(
        self,
        earlier: &mut Earlier<'m>,
        piece: &Piece<'m>,
    ) -> Option<(Shape<'t>, Cow<'m, [u8]>)> {
        let position = self.layout.find(piece.number, 0)?;
        let inner = self.inside(position)?;
        let messages = earlier.messages.get(&piece.number)?;

        let old_message = match self.type_at(position) {
            Some(Type::List(list)) => {
                let items = earlier.items.entry(piece.number);
                let items = items.or_insert_with(|| by_identity(list, inner.home, messages));
                let identity = keys_of(list, inner.home, piece.bytes());
                Cow::Borrowed(*items.get(identity.as_deref().unwrap_or(piece.bytes()))?)
            }
            // The parts of a message are merged one after another.
            _ => match messages[..] {
                [only] => Cow::Borrowed(only),
                ref parts => Cow::Owned(parts.concat()),
            },
        };

        Some((inner, old_message))
    }
}

/// Earlier messages by field number.
struct Earlier<'m> {
    messages: HashMap<u32, Vec<&'m [u8]>>,
    /// List items by field, then by key or content; created on first use.
    items: HashMap<u32, HashMap<Vec<u8>, &'m [u8]>>,
}

impl<'m> Earlier<'m> {
    fn of(pieces: &[Piece<'m>]) -> Earlier<'m> {
        let mut messages: HashMap<u32, Vec<&'m [u8]>> = HashMap::new();
        for piece in pieces {
            messages.entry(piece.number).or_default().push(piece.bytes());
        }
        Earlier { messages, items: HashMap::new() }
    }
}

/// Field of a message.
struct Piece<'m> {
    number: u32,
    content: FieldContent<'m>,
    /// All of it, number and length included.
    raw: &'m [u8],
}

impl<'m> Piece<'m> {
    /// Message in the field; empty if the field cannot have one.
    fn bytes(&self) -> &'m [u8] {
        match self.content {
            FieldContent::Bytes(bytes) => bytes,
            _ => &[],
        }
    }
}

/// Fields of a message that is known to be valid.
fn pieces(message: &[u8]) -> Vec<Piece<'_>> {
    let mut fields = Fields::new(message);
    let mut pieces = Vec::new();
    let mut rest = message;
    while let Some(Ok((number, content))) = fields.next() {
        let raw = &rest[..rest.len() - fields.rest().len()];
        rest = fields.rest();
        pieces.push(Piece { number, content, raw });
    }
    pieces
}

/// Items by key, or by content if the list has no keys. Of equal ones the first counts.
fn by_identity<'m>(list: &ListType, ty: &Struct, items: &[&'m [u8]]) -> HashMap<Vec<u8>, &'m [u8]> {
    let mut index = HashMap::with_capacity(items.len());
    for item in items {
        if let Some(identity) = keys_of(list, ty, item).or_else(|| known_part(ty, item).ok()) {
            index.entry(identity).or_insert(*item);
        }
    }
    index
}

/// Encoded keys of an item; `None` if the list has no keys.
fn keys_of(list: &ListType, ty: &Struct, item: &[u8]) -> Option<Vec<u8>> {
    match &list.list_marker {
        ListMarker::Map(keys) => Some(keys.iter().flat_map(|key| member(ty, item, key)).collect()),
        ListMarker::Unset | ListMarker::Atomic | ListMarker::Set => None,
    }
}

/// The bytes of one member of a message.
fn member(ty: &Struct, message: &[u8], name: &Str) -> Vec<u8> {
    let path = super::numbers(ty, std::slice::from_ref(name));
    let number = path.filter(|path| path.len() == 1).map(|path| path[0]);

    let found = pieces(message).into_iter().filter(|piece| Some(piece.number) == number);
    found.flat_map(|piece| piece.raw.to_vec()).collect()
}

/// Message without its unknown fields, as this server writes it.
fn known_part(ty: &Struct, message: &[u8]) -> Result<Vec<u8>, Unreadable> {
    let document = decode(ty, message)?;
    Ok(encode(ty, &document)?.to_vec())
}

/// The message cannot be compared.
#[derive(Debug, thiserror::Error)]
enum Unreadable {
    #[error(transparent)]
    Protobuf(#[from] ProtobufError),
    #[error(transparent)]
    TooDeep(#[from] TooDeep),
}
