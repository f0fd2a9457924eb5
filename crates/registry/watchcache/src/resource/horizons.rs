//! What a resource remembers of the changes that it has dropped: the last one for each namespace, name, value of an
//! indexed field, and label. A watch that selects by any of these can start before the oldest change that is kept.
//!
//! The tables are bounded. A value that they have forgotten gets a horizon that is too late, never one that is too early.

use super::change::Change;
use super::group_key::{GroupKey, Index};
use super::ring::Seq;
use crate::entry::IndexedField;
use crate::filter::{LabelHint, RequiredLabel};
use foldhash::fast::FixedState;
use pintle_storage::Revision;
use std::collections::HashMap;

/// Values in one generation of a table. They just fit into a hash table with 2,048 slots, which takes 50 KB.
const VALUES_MAX: usize = 1750;
/// The same for indexed fields, whose table must have room for the nodes of a large cluster.
const FIELD_VALUES_MAX: usize = 56_000;
/// Memory of a hash table for each value of its capacity.
const VALUE_BYTES: usize = 29;
/// The bits of a hash that select the bucket in which a forgotten value leaves its horizon.
const BUCKET_MASK: u64 = 0xff;

/// How far back the ring buffer has every change of some objects.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Horizon {
    /// None of their changes from this number on was dropped.
    pub(crate) first: Seq,
    /// None of their changes after this revision was dropped.
    pub(crate) floor: Revision,
}

impl Horizon {
    /// Horizon of the objects that belong to both sets.
    pub(crate) fn intersection(self, other: Horizon) -> Horizon {
        Horizon { first: self.first.min(other.first), floor: self.floor.min(other.floor) }
    }

    /// Horizon of the objects that belong to either set.
    pub(crate) fn union(self, other: Horizon) -> Horizon {
        Horizon { first: self.first.max(other.first), floor: self.floor.max(other.floor) }
    }
}

/// Horizons of the objects of one resource. Changes may be dropped in any order.
#[derive(Debug, Default)]
pub(crate) struct Horizons {
    /// By [`Index`]. Each has its own table, so that many names do not displace the few namespaces.
    tables: [Table; Index::COUNT],
}

/// Horizons of the values of one index, in two generations. When the newer one is full, the older one is forgotten.
#[derive(Debug, Default)]
struct Table {
    newer: HashMap<u64, Horizon, FixedState>,
    older: HashMap<u64, Horizon, FixedState>,
    /// By bucket. It applies to all values of that bucket.
    forgotten: HashMap<u64, Horizon, FixedState>,
    /// Applies to all values.
    common: Horizon,
}

impl Horizons {
    /// Notes that changes of unknown objects are missing up to `horizon`.
    pub(crate) fn note_gap(&mut self, horizon: Horizon) {
        for table in &mut self.tables {
            table.note_all(horizon);
        }
    }

    /// Notes that a change was dropped. `next` is the number of the change after it.
    pub(crate) fn note_dropped(&mut self, change: &Change, next: Seq, fields: &[IndexedField]) {
        let horizon = Horizon { first: next, floor: change.revision };

        self.tables[Index::All as usize].note_all(horizon);
        self.note(GroupKey::namespace(change.namespace()), horizon);
        self.note(GroupKey::name(change.name()), horizon);
        self.note(GroupKey::object(change.namespace(), change.name()), horizon);
        change.each_field_key(fields, |key| self.note(key, horizon));
        if change.has_unreadable_field(fields) {
            self.tables[Index::Field as usize].note_all(horizon);
        }

        for entry in change.previous.iter().chain(&change.current) {
            // Unknown labels may be those of any watcher.
            let Ok(labels) = entry.labels() else {
                self.tables[Index::Label as usize].note_all(horizon);
                continue;
            };

            if labels.is_empty() {
                self.note(GroupKey::unlabeled(), horizon);
            }
            for (key, value) in labels.iter() {
                self.note(label_value(key, value), horizon);
                self.note(GroupKey::any_value_of_label(key), horizon);
            }
        }
    }

    /// Approximate memory of the remembered values and buckets.
    pub(crate) fn bytes(&self) -> usize {
        let maps = self.tables.iter().flat_map(|table| [&table.newer, &table.older, &table.forgotten]);
        maps.map(HashMap::capacity).sum::<usize>() * VALUE_BYTES
    }

    /// Forgets the older generation of each table, or the buckets once there is no other. After three calls,
    /// [`bytes`](Self::bytes) is 0.
    pub(crate) fn forget_older(&mut self) {
        let has_values = self.tables.iter().any(|table| !table.newer.is_empty() || !table.older.is_empty());
        for table in &mut self.tables {
            if has_values {
                table.forget_older();
            } else {
                table.common =
                    std::mem::take(&mut table.forgotten).into_values().fold(table.common, Horizon::union);
            }
        }
    }

    /// Forgets the values of indexed fields, because other fields have their positions now.
    pub(super) fn forget_fields(&mut self) {
        self.tables[Index::Field as usize] = Table { common: self.get(GroupKey::ALL), ..Table::default() };
    }

    /// Horizon of the objects of a group.
    pub(crate) fn get(&self, key: GroupKey) -> Horizon {
        let table = &self.tables[key.index as usize];
        let noted = [&table.newer, &table.older].into_iter().filter_map(|values| values.get(&key.hash));
        let forgotten = table.forgotten.get(&(key.hash & BUCKET_MASK));
        noted.chain(forgotten).copied().fold(table.common, Horizon::union)
    }

    /// Horizon of the objects with the labels of `hint`.
    pub(crate) fn with_labels(&self, hint: &LabelHint) -> Horizon {
        let all = self.get(GroupKey::ALL);
        let labeled =
            hint.required.iter().map(|label| self.with_label(label)).fold(all, Horizon::intersection);
        if hint.includes_unlabeled { labeled.union(self.get(GroupKey::unlabeled())) } else { labeled }
    }

    fn with_label(&self, label: &RequiredLabel) -> Horizon {
        let Some(values) = &label.values else { return self.get(GroupKey::any_value_of_label(&label.key)) };

        let by_value = values.iter().map(|value| self.get(label_value(&label.key, value)));
        by_value.fold(self.tables[Index::Label as usize].common, Horizon::union)
    }

    fn note(&mut self, key: GroupKey, horizon: Horizon) {
        let table = &mut self.tables[key.index as usize];
        let values_max = if key.index == Index::Field { FIELD_VALUES_MAX } else { VALUES_MAX };

        if table.newer.len() == values_max {
            table.forget_older();
        }

        let noted = table.newer.entry(key.hash).or_default();
        *noted = noted.union(horizon);
    }
}

/// Key of a label with one value. All values of a label are in one bucket. So a label whose values never repeat, such as
/// the name of a Job, does not expire the watches of other labels when it fills the table.
fn label_value(key: &str, value: &str) -> GroupKey {
    let group = GroupKey::label(b"", key, value);
    let bucket = GroupKey::any_value_of_label(key).hash & BUCKET_MASK;
    GroupKey { hash: (group.hash & !BUCKET_MASK) | bucket, ..group }
}

impl Table {
    /// Begins a new generation, and forgets the values that only the older one has.
    fn forget_older(&mut self) {
        for (hash, horizon) in std::mem::take(&mut self.older) {
            let kept = match self.newer.get_mut(&hash) {
                Some(newer) => newer,
                None => self.forgotten.entry(hash & BUCKET_MASK).or_default(),
            };
            *kept = kept.union(horizon);
        }

        self.older = std::mem::take(&mut self.newer);
    }

    fn note_all(&mut self, horizon: Horizon) {
        self.common = self.common.union(horizon);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forgotten_value_never_gets_an_earlier_horizon() {
        let name = |number: u64| GroupKey::name(&number.to_be_bytes());
        let names = 1..=5 * VALUES_MAX as u64;

        let mut horizons = Horizons::default();
        for number in names.clone() {
            horizons.note(name(number), Horizon { first: number, floor: Revision::new(number) });
        }

        let table = &horizons.tables[Index::Name as usize];
        assert!(table.newer.len() + table.older.len() <= 2 * VALUES_MAX);
        assert!(horizons.bytes() >= 2 * VALUES_MAX * size_of::<(u64, Horizon)>());
        for _ in 0..3 {
            assert!(horizons.bytes() > 0, "the buckets count, too");
            horizons.forget_older();
            for number in names.clone() {
                assert!(horizons.get(name(number)).floor >= Revision::new(number));
            }
        }
        assert_eq!(horizons.bytes(), 0);
        assert_eq!(horizons.get(GroupKey::namespace(b"quiet")), Horizon::default());
    }
}
