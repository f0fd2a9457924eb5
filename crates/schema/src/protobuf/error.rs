//! Errors of protobuf messages, with the texts of kube-apiserver's decoder.

use super::wire::{TooDeep, WireError};

/// Error of a message.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProtobufError {
    /// The bytes are not in the wire format.
    #[error(transparent)]
    Wire(WireError),
    /// A tag that this message can't have.
    #[error("proto: {message}: {error}")]
    Tag {
        /// Bare Go name of the message.
        message: String,
        /// Cause.
        error: WireError,
    },
    /// A field with the wrong wire type.
    #[error("proto: wrong wireType = {wire} for field {field}")]
    WrongWire {
        /// The wire type it came in.
        wire: u8,
        /// Go's name of the field.
        field: String,
    },
    /// Messages are nested too deeply.
    #[error("the message nests too deeply")]
    TooDeep,
    /// A value that its type rejects.
    #[error("{0}")]
    Value(String),
}

impl ProtobufError {
    /// Error in a message with this Go name.
    pub(super) fn within(message: &str, error: WireError) -> ProtobufError {
        match error {
            WireError::IllegalTag { .. } | WireError::EndGroup => {
                ProtobufError::Tag { message: message.to_owned(), error }
            }
            other => ProtobufError::Wire(other),
        }
    }
}

impl From<TooDeep> for ProtobufError {
    fn from(_: TooDeep) -> ProtobufError {
        ProtobufError::TooDeep
    }
}
