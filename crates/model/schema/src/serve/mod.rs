//! Fast path from stored bytes to a response without decoding the object. Most objects are stored in the version that
//! is served, with all defaults. That is checked once for each stored value, and kept in its [`Verdict`].
//!
//! `None` means that the object has to be decoded by [`form::from_stored`].
//!
//! Of objects that are stored as JSON, as all custom objects are, the first reader decodes the object. If its response
//! is the stored text with a resourceVersion, later ones copy that text.
//!
//! The message that a write has just encoded needs no check, because the write still has the object.

mod stored_field;
mod stored_message;

pub use stored_field::StoredField;
pub use stored_message::{ServedMessage, Verdict};

use crate::form;
use crate::protobuf::MAGIC;
use crate::protobuf::stored::Decimal;
use crate::resource::{Resource, Version};
use bytes::Bytes;
use pintle_meta::Value;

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

/// Start of the member that stored objects lack. Another member comes before it.
const REVISION_START: &[u8] = b",\"resourceVersion\":\"";

impl StoredObject<'_> {
    /// Notes whether `served`, the compact JSON of the decoded object, can be copied from the stored bytes from now on.
    pub fn compare_with_decoded(&self, served: &[u8]) -> bool {
        if self.bytes.starts_with(MAGIC) || self.type_meta_len().is_none() {
            return false;
        }

        let stored = self.bytes.trim_ascii_end();
        let member = [REVISION_START, Decimal::new(self.revision).as_bytes(), b"\""].concat();
        let Some(position) = insertion_point(stored, &member, served) else { return false };

        self.verdict.set_revision_position(self.resource.generation, position);
        true
    }

    fn copy_json(&self, type_meta: TypeMeta, out: &mut Vec<u8>) -> Option<()> {
        let position = self.verdict.revision_position(self.resource.generation)?;
        let type_meta_len = self.type_meta_len()?;
        let is_omitted = type_meta == TypeMeta::Omitted && !self.version.schema.is_open();
        let start = if is_omitted { type_meta_len } else { "{".len() };

        let (before, after) = self.bytes.trim_ascii_end().split_at_checked(position)?;
        let before = before.get(start..)?;

        out.push(b'{');
        out.extend_from_slice(before);
        out.extend_from_slice(REVISION_START);
        out.extend_from_slice(Decimal::new(self.revision).as_bytes());
        out.push(b'"');
        out.extend_from_slice(after);
        Some(())
    }

    /// Length of the stored text up to the comma after `apiVersion`. `None` if that is not the version of the
    /// response, for which the verdict does not hold.
    fn type_meta_len(&self) -> Option<usize> {
        let kind = &self.version.kind;
        let mut rest = self.bytes.strip_prefix(b"{")?;
        if !self.version.schema.is_open() {
            rest = strip_texts(rest, &["\"kind\":\"", &kind.kind, "\","])?;
        }

        let slash = if kind.group.is_empty() { "" } else { "/" };
        rest = strip_texts(rest, &["\"apiVersion\":\"", &kind.group, slash, &kind.version, "\","])?;
        Some(self.bytes.len() - rest.len())
    }
}

/// Position in `stored` at which an insertion of `member` gives `served`.
fn insertion_point(stored: &[u8], member: &[u8], served: &[u8]) -> Option<usize> {
    if served.len() != stored.len() + member.len() {
        return None;
    }

    // The member may begin with the same bytes as the one after it.
    let latest = stored.iter().zip(served).take_while(|(stored, served)| stored == served).count();
    let earliest = latest.saturating_sub(member.len());
    (earliest..=latest).find(|&position| served[position..].strip_prefix(member) == Some(&stored[position..]))
}

/// The rest of `bytes`, if they begin with these texts.
fn strip_texts<'a>(bytes: &'a [u8], texts: &[&str]) -> Option<&'a [u8]> {
    texts.iter().try_fold(bytes, |rest, text| rest.strip_prefix(text.as_bytes()))
}

/// Whether a read in `version` adds nothing but the resourceVersion to an object from [`form::to_stored`].
pub fn is_unchanged_by_read(resource: &Resource, version: &Version, stored: &Value) -> bool {
    let is_storage_version = resource.storage.as_ref().is_some_and(|storage| storage.kind == version.kind);
    if !is_storage_version {
        return false;
    }

    // The comparison skips what both still share.
    let mut served = stored.clone();
    form::default(resource, version, &mut served);
    resource.strategy.default_on_read(&mut served);
    if served != *stored {
        return false;
    }

    resource.strategy.hide_fields(&mut served);
    served == *stored
}

/// Copy of an envelope from [`form::stored_bytes`], with the resourceVersion `revision`. `None` for JSON.
pub fn with_revision(version: &Version, bytes: &[u8], revision: u64) -> Option<Bytes> {
    Some(ServedMessage::unchecked(version, bytes, revision)?.enveloped())
}
