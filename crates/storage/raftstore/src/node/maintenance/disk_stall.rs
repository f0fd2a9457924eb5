//! Detects a disk that has stopped completing writes. Heartbeats do not depend on the leader's disk, so the
//! other members would never replace it. A slow disk is not stalled: it completes one write after the other.

use crate::node::Inner;
use crate::raft::DiskStall;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::timeout;

/// Interval between checks during a write.
const TICK: Duration = Duration::from_millis(250);
/// Interval between checks while nothing is written. A stall can be detected this much later.
const IDLE_TICK: Duration = Duration::from_secs(1);
/// Time that a single write may take, unless [`STALL_ELECTIONS`] election timeouts are longer.
const STALL_MIN: Duration = Duration::from_secs(5);
const STALL_ELECTIONS: u32 = 5;

/// Time that a writer has spent on its current write. It is counted in checks, so that a pause of the whole
/// process does not count.
#[derive(Debug, Default)]
struct WriteTimer {
    write: Option<u64>,
    elapsed: Duration,
}

impl WriteTimer {
    /// Takes the number of the write in progress, if there is one, and returns for how long it has been.
    fn tick(&mut self, write: Option<u64>) -> Duration {
        if write.is_some() && write == self.write {
            self.elapsed += TICK;
        } else {
            *self = WriteTimer { write, elapsed: Duration::ZERO };
        }
        self.elapsed
    }
}

/// Reports a stalled disk and its recovery, and gives up the leadership meanwhile.
pub(in crate::node) async fn watch(inner: Arc<Inner>) {
    let limit = STALL_MIN.max(STALL_ELECTIONS * inner.timeouts.election);
    let mut log_timer = WriteTimer::default();
    let mut state_timer = WriteTimer::default();
    let mut resigned_term = None;

    loop {
        let is_writing = log_timer.write.is_some() || state_timer.write.is_some();
        inner.next_tick(if is_writing { TICK } else { IDLE_TICK }).await;

        let log_elapsed = log_timer.tick(inner.log_backlog.current_step());
        let state_elapsed = state_timer.tick(inner.awaited_state_write());
        let stall = if log_elapsed >= limit {
            Some(DiskStall::Log)
        } else if state_elapsed >= limit {
            Some(DiskStall::State)
        } else {
            None
        };

        if stall != inner.consensus.disk_stall() {
            inner.consensus.set_disk_stall(stall);
            match stall {
                Some(stall) => tracing::error!(?limit, "{stall}; this member is not ready until it does"),
                None => tracing::info!("the disk completes writes again"),
            }
        }

        let leadership = inner.consensus.leadership();
        if let Some(stall) = stall
            && leadership.is_leader
            && resigned_term != Some(leadership.term)
            && inner.can_elect_another(stall)
            && let Some(successor) = inner.successor(|id| inner.responds(id))
        {
            resigned_term = Some(leadership.term);
            inner.resign_to(successor).await;
        }
    }
}

impl Inner {
    /// Number of the write to the state database that applying has to wait for. Other writes delay no
    /// request.
    fn awaited_state_write(&self) -> Option<u64> {
        if self.store.has_capacity() {
            return None;
        }
        Some(self.store.counters().written_batches.load(Ordering::Relaxed))
    }

    /// Whether a majority could vote for another member. If not, this leader stays, and still serves reads.
    fn can_elect_another(&self, stall: DiskStall) -> bool {
        let mut voters = self.consensus.members();
        voters.retain(|member| !member.is_learner);
        let others =
            voters.iter().filter(|voter| voter.id != self.identity.member && self.responds(voter.id));

        // A vote has to be durable in the log, so this member can't vote while that is stalled.
        let votes = others.count() + usize::from(stall != DiskStall::Log);
        2 * votes > voters.len()
    }

    /// Whether another member has lately acknowledged a message of this leader.
    pub(in crate::node) fn responds(&self, id: u64) -> bool {
        self.consensus.last_ack_age(id).is_some_and(|age| age < self.timeouts.election)
    }

    async fn resign_to(&self, successor: u64) {
        tracing::warn!(to = format!("{successor:x}"), "the disk is stalled; transferring leadership");
        // Consensus itself may wait for the disk. It sends no heartbeats then, which also causes an election.
        let transfer = timeout(self.timeouts.election, self.consensus.transfer_leader(successor)).await;
        if !matches!(transfer, Ok(Ok(()))) {
            tracing::info!("leadership transfer failed; the other members will elect a leader");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_time_of_a_single_write_counts() {
        let mut timer = WriteTimer::default();
        let writes = [None, None, Some(1), Some(1), Some(1), Some(2), Some(2), None];
        let elapsed = writes.map(|write| timer.tick(write));
        assert_eq!(elapsed, [0, 0, 0, 1, 2, 0, 1, 0].map(|ticks: u32| ticks * TICK));
    }
}
