//! Fast path from stored bytes to a response without decoding the object. Most objects are stored in the version that
//! is served, with all defaults, which is checked each time. Decoding and encoding a Pod would take more than
//! twice the time.
//!
//! `None` means that the object has to be decoded by [`form::from_stored`](crate::form::from_stored).

use crate::field_mask::FieldMask;
use crate::protobuf::wire::ReverseWriter;
use crate::protobuf::{self, Envelope, ExtraFields, MAGIC};
use crate::resource::{Resource, Version};
use bytes::Bytes;

/// Object in the form of `version`, with the resourceVersion `revision`, as compact JSON.
pub fn json(resource: &Resource, version: &Version, stored: &[u8], revision: u64) -> Option<Vec<u8>> {
    let envelope = as_served(resource, version, stored)?;
    let (root, revision) =
        ([("kind", &*envelope.kind), ("apiVersion", &*envelope.api_version)], revision.to_string());
    let given = ExtraFields { root: &root, metadata: &[("resourceVersion", &revision)] };
    let mut out = Vec::with_capacity(envelope.raw.len() * 3 / 2 + 128);
    protobuf::print(&version.schema, envelope.raw, given, &mut out)?;
    out.shrink_to_fit();
    Some(out)
}

/// [`json`] in a protobuf envelope.
pub fn protobuf(resource: &Resource, version: &Version, stored: &[u8], revision: u64) -> Option<Bytes> {
    let envelope = as_served(resource, version, stored)?;
    // Unknown fields are not served.
    if protobuf::has_unknown(&version.schema, envelope.raw).ok()? {
        return None;
    }
    let path = protobuf::numbers(&version.schema, &["metadata".into(), "resourceVersion".into()])?;
    let (revision, mut put) = (revision.to_string(), None);
    let out = ReverseWriter::with_capacity(stored.len() + 24);
    let sealed = protobuf::seal(&envelope.api_version, &envelope.kind, out, |out| {
        put = protobuf::put_with_text(envelope.raw, &path, revision.as_bytes(), out);
    });
    put.and(sealed.ok())
}

/// Stored message, if it has the form of `version` and lacks no default.
fn as_served<'b>(resource: &Resource, version: &Version, stored: &'b [u8]) -> Option<Envelope<'b>> {
    if !stored.starts_with(MAGIC) {
        return None;
    }
    let envelope = Envelope::read(stored).ok()?;
    let says = (&*envelope.kind, &*envelope.api_version);
    if says != (&*version.kind.kind, &*version.group_version().to_string()) {
        return None;
    }
    let complete = protobuf::is_complete(&version.schema, envelope.raw)
        && !is_changed_by_defaults(resource, version, envelope.raw)?;
    complete.then_some(envelope)
}

fn is_changed_by_defaults(resource: &Resource, version: &Version, message: &[u8]) -> Option<bool> {
    let look = resource.strategy.defaulting_inputs();
    if matches!(look, FieldMask::At([])) {
        return Some(false);
    }
    let part = protobuf::decode_part(&version.schema, message, &look).ok()?;
    let mut whole = part.clone();
    resource.strategy.set_defaults(&version.name, &mut whole);
    resource.strategy.default_on_read(&mut whole);
    resource.strategy.hide_fields(&mut whole);
    Some(whole != part)
}
