//! Index of keys: all versions since the last compaction, in key order.

use crate::{KeyRange, KeyValue, LeaseId, Revision, Select};
use bytes::Bytes;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

#[derive(Debug, Default)]
pub(super) struct Index {
    keys: BTreeMap<Bytes, KeyVersions>,
    /// Size of the current values in bytes.
    bytes: usize,
}

/// Versions of one key. Most keys have only one.
#[derive(Debug)]
struct KeyVersions {
    latest: Arc<Version>,
    /// Oldest first.
    older: VecDeque<Arc<Version>>,
}

impl Index {
    /// Current version of a key, if it exists.
    pub(super) fn get(&self, key: &[u8]) -> Option<&Arc<Version>> {
        self.keys.get(key).map(|versions| &versions.latest).filter(|version| version.live.is_some())
    }

    /// Versions of a range at `revision`, in key order.
    pub(super) fn range(
        &self,
        range: &KeyRange,
        revision: Option<Revision>,
    ) -> impl Iterator<Item = &Arc<Version>> {
        let keys = range.bounds().map(|bounds| self.keys.range::<[u8], _>(bounds));
        keys.into_iter()
            .flatten()
            .filter_map(move |(_, versions)| match revision {
                None => Some(&versions.latest),
                Some(revision) => versions.at(revision),
            })
            .filter(|version| version.live.is_some())
    }

    /// Adds a version. Returns the previous one if the key existed.
    pub(super) fn push(&mut self, version: &Arc<Version>) -> Option<Arc<Version>> {
        if version.live.is_some() {
            self.bytes += version.size();
        }

        let Some(versions) = self.keys.get_mut(&version.key) else {
            let versions = KeyVersions { latest: Arc::clone(version), older: VecDeque::new() };
            self.keys.insert(version.key.clone(), versions);
            return None;
        };

        assert!(versions.latest.modified < version.modified, "a key changes at most once in a revision");
        let before = std::mem::replace(&mut versions.latest, Arc::clone(version));
        versions.older.push_back(Arc::clone(&before));

        // A deleted key has no previous value, and was not counted.
        before.live.as_ref()?;
        self.bytes -= before.size();
        Some(before)
    }

    /// The stored key, so that all its versions share one buffer.
    pub(super) fn known_key(&self, key: &Bytes) -> Option<Bytes> {
        self.keys.get_key_value(key).map(|(known, _)| known.clone())
    }

    /// Removes versions of `key` that cannot be read at `revision` or later.
    pub(super) fn compact(&mut self, key: &[u8], revision: Revision) {
        let Some(versions) = self.keys.get_mut(key) else { return };
        let is_removable = versions.compact(revision);
        if is_removable {
            self.keys.remove(key);
        }
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }
}

impl KeyVersions {
    /// Latest version at or below `revision`.
    fn at(&self, revision: Revision) -> Option<&Arc<Version>> {
        if self.latest.modified <= revision {
            return Some(&self.latest);
        }
        let first_newer = self.older.partition_point(|version| version.modified <= revision);
        first_newer.checked_sub(1).map(|position| &self.older[position])
    }

    /// Returns whether the key can be removed. The latest version at or below `revision` is kept, unless it is a
    /// deletion.
    fn compact(&mut self, revision: Revision) -> bool {
        if self.latest.modified <= revision {
            self.older = VecDeque::new();
            return self.latest.live.is_none();
        }

        let mut unreadable = self.older.partition_point(|version| version.modified <= revision);
        if unreadable > 0 && self.older[unreadable - 1].live.is_some() {
            unreadable -= 1;
        }
        self.older.drain(..unreadable);

        if self.older.capacity() > 4 * self.older.len() {
            self.older.shrink_to_fit();
        }
        false
    }
}

/// Version of a key: a value or a deletion. Immutable, and shared by index and history.
#[derive(Debug)]
pub(super) struct Version {
    pub(super) key: Bytes,
    /// Revision of the write.
    pub(super) modified: Revision,
    /// `None` if the key was deleted.
    pub(super) live: Option<LiveValue>,
}

#[derive(Debug)]
pub(super) struct LiveValue {
    pub(super) value: Bytes,
    pub(super) created: Revision,
    pub(super) version: u64,
    pub(super) lease: Option<LeaseId>,
}

/// Estimated size of a version without key and value.
const OVERHEAD: usize = 160;

impl Version {
    /// Size in bytes, estimated.
    pub(super) fn size(&self) -> usize {
        let value = self.live.as_ref().map_or(0, |live| live.value.len());
        OVERHEAD + self.key.len() + value
    }

    /// Converts to the public type. `None` for a deletion.
    pub(super) fn key_value(&self, select: Select) -> Option<KeyValue> {
        let live = self.live.as_ref()?;
        let value = match select {
            Select::Values => live.value.clone(),
            Select::Keys | Select::Count => Bytes::new(),
        };
        Some(KeyValue {
            key: self.key.clone(),
            payload: value.into(),
            stale: false,
            create_revision: live.created,
            mod_revision: self.modified,
            version: live.version,
            lease: live.lease,
        })
    }
}
