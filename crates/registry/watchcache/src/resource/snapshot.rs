//! Result of a list: the objects of a range at one revision.

use super::entry_map::EntryMap;
use super::label_index::LabelLookup;
use crate::entry::Entry;
use crate::error::{Error, Result};
use crate::filter::{Filter, LabelHint};
use bytes::Bytes;
use parking_lot::Mutex;
use pintle_meta::Str;
use pintle_storage::{KeyRange, Revision};
use std::ops::Bound;
use std::sync::Arc;

/// Objects of a key range at one revision, in key order. Immutable and cheap to take. It keeps replaced objects alive,
/// so do not keep it while a slow client reads.
#[derive(Clone, Debug)]
pub struct Snapshot {
    revision: Revision,
    range: KeyRange,
    entries: Entries,
}

#[derive(Clone, Debug)]
enum Entries {
    /// All objects of the resource, or those that an index finds.
    Map(EntryMap, Option<IndexLookup>),
    /// Objects of the range, read from storage.
    Read(Arc<[Arc<Entry>]>),
}

/// Objects that an index of the map finds.
#[derive(Clone, Debug)]
pub(crate) enum IndexLookup {
    /// Those with one of these values in the indexed field at this position.
    Field(usize, Vec<Str>),
    /// Those that a label selector can match, and perhaps others.
    Labels(LabelLookup),
}

/// Iterator over the objects of a snapshot. The iterators of indexes are large and rarely used, so they are boxed.
enum Within<'a, All> {
    All(All),
    Indexed(Box<dyn Iterator<Item = &'a Arc<Entry>> + Send + 'a>),
    Read(std::slice::Iter<'a, Arc<Entry>>),
}

impl<'a, All: Iterator<Item = &'a Arc<Entry>>> Iterator for Within<'a, All> {
    type Item = &'a Arc<Entry>;

    fn next(&mut self) -> Option<&'a Arc<Entry>> {
        match self {
            Within::All(entries) => entries.next(),
            Within::Indexed(entries) => entries.next(),
            Within::Read(entries) => entries.next(),
        }
    }
}

impl Snapshot {
    pub(crate) fn of_map(
        revision: Revision,
        range: KeyRange,
        lookup: Option<IndexLookup>,
        map: EntryMap,
    ) -> Snapshot {
        Snapshot { revision, range, entries: Entries::Map(map, lookup) }
    }

    pub(crate) fn of_read(revision: Revision, range: KeyRange, entries: Vec<Arc<Entry>>) -> Snapshot {
        Snapshot { revision, range, entries: Entries::Read(entries.into()) }
    }

    /// Revision of the objects.
    pub fn revision(&self) -> Revision {
        self.revision
    }

    /// All objects, in key order.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<Entry>> {
        self.within(&self.range)
    }

    /// Objects whose keys come after `key`, which need not exist.
    pub fn iter_after<'a>(&'a self, key: &[u8]) -> impl Iterator<Item = &'a Arc<Entry>> + use<'a> {
        let start = pintle_storage::key::successor(key);
        self.within(&starting_at(&self.range, start))
    }

    /// Whether the range has an object after `key`, even one with another value in the field.
    pub(crate) fn has_any_after(&self, key: &[u8]) -> bool {
        let rest = starting_at(&self.range, pintle_storage::key::successor(key));
        match &self.entries {
            Entries::Map(map, _) => map.range(&rest).next().is_some(),
            Entries::Read(_) => self.within(&rest).next().is_some(),
        }
    }

    /// Objects of a part of the range, in key order.
    pub(crate) fn within<'a>(&'a self, range: &KeyRange) -> impl Iterator<Item = &'a Arc<Entry>> + use<'a> {
        match &self.entries {
            Entries::Map(map, _) if map.len() == 0 => Within::Read([].iter()),
            Entries::Map(map, None) => Within::All(map.range(range)),
            Entries::Map(map, Some(IndexLookup::Field(field, values))) => {
                Within::Indexed(Box::new(map.range_by(*field, values, range)))
            }
            Entries::Map(map, Some(IndexLookup::Labels(lookup))) => {
                Within::Indexed(Box::new(map.range_by_labels(lookup, range)))
            }
            Entries::Read(entries) => Within::Read(between(entries, range).iter()),
        }
    }

    /// The object with this key, if it is in the range.
    pub fn get(&self, key: &[u8]) -> Option<&Arc<Entry>> {
        if !self.range.contains(key) {
            return None;
        }

        match &self.entries {
            Entries::Map(map, _) => map.get(key),
            Entries::Read(entries) => {
                entries.binary_search_by(|entry| entry.key().cmp(key)).ok().map(|index| &entries[index])
            }
        }
    }

    /// Number of objects in the range. May take time proportional to their number.
    pub fn count(&self) -> u64 {
        let count = match &self.entries {
            Entries::Map(map, None) => map.count_in(&self.range),
            _ => self.iter().count(),
        };
        count as u64
    }

    /// The list for a reader that has a filter, which also selects by the indexed field. It leaves out objects that
    /// an index shows to be rejected, and includes those whose labels and fields are unknown.
    pub(crate) fn for_filter(mut self, filter: Option<&dyn Filter>, hint: Option<&LabelHint>) -> Snapshot {
        let Entries::Map(map, lookup) = &mut self.entries else { return self };
        // An index lacks the objects that it can't read, and the filter has to see those.
        let hint = hint.filter(|_| map.unreadable() == 0);
        let filter = filter.filter(|_| !map.has_unreadable_field());
        if map.has_unreadable_field() {
            *lookup = None;
        }

        if lookup.is_none() {
            let by_labels = hint.and_then(|hint| map.label_lookup(hint, &self.range));
            *lookup = by_labels.map(IndexLookup::Labels).or_else(|| {
                let (field, values) = map.allowed_values(filter?)?;
                Some(IndexLookup::Field(field, values))
            });
        }
        self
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

fn between<'a>(entries: &'a [Arc<Entry>], range: &KeyRange) -> &'a [Arc<Entry>] {
    let Some((start, end)) = range.bounds() else { return &[] };

    let first = entries.partition_point(|entry| match start {
        Bound::Unbounded => false,
        Bound::Included(key) => entry.key() < key,
        Bound::Excluded(key) => entry.key() <= key,
    });
    let after_last = entries.partition_point(|entry| match end {
        Bound::Unbounded => true,
        Bound::Included(key) => entry.key() <= key,
        Bound::Excluded(key) => entry.key() < key,
    });

    &entries[first..after_last]
}

/// Snapshot of a list that is still being read. It keeps replaced entries alive, so it is dropped when the ring buffer
/// no longer covers its revision. A slow reader then continues from storage.
#[derive(Debug)]
pub(crate) struct RevocableSnapshot(Mutex<Option<Arc<Snapshot>>>);

impl RevocableSnapshot {
    pub(crate) fn new(list: Snapshot) -> RevocableSnapshot {
        RevocableSnapshot(Mutex::new(Some(Arc::new(list))))
    }

    /// The snapshot, which must not be held across an await. `None` if it was dropped.
    pub(crate) fn get(&self) -> Option<Arc<Snapshot>> {
        self.0.lock().clone()
    }

    pub(crate) fn revoke(&self) {
        // Freed after the lock is released.
        let _list = self.0.lock().take();
    }
}
