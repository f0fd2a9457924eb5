//! How fresh the response to a read must be: `resourceVersion` and `resourceVersionMatch` of a request, as revisions.

use pintle_storage::Revision;

/// Required freshness of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Freshness {
    /// Any revision that is cached.
    Any,
    /// This revision or a later one.
    NotOlderThan(Revision),
    /// Exactly this revision.
    Exact(Revision),
    /// Consistent read: includes every write acknowledged before the request.
    Latest,
}

impl Freshness {
    /// Revision of the objects in a response from storage. `current` is the revision in that response, which is the
    /// current one even if a past revision was read.
    pub(crate) fn revision_of_read(self, current: Revision) -> Revision {
        match self {
            Freshness::Exact(revision) => revision,
            Freshness::Any | Freshness::NotOlderThan(_) | Freshness::Latest => current,
        }
    }
}
