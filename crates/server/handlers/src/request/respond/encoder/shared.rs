//! Whole objects in compact JSON and in protobuf. Most are copied from their stored bytes. The others are printed
//! from them or decoded, and their encodings cached for all clients.

use super::{ResponseEncoder, json, protobuf};
use crate::request::respond::{self, As, Format};
use bytes::Bytes;
use pintle_flowcontrol::cpu::WorkPermit;
use pintle_meta::value::to_json;
use pintle_meta::{KubernetesVersion, Status, Value};
use pintle_schema::protobuf::MAGIC;
use pintle_schema::serve::{StoredObject, TypeMeta};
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

/// Number of the message of a PartialObjectMetadata in the keys of the cache.
const METADATA: u32 = 2;

impl SharedForm {
    pub(super) fn encode(self, document: &Value, version: KubernetesVersion) -> Result<Bytes, Status> {
        match self {
            SharedForm::Json => Ok(Bytes::from(to_json(document))),
            SharedForm::Protobuf => respond::enveloped(document, version),
        }
    }

    /// Response body with an object in this form.
    pub(super) fn body(self, object: Bytes) -> Bytes {
        match self {
            SharedForm::Json => [&object, json::LINE_END].concat().into(),
            SharedForm::Protobuf => object,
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

    /// Encodes an object without decoding it; `None` if that is not possible.
    pub(super) fn copied(&self, form: SharedForm, entry: &Entry, revision: Revision) -> Option<Bytes> {
        if let Some(cached) = self.cached(form, entry, revision) {
            return Some(cached);
        }

        let stored = self.stored(entry, revision)?;
        match form {
            SharedForm::Json => stored.to_json().map(Bytes::from),
            SharedForm::Protobuf => stored.message().map(|message| message.enveloped()),
        }
    }

    /// Response body with one object; `None` if the object has to be decoded.
    pub(super) fn copied_body(&self, form: SharedForm, entry: &Entry) -> Option<Bytes> {
        let revision = entry.mod_revision();
        if form == SharedForm::Protobuf {
            return self.copied(form, entry, revision);
        }
        if let Some(body) = self.cached_body(form, entry, revision) {
            return Some(body);
        }

        let mut body = self.stored(entry, revision)?.to_json()?;
        body.extend_from_slice(json::LINE_END);

        // An object that is read once is mostly about to be updated.
        if entry.note_request()
            && let Some(key) = self.key_of_printed(entry)
        {
            self.server.storage.cache.encodings().offer(key, &[body.as_slice()]);
        }
        Some(Bytes::from(body))
    }

    /// Appends an object as an item of a list in compact JSON. Appends nothing if the object has to be decoded.
    pub(super) fn copy_json_item(&self, entry: &Entry, out: &mut Vec<u8>) -> Option<()> {
        let Some(cached) = self.cached(SharedForm::Json, entry, entry.mod_revision()) else {
            return self.put_stored_item(entry, out);
        };
        self.put_json_item(&cached, out);
        Some(())
    }

    /// Appends the compact JSON of an object as an item of a list.
    pub(super) fn put_json_item(&self, object: &[u8], out: &mut Vec<u8>) {
        out.push(b'{');
        out.extend_from_slice(&object[self.omitted_prefix_len().min(object.len())..]);
    }

    /// Appends an item that is made from the stored bytes. Appends nothing if the object has to be decoded.
    fn put_stored_item(&self, entry: &Entry, out: &mut Vec<u8>) -> Option<()> {
        let start = out.len();
        self.stored(entry, entry.mod_revision())?.put_json(TypeMeta::Omitted, out)?;

        if let Some(key) = self.key_of_printed(entry) {
            let body: [&[u8]; 7] = [
                b"{\"kind\":\"",
                self.endpoint.version().kind.kind.as_bytes(),
                b"\",\"apiVersion\":\"",
                self.group_version.as_bytes(),
                b"\",",
                &out[start + "{".len()..],
                json::LINE_END,
            ];
            self.server.storage.cache.encodings().offer(key, &body);
        }
        Some(())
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

    pub(super) fn stored<'a>(&'a self, entry: &'a Entry, revision: Revision) -> Option<StoredObject<'a>> {
        Some(StoredObject {
            resource: &self.endpoint.resource,
            version: self.endpoint.version(),
            bytes: entry.value().ok()?,
            revision: revision.get(),
            verdict: entry.verdict(),
        })
    }

    /// Encodes any object. If it has to be decoded, its encoding is cached, unless later reads can copy the stored bytes.
    pub(super) fn encoded(
        &self,
        permit: &mut WorkPermit,
        form: SharedForm,
        entry: &Entry,
        revision: Revision,
    ) -> Result<Bytes, Status> {
        // Another request may have done the work while this one waited for its permit.
        if let Some(copied) = self.copied(form, entry, revision) {
            return Ok(copied);
        }

        let made = form.encode(&self.value(permit, entry, revision)?, self.release())?;
        let can_be_copied = form == SharedForm::Json
            && self.stored(entry, revision).is_some_and(|stored| stored.compare_with_decoded(&made));
        if !can_be_copied && let Some(key) = self.key(form, entry, revision) {
            self.server.storage.cache.encodings().put(key, form.body(made.clone()));
        }
        Ok(made)
    }

    fn cached(&self, form: SharedForm, entry: &Entry, revision: Revision) -> Option<Bytes> {
        let mut object = self.cached_body(form, entry, revision)?;
        if form == SharedForm::Json {
            object.truncate(object.len() - json::LINE_END.len());
        }
        Some(object)
    }

    /// The cache has whole response bodies, so that a get copies nothing.
    fn cached_body(&self, form: SharedForm, entry: &Entry, revision: Revision) -> Option<Bytes> {
        self.server.storage.cache.encodings().get(&self.key(form, entry, revision)?)
    }

    /// Key of the JSON that is printed from a stored message. `None` for stored JSON: a copy of it costs no more than
    /// one from the cache.
    fn key_of_printed(&self, entry: &Entry) -> Option<EncodingKey> {
        if !entry.value().ok()?.starts_with(MAGIC) || self.endpoint.version().schema.is_open() {
            return None;
        }
        self.key(SharedForm::Json, entry, entry.mod_revision())
    }

    /// Key of the message of the object's metadata, which is the same in both versions of meta.k8s.io.
    pub(super) fn key_of_metadata(&self, entry: &Entry) -> Option<EncodingKey> {
        EncodingKey::current(entry, self.endpoint.resource.generation, self.group_version.clone(), METADATA)
    }

    fn key(&self, form: SharedForm, entry: &Entry, revision: Revision) -> Option<EncodingKey> {
        let generation = self.endpoint.resource.generation;
        let key = EncodingKey::current(entry, generation, self.group_version.clone(), form as u32)?;
        Some(if revision == entry.mod_revision() { key } else { key.with_resource_version(revision) })
    }
}
