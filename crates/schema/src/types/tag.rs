//! Summary of a protobuf field. Encoders and decoders visit all fields of a message, of which most are not set, so
//! these are small enough to share a few cache lines.

/// Number of a field, and what it is if it is not set.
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
