//! Result of an encryption or decryption by one provider.

use bytes::Bytes;
use std::sync::Arc;

/// What a provider has made of a value.
pub(crate) struct Output {
    pub(crate) bytes: Bytes,
    /// Only KMS has keys beyond that of the provider.
    pub(crate) key_id_hash: Option<Arc<str>>,
    /// Whether the provider encrypts new values in another way.
    pub(crate) stale: bool,
}

impl Output {
    pub(crate) fn new(bytes: impl Into<Bytes>) -> Output {
        Output { bytes: bytes.into(), key_id_hash: None, stale: false }
    }
}
