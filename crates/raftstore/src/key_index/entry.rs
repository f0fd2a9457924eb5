//! What the index holds for one key.

use super::{ChangeId, KeyVersions, Version};
use bytes::Bytes;
use std::borrow::Cow;
use std::num::NonZeroU64;

/// The versions of a key, and perhaps its value.
#[derive(Clone, Debug)]
pub(super) enum IndexEntry {
    /// The key has not changed since its creation, and its value is only on disk. Most Events stay so.
    Created {
        revision: NonZeroU64,
        sub: u32,
        lease: i64,
        record_bytes: u32,
    },
    Other(Box<FullEntry>),
}

const _: () = assert!(size_of::<IndexEntry>() == 24, "millions of keys have an entry");

#[derive(Clone, Debug)]
pub(super) struct FullEntry {
    pub(super) versions: KeyVersions,
    /// Value of the newest version, if it is kept in memory.
    pub(super) value: Option<Bytes>,
}

impl IndexEntry {
    /// The entry of a key that is new to the index.
    pub(super) fn new(version: Version, record_bytes: u32, value: Option<Bytes>) -> IndexEntry {
        let Version { at, lease, .. } = version;
        let is_creation = version.version == 1 && version.created == at.revision;

        match NonZeroU64::new(at.revision) {
            Some(revision) if is_creation && value.is_none() => {
                IndexEntry::Created { revision, sub: at.sub, lease, record_bytes }
            }
            _ => {
                let versions = KeyVersions::new(version, record_bytes);
                IndexEntry::Other(Box::new(FullEntry { versions, value }))
            }
        }
    }

    pub(super) fn versions(&self) -> Cow<'_, KeyVersions> {
        match *self {
            IndexEntry::Created { revision, sub, lease, record_bytes } => {
                let at = ChangeId { revision: revision.get(), sub };
                let version = Version { at, created: at.revision, version: 1, lease };
                Cow::Owned(KeyVersions::new(version, record_bytes))
            }
            IndexEntry::Other(ref full) => Cow::Borrowed(&full.versions),
        }
    }

    /// Value of the newest version, if it is kept in memory.
    pub(super) fn value(&self) -> Option<&Bytes> {
        match self {
            IndexEntry::Created { .. } => None,
            IndexEntry::Other(full) => full.value.as_ref(),
        }
    }

    /// Adds the newest version.
    pub(super) fn push(&mut self, version: Version, record_bytes: u32, value: Option<Bytes>) {
        if let IndexEntry::Other(full) = self {
            full.versions.push(version, record_bytes);
            full.value = value;
            return;
        }

        let mut versions = self.versions().into_owned();
        versions.push(version, record_bytes);
        *self = IndexEntry::Other(Box::new(FullEntry { versions, value }));
    }

    /// `None` if the entry has neither a version that can be compacted nor a value.
    pub(super) fn full_mut(&mut self) -> Option<&mut FullEntry> {
        match self {
            IndexEntry::Created { .. } => None,
            IndexEntry::Other(full) => Some(full),
        }
    }
}
