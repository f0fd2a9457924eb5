//! Kubernetes protobuf: documents in canonical form to messages and back, by the field numbers of their types.
//!
//! ```text
//! Value --encode--> message --envelope--> k8s\0 { typeMeta, raw: message }
//! ```
//!
//! `kind` and `apiVersion` are in the envelope, not in the message. Decoding skips unknown fields, but stored objects
//! keep them ([`put_with_unknown`]).

mod decode;
mod encode;
mod envelope;
mod keep;
mod layout;
mod regular;
mod special;
pub(crate) mod stored;
pub mod wire;

pub use decode::{decode, decode_part};
pub use encode::{encode, put};
pub use envelope::{
    END, Envelope, EnvelopeError, MAGIC, begin_envelope, encode_with_envelope, write_envelope,
};
pub use keep::{has_unknown, put_with_unknown};
pub use layout::numbers;
pub use stored::{is_complete, print};
pub use wire::TooDeep;
use wire::WireError;

/// Error of a message, with the text of kube-apiserver's decoder.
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
    fn within(message: &str, error: WireError) -> ProtobufError {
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
