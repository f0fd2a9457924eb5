//! Checkpoints of leases: the leader commits their remaining TTLs, and a new leader continues from them. Otherwise each
//! election would renew all leases, and frequent ones would keep them for ever.
//!
//! Unlike etcd's `LeaseCheckpoint`, which commits every five minutes, this also works if leaders change every minute. A
//! keep-alive has to replace the last checkpoint before it is acknowledged: the lease would end too early after an
//! election otherwise.

use crate::node::{Inner, Result};
use crate::raft::{PeerError, Rejection};
use crate::state_machine::GrantedLease;
use pintle_wire::pintle::command::command::Command;
use pintle_wire::pintle::command::{CheckpointedLease, LeaseCheckpoint};
use tokio::time::Instant;

/// Maximum number of leases in one command, as in etcd. There is one command in each interval of the expiry task.
const LEASES_MAX: usize = 1000;
/// Maximum size of a lease in a command in bytes.
const LEASE_BYTES: usize = 64;

impl Inner {
    /// Commits the remaining TTLs of leases whose last checkpoint is too old. What fails is proposed again later.
    pub(super) async fn checkpoint_leases(&self, leases: &[GrantedLease]) {
        // The log must not grow while the disk is full: only deletions help then.
        if self.disk_quota.is_low() || self.disk_quota.rejects_growth() {
            return;
        }

        let number = self.ids.next().cast_unsigned();
        let interval = self.resource_limits.lease_checkpoint_interval;
        let count = (self.limits.request_bytes / LEASE_BYTES).clamp(1, LEASES_MAX);
        let due = {
            let mut deadlines = self.lease_expiry.deadlines.lock();
            deadlines.take_checkpoints(leases, number, interval, count, Instant::now())
        };

        if !due.is_empty()
            && let Err(error) = self.propose_checkpoint(number, due).await
        {
            tracing::debug!(%error, "can't commit the remaining TTLs of leases; trying again");
        }
    }

    /// Commits that a lease was renewed, so that a new leader does not continue from the checkpoint `replaced`.
    pub(super) async fn commit_renewal(&self, id: i64, replaced: u64) -> std::result::Result<(), PeerError> {
        let renewed = CheckpointedLease { id, remaining_millis: 0, previous: 0 };
        let number = self.ids.next().cast_unsigned();
        let committed = self.propose_checkpoint(number, vec![renewed]).await;
        committed.map_err(|error| PeerError::Rejected(Rejection::Unavailable(error.to_string())))?;

        // Only after the commit: until then, other keep-alives must not be acknowledged without one of their own.
        self.lease_expiry.deadlines.lock().note_checkpoint_replaced(id, replaced);
        Ok(())
    }

    async fn propose_checkpoint(&self, number: u64, leases: Vec<CheckpointedLease>) -> Result<()> {
        let command = Command::LeaseCheckpoint(LeaseCheckpoint { number, leases });
        let applied = self.propose_internal(command).await?;
        self.command_response(applied).map(drop)
    }
}
