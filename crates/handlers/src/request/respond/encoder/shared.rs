//! Whole objects in compact JSON and in protobuf. Most are printed or copied from their stored bytes, which costs
//! about as much as a cache would. The others are decoded once, and their encodings cached for all clients.

use super::{ResponseEncoder, json, protobuf};
use crate::request::respond::{self, As, Format};
use bytes::Bytes;
use pintle_meta::value::to_json;
use pintle_meta::{Status, Value};
use pintle_schema::serve::{ServedMessage, StoredObject, TypeMeta};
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

    /// Encodes an object.
    pub(super) fn encoded(
        &self,
        form: SharedForm,
        entry: &Entry,
        revision: Revision,
    ) -> Result<Bytes, Status> {
        let as_stored = self.stored(entry, revision).and_then(|stored| match form {
            SharedForm::Json => stored.to_json().map(Bytes::from),
            SharedForm::Protobuf => stored.message().map(|message| message.enveloped()),
        });
        match as_stored {
            Some(encoded) => Ok(encoded),
            None => self.decoded_and_encoded(form, entry, revision),
        }
    }

    /// Response body with one object.
    pub(super) fn body(&self, form: SharedForm, entry: &Entry) -> Result<Bytes, Status> {
        let revision = entry.mod_revision();
        if form == SharedForm::Protobuf {
            return self.encoded(form, entry, revision);
        }

        match self.stored(entry, revision).and_then(|stored| stored.to_json()) {
            Some(mut body) => {
                body.push(b'\n');
                Ok(Bytes::from(body))
            }
            None => Ok(json::with_line_end(&self.decoded_and_encoded(form, entry, revision)?)),
        }
    }

    /// Appends an object as an item of a list in compact JSON.
    pub(super) fn put_json_item(&self, entry: &Entry, out: &mut Vec<u8>) -> Result<(), Status> {
        let revision = entry.mod_revision();
        if self.stored(entry, revision).and_then(|stored| stored.put_json(TypeMeta::Omitted, out)).is_some() {
            return Ok(());
        }

        let object = self.decoded_and_encoded(SharedForm::Json, entry, revision)?;
        out.push(b'{');
        out.extend_from_slice(&object[self.omitted_prefix_len().min(object.len())..]);
        Ok(())
    }

    /// Length of the start of an object's compact JSON that is not copied into an item. Items of built-in
    /// kinds have neither `kind` nor `apiVersion`.
    fn omitted_prefix_len(&self) -> usize {
        let version = self.endpoint.version();
        if version.schema.is_open() {
            return "{".len();
        }
        "{\"kind\":\"\",\"apiVersion\":\"\",".len() + version.kind.kind.len() + self.group_version.len()
    }

    /// The stored protobuf message of an object, if it is served as it is.
    pub(super) fn stored_message<'a>(&'a self, entry: &'a Entry) -> Option<ServedMessage<'a>> {
        self.stored(entry, entry.mod_revision())?.message()
    }

    fn stored<'a>(&'a self, entry: &'a Entry, revision: Revision) -> Option<StoredObject<'a>> {
        Some(StoredObject {
            resource: &self.endpoint.resource,
            version: self.endpoint.version(),
            bytes: entry.value().ok()?,
            revision: revision.get(),
            verdict: entry.verdict(),
        })
    }

    /// Encodes an object that has to be decoded, or gets it from the shared cache.
    fn decoded_and_encoded(
        &self,
        form: SharedForm,
        entry: &Entry,
        revision: Revision,
    ) -> Result<Bytes, Status> {
        let generation = self.endpoint.resource.generation;
        let key = EncodingKey::current(entry, generation, self.group_version.clone(), form as u32);
        let key = key.map(|key| if revision == entry.mod_revision() { key } else { key.shown_at(revision) });

        let encodings = self.server.cache.encodings();
        if let Some(found) = key.as_ref().and_then(|key| encodings.get(key)) {
            return Ok(found);
        }

        let made = form.encode(&self.value(entry, revision)?)?;
        let can_be_copied = form == SharedForm::Json
            && self.stored(entry, revision).is_some_and(|stored| stored.compare_with_decoded(&made));
        if !can_be_copied && let Some(key) = key {
            encodings.put(key, made.clone());
        }
        Ok(made)
    }
}
