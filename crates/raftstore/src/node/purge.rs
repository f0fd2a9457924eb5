//! Removes earlier log entries and snapshots on request. They have values that were compacted since, such as the
//! plain text of Secrets that are now encrypted.

use super::{Node, NodeError, Result};
use pintle_storage::{Error, Reason};
use pintle_wire::etcdserverpb::TxnRequest;
use pintle_wire::pintle::command::command::Command;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Time for consensus to purge the log after a snapshot. A leader first completes the replication of the
/// entries.
const PURGE_WAIT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// More than one attempt is needed if the old segments end with entries that were not committed yet.
const ATTEMPTS_MAX: u32 = 3;

impl Node {
    /// Returns when this member's log has no entry anymore that is committed now, and its snapshots are newer. A
    /// follower that lags behind this member then needs a snapshot.
    ///
    /// # Errors
    /// [`NodeError`] without a leader, or without space for two snapshots. The member continues to run.
    pub async fn purge_log(&self) -> Result<()> {
        let inner = &self.inner;
        // The new segment takes space in addition to the old one until the snapshots are written.
        if !inner
            .disk_quota
            .has_free_bytes(inner.resource_limits.log.segment_bytes + 2 * inner.store.stored_size())
        {
            return Err(Error::NoSpace.into());
        }

        // A member that lags, or whose disk does, would write old values after the rotation.
        self.apply_new_entry().await?;
        inner.consensus.wait_flushed().await.map_err(NodeError::from_read)?;

        let rotation = &inner.log_rotation;
        let last_old_segment = rotation.request();

        for _ in 0..ATTEMPTS_MAX {
            // Up to two snapshots are kept, and the log back to the older one.
            let older = self.write_later_snapshot().await?;
            self.write_later_snapshot().await?;
            // The background task would keep earlier entries for followers.
            inner.consensus.purge(older).await.map_err(NodeError::from_read)?;

            let removal = async {
                while !rotation.is_removed(last_old_segment) {
                    sleep(POLL_INTERVAL).await;
                }
            };
            if timeout(PURGE_WAIT, removal).await.is_ok() {
                return Ok(());
            }
        }

        let why = "the log is still being replicated; try again";
        Err(Error::NotApplied(Reason::Unavailable(why.into())).into())
    }

    /// Writes a snapshot that is later than all existing ones. Returns the index of its last entry.
    async fn write_later_snapshot(&self) -> Result<u64> {
        self.apply_new_entry().await?;
        self.inner.write_snapshot().await
    }

    /// Proposes an entry that changes nothing, and waits until this member has applied it.
    async fn apply_new_entry(&self) -> Result<()> {
        self.inner.propose(Command::Txn(TxnRequest::default())).await.map(drop)
    }
}
