//! Keys of the groups of watchers.

use std::hash::{BuildHasher, Hash};

use foldhash::quality::FixedState;

/// What the watchers of a group select by.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Index {
    All,
    Namespace,
    Name,
    Object,
    Field,
    Label,
}

impl Index {
    pub(super) const COUNT: usize = Index::Label as usize + 1;
}

/// Key of a group: an index, and the hash of a value in it. Values with the same hash share a group. That only causes
/// spurious wake-ups, because each watcher checks its own scope and filter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct GroupKey {
    pub(super) index: Index,
    pub(super) hash: u64,
}

impl GroupKey {
    pub(crate) const ALL: GroupKey = GroupKey { index: Index::All, hash: 0 };

    pub(crate) fn namespace(namespace: &[u8]) -> GroupKey {
        GroupKey::new(Index::Namespace, namespace)
    }

    /// Objects with this name in all namespaces.
    pub(crate) fn name(name: &[u8]) -> GroupKey {
        GroupKey::new(Index::Name, name)
    }

    pub(crate) fn object(namespace: &[u8], name: &[u8]) -> GroupKey {
        GroupKey::new(Index::Object, (namespace, name))
    }

    /// Objects with this value in the indexed field at `position`.
    pub(crate) fn field(position: usize, value: &str) -> GroupKey {
        GroupKey::new(Index::Field, (position, value))
    }

    /// Those objects of a group that are in one namespace.
    pub(crate) fn in_namespace(self, namespace: &[u8]) -> GroupKey {
        GroupKey::new(self.index, (namespace, self.hash))
    }

    /// Objects with this label. An empty `namespace` means all.
    pub(crate) fn label(namespace: &[u8], key: &str, value: &str) -> GroupKey {
        GroupKey::new(Index::Label, (namespace, key, value))
    }

    /// Objects that have a label with this key.
    pub(super) fn any_value_of_label(key: &str) -> GroupKey {
        GroupKey::new(Index::Label, key)
    }

    /// Objects without any label.
    pub(super) fn unlabeled() -> GroupKey {
        GroupKey::new(Index::Label, ())
    }

    fn new(index: Index, value: impl Hash) -> GroupKey {
        GroupKey { index, hash: FixedState::default().hash_one(value) }
    }
}
