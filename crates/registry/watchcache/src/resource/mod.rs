//! Resources of the cache: objects, recent changes and watchers.
//!
//! ```text
//!   change --> entry map      key -> entry, as of the last change         lists clone it
//!         |    field index    field value -> keys                         lists of the pods of one node use it
//!         |    label index    label value -> keys                         lists with a label selector use it
//!         |--> checkpoints    the map as of some recent revisions         lists at a past revision start from one
//!         |--> ring buffer    recent changes, previous and current entry  watchers read it from their positions
//!         |    change index   name or field value -> changes              a watcher that is behind skips the others
//!         '--> watcher index  scope -> idle watchers                      woken by matching changes
//! ```
//!
//! All of them change together under one lock. It is never held across an await, during encoding, or while a filter is
//! called.

mod change;
mod change_index;
mod checkpoints;
mod entry_map;
mod field_index;
mod group_key;
mod horizons;
mod label_index;
mod loaded_history;
mod publish;
mod reindex;
mod replace;
mod resource_cache;
mod ring;
mod shared_filter;
mod snapshot;
mod spare_capacity;
mod watcher_index;
mod watcher_state;

pub(crate) use change::{Change, Selected};
pub(crate) use entry_map::EntryMap;
pub(crate) use group_key::GroupKey;
pub(crate) use horizons::Horizon;
pub(crate) use loaded_history::LoadedHistory;
pub(crate) use replace::LoadedResource;
pub(crate) use resource_cache::{ResourceCache, Retention, State, Usage, undo};
pub(crate) use ring::{Ring, Seq};
pub(crate) use shared_filter::SharedFilter;
pub use snapshot::Snapshot;
pub(crate) use snapshot::{IndexLookup, RevocableSnapshot, starting_at, undecryptable};
pub(crate) use watcher_state::Registration;
