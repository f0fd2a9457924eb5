//! Observations of clients: reads, transactions, leases, rights and watch events. Times are in microseconds on the
//! clock of the clients, unless they are called logical.

use crate::keys::without_padding;
use bytes::Bytes;
use pintle_storage::{Event, KeyRange, KeyValue, LeaseId, RangeResponse};
use pintle_wire::mvccpb;
use pintle_wire::mvccpb::event::EventType;
use pintle_wire::pintle::command::AuthError;
use std::collections::BTreeMap;

/// Version of a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Version {
    /// Without its padding.
    pub(crate) value: Bytes,
    pub(crate) created: u64,
    pub(crate) modified: u64,
    pub(crate) version: u64,
    pub(crate) lease: i64,
}

/// Keys with their versions.
pub type Keys = BTreeMap<Bytes, Version>;

/// One process of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ProcessId {
    /// Number of the member.
    pub member: usize,
    /// It differs after a restart.
    pub incarnation: u64,
}

/// Result of a range request.
#[derive(Clone, Debug)]
pub struct Read {
    pub(crate) range: KeyRange,
    /// Highest revision that was acknowledged before the request; `None` for a serializable read.
    pub floor: Option<u64>,
    /// Revision in the response header.
    pub(crate) header: u64,
    /// Revision that was read.
    pub(crate) revision: u64,
    pub(crate) keys: Keys,
    /// The process that has responded, if that is certain.
    pub(crate) process: Option<ProcessId>,
    /// Logical time of the request.
    pub(crate) begun: i64,
    /// Logical time of the response.
    pub(crate) ended: i64,
}

/// Acknowledged transaction that wrote one value to several keys.
#[derive(Clone, Debug)]
pub struct Written {
    /// Revision of the response.
    pub revision: u64,
    /// All keys that it wrote.
    pub keys: Vec<Bytes>,
    /// Without its padding.
    pub value: Bytes,
}

/// Granted lease with a key.
#[derive(Clone, Debug)]
pub struct Leased {
    pub(crate) key: Bytes,
    /// Whether the write of the key was acknowledged.
    pub(crate) is_attached: bool,
    /// Time for which it must last after a renewal.
    pub(crate) lifetime: u64,
    /// Time of the last successful grant or keepalive request.
    pub(crate) renewed: u64,
    /// Time at which a keepalive first returned "lease not found".
    pub(crate) not_found: Option<u64>,
    /// Whether the key was found after that.
    pub(crate) is_outlived: bool,
    /// Whether its revocation was requested.
    pub(crate) is_revoked: bool,
}

/// A read or a write of a user whose rights change.
#[derive(Debug)]
pub struct Access {
    /// The key to which the right applies.
    pub key: Bytes,
    /// `None` for a read.
    pub value: Option<Bytes>,
    /// Whether the user had the right during the whole call. `None` if it was being revoked.
    pub has_right: Option<bool>,
    /// `None` if the call has failed for another reason than rights.
    pub verdict: Option<Result<(), AuthError>>,
}

/// Watch event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WatchEvent {
    pub(crate) key: Bytes,
    /// Revision of the change.
    pub revision: u64,
    /// `None` for a deletion.
    pub(crate) version: Option<Version>,
    pub(crate) prev: Option<Version>,
}

/// When an event has arrived.
#[derive(Clone, Copy, Debug)]
pub struct Delivery {
    /// Time on the clock of the clients.
    pub time: u64,
    pub(crate) logical: i64,
}

/// Events of a watch that was restarted whenever it ended.
#[derive(Clone, Debug)]
pub struct Watched {
    pub(crate) range: KeyRange,
    pub(crate) prev: bool,
    /// Whether it must deliver every event. No client compacts a revision that such a watch still needs.
    pub is_complete: bool,
    /// Events in the order of their delivery.
    pub events: Vec<(Delivery, WatchEvent)>,
    /// Ranges of revisions whose events were all delivered, both ends included. A compaction has canceled the watch
    /// after each range but the last.
    pub covered: Vec<(u64, u64)>,
    /// Number of starts.
    pub begun: u64,
}

/// The keys in a response. Like all observations they are copies, because a slice would keep the whole response.
pub(crate) fn keys_of(response: &RangeResponse) -> Keys {
    response.kvs.iter().map(|kv| (Bytes::copy_from_slice(&kv.key), Version::of(kv))).collect()
}

/// A revision or a version of etcd's API. No check accepts the 0 that stands for a negative one.
pub(crate) fn unsigned(number: i64) -> u64 {
    u64::try_from(number).unwrap_or_default()
}

impl Version {
    fn of(kv: &KeyValue) -> Version {
        Version {
            value: kv.bytes().map(|stored| without_padding(stored)).unwrap_or_default(),
            created: kv.create_revision.get(),
            modified: kv.mod_revision.get(),
            version: kv.version,
            lease: kv.lease.map_or(0, LeaseId::get),
        }
    }

    /// Converts a key of etcd's API.
    pub fn of_wire(kv: &mvccpb::KeyValue) -> Version {
        Version {
            value: without_padding(&kv.value),
            created: unsigned(kv.create_revision),
            modified: unsigned(kv.mod_revision),
            version: unsigned(kv.version),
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
            key: Bytes::copy_from_slice(event.key()),
            revision: event.revision().get(),
            version,
            prev: event.prev().map(Version::of),
        }
    }

    /// Converts an event of etcd's API.
    pub(crate) fn of_wire(event: &mvccpb::Event) -> WatchEvent {
        let kv = event.kv.clone().unwrap_or_default();
        let is_put = event.r#type == i32::from(EventType::Put);
        WatchEvent {
            key: Bytes::copy_from_slice(&kv.key),
            revision: unsigned(kv.mod_revision),
            version: if is_put { Some(Version::of_wire(&kv)) } else { None },
            prev: event.prev_kv.as_ref().map(Version::of_wire),
        }
    }
}

impl Watched {
    /// A watch of the changes below a prefix after this revision, which compactions may overtake.
    pub fn new(prefix: &'static str, after: u64) -> Watched {
        let range = KeyRange::prefix(prefix);
        let covered = vec![(after + 1, after)];
        Watched { range, prev: false, is_complete: false, events: Vec::new(), covered, begun: 0 }
    }

    /// The same, but it must deliver every event.
    #[must_use]
    pub fn complete(self) -> Watched {
        Watched { is_complete: true, ..self }
    }

    /// The same with the previous version in each event.
    #[must_use]
    pub fn with_prev(self) -> Watched {
        Watched { prev: true, ..self }
    }

    /// Revision up to which all events were delivered.
    pub(crate) fn reached(&self) -> u64 {
        self.covered.last().map_or(0, |(_, to)| *to)
    }

    /// Records that all events up to this revision were delivered.
    pub(crate) fn reach(&mut self, revision: u64) {
        if let Some((_, to)) = self.covered.last_mut() {
            *to = revision.max(*to);
        }
    }

    /// Records that the watch was canceled, and continues at the oldest revision that is not compacted.
    pub(crate) fn skip_to(&mut self, oldest: u64) {
        self.covered.push((oldest, oldest.saturating_sub(1)));
    }
}
