//! Data that the `protobuf` module computes once for each struct.

/// Fields of a message in the order of their numbers.
#[derive(Debug)]
pub(crate) struct MessageLayout {
    pub(crate) entries: Box<[Entry]>,
    /// One for each entry.
    pub(crate) tags: Box<[super::Tag]>,
}

/// Field of a message.
#[derive(Debug)]
pub(crate) struct Entry {
    pub(crate) number: u32,
    pub(crate) content: Content,
}

/// Content of a field.
#[derive(Debug)]
pub(crate) enum Content {
    /// The field at this index of the struct.
    Field(usize),
    /// An embedded struct: part of the struct's fields.
    Inline { name: String, go_name: String, layout: MessageLayout },
}

/// Summary of a protobuf field: its number, and what it is if it is not set. Encoders and decoders visit all fields of
/// a message, of which most are not set, so these are small enough to share a few cache lines.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Tag {
    pub(crate) number: u32,
    /// Index of the field in its struct, or [`Tag::EMBEDDED`].
    pub(crate) index: u16,
    pub(crate) unset: Unset,
}

impl Tag {
    /// Index of an embedded struct. It is beyond all fields.
    pub(crate) const EMBEDDED: u16 = u16::MAX;
}

/// Encoding of a field that is not set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unset {
    /// The message does not have the field.
    Omitted,
    /// The varint 0.
    Zero,
    /// An empty string.
    Empty,
    /// It depends on the type.
    Other,
}
