//! Wire format of protobuf.

mod read;
mod write;

pub use read::{FieldContent, Fields, find, varint};
pub use write::{ReverseWriter, TooDeep, put_text, text_len};

/// Maximum nesting of messages, for which the stack of a server has space. Only JSON schemas are recursive: a
/// CRD can have 1,000 levels of them with two messages each, and lists and events add some more.
pub const NESTING_MAX: usize = 2_100;

/// Wire types.
pub(crate) const VARINT: u8 = 0;
pub(crate) const FIXED64: u8 = 1;
pub(crate) const BYTES: u8 = 2;
pub(crate) const GROUP: u8 = 3;
pub(crate) const END_GROUP: u8 = 4;
pub(crate) const FIXED32: u8 = 5;

/// Error of the wire format, with the texts of kube-apiserver's decoder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WireError {
    /// A field or a number extends past the end of the message.
    #[error("unexpected EOF")]
    Truncated,
    /// A number of more than ten bytes.
    #[error("proto: integer overflow")]
    Overflow,
    /// A length beyond an i64.
    #[error("proto: negative length found during unmarshaling")]
    NegativeLength,
    /// A wire type that does not exist.
    #[error("proto: illegal wireType {0}")]
    IllegalWire(u8),
    /// Field 0, or one beyond an i32.
    #[error("illegal tag {number} (wire type {wire})")]
    IllegalTag {
        /// The number as Go reads it.
        number: i32,
        /// Wire type.
        wire: u8,
    },
    /// A group ends where a field should begin.
    #[error("wiretype end group for non-group")]
    EndGroup,
}
