//! Fields of a struct's message by number. Embedded structs are separate messages, whose fields are inline in JSON.

use super::wire::{BYTES, FIXED64, VARINT};
use crate::types::{Content, Entry, Field, MessageLayout, Omit, Struct, Tag, Type, Unset};
use pintle_meta::Str;

/// Number of fields that are searched linearly, from the previous one on, before a binary search.
const AHEAD: usize = 4;

impl Struct {
    /// Protobuf message of the struct; computed once.
    #[inline]
    pub(super) fn message_layout(&self) -> &MessageLayout {
        self.message_layout.get_or_init(|| MessageLayout::of(self))
    }
}

impl MessageLayout {
    /// Message of `ty`.
    pub(crate) fn of(ty: &Struct) -> MessageLayout {
        MessageLayout::within(ty, ty)
    }

    /// Message of `part`, which is `home` or embedded in it.
    fn within(home: &Struct, part: &Struct) -> MessageLayout {
        let numbered = part.fields().iter().filter(|field| field.number > 0);
        // A field of the embedded struct with the same name as one of `home` is not in JSON.
        let fields = numbered.filter_map(|field| {
            let (index, _) = home.field(&field.name)?;
            Some(Entry { number: field.number, content: Content::Field(index) })
        });
        let inlines = part.inlines().iter().map(|inline| {
            let name = inline.ty.go_name.to_string();
            let go_name = last_part(&inline.go_name).to_owned();
            let content = Content::Inline { name, go_name, layout: MessageLayout::within(home, &inline.ty) };
            Entry { number: inline.number, content }
        });

        let mut entries: Vec<Entry> = fields.chain(inlines).collect();
        entries.sort_by_key(|entry| entry.number);
        let tags = entries.iter().map(|entry| entry.tag(home)).collect();
        MessageLayout { entries: entries.into(), tags }
    }

    pub(super) fn entries(&self) -> &[Entry] {
        &self.entries
    }

    pub(super) fn tags(&self) -> &[Tag] {
        &self.tags
    }

    /// Message of the field at `position`, if that is an embedded struct.
    #[inline]
    pub(super) fn embedded(&self, position: usize) -> Option<&MessageLayout> {
        // Few fields are embedded, and reading an entry costs a cache miss.
        if self.tags[position].index != Tag::EMBEDDED {
            return None;
        }

        match &self.entries[position].content {
            Content::Inline { layout, .. } => Some(layout),
            Content::Field(_) => None,
        }
    }

    /// Field numbers that lead to the field at this index of the struct, through embedded structs.
    fn path_to(&self, field_index: usize) -> Option<Vec<u32>> {
        self.entries.iter().find_map(|entry| match &entry.content {
            Content::Field(index) if *index == field_index => Some(vec![entry.number]),
            Content::Field(_) => None,
            Content::Inline { layout, .. } => {
                let rest = layout.path_to(field_index)?;
                Some([&[entry.number][..], &rest].concat())
            }
        })
    }

    /// Index of the field with this number. The search starts at `guess`, because fields are mostly sorted.
    #[inline]
    pub(super) fn find(&self, number: u32, guess: usize) -> Option<usize> {
        let next = self.tags.iter().skip(guess).take(AHEAD).position(|tag| tag.number == number);
        match next {
            Some(ahead) => Some(guess + ahead),
            None => self.tags.binary_search_by_key(&number, |tag| tag.number).ok(),
        }
    }
}

/// Field numbers of `path` through structs; `None` if the field does not exist or is not in a message.
pub fn numbers(ty: &Struct, path: &[Str]) -> Option<Vec<u32>> {
    let (first, rest) = path.split_first()?;
    let (index, field) = ty.field(first)?;
    let mut numbers = ty.message_layout().path_to(index)?;

    if !rest.is_empty() {
        numbers.extend(self::numbers(field.ty.as_struct()?, rest)?);
    }
    Some(numbers)
}

impl Entry {
    fn tag(&self, home: &Struct) -> Tag {
        let number = self.number;
        let Content::Field(index) = self.content else {
            return Tag { number, index: Tag::EMBEDDED, unset: Unset::Other };
        };

        let field = &home.fields()[index];
        let unset = match field.ty {
            _ if can_be_nil(field) => Unset::Omitted,
            // Its zero value differs from a missing one.
            _ if field.omit == Omit::Nil => Unset::Other,
            Type::Bool | Type::Int(_) => Unset::Zero,
            Type::String => Unset::Empty,
            _ => Unset::Other,
        };
        Tag { number, index: u16::try_from(index).expect("a Go struct has few fields"), unset }
    }
}

/// Whether the Go type of the field has nil, which a message omits.
pub(super) fn can_be_nil(field: &Field) -> bool {
    field.pointer || matches!(field.ty, Type::List(_) | Type::Map(_) | Type::Bytes)
}

impl Content {
    /// Wire type of a value that is not packed.
    pub(super) fn wire(&self, home: &Struct) -> u8 {
        match self {
            Content::Field(index) => wire(&home.fields()[*index].ty),
            Content::Inline { .. } => BYTES,
        }
    }

    /// Whether several values can be packed into one field.
    pub(super) fn packable(&self, home: &Struct) -> bool {
        match self {
            Content::Field(index) => {
                matches!(&home.fields()[*index].ty, Type::List(list) if wire(&list.item) != BYTES)
            }
            Content::Inline { .. } => false,
        }
    }

    /// The Go field's own name.
    pub(super) fn go_name<'a>(&'a self, home: &'a Struct) -> &'a str {
        match self {
            Content::Field(index) => own_name(&home.fields()[*index]),
            Content::Inline { go_name, .. } => go_name,
        }
    }
}

/// Wire type of a value, or of the items of a list.
pub(super) fn wire(ty: &Type) -> u8 {
    match ty {
        Type::Bool | Type::Int(_) => VARINT,
        Type::Float => FIXED64,
        Type::List(list) if !list.boxed => wire(&list.item),
        Type::String | Type::Bytes | Type::Special(_) | Type::Struct(_) | Type::List(_) | Type::Map(_) => {
            BYTES
        }
    }
}

fn own_name(field: &Field) -> &str {
    last_part(&field.go_name)
}

fn last_part(name: &str) -> &str {
    name.rsplit('.').next().unwrap_or_default()
}
