//! Multi-version index of the keys (etcd's mvcc): which versions each key has since the last compaction. Values are
//! read through [`RecordReader`], unless the index keeps the current ones.
//!
//! ```text
//! KeyIndex       key -> versions (mod revision, create revision, version, lease)
//!                  |  ChangeId: revision and position within it
//!                  v
//! RecordReader   ChangeId -> record: key, value and version; immutable
//! ```
//!
//! This module is independent of consensus, files and connections.

mod entry;
mod index;
mod key_map;
mod key_versions;
mod lease;
mod packed_keys;
mod record;

pub use index::{IndexedKey, KeyIndex, Span};
pub use key_map::KeyMap;
pub use key_versions::{KeyVersions, Version};
pub use lease::{Checkpoint, LeaseRecord};
pub use packed_keys::PackedKey;
pub use record::{Change, Record};

use std::fmt::Debug;

/// Identifies one change: its revision, and its position among the changes of that revision (etcd's main and sub
/// revision).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ChangeId {
    /// The revision.
    pub revision: u64,
    /// The position, from 0.
    pub sub: u32,
}

/// A change, and the length of its encoded record. Ordered like its ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SizedChange {
    /// The change.
    pub at: ChangeId,
    /// Length in bytes.
    pub bytes: u32,
}

/// A record is damaged.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the record of revision {}.{} is damaged: {reason}", at.revision, at.sub)]
pub struct Damaged {
    /// The damaged record.
    pub at: ChangeId,
    /// What is wrong.
    pub reason: String,
}

/// Reads records.
pub trait RecordReader: Debug + Send + Sync {
    /// Reads the record of a change that is not compacted.
    ///
    /// # Errors
    /// [`Damaged`] when the record is missing or its checksum is wrong.
    fn get(&self, at: ChangeId) -> Result<Record, Damaged>;
}
