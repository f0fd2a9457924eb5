//! Changes of one resource as stored, and the watch events that they must cause.

use super::interest::Interest;
use std::collections::BTreeMap;

/// `namespace/name`; sorts like the keys in storage.
pub(crate) type Key = String;

/// Parts of an object that selectors match and checks compare.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct State {
    /// Unique per write.
    pub(crate) serial: String,
    /// Value of the label `color`.
    pub(crate) color: String,
    /// `spec.nodeName` of a Pod.
    pub(crate) node: String,
    pub(crate) phase: String,
}

/// One write; `state` is `None` for a deletion.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Change {
    pub(crate) revision: u64,
    pub(crate) key: Key,
    pub(crate) state: Option<State>,
}

/// Watch event.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ObservedEvent {
    pub(crate) kind: Kind,
    pub(crate) revision: u64,
    pub(crate) key: Key,
    pub(crate) serial: String,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Kind {
    Added,
    Modified,
    Deleted,
}

/// Object in a list, or the result of applying watch events.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Item {
    pub(crate) key: Key,
    pub(crate) revision: u64,
    pub(crate) serial: String,
}

/// All changes of one resource, in order.
#[derive(Clone, Debug, Default)]
pub(crate) struct History {
    changes: Vec<Change>,
}

impl History {
    pub(crate) fn push(&mut self, change: Change) {
        assert!(self.changes.last().is_none_or(|last| last.revision < change.revision), "revisions increase");
        self.changes.push(change);
    }

    pub(crate) fn len(&self) -> usize {
        self.changes.len()
    }

    /// Whether this version of the object was ever stored.
    pub(crate) fn has(&self, key: &str, revision: u64, serial: &str) -> bool {
        let found = self.changes.binary_search_by_key(&revision, |change| change.revision);
        found.is_ok_and(|index| {
            let change = &self.changes[index];
            change.key == key && change.state.as_ref().is_some_and(|state| state.serial == serial)
        })
    }

    /// Objects that `interest` selects at a revision, sorted by key.
    pub(crate) fn at(&self, revision: u64, interest: &Interest) -> Vec<Item> {
        let mut items = BTreeMap::new();
        for change in self.changes.iter().take_while(|change| change.revision <= revision) {
            match change.state.as_ref().filter(|state| interest.matches(&change.key, state)) {
                Some(state) => items.insert(&change.key, (change.revision, &state.serial)),
                None => items.remove(&change.key),
            };
        }

        let item = |(key, (revision, serial)): (&Key, (u64, &String))| Item {
            key: key.clone(),
            revision,
            serial: serial.clone(),
        };
        items.into_iter().map(item).collect()
    }

    /// Watch events after revision `after`, up to and including `through`.
    pub(crate) fn observed(&self, after: u64, through: u64, interest: &Interest) -> Vec<ObservedEvent> {
        let mut known = BTreeMap::new();
        let mut events = Vec::new();
        for change in self.changes.iter().take_while(|change| change.revision <= through) {
            let now = change.state.as_ref().filter(|state| interest.matches(&change.key, state));
            let before = match now {
                Some(state) => known.insert(&change.key, &state.serial),
                None => known.remove(&change.key),
            };
            let (kind, serial) = match (before, now) {
                (None, None) => continue,
                (None, Some(state)) => (Kind::Added, &state.serial),
                (Some(_), Some(state)) => (Kind::Modified, &state.serial),
                // DELETED has the last state that matched the selectors.
                (Some(before), None) => (Kind::Deleted, before),
            };

            if change.revision > after {
                let key = change.key.clone();
                let serial = serial.clone();
                events.push(ObservedEvent { kind, revision: change.revision, key, serial });
            }
        }
        events
    }
}
