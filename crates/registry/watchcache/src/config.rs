//! Configuration of the watch cache: resources, memory limits, timeouts. The defaults suit an API server.

use std::sync::Arc;
use std::time::Duration;

use pintle_retry::Backoff;

use crate::entry::IndexedField;
use crate::observer::StorageObserver;

/// Configuration of a watch cache.
#[derive(Clone, Debug)]
pub struct Config {
    /// Prefix of all keys, with a trailing slash.
    pub storage_prefix: String,
    /// Prefixes that have a storage watch of their own. They must not overlap. The default is `events`, not cached, as
    /// in kube-apiserver.
    pub separate_prefixes: Vec<SeparatePrefix>,
    /// Resources that are registered at the start. More can be [added](crate::WatchCache::add_prefix) later.
    pub resources: Vec<ResourceConfig>,
    /// Most keys that are read from storage in one page.
    pub page_size: u64,
    /// Most pages that each reflector reads at a time while it loads.
    pub pages_in_flight: usize,
    /// Memory for replaced and deleted values, in bytes. They let a watch start at a past revision, and slow watchers
    /// catch up. When it is exceeded, the resource that uses the most is trimmed first.
    /// [`fit_history`](crate::WatchCache::fit_history) gives recent changes more.
    pub ring_bytes: usize,
    /// Memory for [checkpoints](crate::Stats::checkpoints), about, in bytes. They serve lists at recent revisions.
    /// Trimmed like `ring_bytes`.
    pub checkpoint_bytes: usize,
    /// Memory for the encodings of objects that are not served as they are stored, in bytes.
    pub encodings_bytes: usize,
    /// Memory for the values of keys that belong to no registered resource, in bytes for each reflector, and for each
    /// custom resource that [is gone](crate::WatchCache::remove_unused_prefixes). Beyond it only their keys and
    /// revisions are kept.
    pub unregistered_bytes: usize,
    /// Number of past revisions that are read from storage before the cache is ready, so that clients can resume their
    /// watches after a restart instead of listing again. More are read if [`Timing::resume_period`] has more.
    pub backfill_revisions: u64,
    /// Start of the keys that running servers write at each [`Timing::heartbeat_interval`], below the storage prefix.
    /// Their past versions show how old a revision is. The default is that of the API servers' identity Leases.
    pub heartbeat_prefix: String,
    /// Whether storage returns each value in a buffer of its own, as an embedded node does. Slices of larger buffers,
    /// as a client of a remote node returns them, are copied.
    pub values_own_their_buffers: bool,
    /// Timeouts and intervals.
    pub timing: Timing,
    /// Most lists that are read from storage at a time because the cache was not fresh enough within
    /// [`Timing::read_timeout`].
    pub storage_lists: usize,
    /// Receives a report of each list from storage.
    pub observer: Option<Arc<dyn StorageObserver>>,
}

/// A prefix that has a storage watch of its own.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SeparatePrefix {
    /// Below the storage prefix, without leading or trailing slash.
    pub prefix: String,
    /// Whether objects are cached. If not, gets and lists read storage, and only watches are served from here.
    pub cached: bool,
}

/// Keys of one resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResourceConfig {
    /// Below the storage prefix, one or two segments, without leading or trailing slash: `pods`, `services/specs`.
    pub prefix: String,
    /// Fields by whose values watchers and lists find objects.
    pub fields: Vec<IndexedField>,
}

/// Timeouts and intervals.
#[derive(Clone, Copy, Debug)]
pub struct Timing {
    /// Timeout of a read that waits for a revision, or for the cache to load.
    pub read_timeout: Duration,
    /// Timeout of a consistent get that waits for the cache. After it the key is read from storage.
    pub get_timeout: Duration,
    /// Delay before storage is asked for a progress notification for a waiting reader, as the watch mostly catches up
    /// within it. A consistent read also asks once without this delay.
    pub progress_delay: Duration,
    /// Interval of progress requests while readers wait.
    pub progress_interval: Duration,
    /// Interval of progress requests while no reader waits. They advance watch bookmarks, and keep the watch of a quiet
    /// range above the compacted revision.
    pub progress_idle_interval: Duration,
    /// Age of a revision from which a watch should be able to resume, if memory allows: the age of a client's last
    /// bookmark, 30 s at most, and as long again to reach another server.
    pub resume_period: Duration,
    /// Least time between two writes of a key of [`Config::heartbeat_prefix`]. Not zero.
    pub heartbeat_interval: Duration,
    /// Timeout of reading past revisions at the start.
    pub backfill_timeout: Duration,
    /// How long a storage watch may deliver nothing while the current revision advances. After it the watch is opened
    /// again.
    pub stall_timeout: Duration,
    /// How long a storage watch may be disconnected before client watches end and the cache is no longer ready.
    pub outage_timeout: Duration,
    /// Delays between attempts to load or to open a watch.
    pub backoff: Backoff,
}

impl Default for Config {
    fn default() -> Config {
        Config {
            storage_prefix: "/registry/".to_owned(),
            separate_prefixes: vec![SeparatePrefix { prefix: "events".to_owned(), cached: false }],
            resources: Vec::new(),
            page_size: 10_000,
            pages_in_flight: 4,
            ring_bytes: 64 << 20,
            checkpoint_bytes: 16 << 20,
            encodings_bytes: 64 << 20,
            unregistered_bytes: 64 << 20,
            backfill_revisions: 20_000,
            heartbeat_prefix: "leases/kube-system/apiserver-".to_owned(),
            values_own_their_buffers: false,
            timing: Timing::default(),
            storage_lists: 4,
            observer: None,
        }
    }
}

impl Default for Timing {
    fn default() -> Timing {
        Timing {
            read_timeout: Duration::from_secs(3),
            get_timeout: Duration::from_millis(10),
            progress_delay: Duration::from_millis(2),
            progress_interval: Duration::from_millis(100),
            progress_idle_interval: Duration::from_secs(5),
            resume_period: Duration::from_secs(60),
            heartbeat_interval: Duration::from_secs(10),
            backfill_timeout: Duration::from_secs(10),
            stall_timeout: Duration::from_secs(30),
            outage_timeout: Duration::from_secs(30),
            backoff: Backoff::new(Duration::from_millis(100), Duration::from_secs(5)),
        }
    }
}

impl ResourceConfig {
    /// A resource without indexed fields.
    pub fn new(prefix: impl Into<String>) -> ResourceConfig {
        ResourceConfig { prefix: prefix.into(), fields: Vec::new() }
    }
}
