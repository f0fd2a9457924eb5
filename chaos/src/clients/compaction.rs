//! Periodic compaction under load, slightly behind the events that regular watchers have received.

use pintle_storage::etcd::Etcd;
use pintle_storage::{Error, Revision, Storage};

/// Number of revisions that are retained behind the slowest regular watcher.
const RETAINED_REVISIONS: u64 = 500;
/// Minimum number of revisions to compact.
const COMPACTED_MIN: u64 = 1500;

/// Revision up to which a compaction disturbs no regular watcher, if all have received `delivered`.
pub(crate) fn compactable(delivered: Revision) -> Revision {
    Revision::new(delivered.get().saturating_sub(RETAINED_REVISIONS))
}

/// Compacts up to `to`, if enough revisions were written since `last`. Returns the last known compact revision.
pub(crate) async fn compact(storage: &Etcd, to: Revision, last: Revision) -> Result<Revision, Error> {
    if to.get() < last.get() + COMPACTED_MIN {
        return Ok(last);
    }

    match storage.compact(to).await {
        // An earlier attempt with an unknown outcome has succeeded.
        Ok(_) | Err(Error::Compacted { .. }) => Ok(to),
        Err(error) if error.may_retry() || error.may_have_applied() => Ok(last),
        Err(Error::NoSpace) => Ok(last),
        Err(error) => Err(error),
    }
}
