//! Selection of fields, for readers that need only a part of an object.

/// Fields of an object. For a list, it applies to each item.
#[derive(Clone, Copy, Debug)]
pub enum FieldMask {
    /// All fields.
    Whole,
    /// These fields.
    At(&'static [(&'static str, FieldMask)]),
    /// These fields, and the names of all others.
    Among(&'static [(&'static str, FieldMask)]),
}

impl FieldMask {
    /// Only whether the value exists. Of quantities, times and other types with their own format the value is
    /// undefined.
    pub const PRESENCE: FieldMask = FieldMask::At(&[]);
    /// Names of the fields.
    pub const NAMES: FieldMask = FieldMask::Among(&[]);
}
