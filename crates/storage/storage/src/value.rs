//! Stored keys and values. The bytes are opaque here. An encryption layer sets [`Payload`] and `stale`, so that a value
//! that cannot be decrypted only fails requests that read it.

use std::sync::Arc;

use bytes::Bytes;

use crate::{LeaseId, Revision};

/// A key and one of its values.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyValue {
    /// Key.
    pub key: Bytes,
    /// Value. Empty if only keys were requested.
    pub payload: Payload,
    /// Whether the value is encrypted with an old key, so that the next update must write it even if nothing changed.
    /// Only set by an encryption layer.
    pub stale: bool,
    /// Revision of the key's creation.
    pub create_revision: Revision,
    /// Revision of the write of this value.
    pub mod_revision: Revision,
    /// Number of writes since the key's creation, from 1.
    pub version: u64,
    /// Attached lease.
    pub lease: Option<LeaseId>,
}

impl KeyValue {
    /// The value, or the reason why it is not available.
    pub fn bytes(&self) -> std::result::Result<&Bytes, &str> {
        match &self.payload {
            Payload::Bytes(bytes) => Ok(bytes),
            Payload::Undecryptable(reason) => Err(reason),
        }
    }
}

/// Value of a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Payload {
    /// Stored bytes. Cheap to clone.
    Bytes(Bytes),
    /// The value could not be decrypted, with the reason. Only set by an encryption layer.
    Undecryptable(Arc<str>),
}

impl From<Bytes> for Payload {
    fn from(bytes: Bytes) -> Payload {
        Payload::Bytes(bytes)
    }
}
