//! Compaction between two rounds.

use pintle_storage::etcd::Etcd;
use pintle_storage::{Error, Revision, Storage};

/// Lowest revision that is worth a compaction.
const COMPACTED_MIN: u64 = 1500;

/// Tries to compact up to `to`. If a fault prevents that, the next round makes up for it.
pub(super) async fn compact(storage: &Etcd, to: Revision) -> Result<(), Error> {
    if to.get() < COMPACTED_MIN {
        return Ok(());
    }

    match storage.compact(to).await {
        Ok(_) | Err(Error::Compacted { .. } | Error::NoSpace) => Ok(()),
        Err(error) if error.may_retry() || error.may_have_applied() => Ok(()),
        Err(error) => Err(error),
    }
}
