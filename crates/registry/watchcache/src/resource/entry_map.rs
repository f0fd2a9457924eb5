//! Objects of a resource by key, in a persistent map. A clone is cheap, and later changes copy only the path to the
//! changed entry. So a reader with a clone sees one revision, and blocks no writer.

use super::field_index::FieldIndex;
use super::label_index::{LabelIndex, LabelIndexStats, LabelLookup};
use crate::entry::{Entry, IndexedField};
use crate::filter::{Filter, LabelHint};
use imbl::OrdMap;
use pintle_meta::Str;
use pintle_storage::KeyRange;
use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::ops::Bound;
use std::sync::Arc;

/// Most values of an indexed field that a filter is asked about. A Pod has one of five phases.
const ASKED_VALUES_MAX: usize = 16;

/// Entries in key order, with their total size.
#[derive(Clone, Debug, Default)]
pub(crate) struct EntryMap {
    // The map copies keys into its inner nodes, and keeps some there after the entry was removed. A copy of the entry
    // would keep its value alive.
    entries: OrdMap<Arc<[u8]>, Arc<Entry>>,
    index: FieldIndex,
    labels: LabelIndex,
    bytes: usize,
    unreadable: usize,
    not_loaded: usize,
}

impl EntryMap {
    /// An empty map that also finds entries by the values of these fields.
    pub(crate) fn indexed(fields: Arc<[IndexedField]>) -> EntryMap {
        EntryMap { index: FieldIndex::new(fields), ..EntryMap::default() }
    }

    /// Indexed fields.
    pub(crate) fn fields(&self) -> &Arc<[IndexedField]> {
        self.index.fields()
    }

    /// Replaces the indexed fields by those of `index`, which has the entries of `indexed`. Only the entries that
    /// differ between the two maps are read.
    pub(super) fn set_index(&mut self, mut index: FieldIndex, indexed: &EntryMap) {
        let mut earlier = indexed.entries.values().peekable();
        for entry in self.entries.values() {
            while let Some(removed) = earlier.next_if(|earlier| earlier.key() < entry.key()) {
                index.replace(Some(removed), None);
            }
            match earlier.next_if(|earlier| earlier.key() == entry.key()) {
                Some(same) if Arc::ptr_eq(same, entry) => {}
                replaced => index.replace(replaced.map(Arc::as_ref), Some(entry)),
            }
        }
        for removed in earlier {
            index.replace(Some(removed), None);
        }

        self.index = index;
    }

    /// Number of different values in the indexed field with this name.
    pub(crate) fn distinct_values(&self, name: &str) -> Option<usize> {
        let position = self.fields().iter().position(|field| field.name == name)?;
        Some(self.index.keys[position].len())
    }

    pub(crate) fn get(&self, key: &[u8]) -> Option<&Arc<Entry>> {
        self.entries.get(key)
    }

    /// Returns the replaced entry.
    pub(crate) fn insert(&mut self, entry: Arc<Entry>) -> Option<Arc<Entry>> {
        self.count(&entry, usize::wrapping_add);
        let previous = self.entries.insert(Arc::clone(entry.shared_key()), Arc::clone(&entry));
        if let Some(previous) = &previous {
            self.count(previous, usize::wrapping_sub);
        }

        self.index.replace(previous.as_deref(), Some(&entry));
        self.labels.replace(previous.as_deref(), Some(&entry));
        previous
    }

    pub(crate) fn remove(&mut self, key: &[u8]) -> Option<Arc<Entry>> {
        let previous = self.entries.remove(key);
        if let Some(previous) = &previous {
            self.count(previous, usize::wrapping_sub);
        }

        self.index.replace(previous.as_deref(), None);
        self.labels.replace(previous.as_deref(), None);
        previous
    }

    fn count(&mut self, entry: &Entry, add_or_sub: fn(usize, usize) -> usize) {
        self.bytes = add_or_sub(self.bytes, entry.size());
        if !entry.is_loaded() {
            self.not_loaded = add_or_sub(self.not_loaded, 1);
        } else if entry.is_opaque() {
            self.unreadable = add_or_sub(self.unreadable, 1);
        }
    }

    /// Entries of a range, in key order.
    pub(crate) fn range<'a>(&'a self, range: &KeyRange) -> impl Iterator<Item = &'a Arc<Entry>> + use<'a> {
        let found = range.bounds().map(|bounds| self.entries.range::<_, [u8]>(bounds));
        found.into_iter().flatten().map(|(_, entry)| entry)
    }

    /// Entries of a range with one of these values in an indexed field, in key order.
    pub(crate) fn range_by<'a>(
        &'a self,
        field: usize,
        values: &[Str],
        range: &KeyRange,
    ) -> impl Iterator<Item = &'a Arc<Entry>> + use<'a> {
        let keys = |value| Some(self.index.keys(field, value)?.range::<_, [u8]>(range.bounds()?));
        merged(values.iter().filter_map(keys).collect()).filter_map(|key| self.entries.get(key))
    }

    /// An indexed field by which `filter` rejects most entries, and the values that it allows. For
    /// `status.phase!=Running`, these are the other phases that any Pod has.
    pub(super) fn allowed_values(&self, filter: &dyn Filter) -> Option<(usize, Vec<Str>)> {
        for (position, (field, keys)) in self.fields().iter().zip(&self.index.keys).enumerate() {
            if keys.len() > ASKED_VALUES_MAX {
                continue;
            }

            let allowed: Vec<_> =
                keys.iter().filter(|(value, _)| filter.allows_field(&field.name, value)).collect();
            let entries: usize = allowed.iter().map(|(_, keys)| keys.len()).sum();
            if entries < self.len() / 2 {
                return Some((position, allowed.into_iter().map(|(value, _)| value.clone()).collect()));
            }
        }
        None
    }

    /// Entries of a range that a lookup in this map has found, in key order.
    pub(super) fn range_by_labels<'a>(
        &'a self,
        lookup: &LabelLookup,
        range: &KeyRange,
    ) -> impl Iterator<Item = &'a Arc<Entry>> + use<'a> {
        self.labels.keys(lookup, range).filter_map(|key| self.entries.get(key))
    }

    /// `None` if no label of `hint` is indexed.
    pub(super) fn label_lookup(&self, hint: &LabelHint, range: &KeyRange) -> Option<LabelLookup> {
        self.labels.lookup(hint, range)
    }

    /// Keeps the labels of `hint` in the index. Returns whether [`index_labels`](Self::index_labels) has work to do.
    pub(crate) fn note_label_lookup(&self, hint: &LabelHint, lookup: u64) -> bool {
        self.labels.note_lookup(hint, lookup)
    }

    /// Adds about `bytes` of entries to the index of a label of `hint`. Returns false if there was nothing to do.
    pub(super) fn index_labels(&mut self, hint: &LabelHint, lookup: u64, bytes: usize) -> bool {
        let Some((label, first)) = self.labels.add_labels(hint, lookup) else { return false };
        let missing = self.entries.range::<_, [u8]>((Bound::Included(&*first), Bound::Unbounded));
        self.labels.extend(label, missing.map(|(_, entry)| entry), bytes);
        true
    }

    pub(super) fn label_index_stats(&self) -> LabelIndexStats {
        self.labels.stats()
    }

    /// Number of entries in a range. Takes time proportional to that number, unless the range contains all entries.
    pub(super) fn count_in(&self, range: &KeyRange) -> usize {
        let ends = [self.entries.get_min(), self.entries.get_max()];
        if ends.into_iter().flatten().all(|(key, _)| range.contains(key)) {
            return self.len();
        }
        self.range(range).count()
    }

    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }

    /// Estimated bytes that the entries keep alive.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Number of values that are [opaque](Entry::is_opaque).
    pub(crate) fn unreadable(&self) -> usize {
        self.unreadable
    }

    /// Whether the indexes of fields lack an entry, because one of these fields is [`Unreadable`](crate::Unreadable).
    pub(super) fn has_unreadable_field(&self) -> bool {
        self.index.unreadable > 0
    }

    /// Number of entries whose values have not been loaded.
    pub(crate) fn not_loaded(&self) -> usize {
        self.not_loaded
    }
}

/// The keys of sorted parts, in order and each once.
pub(super) fn merged<'a>(
    mut parts: Vec<impl Iterator<Item = &'a Arc<[u8]>>>,
) -> impl Iterator<Item = &'a Arc<[u8]>> {
    let mut heads: BinaryHeap<_> =
        parts.iter_mut().enumerate().filter_map(|(part, keys)| Some(Reverse((keys.next()?, part)))).collect();
    let mut last: Option<&'a Arc<[u8]>> = None;

    std::iter::from_fn(move || {
        loop {
            let Reverse((key, part)) = heads.pop()?;
            if let Some(next) = parts[part].next() {
                heads.push(Reverse((next, part)));
            }

            if last != Some(key) {
                last = Some(key);
                return Some(key);
            }
        }
    })
}
