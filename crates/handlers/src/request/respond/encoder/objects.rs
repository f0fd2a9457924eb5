//! Sources of the items of a list, and their order.

use super::ResponseEncoder;
use crate::request::respond::As;
use pintle_config::cache_status;
use pintle_meta::{Status, Value};
use pintle_watchcache::{Entry, ListReader};
use std::sync::Arc;
use std::vec;

/// Number of objects that a webhook gets at once.
const BATCH_OBJECTS: usize = 500;
/// Bytes of the objects that a webhook gets at once. The last object may exceed this. The response has a
/// limit of 3 MiB.
const BATCH_BYTES: usize = 1024 * 1024;

/// Iterator over the objects of a list. A clone continues at the same position.
#[derive(Clone, Debug)]
pub(super) enum Objects {
    /// Stored objects, in the order of their keys.
    Read(ListReader),
    /// Stored objects in another order.
    Sorted(vec::IntoIter<Arc<Entry>>),
    /// Stored objects that a webhook converts.
    Converted(Box<ConvertedObjects>),
    /// Objects that are not stored.
    Made(vec::IntoIter<Value>),
}

/// Objects that a webhook converts, several at a time.
#[derive(Clone, Debug)]
pub(super) struct ConvertedObjects {
    source: Objects,
    encoder: ResponseEncoder,
    ready: vec::IntoIter<Arc<Entry>>,
}

/// Object of a list.
#[derive(Clone, Debug)]
pub(super) enum Object {
    Stored(Arc<Entry>),
    Made(Value),
}

impl Objects {
    /// The next object; `None` at the end.
    ///
    /// # Errors
    /// If it can't be read.
    pub(super) async fn next(&mut self) -> Result<Option<Object>, Status> {
        Ok(match self {
            Objects::Read(reader) => reader.next().await.map_err(cache_status)?.map(Object::Stored),
            Objects::Sorted(entries) => entries.next().map(Object::Stored),
            Objects::Converted(converted) => return Box::pin(converted.next()).await,
            Objects::Made(values) => values.next().map(Object::Made),
        })
    }

    /// The same objects, converted by the webhook of their CRD.
    pub(super) fn converted(self, encoder: &ResponseEncoder) -> Objects {
        let ready = Vec::new().into_iter();
        Objects::Converted(Box::new(ConvertedObjects { source: self, encoder: encoder.clone(), ready }))
    }
}

impl ConvertedObjects {
    async fn next(&mut self) -> Result<Option<Object>, Status> {
        if let Some(entry) = self.ready.next() {
            return Ok(Some(Object::Stored(entry)));
        }

        let mut entries = Vec::new();
        let mut size = 0;
        while entries.len() < BATCH_OBJECTS && size < BATCH_BYTES {
            match self.source.next().await? {
                Some(Object::Stored(entry)) => {
                    size += entry.size();
                    entries.push(entry);
                }
                Some(Object::Made(value)) => return Ok(Some(Object::Made(value))),
                None => break,
            }
        }

        let ResponseEncoder { server, endpoint, .. } = &self.encoder;
        let converted = server.conversions.entries(&endpoint.resource, endpoint.version(), entries).await?;
        self.ready = converted.into_iter();
        Ok(self.ready.next().map(Object::Stored))
    }
}

impl ResponseEncoder {
    /// Sorts the objects for the response. Only tables of some kinds are not in the order of keys.
    pub(super) async fn in_order(&self, objects: Objects) -> Result<Objects, Status> {
        if !matches!(self.negotiated.shape, As::Table(_)) {
            return Ok(objects);
        }

        let mut ahead = objects.clone();
        let mut sorted = Vec::new();
        while let Some(object) = ahead.next().await? {
            let order = self.endpoint.resource.strategy.row_order(&self.object_value(object.clone())?);
            match object {
                // 0 means that the kind does not sort its rows.
                Object::Stored(entry) if order != 0 => sorted.push((order, entry)),
                _ => return Ok(objects),
            }
        }

        sorted.sort_by_key(|(order, _)| *order);
        let entries: Vec<_> = sorted.into_iter().map(|(_, entry)| entry).collect();
        Ok(Objects::Sorted(entries.into_iter()))
    }

    /// The object in the endpoint's version.
    pub(super) fn object_value(&self, object: Object) -> Result<Value, Status> {
        match object {
            Object::Stored(entry) => self.value(&entry, entry.mod_revision()),
            Object::Made(value) => Ok(value),
        }
    }
}
