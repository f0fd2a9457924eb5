//! Finds the changes of one name, or of one value of an indexed field, in a ring buffer.
//!
//! Nodes watch by these. Without the index, each kubelet that resumes a watch would look at the changes of all other nodes.

use super::change::Change;
use super::group_key::GroupKey;
use super::ring::Seq;
use crate::entry::IndexedField;
use std::collections::BTreeSet;

/// The numbers of changes by the hashes of their keys. A collision only makes a watcher look at a change in vain.
#[derive(Debug, Default)]
pub(super) struct ChangeIndex(BTreeSet<(u64, Seq)>);

impl ChangeIndex {
    pub(super) fn insert(&mut self, change: &Change, seq: Seq, fields: &[IndexedField]) {
        each_key(change, fields, |key| _ = self.0.insert((key.hash, seq)));
    }

    /// `fields` must be those of the insertion.
    pub(super) fn remove(&mut self, change: &Change, seq: Seq, fields: &[IndexedField]) {
        each_key(change, fields, |key| _ = self.0.remove(&(key.hash, seq)));
    }

    /// The first change from `first` on that may concern a [name](GroupKey::name) or a [field](GroupKey::field).
    pub(super) fn next(&self, key: GroupKey, first: Seq) -> Option<Seq> {
        let found =
            [key, GroupKey::ALL].map(|key| self.0.range((key.hash, first)..=(key.hash, Seq::MAX)).next());
        found.into_iter().flatten().map(|(_, seq)| *seq).min()
    }
}

fn each_key(change: &Change, fields: &[IndexedField], mut visit: impl FnMut(GroupKey)) {
    if change.has_unreadable_field(fields) {
        return visit(GroupKey::ALL);
    }

    visit(GroupKey::name(change.name()));
    change.each_field_key(fields, visit);
}
