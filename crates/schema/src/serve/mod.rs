//! Fast path from stored bytes to a response without decoding the object. Most objects are stored in the version that
//! is served, with all defaults. That is checked once for each stored value, and kept in its [`Verdict`].
//!
//! `None` means that the object has to be decoded by [`form::from_stored`](crate::form::from_stored).

mod stored_json;
mod stored_message;
mod verdict;
mod written;

pub use stored_message::ServedMessage;
pub use verdict::Verdict;
pub use written::{is_unchanged_by_read, with_revision};

use crate::protobuf::MAGIC;
use crate::resource::{Resource, Version};
use bytes::Bytes;

/// Stored bytes that are to be served in one version.
#[derive(Clone, Copy, Debug)]
pub struct StoredObject<'a> {
    /// Resource of the object.
    pub resource: &'a Resource,
    /// Version of the response.
    pub version: &'a Version,
    /// The stored value.
    pub bytes: &'a [u8],
    /// resourceVersion in the response.
    pub revision: u64,
    /// What is known of these bytes, and of no others.
    pub verdict: &'a Verdict,
}

/// Whether JSON begins with `kind` and `apiVersion`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TypeMeta {
    /// As a document does.
    Included,
    /// As the items in a list of a built-in kind. Custom objects have them regardless.
    Omitted,
}

impl StoredObject<'_> {
    /// Appends the object as compact JSON. Appends nothing if it has to be decoded.
    pub fn put_json(&self, type_meta: TypeMeta, out: &mut Vec<u8>) -> Option<()> {
        if !self.bytes.starts_with(MAGIC) {
            return self.copy_json(type_meta, out);
        }

        let start = out.len();
        // Printing can give up in the middle of the object.
        let printed = self.print_message(type_meta, out);
        if printed.is_none() {
            out.truncate(start);
        }
        printed
    }

    /// The object as compact JSON, with room for a line end.
    pub fn to_json(&self) -> Option<Vec<u8>> {
        let estimated_len =
            if self.bytes.starts_with(MAGIC) { 2 * self.bytes.len() } else { self.bytes.len() };
        let mut out = Vec::with_capacity(estimated_len + 128);
        self.put_json(TypeMeta::Included, &mut out)?;
        Some(out)
    }
}

/// Object in the form of `version`, with the resourceVersion `revision`, as compact JSON. For bytes that are served
/// once.
pub fn json(resource: &Resource, version: &Version, bytes: &[u8], revision: u64) -> Option<Vec<u8>> {
    StoredObject { resource, version, bytes, revision, verdict: &Verdict::default() }.to_json()
}

/// [`json`] in a protobuf envelope.
pub fn protobuf(resource: &Resource, version: &Version, bytes: &[u8], revision: u64) -> Option<Bytes> {
    let verdict = Verdict::default();
    let stored = StoredObject { resource, version, bytes, revision, verdict: &verdict };
    Some(stored.message()?.enveloped())
}
