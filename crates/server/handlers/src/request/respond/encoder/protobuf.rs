//! Protobuf: lists assembled from encoded objects, and watch events with a length prefix.

use super::objects::{Object, Objects};
use super::streamed_list::{self, Items};
use super::{ResponseEncoder, SharedForm};
use crate::request::respond::{self, As, Format};
use bytes::Bytes;
use pintle_flowcontrol::cpu::WorkPermit;
use pintle_meta::{Status, Value};
use pintle_schema::protobuf::wire::{ReverseWriter, put_text, text_len};
use pintle_schema::protobuf::{self, Envelope};
use pintle_schema::serve::ServedMessage;
use pintle_transport::Response;
use std::collections::VecDeque;

/// Field numbers of WatchEvent, and of the RawExtension in it.
const TYPE: u32 = 1;
const OBJECT: u32 = 2;
const RAW: u32 = 1;

/// Bytes of items that are kept while the length of a list is computed. Further items are read twice.
const KEPT_MAX: usize = 1 << 20;

impl ResponseEncoder {
    /// Response with a list. `empty` is the list without its items. The length comes before the items, so all
    /// of them are read once before the response starts.
    pub(super) async fn list_in_protobuf(
        self,
        mut objects: Objects,
        empty: &Value,
    ) -> Result<Response, Status> {
        // Tables have no protobuf encoding.
        let Ok(empty_list) = respond::enveloped(empty, self.release()) else {
            return Ok(respond::document(200, &self.negotiated, empty));
        };
        let empty_list = Envelope::read(&empty_list).map_err(internal)?;

        // A list has metadata in field 1 and items in field 2. PartialObjectMetadataList v1beta1 has them
        // reversed.
        let has_items_first = empty_list.raw.first().is_some_and(|tag| tag >> 3 == 2);
        let field = if has_items_first { 1 } else { 2 };

        let mut kept = VecDeque::new();
        let mut kept_bytes = 0;
        let mut length = 0;
        let mut rest = None;
        loop {
            if kept_bytes >= KEPT_MAX && rest.is_none() {
                rest = Some(objects.clone());
            }
            let Some(object) = objects.next().await? else { break };

            let stored_length = self.message_as_stored(&object).map(|message| message.encoded_len());
            let (item_length, item) = match stored_length {
                Some(length) => (length, Item::Object(object)),
                None => {
                    let message = self.encoded_message(object).await?;
                    (message.len(), Item::Encoded(message))
                }
            };
            length += text_len(field, item_length);
            if rest.is_none() {
                kept_bytes += item_length;
                kept.push_back(item);
            }
        }

        let (before, after): (&[u8], &[u8]) =
            if has_items_first { (&[], empty_list.raw) } else { (empty_list.raw, &[]) };
        let mut head = ReverseWriter::with_capacity(256);
        head.bytes(before);
        protobuf::begin_envelope(&empty_list.api_version, &empty_list.kind, length + after.len(), &mut head);
        let head = head.finish().map_err(internal)?.to_vec();
        let tail = [after, protobuf::END].concat();

        let threads = self.server.flows.threads.of_current_request();
        let items = ProtobufItems { encoder: self, kept, rest, field, length, tail };
        streamed_list::respond(Format::Protobuf.content_type(), head, items, threads).await
    }

    /// The message of an object, if it can be copied from its stored bytes.
    fn message_as_stored<'a>(&'a self, object: &'a Object) -> Option<ServedMessage<'a>> {
        let Object::Stored(entry) = object else { return None };
        let stored = self.stored(entry, entry.mod_revision())?;
        match self.negotiated.shape {
            As::Object => stored.message(),
            As::PartialList(_) => stored.partial_message(),
            _ => None,
        }
    }

    /// The message of any other object, without its envelope. That of its metadata is cached, because the garbage collector
    /// and each other controller of metadata list all custom resources.
    async fn encoded_message(&self, object: Object) -> Result<Bytes, Status> {
        let key = match (&object, &self.negotiated.shape) {
            (Object::Stored(entry), As::PartialList(_)) => self.key_of_metadata(entry),
            _ => None,
        };
        let encodings = self.server.storage.cache.encodings();
        if let Some(cached) = key.as_ref().and_then(|key| encodings.get(key)) {
            return Ok(cached);
        }

        let permit = &mut WorkPermit::acquire().await;
        let envelope = match (object, self.shared_form()) {
            (Object::Stored(entry), Some(form @ SharedForm::Protobuf)) => {
                self.encoded(permit, form, &entry, entry.mod_revision())?
            }
            (object, _) => {
                let object = self.object_value(permit, object)?;
                respond::enveloped(&self.shaped(object)?, self.release())?
            }
        };

        let message = Envelope::read(&envelope).map_err(internal)?.raw;
        if let Some(key) = key {
            encodings.offer(key, &[message]);
        }
        Ok(envelope.slice_ref(message))
    }
}

/// Item of a list.
enum Item {
    /// It is copied or encoded when it is sent.
    Object(Object),
    /// Its message, which had to be encoded to find its length.
    Encoded(Bytes),
}

fn internal(error: impl std::fmt::Display) -> Status {
    Status::internal(error.to_string())
}

/// Items of a list, and the bytes after them.
struct ProtobufItems {
    encoder: ResponseEncoder,
    kept: VecDeque<Item>,
    /// Items after the kept ones.
    rest: Option<Objects>,
    /// Field number of the items in the list.
    field: u32,
    /// Bytes of items that are left to send, by the length in the envelope.
    length: usize,
    tail: Vec<u8>,
}

impl ProtobufItems {
    async fn next(&mut self) -> Result<Option<Item>, Status> {
        if let Some(item) = self.kept.pop_front() {
            return Ok(Some(item));
        }

        let Some(rest) = &mut self.rest else { return Ok(None) };
        Ok(rest.next().await?.map(Item::Object))
    }
}

impl Items for ProtobufItems {
    async fn add_next(&mut self, out: &mut Vec<u8>) -> Result<bool, Status> {
        // All objects are read at one revision, so an item that is encoded twice has the same length. Only a
        // conversion webhook that is asked again can change it.
        let length_changed = || Status::internal("length of list items changed during encoding");
        let Some(item) = self.next().await? else {
            if self.length != 0 {
                return Err(length_changed());
            }
            out.extend_from_slice(&self.tail);
            return Ok(false);
        };

        let start = out.len();
        match item {
            Item::Object(object) => {
                if let Some(message) = self.encoder.message_as_stored(&object) {
                    message.put_field(self.field, out);
                } else {
                    put_text(self.field, &self.encoder.encoded_message(object).await?, out);
                }
            }
            Item::Encoded(message) => put_text(self.field, &message, out),
        }
        self.length = self.length.checked_sub(out.len() - start).ok_or_else(length_changed)?;
        Ok(true)
    }
}

/// Encodes a watch event for an object in its envelope: four bytes of length, then the event, which has no
/// envelope.
pub(super) fn event(kind: &str, object: &[u8]) -> Bytes {
    let mut out = ReverseWriter::with_capacity(object.len() + 40);
    out.message(OBJECT, |out| out.text(RAW, object));
    out.text(TYPE, kind.as_bytes());

    let length = u32::try_from(out.len()).expect("an object is far smaller than 4 GB");
    out.bytes(&length.to_be_bytes());
    out.finish().expect("an event is two messages deep")
}
