//! The revision from which a restored cluster continues: the time in microseconds since 1970. No cluster makes a million
//! writes in a second, so it exceeds all earlier revisions, also those of earlier restores of the same backup.
//!
//! Members are restored separately, and must have the same state. So a restore only marks the state, and the first leader
//! logs its time for all. Until a member has applied that entry, it serves no keys and proposes no writes.

use crate::node::{Inner, Node, NodeError, Result};
use pintle_wire::pintle::command::FirstRevision;
use pintle_wire::pintle::command::command::Command;
use std::sync::Arc;
use std::time::Duration;

/// Increase of a revision that does not come from the clock: more than any cluster writes between two backups.
const BUMP: u64 = 1_000_000_000;
/// Revisions from here on are times, after September 2001. No cluster gets that far by its writes.
const CLOCK_MIN: u64 = 1_000_000_000_000_000;

/// The revision that a restore stores, if clients have seen those up to `seen`. The first revision will be above it.
pub(crate) fn lower_bound(seen: u64) -> u64 {
    // A bump would put a time 1,000 seconds into the future, and all restores until then would get the same revision.
    if seen < CLOCK_MIN { seen + BUMP } else { seen }
}

/// The first revision above `lower_bound`, at the time `since_epoch`.
fn choose(lower_bound: u64, since_epoch: Duration) -> u64 {
    match u64::try_from(since_epoch.as_micros()) {
        Ok(clock) if clock > lower_bound => clock,
        _ => {
            tracing::warn!(
                lower_bound,
                "the clock is behind the restored revision; another restore of this backup needs a larger \
                 --bump-revision"
            );
            lower_bound + BUMP
        }
    }
}

/// Logs the first revision if this member becomes the leader of a restored state.
pub(in crate::node) async fn log_after_restore(inner: Arc<Inner>) {
    tokio::select! {
        biased;
        // After an error, consensus has stopped.
        _ = inner.wait_for_first_revision() => {}
        () = inner.propose_first_revision() => {}
    }
}

impl Inner {
    /// Proposes the first revision whenever this member is the leader. Returns when consensus has stopped.
    async fn propose_first_revision(&self) {
        while self.consensus.wait_until_leader().await.is_ok() {
            let revision = choose(self.store.revision(), (self.since_epoch)());
            let command = Command::FirstRevision(FirstRevision { revision });
            if let Err(error) = self.propose_internal(command).await {
                tracing::debug!(%error, "can't log the first revision after the restore; trying again");
            }
            tokio::time::sleep(self.timeouts.heartbeat).await;
        }
    }

    /// Waits until this member has applied the first revision. Returns at once unless it was just restored.
    pub(in crate::node) async fn wait_for_first_revision(&self) -> Result<()> {
        loop {
            // Read first, so that an entry that is applied in between ends the wait.
            let applied = self.store.applied().unwrap_or_default().index;
            if !self.store.awaits_first_revision() {
                return Ok(());
            }
            self.consensus.wait_applied(applied + 1).await.map_err(NodeError::from_read)?;
        }
    }
}

impl Node {
    /// Lets a request that needs no leader, such as a watch, wait for the first revision as a linearizable read does.
    pub(crate) async fn require_first_revision(&self) -> Result<()> {
        if self.inner.store.awaits_first_revision() {
            // Boxed, so that the futures of all other requests stay small.
            Box::pin(self.linearize()).await?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Duration = Duration::from_secs(1_800_000_000);

    fn restore(backup: u64, since_epoch: Duration) -> u64 {
        choose(lower_bound(backup), since_epoch)
    }

    #[test]
    fn later_restores_get_higher_revisions_whichever_backup_they_take() {
        let second = Duration::from_secs(1);
        let first = restore(500, NOW);
        let of_restored_cluster = first + 100;

        let revisions = [
            first,
            restore(of_restored_cluster, NOW + second),
            restore(of_restored_cluster, NOW + 2 * second),
            restore(500, NOW + 3 * second),
        ];
        assert!(revisions.is_sorted_by(|earlier, later| earlier + 1_000_000 <= *later), "{revisions:?}");
    }

    #[test]
    fn a_clock_that_is_behind_still_gives_the_bump() {
        for backup in [500, restore(500, NOW)] {
            assert!(restore(backup, Duration::from_secs(60)) >= backup + BUMP);
        }
    }
}
