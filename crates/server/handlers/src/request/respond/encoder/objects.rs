//! Sources of the items of a list, and their order.

use super::ResponseEncoder;
use crate::request::respond::As;
use pintle_flowcontrol::cpu::{WorkPermit, check_slice};
use pintle_flowcontrol::memory::Part;
use pintle_meta::{Object as _, Status, Str, Value};
use pintle_resources::{cache_status, no_memory_status};
use pintle_watchcache::{Entry, ListReader};
use std::sync::Arc;
use std::vec;
use tokio::task::coop::consume_budget;

/// Number of objects that a webhook gets at once.
const BATCH_OBJECTS: usize = 500;
/// Bytes of the objects that a webhook gets at once. The last object may exceed this.
const BATCH_BYTES: usize = 1024 * 1024;

/// Factor up to which a conversion may enlarge objects without a reservation.
const USUAL_GROWTH: usize = 2;

/// Iterator over the objects of a list. A clone continues at the same position.
#[derive(Clone, Debug)]
pub(super) enum Objects {
    /// Stored objects, in the order of their keys.
    Read { reader: Box<ListReader>, selection_decodes: bool },
    /// Stored objects that were converted or sorted.
    Collected(vec::IntoIter<Arc<Entry>>),
    /// Objects that are not stored.
    Made(vec::IntoIter<Value>),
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
        check_slice();
        let next = match self {
            // The reader yields by itself.
            Objects::Read { reader, selection_decodes } => {
                if *selection_decodes {
                    WorkPermit::acquire().await;
                }
                return Ok(reader.next().await.map_err(cache_status)?.map(Object::Stored));
            }
            Objects::Collected(entries) => entries.next().map(Object::Stored),
            Objects::Made(values) => values.next().map(Object::Made),
        };
        consume_budget().await;
        Ok(next)
    }
}

/// The next objects that a webhook gets at once; none at the end.
async fn next_batch(reader: &mut ListReader) -> Result<Vec<Arc<Entry>>, Status> {
    let mut batch = Vec::new();
    let mut size = 0;
    while batch.len() < BATCH_OBJECTS && size < BATCH_BYTES {
        let Some(entry) = reader.next().await.map_err(cache_status)? else { break };
        size += entry.size();
        batch.push(entry);
    }
    Ok(batch)
}

fn size_of_all(entries: &[Arc<Entry>]) -> usize {
    entries.iter().map(|entry| entry.size()).sum()
}

impl ResponseEncoder {
    /// The objects, converted if a webhook has to do that. It converts all of them before the response
    /// begins, so that its failure becomes the status.
    pub(super) async fn converted(&self, objects: Objects) -> Result<Objects, Status> {
        let mut reader = match objects {
            Objects::Read { reader, .. } if self.has_webhook() => reader,
            other => return Ok(other),
        };

        let mut converted = Vec::new();
        let mut growth = 0;
        loop {
            let batch = next_batch(&mut reader).await?;
            if batch.is_empty() {
                return Ok(Objects::Collected(converted.into_iter()));
            }

            let stored_size = size_of_all(&batch);
            let batch = self.convert(batch).await?;
            growth += size_of_all(&batch).saturating_sub(USUAL_GROWTH * stored_size);
            self.reserve_for_growth(growth)?;
            converted.extend(batch);
        }
    }

    /// Converted objects are shared, and stay in memory like the stored ones. But defaults or the webhook can make them any
    /// number of times as large.
    fn reserve_for_growth(&self, bytes: usize) -> Result<(), Status> {
        let Some(payer) = &self.payer else { return Ok(()) };
        if bytes > self.server.flows.memory.capacity() / 2 {
            let text = "the converted objects don't fit in memory; list fewer at a time with `limit`, or raise the server's memory limit";
            return Err(Status::too_many_requests(text, 1));
        }
        payer.try_reserve(Part::Body, bytes).map_err(no_memory_status)
    }

    /// Sorts the objects for the response. Only tables of some kinds are not in the order of keys.
    pub(super) async fn in_order(&self, objects: Objects) -> Result<Objects, Status> {
        if !self.is_table() {
            return Ok(objects);
        }

        let mut ahead = objects.clone();
        let mut sorted = Vec::new();
        while let Some(object) = ahead.next().await? {
            let permit = &mut WorkPermit::acquire().await;
            let order =
                self.endpoint.resource.strategy.row_order(&self.object_value(permit, object.clone())?);
            match object {
                // 0 means that the kind does not sort its rows.
                Object::Stored(entry) if order != 0 => sorted.push((order, entry)),
                _ => return Ok(objects),
            }
        }

        sorted.sort_by_key(|(order, _)| *order);
        let entries: Vec<_> = sorted.into_iter().map(|(_, entry)| entry).collect();
        Ok(Objects::Collected(entries.into_iter()))
    }

    /// Name of the object that the table marks as the default. `None` for most kinds, and if the list is no table.
    pub(super) async fn find_default(&self, objects: &Objects) -> Result<Option<Str>, Status> {
        let rank_of = match (&self.negotiated.shape, self.endpoint.resource.strategy.default_rank()) {
            (As::Table(_), Some(rank_of)) => rank_of,
            _ => return Ok(None),
        };

        let mut ahead = objects.clone();
        let mut highest = None;
        let mut name = None;
        while let Some(object) = ahead.next().await? {
            let permit = &mut WorkPermit::acquire().await;
            let object = self.object_value(permit, object)?;
            let rank = rank_of(&object);
            if rank > highest {
                highest = rank;
                name = Some(Str::from(object.name()));
            }
        }
        Ok(name)
    }

    /// The object in the endpoint's version.
    pub(super) fn object_value(&self, permit: &mut WorkPermit, object: Object) -> Result<Value, Status> {
        match object {
            Object::Stored(entry) => self.value(permit, &entry, entry.mod_revision()),
            Object::Made(value) => Ok(value),
        }
    }
}
