//! Sources of the items of a list, and their order.

use super::ResponseEncoder;
use crate::request::receive::reserve_for_item;
use crate::request::respond::As;
use pintle_flowcontrol::cpu::{WorkPermit, check_slice};
use pintle_flowcontrol::memory::RequestMemory;
use pintle_meta::{Object as _, Status, Str, Value};
use pintle_resources::cache_status;
use pintle_watchcache::{Entry, ListReader};
use std::sync::Arc;
use std::vec;
use tokio::task::coop::consume_budget;

/// Iterator over the objects of a list. A clone continues at the same position.
#[derive(Clone, Debug)]
pub(super) enum Objects {
    /// Stored objects, in the order of their keys.
    Read { reader: Box<ListReader>, selection_decodes: bool, payer: Option<Arc<RequestMemory>> },
    /// Stored objects that were sorted.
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
    /// If it can't be read, or the wait for the memory to send it is over.
    pub(super) async fn next(&mut self) -> Result<Option<Object>, Status> {
        check_slice();
        let next = match self {
            // The reader yields by itself.
            Objects::Read { reader, selection_decodes, payer } => {
                if *selection_decodes {
                    WorkPermit::acquire().await;
                }
                let Some(entry) = reader.next().await.map_err(cache_status)? else { return Ok(None) };
                if let Some(payer) = payer {
                    reserve_for_item(payer, entry.size()).await?;
                }
                return Ok(Some(Object::Stored(entry)));
            }
            Objects::Collected(entries) => entries.next().map(Object::Stored),
            Objects::Made(values) => values.next().map(Object::Made),
        };
        consume_budget().await;
        Ok(next)
    }
}

impl ResponseEncoder {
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
