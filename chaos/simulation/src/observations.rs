//! Observations of clients: reads of several keys, transactions, leases and watch events.

use bytes::Bytes;
use pintle_storage::{Event, KeyRange, KeyValue, Revision};
use pintle_wire::mvccpb;
use pintle_wire::mvccpb::event::EventType;
use std::collections::BTreeMap;

/// Version of a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Version {
    pub(crate) value: Bytes,
    pub(crate) created: u64,
    pub(crate) modified: u64,
    pub(crate) version: u64,
    pub(crate) lease: i64,
}

/// Keys with their versions.
pub(crate) type Keys = BTreeMap<Bytes, Version>;

/// Result of a range request.
#[derive(Clone, Debug)]
pub(crate) struct Read {
    pub(crate) range: KeyRange,
    /// Highest revision that was acknowledged before the request; 0 for a serializable read.
    pub(crate) floor: u64,
    /// Revision in the response header.
    pub(crate) header: u64,
    /// Revision that was read.
    pub(crate) revision: u64,
    pub(crate) keys: Keys,
    /// Address of the member.
    pub(crate) host: usize,
}

/// Acknowledged transaction that wrote one value to several keys.
#[derive(Clone, Debug)]
pub(crate) struct Written {
    pub(crate) revision: u64,
    pub(crate) keys: Vec<Bytes>,
    pub(crate) value: Bytes,
}

/// Granted lease with a key.
#[derive(Clone, Debug)]
pub(crate) struct Leased {
    pub(crate) key: Bytes,
    /// Granted TTL, in microseconds.
    pub(crate) ttl: u64,
    /// Time of the last successful grant or keepalive request.
    pub(crate) alive: u64,
    /// Whether its revocation was requested.
    pub(crate) revoked: bool,
}

/// Watch event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct WatchEvent {
    pub(crate) key: Bytes,
    pub(crate) revision: u64,
    /// `None` for a deletion.
    pub(crate) version: Option<Version>,
    pub(crate) prev: Option<Version>,
}

/// Events of a watch that was restarted whenever it ended.
#[derive(Clone, Debug)]
pub(crate) struct Watched {
    pub(crate) range: KeyRange,
    pub(crate) prev: bool,
    /// Events with the times of their delivery, in order.
    pub(crate) events: Vec<(u64, WatchEvent)>,
    /// Ranges of revisions whose events were all delivered, both ends included.
    pub(crate) covered: Vec<(u64, u64)>,
    /// Number of starts.
    pub(crate) begun: u64,
}

impl Version {
    pub(crate) fn of(kv: &KeyValue) -> Version {
        Version {
            value: kv.bytes().cloned().unwrap_or_default(),
            created: kv.create_revision.get(),
            modified: kv.mod_revision.get(),
            version: kv.version,
            lease: kv.lease.map_or(0, pintle_storage::LeaseId::get),
        }
    }

    pub(crate) fn of_wire(kv: &mvccpb::KeyValue) -> Version {
        let number = |number: i64| u64::try_from(number).unwrap_or_default();
        Version {
            value: kv.value.clone(),
            created: number(kv.create_revision),
            modified: number(kv.mod_revision),
            version: number(kv.version),
            lease: kv.lease,
        }
    }
}

impl WatchEvent {
    pub(crate) fn of(event: &Event) -> WatchEvent {
        let version = match event {
            Event::Put { kv, .. } => Some(Version::of(kv)),
            Event::Delete { .. } => None,
        };
        WatchEvent {
            key: event.key().clone(),
            revision: event.revision().get(),
            version,
            prev: event.prev().map(Version::of),
        }
    }

    /// Converts an event of the etcd API.
    pub(crate) fn of_wire(event: &mvccpb::Event) -> WatchEvent {
        let kv = event.kv.clone().unwrap_or_default();
        let is_put = event.r#type == i32::from(EventType::Put);
        WatchEvent {
            revision: u64::try_from(kv.mod_revision).unwrap_or_default(),
            version: if is_put { Some(Version::of_wire(&kv)) } else { None },
            prev: event.prev_kv.as_ref().map(Version::of_wire),
            key: kv.key,
        }
    }
}

impl Watched {
    pub(crate) fn new(range: KeyRange, prev: bool) -> Watched {
        Watched { range, prev, events: Vec::new(), covered: Vec::new(), begun: 0 }
    }

    /// Revision up to which all events were delivered.
    pub(crate) fn reached(&self) -> u64 {
        self.covered.last().map_or(0, |(_, to)| *to)
    }

    /// Records that a watch was started at this revision.
    pub(crate) fn begin(&mut self, from: Revision) {
        self.begun += 1;
        if self.reached() + 1 != from.get() || self.covered.is_empty() {
            self.covered.push((from.get(), from.get() - 1));
        }
    }

    /// Records that all events up to this revision were delivered.
    pub(crate) fn reach(&mut self, revision: u64) {
        if let Some((_, to)) = self.covered.last_mut() {
            *to = revision.max(*to);
        }
    }
}
