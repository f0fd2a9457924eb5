//! Watch cache: an in-memory copy of everything below the storage prefix. It serves gets, lists and watches of one API
//! server, and syncs with `storage` through one watch per key range and storage cluster.
//!
//! ```text
//!   storage             initial list, then one watch
//!      |
//!      v
//!   reflector           one key range: /registry/.. | /registry/events/ (not cached) | ..
//!      |  by key prefix
//!      v
//!   resource            pods, services/specs, ..
//!      |-- map          key -> entry; persistent, so a list is a clone of it at one revision
//!      |-- indexes      keys by field value, and by the labels that lists select by
//!      |-- checkpoints  the map as of some recent revisions, for lists at a past revision
//!      |-- ring buffer  recent changes, each with the previous and the current entry
//!      '-- watchers     idle watchers, indexed by namespace, name, field value and label
//!              |
//!              v
//!   watchers            each has a position in the ring buffer, and no queue of its own
//!
//!   encodings           objects that were printed or decoded for a response, shared by all readers and watchers
//! ```
//!
//! Guarantees:
//! - A list contains the objects as of its revision. A consistent list includes every write acknowledged before it was
//!   requested.
//! - A watcher gets every matching change once and in order, without splitting revisions, or its watch expires.
//! - A watch expires only if it has undelivered events, or the cache itself has missed revisions. A slow watcher holds
//!   a position, not events.
//! - Revisions are those of a resource's storage cluster, whose outage holds up only its own resources.
//! - All memory is limited in bytes, or by the number of callers.
//!
//! Modules use only those to their right: `cache, informer > read > watch > reflector > resource`.
//!
//! The crate does not know HTTP, verbs, API versions or users. It does not decode objects: labels and indexed fields
//! are found by scanning the stored bytes.

mod budget;
mod cache;
mod config;
mod context;
mod conversion;
mod encodings;
mod entry;
mod error;
mod event;
mod filter;
mod freshness;
mod informer;
mod latch;
mod observer;
mod outage;
mod progress;
mod read;
mod reflector;
mod resource;
mod ttl_cache;
mod watch;

pub use cache::{ClusterCache, Fence, Placement, ResourceStats, Stats, WatchCache};
pub use config::{Config, ResourceConfig, SeparatePrefix, Timing};
pub use conversion::{ConversionQueue, Converter};
pub use encodings::{EncodingKey, Encodings};
pub use entry::{Entry, IndexedField, Labels, SelectableFieldsId, Unreadable, selectable_text};
pub use error::{Error, Result};
pub use event::{Delivery, EndReason, EventFormat, EventKind, WatchEvent};
pub use filter::{Filter, LabelHint};
pub use freshness::Freshness;
pub use informer::{Informer, InformerError};
pub use observer::{StorageList, StorageObserver};
pub use pintle_cache::{CacheSize, Caches};
pub use read::{CachedView, Count, GetResponse, ListReader, ListRequest, NextPage, Page, ResourceView};
pub use resource::Snapshot;
pub use ttl_cache::TtlCache;
pub use watch::{EncodedEvent, Start, WatchRequest, WatchScope, Watcher};
