//! Revisions: one counter orders all writes of a cluster. The API server decides how clients see it as
//! `resourceVersion`.

use std::fmt;

/// Revision of the store, counted like in etcd: an empty store has revision 1, and all changes of a transaction have
/// the same revision.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Revision(u64);

impl Revision {
    /// Create and mod revision of a key that does not exist.
    pub const ZERO: Revision = Revision(0);

    /// Revision of an empty store.
    pub const FIRST: Revision = Revision(1);

    /// The revision with this number.
    pub const fn new(number: u64) -> Revision {
        Revision(number)
    }

    /// The revision as a number.
    pub const fn get(self) -> u64 {
        self.0
    }

    /// The next revision. A watch that resumes after `r` starts at `r.next()`.
    #[must_use]
    pub const fn next(self) -> Revision {
        Revision(self.0 + 1)
    }
}

impl From<u64> for Revision {
    fn from(number: u64) -> Revision {
        Revision(number)
    }
}

impl From<Revision> for u64 {
    fn from(revision: Revision) -> u64 {
        revision.0
    }
}

impl fmt::Display for Revision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
