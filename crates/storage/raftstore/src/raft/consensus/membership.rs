//! Membership changes and leadership transfer.

use super::super::types::{Config, Instant, LogId, Member};
use super::error::{ended, not_written, stopped};
use super::{Consensus, ConsensusError};
use openraft::async_runtime::WatchReceiver;
use openraft::metrics::RaftMetrics;
use openraft::{ChangeMembers, Instant as _};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;

impl Consensus {
    /// Adds a learner.
    ///
    /// # Errors
    /// [`ConsensusError`]. After [`LeaderChanged`](ConsensusError::LeaderChanged) the outcome is unknown.
    pub async fn add_learner(&self, id: u64, member: Member) -> Result<(), ConsensusError> {
        self.change(ChangeMembers::AddNodes(BTreeMap::from([(id, member)]))).await
    }

    /// Promotes a learner to a voter.
    ///
    /// # Errors
    /// As [`add_learner`](Self::add_learner).
    pub async fn promote(&self, id: u64) -> Result<(), ConsensusError> {
        self.change(ChangeMembers::AddVoterIds(BTreeSet::from([id]))).await
    }

    /// Removes a voter or learner.
    ///
    /// # Errors
    /// As [`add_learner`](Self::add_learner).
    pub async fn remove(&self, id: u64) -> Result<(), ConsensusError> {
        self.change(self.removal(id)).await
    }

    /// Removes a member and adds a learner. One entry has both, so neither happens without the other.
    ///
    /// # Errors
    /// As [`add_learner`](Self::add_learner).
    pub async fn replace(&self, old: u64, new: u64, learner: Member) -> Result<(), ConsensusError> {
        let addition = ChangeMembers::AddNodes(BTreeMap::from([(new, learner)]));
        self.change(ChangeMembers::Batch(vec![self.removal(old), addition])).await
    }

    fn removal(&self, id: u64) -> ChangeMembers<u64, Member> {
        let ids = BTreeSet::from([id]);
        // `retain` is false, so a removed voter does not stay as a learner.
        if self.is_learner(id) { ChangeMembers::RemoveNodes(ids) } else { ChangeMembers::RemoveVoters(ids) }
    }

    /// Updates the attributes of a member. If they have a CORRUPT alarm, no change of a key follows them in the log.
    ///
    /// # Errors
    /// As [`add_learner`](Self::add_learner).
    pub async fn update(&self, id: u64, member: Member) -> Result<(), ConsensusError> {
        let has_alarm = member.corrupt;
        let change = ChangeMembers::SetNodes(BTreeMap::from([(id, member)]));
        if !has_alarm {
            return self.change(change).await;
        }

        // It is reset first, because the entry may be appended even if the caller stops waiting.
        let mut term_without_alarm = self.term_without_alarm.lock().await;
        *term_without_alarm = None;
        self.change(change).await
    }

    /// Waits until this member leads a cluster with a learner that was added as a voter.
    ///
    /// # Errors
    /// [`Stopped`](ConsensusError::Stopped).
    pub async fn wait_for_joining_voter(&self) -> Result<(), ConsensusError> {
        let joining = self.wait_for_role(|role| {
            let membership = role.membership_config.membership();
            let is_joining = |id: u64| membership.get_node(&id).is_some_and(|member| member.joins_as_voter);
            role.state.is_leader() && membership.non_write_voter_ids().any(is_joining)
        });
        joining.await.map(drop)
    }

    /// No change adds or removes more than one voter, so it is a single entry (Raft dissertation, section 4.1).
    async fn change(&self, change: ChangeMembers<u64, Member>) -> Result<(), ConsensusError> {
        // A leader that has removed itself stops a moment later, and the outcome of another change would be unknown.
        if self.members().iter().all(|member| member.id != self.id) {
            return Err(ConsensusError::NotLeader(None));
        }

        let written = self.raft.change_membership(change, false).await.map_err(not_written)?;
        self.membership_published(written.log_id).await;
        Ok(())
    }

    /// Waits until [`members`](Self::members) has the change in this entry, or consensus stops. openraft may
    /// respond to a change before it updates its metrics, and the next change is checked against those.
    async fn membership_published(&self, entry: LogId) {
        let mut metrics = self.raft.metrics();
        while *metrics.borrow_watched().membership_config.log_id() < Some(entry) {
            if metrics.changed().await.is_err() {
                return;
            }
        }
    }

    /// Waits until a member has all entries that are committed now, and has acknowledged a message that this leader
    /// has sent after this call. An earlier acknowledgement may be that of a member that has just died.
    ///
    /// # Errors
    /// [`NotLeader`](ConsensusError::NotLeader), [`Stopped`](ConsensusError::Stopped).
    pub(crate) async fn wait_for_transferee(&self, id: u64) -> Result<(), ConsensusError> {
        let asked = Instant::now();
        let committed = self.metrics.borrow_watched().local_committed;
        if !self.are_heartbeats_paused.load(Ordering::Relaxed) {
            self.raft.trigger().heartbeat().await.map_err(stopped)?;
        }

        let is_ready = |metrics: &RaftMetrics<Config>| {
            let matched = metrics.replication.as_ref().and_then(|followers| *followers.get(&id)?);
            let acknowledged = metrics.heartbeat.as_ref().and_then(|followers| *followers.get(&id)?);
            matched >= committed && acknowledged.is_some_and(|sent| sent.into_inner() >= asked)
        };
        let mut metrics = self.raft.metrics();
        let ended_with = metrics.wait_until(|metrics| !metrics.state.is_leader() || is_ready(metrics)).await;
        let metrics = ended_with.map_err(|_| ended())?;
        if metrics.state.is_leader() {
            Ok(())
        } else {
            Err(ConsensusError::NotLeader(metrics.current_leader))
        }
    }

    /// Asks a voter to take over leadership. Returns before it is known whether it did, see
    /// [`leadership`](Self::leadership). This member serves no reads or writes until the next election, also if the
    /// transfer fails.
    ///
    /// # Errors
    /// [`Stopped`](ConsensusError::Stopped).
    pub async fn transfer_leader(&self, to: u64) -> Result<(), ConsensusError> {
        self.raft.trigger().transfer_leader(to).await.map_err(stopped)
    }
}
