//! Encodings that all clients share: objects are encoded once and then cached.

use super::{ResponseEncoder, json, protobuf};
use crate::request::respond::{self, As, Format};
use bytes::Bytes;
use pintle_meta::value::to_json;
use pintle_meta::{Status, Value};
use pintle_schema::serve;
use pintle_storage::Revision;
use pintle_watchcache::{EncodingKey, Entry, EventKind};

/// Shared encodings of whole objects, with their numbers in the keys of the cache.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SharedForm {
    /// Compact JSON.
    Json = 0,
    /// The protobuf envelope.
    Protobuf = 1,
}

impl SharedForm {
    pub(super) fn encode(self, document: &Value) -> Result<Bytes, Status> {
        match self {
            SharedForm::Json => Ok(Bytes::from(to_json(document))),
            SharedForm::Protobuf => respond::enveloped(document),
        }
    }

    /// A watch event about an object in this form.
    pub(super) fn event(self, kind: &str, object: &[u8]) -> Bytes {
        match self {
            SharedForm::Json => json::event(kind, object),
            SharedForm::Protobuf => protobuf::event(kind, object),
        }
    }
}

/// Type of a watch event in the API.
pub(super) fn event_type(kind: EventKind) -> &'static str {
    match kind {
        EventKind::Added => "ADDED",
        EventKind::Modified => "MODIFIED",
        EventKind::Deleted => "DELETED",
    }
}

impl ResponseEncoder {
    /// The shared encoding that the client negotiated, if any.
    pub(super) fn shared_form(&self) -> Option<SharedForm> {
        match (self.negotiated.format, &self.negotiated.shape) {
            (Format::Json, As::Object) if !self.negotiated.pretty => Some(SharedForm::Json),
            (Format::Protobuf, As::Object) => Some(SharedForm::Protobuf),
            _ => None,
        }
    }

    /// Encoding of watch events. They are never indented.
    pub(super) fn event_form(&self) -> SharedForm {
        match self.negotiated.format {
            Format::Json | Format::Yaml => SharedForm::Json,
            Format::Protobuf => SharedForm::Protobuf,
        }
    }

    /// Encodes an object, or gets it from the shared cache.
    pub(super) fn encoded(
        &self,
        form: SharedForm,
        entry: &Entry,
        revision: Revision,
    ) -> Result<Bytes, Status> {
        self.get_or_encode(form as u32, entry, revision, || match self.as_stored(form, entry, revision) {
            Some(bytes) => Ok(bytes),
            None => form.encode(&self.value(entry, revision)?),
        })
    }

    /// Copies the encoding from the stored bytes, if the object is stored as it is served.
    fn as_stored(&self, form: SharedForm, entry: &Entry, revision: Revision) -> Option<Bytes> {
        let resource = &self.endpoint.resource;
        let version = self.endpoint.version();
        let stored = entry.value().ok()?;
        match form {
            SharedForm::Json => serve::json(resource, version, stored, revision.get()).map(Bytes::from),
            SharedForm::Protobuf => serve::protobuf(resource, version, stored, revision.get()),
        }
    }

    /// Gets an encoding from the shared cache, or makes and caches it.
    fn get_or_encode(
        &self,
        form: u32,
        entry: &Entry,
        revision: Revision,
        make: impl FnOnce() -> Result<Bytes, Status>,
    ) -> Result<Bytes, Status> {
        let generation = self.endpoint.resource.generation;
        let key = EncodingKey::current(entry, generation, self.group_version.clone(), form);
        let key = key.map(|key| if revision == entry.mod_revision() { key } else { key.shown_at(revision) });

        let encodings = self.server.cache.encodings();
        if let Some(found) = key.as_ref().and_then(|key| encodings.get(key)) {
            return Ok(found);
        }

        let made = make()?;
        if let Some(key) = key {
            encodings.put(key, made.clone());
        }
        Ok(made)
    }
}
