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
