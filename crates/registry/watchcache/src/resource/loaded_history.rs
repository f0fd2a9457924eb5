//! History of one resource while it is read from storage, before it becomes the ring buffer. Unlike there, changes
//! arrive in any order, and may arrive twice.

use super::horizons::{Horizon, Horizons};
use super::publish::change_of;
use crate::entry::{Entry, IndexedField};
use bytes::Bytes;
use pintle_storage::{Event, KeyValue, Revision};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The newest changes of a resource, and the horizons of those that had no room.
#[derive(Debug, Default)]
pub(crate) struct LoadedHistory {
    /// Length of the prefix of the resource's keys.
    prefix: usize,
    /// The indexed fields to which `dropped` refers.
    pub(super) fields: Arc<[IndexedField]>,
    /// With previous values. All are after `last_dropped`.
    pub(super) events: BTreeMap<(Revision, Bytes), Event>,
    pub(super) dropped: Horizons,
    last_dropped: Revision,
    bytes: usize,
}

impl LoadedHistory {
    pub(crate) fn new(prefix: usize, fields: Arc<[IndexedField]>) -> LoadedHistory {
        LoadedHistory { prefix, fields, ..LoadedHistory::default() }
    }

    /// Size of the keys, and of the old and new values.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(crate) fn add(&mut self, event: Event) {
        if event.revision() <= self.last_dropped {
            self.note_dropped(event);
            return;
        }

        self.bytes += event_size(&event);
        if let Some(repeated) = self.events.insert((event.revision(), event.key().clone()), event) {
            self.bytes -= event_size(&repeated);
        }
    }

    /// Drops the oldest changes until `bytes` are freed. It drops whole revisions, because a watch can only start
    /// between two of them.
    pub(crate) fn shrink(&mut self, bytes: usize) {
        let target = self.bytes.saturating_sub(bytes);
        while let Some(oldest) = self.events.first_entry() {
            let revision = oldest.get().revision();
            if self.bytes <= target && revision > self.last_dropped {
                break;
            }

            let event = oldest.remove();
            self.bytes -= event_size(&event);
            self.last_dropped = revision;
            self.note_dropped(event);
        }
    }

    /// No watcher has a position yet, so the horizons need no sequence numbers.
    fn note_dropped(&mut self, event: Event) {
        let floor = event.revision();
        match change_of(event, |kv| Entry::transient(kv, self.prefix)) {
            Some(change) => self.dropped.note_dropped(&change, 0, &self.fields),
            None => self.dropped.note_gap(Horizon { first: 0, floor }),
        }
    }
}

fn event_size(event: &Event) -> usize {
    let value_size = |kv: &KeyValue| kv.bytes().map_or(0, |bytes| bytes.len());
    let current = match event {
        Event::Put { kv, .. } => value_size(kv),
        Event::Delete { .. } => 0,
    };
    event.key().len() + current + event.prev().map_or(0, value_size)
}
