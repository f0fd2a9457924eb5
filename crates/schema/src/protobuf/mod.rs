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
mod error;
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
pub use error::ProtobufError;
pub use keep::{has_unknown, put_with_unknown};
pub use layout::numbers;
pub use stored::{is_complete, print};
pub use wire::TooDeep;
