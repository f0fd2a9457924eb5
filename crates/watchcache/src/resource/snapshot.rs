//! Result of a list: the objects of a range at one revision.

use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use pintle_meta::Str;
use pintle_storage::{KeyRange, Revision};

use super::entry_map::EntryMap;
use crate::entry::Entry;
use crate::error::{Error, Result};

/// Objects of a key range at one revision, in key order. Immutable and cheap to take. It keeps replaced objects alive,
/// so do not keep it while a slow client reads.
#[derive(Clone, Debug)]
pub struct Snapshot {
    revision: Revision,
    range: KeyRange,
    entries: Entries,
    beyond: u64,
}

#[derive(Clone, Debug)]
enum Entries {
    /// All objects of the resource, or those with a value in an indexed field.
    Map(EntryMap, Option<(usize, Str)>),
    /// Objects of the range, read from storage.
    Read(Arc<[Arc<Entry>]>),
}

impl Snapshot {
    pub(crate) fn of_map(
        revision: Revision,
        range: KeyRange,
        by: Option<(usize, Str)>,
        map: EntryMap,
    ) -> Snapshot {
        Snapshot { revision, range, entries: Entries::Map(map, by), beyond: 0 }
    }

    pub(crate) fn of_read(
        revision: Revision,
        range: KeyRange,
        read: Vec<Arc<Entry>>,
        beyond: u64,
    ) -> Snapshot {
        Snapshot { revision, range, entries: Entries::Read(read.into()), beyond }
    }

    /// Revision of the objects.
    pub fn revision(&self) -> Revision {
        self.revision
    }

    /// All objects, in key order.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<Entry>> {
        self.within(self.range.clone())
    }

    /// Objects whose keys come after `key`, which need not exist.
    pub fn iter_after(&self, key: &[u8]) -> impl Iterator<Item = &Arc<Entry>> {
        let start = pintle_storage::key::successor(key);
        self.within(starting_at(&self.range, start))
    }

    /// Whether the range has an object after `key`, even one with another value in the field.
    pub(crate) fn has_any_after(&self, key: &[u8]) -> bool {
        let rest = starting_at(&self.range, pintle_storage::key::successor(key));
        match &self.entries {
            Entries::Map(map, _) => map.range(&rest).next().is_some(),
            Entries::Read(_) => self.within(rest).next().is_some(),
        }
    }

    /// Objects of a part of the range, in key order.
    pub(crate) fn within(&self, range: KeyRange) -> impl Iterator<Item = &Arc<Entry>> {
        let (map, found, read) = match &self.entries {
            Entries::Map(map, None) => (Some(map.range(&range)), None, None),
            Entries::Map(map, Some(by)) => (None, Some(map.range_by(by, &range)), None),
            Entries::Read(read) => (None, None, Some(between(read, &range).iter())),
        };
        map.into_iter().flatten().chain(found.into_iter().flatten()).chain(read.into_iter().flatten())
    }

    /// The object with this key, if it is in the range.
    pub fn get(&self, key: &[u8]) -> Option<&Arc<Entry>> {
        if !self.range.contains(key) {
            return None;
        }
        match &self.entries {
            Entries::Map(map, _) => map.get(key),
            Entries::Read(read) => {
                read.binary_search_by(|entry| entry.key().cmp(key)).ok().map(|at| &read[at])
            }
        }
    }

    /// Number of objects in the range, including those [beyond](Self::beyond) the limit. Takes time proportional to
    /// their number.
    pub fn count(&self) -> u64 {
        self.iter().count() as u64 + self.beyond
    }

    /// Number of objects after `key`, including those [beyond](Self::beyond) the limit.
    pub fn count_after(&self, key: &[u8]) -> u64 {
        self.iter_after(key).count() as u64 + self.beyond
    }

    /// Number of objects that storage left out because of the limit. They come after all others. Another list at this
    /// revision returns them.
    pub fn beyond(&self) -> u64 {
        self.beyond
    }

    /// The same list with the objects of all values in the indexed field, if the value of some is unknown. For
    /// readers that filter by the field themselves.
    pub(crate) fn with_unreadable(self) -> Snapshot {
        match self.entries {
            Entries::Map(map, Some(_)) if map.unreadable() > 0 => {
                Snapshot { entries: Entries::Map(map, None), ..self }
            }
            _ => self,
        }
    }

    /// Fails if a value in the range could not be decrypted. The error names the first of them.
    pub(crate) fn check_readable(self) -> Result<Snapshot> {
        let may_be_undecryptable = match &self.entries {
            Entries::Map(map, _) => map.unreadable() > 0,
            Entries::Read(_) => true,
        };
        if may_be_undecryptable && let Some(text) = describe_undecryptable(self.iter()) {
            return Err(Error::Undecryptable(text.into()));
        }
        Ok(self)
    }
}

/// The reason for the first value that could not be decrypted, and the keys of some others.
fn describe_undecryptable<'a>(entries: impl Iterator<Item = &'a Arc<Entry>>) -> Option<String> {
    const KEYS_MAX: usize = 10;

    let mut failed = entries.filter(|entry| entry.value().is_err());
    let reason = failed.next()?.value().err()?;
    let keys: Vec<_> =
        failed.by_ref().take(KEYS_MAX).map(|entry| String::from_utf8_lossy(entry.key())).collect();

    Some(match failed.count() {
        _ if keys.is_empty() => reason.to_owned(),
        0 => format!("{reason} (also affected: {})", keys.join(", ")),
        more => format!("{reason} (also affected: {}, and {more} more)", keys.join(", ")),
    })
}

/// Error for an entry without a readable value.
pub(crate) fn undecryptable(entry: &Entry) -> Option<Error> {
    entry.value().err().map(|reason| Error::Undecryptable(reason.into()))
}

/// The part of `range` from `start` on.
pub(crate) fn starting_at(range: &KeyRange, start: Bytes) -> KeyRange {
    match range {
        KeyRange::Key(key) if *key < start => KeyRange::between(start.clone(), start),
        KeyRange::Key(key) => KeyRange::Key(key.clone()),
        KeyRange::From(from) => KeyRange::From(start.max(from.clone())),
        KeyRange::Between { start: from, end } => KeyRange::between(start.max(from.clone()), end.clone()),
    }
}

fn between<'a>(read: &'a [Arc<Entry>], range: &KeyRange) -> &'a [Arc<Entry>] {
    let Some((start, end)) = range.bounds() else { return &[] };
    let index = |bound: Bound<&[u8]>, open: usize, before: bool| match bound {
        Bound::Unbounded => open,
        Bound::Included(key) if before => read.partition_point(|entry| entry.key() < key),
        Bound::Included(key) => read.partition_point(|entry| entry.key() <= key),
        Bound::Excluded(key) if before => read.partition_point(|entry| entry.key() <= key),
        Bound::Excluded(key) => read.partition_point(|entry| entry.key() < key),
    };
    &read[index(start, 0, true)..index(end, read.len(), false)]
}
