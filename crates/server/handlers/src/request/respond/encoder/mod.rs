//! Encoding of responses: objects, lists and watch events, in JSON, YAML or protobuf, as whole objects,
//! partial metadata or table rows.
//!
//! Whole objects in compact JSON and in protobuf mostly come from their stored bytes, without decoding. So do lists
//! of metadata.
//! Everything else is decoded first, which needs a [`WorkPermit`]. All lists are encoded while they are sent.

mod json;
mod objects;
mod protobuf;
mod shared;
mod streamed_list;
mod text;
mod type_errors;

pub(crate) use streamed_list::{Items, respond as streamed};

use super::document;
use super::negotiate::{As, Format, Negotiated};
use crate::request::receive::memory_of;
use crate::server::Server;
use bytes::Bytes;
use http::request::Parts;
use objects::Objects;
use pintle_context::Query;
use pintle_flowcontrol::cpu::WorkPermit;
use pintle_flowcontrol::memory::RequestMemory;
use pintle_meta::{KubernetesVersion, List, Map, Object, Status, Str, Value};
use pintle_resources::{Reads, ResourceEndpoint, undecodable_status, work_size};
use pintle_schema::resource::{Resource, Version, View};
use pintle_schema::table::{self, IncludeObject};
use pintle_schema::{form, partial, serve};
use pintle_storage::Revision;
use pintle_transport::{Response, response};
use pintle_watchcache::{Converter, Entry, EventFormat, ListReader, WatchEvent};
use shared::{SharedForm, event_type};
use std::sync::Arc;

/// Encodes the objects of one resource as negotiated with the client.
#[derive(Clone, Debug)]
pub(crate) struct ResponseEncoder {
    server: Arc<Server>,
    endpoint: ResourceEndpoint,
    negotiated: Negotiated,
    include: IncludeObject,
    group_version: Str,
    /// Name of the object that the table of a list marks as the default.
    default_name: Option<Str>,
    /// Pays for the objects of a read. A write has none, because it can no longer be rejected.
    payer: Option<Arc<RequestMemory>>,
}

/// One page of a list.
#[derive(Clone, Debug)]
pub(crate) struct ListPage {
    /// Objects of the page, in the order of their keys.
    pub objects: ListReader,
    /// Whether their selectors may have to decode them.
    pub selection_decodes: bool,
    /// Revision of the list, and how it continues.
    pub meta: ListMeta,
}

/// Metadata of a list. Upstream: metav1.ListMeta
#[derive(Clone, Debug)]
pub(crate) struct ListMeta {
    /// Revision at which the list was read.
    pub revision: Revision,
    /// Token for the next page; `None` on the last one.
    pub continue_token: Option<String>,
    /// Number of objects after this page, if known.
    pub remaining: Option<u64>,
    /// Selector of the shard, if the list has only one shard of the objects.
    pub shard_selector: Option<String>,
}

impl ResponseEncoder {
    /// Creates the encoder for one request.
    ///
    /// # Errors
    /// 400 for an invalid `includeObject` in a request for a table.
    pub(crate) fn new(
        server: &Arc<Server>,
        endpoint: &ResourceEndpoint,
        negotiated: Negotiated,
        query: &Query,
    ) -> Result<ResponseEncoder, Status> {
        let include = match &negotiated.shape {
            As::Table(_) => {
                IncludeObject::parse(query.first("includeObject").unwrap_or_default()).map_err(|error| {
                    Status::bad_request(format!("Unable to convert to Table as requested: {error}"))
                })?
            }
            _ => IncludeObject::default(),
        };

        Ok(ResponseEncoder {
            server: Arc::clone(server),
            endpoint: endpoint.clone(),
            negotiated,
            include,
            group_version: endpoint.version().kind.api_version(),
            default_name: None,
            payer: None,
        })
    }

    /// The encoder of the get, list or watch with this head.
    pub(crate) fn for_read(mut self, head: &Parts) -> ResponseEncoder {
        self.payer = memory_of(head);
        self
    }

    /// What converts stored objects for this encoder, at the cost of its request; `None` if the resource has no webhook.
    /// `selectors` is what the selectors of the request read.
    pub(crate) fn converter(&self, selectors: Reads) -> Option<Arc<dyn Converter>> {
        if !self.has_webhook() {
            return None;
        }

        let reads = if self.is_metadata_only() { selectors } else { Reads::Objects };
        self.server.apis.conversions.paid_by(self.payer.clone()).converter(&self.endpoint, reads)
    }

    /// Response with a cached object.
    ///
    /// # Errors
    /// 500 if the stored bytes can't be decoded, 406 for a representation that only lists have.
    pub(crate) async fn entry(self, entry: Arc<Entry>) -> Result<Response, Status> {
        let content_type = self.negotiated.format.content_type();
        let form = if *self.endpoint.view() == View::Whole { self.shared_form() } else { None };
        if let Some(body) = form.and_then(|form| self.copied_body(form, &entry)) {
            return Ok(response::bytes(200, content_type, body));
        }

        let threads = self.server.flows.threads.of_current_request();
        let decoded = async move {
            let permit = &mut WorkPermit::acquire().await;
            if let Some(form) = form {
                let object = self.encoded(permit, form, &entry, entry.mod_revision())?;
                return Ok(response::bytes(200, content_type, form.body(object)));
            }

            let object = self.value(permit, &entry, entry.mod_revision())?;
            self.endpoint.check_document(&object)?;
            self.object(200, self.endpoint.document_of(object))
        };
        threads.run(Box::pin(decoded)).await
    }

    /// Response with a copy of the message that a write has stored. `None` if the client gets anything else
    /// than that object in protobuf.
    pub(crate) fn written(&self, code: u16, stored: &[u8], revision: Revision) -> Option<Response> {
        if self.shared_form() != Some(SharedForm::Protobuf) || *self.endpoint.view() != View::Whole {
            return None;
        }

        let body = serve::with_revision(self.endpoint.version(), stored, revision.get())?;
        Some(response::bytes(code, self.negotiated.format.content_type(), body))
    }

    /// Whether a webhook has to convert objects before they are encoded. That includes their metadata,
    /// because it may change labels and annotations.
    pub(crate) fn has_webhook(&self) -> bool {
        self.endpoint.resource.strategy.conversion_webhook().is_some()
    }

    /// Whether the client gets nothing of an object but its metadata.
    fn is_metadata_only(&self) -> bool {
        matches!(self.negotiated.shape, As::Partial(_) | As::PartialList(_))
    }

    /// Response with an object.
    ///
    /// # Errors
    /// 406 for a representation that only lists have.
    pub(crate) fn object(&self, code: u16, object: Value) -> Result<Response, Status> {
        let document = match &self.negotiated.shape {
            As::Object => object,
            As::Partial(version) => self.partial(&object, version),
            As::PartialList(_) => return Err(self.not_a_list()),
            As::Table(version) => {
                let meta = Value::from([("resourceVersion", object.resource_version().into())]);
                let columns = self.endpoint.own_columns().unwrap_or(&self.endpoint.version().columns);
                table::table(version, Some(columns), meta, vec![self.row(&object)])
            }
        };
        Ok(document::object(code, &self.negotiated, &document, self.release()))
    }

    /// Response with a list.
    ///
    /// # Errors
    /// If one of the first objects can't be read, and 406 for a representation that only objects have.
    pub(crate) async fn list(self, listed: ListPage) -> Result<Response, Status> {
        let objects = Objects::Read {
            reader: Box::new(listed.objects),
            selection_decodes: listed.selection_decodes,
            payer: self.payer.clone(),
        };
        self.list_of(objects, listed.meta.to_value()).await
    }

    /// Response with a list of objects that are not stored.
    ///
    /// # Errors
    /// 406 for a representation that only objects have.
    pub(crate) async fn made(self, objects: Vec<Value>) -> Result<Response, Status> {
        self.list_of(Objects::Made(objects.into_iter()), Value::Map(Map::new())).await
    }

    async fn list_of(mut self, objects: Objects, meta: Value) -> Result<Response, Status> {
        let empty = self.empty_list(meta)?;
        let objects = self.in_order(objects).await?;
        self.default_name = self.find_default(&objects).await?;

        match self.negotiated.format {
            Format::Protobuf => self.list_in_protobuf(objects, &empty).await,
            Format::Json | Format::Yaml => self.list_in_text(objects, &empty).await,
        }
    }

    /// Converts an object to an item of a list.
    fn item(&self, object: Value) -> Result<Value, Status> {
        match self.negotiated.shape {
            As::Object if self.endpoint.version().schema.is_open() => Ok(object),
            As::Object => Ok(untyped(object)),
            _ => self.shaped(object),
        }
    }

    /// Converts an object to the representation that the client requests for items.
    fn shaped(&self, object: Value) -> Result<Value, Status> {
        Ok(match &self.negotiated.shape {
            As::Object => object,
            As::PartialList(version) => self.partial(&object, version),
            As::Table(_) => self.row(&object),
            As::Partial(_) => return Err(self.is_a_list()),
        })
    }

    /// The list without its items.
    fn empty_list(&self, meta: Value) -> Result<Value, Status> {
        Ok(match &self.negotiated.shape {
            As::Table(version) => {
                table::table(version, Some(self.endpoint.version().columns.as_slice()), meta, Vec::new())
            }
            As::PartialList(version) => partial::list(Vec::new(), meta, version),
            As::Object => self.list_document(meta),
            As::Partial(_) => return Err(self.is_a_list()),
        })
    }

    /// Whether the client gets tables. Even a bookmark then has a cell for each column, and a CRD can have thousands.
    pub(crate) fn is_table(&self) -> bool {
        matches!(self.negotiated.shape, As::Table(_))
    }

    /// Everything that [`event`](Self::event) reads of the request. Watches with the same format share their events.
    pub(crate) fn event_format(&self, first: bool) -> EventFormat {
        let (shape, meta_version) = match &self.negotiated.shape {
            As::Object => (0, ""),
            As::Partial(version) | As::PartialList(version) => (1, version.as_str()),
            // Only the first event of a table has its columns.
            As::Table(version) if first => (2, version.as_str()),
            As::Table(version) => (3, version.as_str()),
        };
        debug_assert!(matches!(meta_version, "" | "v1" | "v1beta1"), "each version needs its own number");

        let parts = [self.event_form() as u8, shape, u8::from(meta_version == "v1"), self.include as u8];
        EventFormat {
            media_type: u32::from_le_bytes(parts),
            generation: self.endpoint.resource.generation,
            version: self.group_version.clone(),
        }
    }

    /// Encodes a watch event without decoding its object; `None` if that is not possible.
    pub(crate) fn copied_event(&self, event: &WatchEvent) -> Option<Bytes> {
        if self.negotiated.shape != As::Object {
            return None;
        }
        let form = self.event_form();
        Some(form.event(event_type(event.kind), &self.copied(form, &event.entry, event.revision)?))
    }

    /// Encodes any watch event. `first`: it is the first event of the watch.
    ///
    /// # Errors
    /// 500 if the stored bytes can't be decoded.
    pub(crate) fn event(
        &self,
        permit: &mut WorkPermit,
        event: &WatchEvent,
        first: bool,
    ) -> Result<Bytes, Status> {
        let form = self.event_form();
        let document = if self.negotiated.shape == As::Object {
            self.encoded(permit, form, &event.entry, event.revision)?
        } else {
            let value = self.value(permit, &event.entry, event.revision)?;
            form.encode(&self.event_document(&value, first), self.release())?
        };
        Ok(form.event(event_type(event.kind), &document))
    }

    /// Encodes a bookmark event.
    ///
    /// # Errors
    /// 500 if it can't be encoded, which is not expected.
    pub(crate) fn bookmark(
        &self,
        revision: Revision,
        initial_events_end: bool,
        first: bool,
    ) -> Result<Bytes, Status> {
        let version = self.endpoint.version();
        let object = form::bookmark(&self.endpoint.resource, version, revision.get(), initial_events_end);

        let form = self.event_form();
        let document = form.encode(&self.event_document(&object, first), self.release())?;
        Ok(form.event("BOOKMARK", &document))
    }

    /// Encodes the error event that ends a watch.
    pub(crate) fn error_event(&self, status: &Status) -> Bytes {
        let form = self.event_form();
        form.event("ERROR", &form.encode(&status.to_value(), self.release()).unwrap_or_default())
    }

    /// Kubernetes version of the server.
    fn release(&self) -> KubernetesVersion {
        self.server.config.feature_gates.version()
    }

    fn event_document(&self, object: &Value, first: bool) -> Value {
        match &self.negotiated.shape {
            As::Object => object.clone(),
            As::Partial(version) | As::PartialList(version) => self.partial(object, version),
            As::Table(version) => {
                let meta = Value::from([("resourceVersion", object.resource_version().into())]);
                let columns = if first { Some(self.endpoint.version().columns.as_slice()) } else { None };
                table::table(version, columns, meta, vec![self.row(object)])
            }
        }
    }

    fn list_document(&self, meta: Value) -> Value {
        let version = self.endpoint.version();
        let api_version = Value::String(self.group_version.clone());
        let items = Value::List(List::default());
        if version.schema.is_open() {
            return open_list(&self.endpoint.resource.names.list_kind, api_version, meta, items);
        }

        Value::from([
            ("kind", format!("{}List", version.kind.kind).into()),
            ("apiVersion", api_version),
            ("metadata", meta),
            ("items", items),
        ])
    }

    fn value(&self, permit: &mut WorkPermit, entry: &Entry, revision: Revision) -> Result<Value, Status> {
        let is_indented = self.negotiated.pretty || self.negotiated.format == Format::Yaml;
        let indentation =
            if is_indented { entry.value().map_or(0, |stored| work_size::of_indentation(stored)) } else { 0 };
        decode(permit, indentation, &self.endpoint.resource, self.endpoint.version(), entry, revision)
    }

    fn partial(&self, object: &Value, version: &str) -> Value {
        partial::object(object, version, self.endpoint.resource.strategy.conversion_annotations())
    }

    fn row(&self, object: &Value) -> Value {
        let now = self.server.sources.unix_seconds();
        let version = match &self.negotiated.shape {
            As::Table(version) => version,
            _ => "v1",
        };

        let mut row = match self.endpoint.own_columns() {
            Some(columns) => {
                let schema = self.endpoint.document_schema();
                table::view_row(columns, schema, object, self.include, version, now)
            }
            None => table::row(
                &self.endpoint.resource,
                self.endpoint.version(),
                object,
                self.include,
                version,
                now,
            ),
        };

        if self.default_name.as_ref().is_some_and(|name| name.as_str() == object.name()) {
            table::mark_default(&mut row);
        }
        row
    }
}

impl ListMeta {
    fn to_value(&self) -> Value {
        let mut map = Map::new();
        map.insert("resourceVersion", self.revision.to_string());
        if let Some(token) = &self.continue_token {
            map.insert("continue", token.as_str());
        }
        if let Some(remaining) = self.remaining {
            map.insert("remainingItemCount", i64::try_from(remaining).unwrap_or(i64::MAX));
        }
        if let Some(selector) = &self.shard_selector {
            map.insert("shardInfo", Value::from([("selector", selector.as_str().into())]));
        }
        Value::Map(map)
    }
}

/// The only way in which a get, list or watch decodes a stored object. The permit holds the memory for the object, its
/// encoding and `further_bytes`, so keep it until the object is dropped.
///
/// # Errors
/// 500 if the stored bytes can't be decoded.
pub(crate) fn decode(
    permit: &mut WorkPermit,
    further_bytes: usize,
    resource: &Resource,
    version: &Version,
    entry: &Entry,
    revision: Revision,
) -> Result<Value, Status> {
    let bytes = entry.value().map_err(Status::internal)?;
    let storage = resource.storage.as_ref().ok_or_else(Status::method_not_allowed)?;

    permit.reserve(work_size::of_stored(resource, bytes) + further_bytes);
    form::from_stored(resource, storage, version, bytes, revision.get())
        .map_err(|error| undecodable_status(entry.key(), &error))
}

/// List of custom objects, with its members sorted by name.
fn open_list(kind: &Str, api_version: Value, mut meta: Value, items: Value) -> Value {
    if let Some(meta) = meta.as_map_mut() {
        if !meta.contains_key("continue") {
            meta.insert("continue", "");
        }
        meta.sort();
    }

    Value::from([
        ("apiVersion", api_version),
        ("items", items),
        ("kind", Value::String(kind.clone())),
        ("metadata", meta),
    ])
}

/// Removes `kind` and `apiVersion`.
fn untyped(mut object: Value) -> Value {
    if let Some(map) = object.as_map_mut() {
        map.remove("kind");
        map.remove("apiVersion");
    }
    object
}
