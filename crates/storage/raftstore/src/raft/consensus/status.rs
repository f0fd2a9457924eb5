//! Leadership, members and log progress, as this member knows them.

use super::super::leader_contact::Lag;
use super::super::types::{Config, Member};
use super::error::ended;
use super::{Consensus, ConsensusError};
use openraft::Instant as _;
use openraft::async_runtime::WatchReceiver;
use openraft::metrics::{RaftMetrics, RaftServerMetrics};
use std::collections::BTreeSet;
use std::time::Duration;

/// Current leader, as this member knows it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Leadership {
    /// Term.
    pub term: u64,
    /// ID of the leader.
    pub leader: Option<u64>,
    /// Whether this member is the leader.
    pub is_leader: bool,
}

/// A member and its role.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberStatus {
    /// Member ID.
    pub id: u64,
    /// Name and addresses.
    pub member: Member,
    /// Whether it is a learner.
    pub is_learner: bool,
}

/// Log indexes of this member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// Last entry in the log.
    pub last: u64,
    /// Last entry known to be committed.
    pub committed: u64,
    /// Last applied entry.
    pub applied: u64,
    /// Last entry in the newest snapshot.
    pub snapshot: u64,
    /// Last purged entry.
    pub purged: u64,
}

impl Consensus {
    /// Returns the current leader, as far as this member knows.
    pub fn leadership(&self) -> Leadership {
        // Called for every request, so borrow instead of copying.
        let metrics = self.metrics.borrow_watched();
        Leadership {
            term: metrics.current_term,
            leader: metrics.current_leader,
            is_leader: metrics.current_leader == Some(self.id) && metrics.state.is_leader(),
        }
    }

    /// The current term, if this member leads a cluster without other voters; otherwise `None`. Other members can
    /// become voters only through entries that this member writes, so it always knows of them.
    pub fn sole_voter_term(&self) -> Option<u64> {
        let metrics = self.metrics.borrow_watched();
        let is_alone = voters(&metrics).all(|voter| voter == self.id);
        let is_leader = metrics.state.is_leader() && metrics.current_leader == Some(self.id);
        (is_leader && is_alone).then_some(metrics.current_term)
    }

    /// Whether a member is not a voter, as far as this member knows. Also true for IDs that are not members.
    pub fn is_learner(&self, id: u64) -> bool {
        let metrics = self.metrics.borrow_watched();
        !voters(&metrics).any(|voter| voter == id)
    }

    /// Whether this member is in contact with the cluster: a leader with a quorum, another member with its leader. It
    /// can take two election timeouts to notice a loss.
    pub fn has_leader_contact(&self) -> bool {
        let timeout = self.leader_contact.timeout();
        let metrics = self.metrics.borrow_watched();

        match metrics.current_leader {
            None => false,
            Some(leader) if leader != self.id => self.leader_contact.is_recent(),
            // A single voter is its own quorum.
            Some(_) if !has_several_voters(&metrics) => true,
            Some(_) => metrics.last_quorum_acked.is_some_and(|acked| acked.elapsed() < timeout),
        }
    }

    /// The leader that this member reports to clients. openraft remembers one that has lost its quorum; in etcd, such a
    /// leader steps down.
    pub fn reported_leader(&self) -> Option<u64> {
        // A leader that has just taken over has no acknowledgement yet, but has recently heard its predecessor.
        let is_unacknowledged = self.metrics.borrow_watched().last_quorum_acked.is_none();
        let is_taking_over = is_unacknowledged && self.leader_contact.is_recent();

        if is_taking_over || self.has_leader_contact() { self.leadership().leader } else { None }
    }

    /// Whether a message of a leader has arrived within this time.
    pub fn has_heard_leader_within(&self, time: Duration) -> bool {
        self.leader_contact.is_within(time)
    }

    /// How far this member is behind a leader that it is in contact with. A member without disk space does
    /// not count as behind: it still forwards the writes that free space.
    pub fn lag(&self) -> Lag {
        let applied = *self.applied.borrow();
        let lag = self.leader_contact.lag(applied);

        if lag == Lag::None || self.leadership().is_leader || self.disk_quota.is_exhausted() {
            return Lag::None;
        }
        if self.has_leader_contact() { lag } else { Lag::None }
    }

    /// Whether this follower has no disk space for the entries that the leader has committed. Its watches are silent.
    pub fn is_starved(&self) -> bool {
        let applied = *self.applied.borrow();
        self.disk_quota.is_exhausted()
            && !self.leadership().is_leader
            && self.leader_contact.lag(applied) == Lag::Behind
    }

    /// Waits until [`leadership`](Self::leadership) differs from `seen`.
    ///
    /// # Errors
    /// [`Stopped`](ConsensusError::Stopped).
    pub async fn leadership_after(&self, seen: Leadership) -> Result<Leadership, ConsensusError> {
        // Subscribed before the check, so that a change in between is not missed.
        let mut metrics = self.raft.metrics();
        loop {
            let leadership = self.leadership();
            if leadership != seen {
                return Ok(leadership);
            }
            metrics.changed().await.map_err(|_| ended())?;
        }
    }

    /// Waits until this member is the leader.
    ///
    /// # Errors
    /// [`Stopped`](ConsensusError::Stopped).
    pub async fn wait_until_leader(&self) -> Result<(), ConsensusError> {
        self.wait_for_role(|role| role.state.is_leader()).await.map(drop)
    }

    /// Waits until the cluster has another member than this one.
    ///
    /// # Errors
    /// [`Stopped`](ConsensusError::Stopped).
    pub async fn wait_for_other_members(&self) -> Result<(), ConsensusError> {
        self.wait_for_role(has_other_members).await.map(drop)
    }

    /// Waits for a vote, state, leader or membership. Unlike other metrics, these do not change with every message.
    pub(super) async fn wait_for_role(
        &self,
        is_reached: impl Fn(&RaftServerMetrics<Config>) -> bool + Send,
    ) -> Result<RaftServerMetrics<Config>, ConsensusError> {
        let metrics = self.raft.server_metrics();
        let mut changes = self.role_changes.clone();
        loop {
            // Marked before the check, so that a change in between is not missed.
            changes.mark_unchanged();
            let role = metrics.borrow_watched().clone();
            if is_reached(&role) {
                return Ok(role);
            }
            changes.changed().await.map_err(|_| ended())?;
        }
    }

    /// Waits until consensus stops because of an error, and returns the error.
    pub async fn failure(&self) -> String {
        // The metrics change with every entry. They have the reason at the end.
        let mut changes = self.role_changes.clone();
        loop {
            let has_ended = changes.changed().await.is_err();
            if let Err(fatal) = &self.metrics.borrow_watched().running_state {
                return fatal.to_string();
            }
            if has_ended {
                return "consensus has stopped".to_owned();
            }
        }
    }

    /// Returns all members, ordered by ID.
    pub fn members(&self) -> Vec<MemberStatus> {
        let metrics = self.metrics.borrow_watched();
        let status = |(id, member): (&u64, &Member)| MemberStatus {
            id: *id,
            member: member.clone(),
            is_learner: !voters(&metrics).any(|voter| voter == *id),
        };
        metrics.membership_config.membership().nodes().map(status).collect()
    }

    /// Returns the IDs of the voters: one set, or the old and the new one during a joint consensus.
    pub fn voter_sets(&self) -> Vec<BTreeSet<u64>> {
        self.metrics.borrow_watched().membership_config.membership().get_joint_config().clone()
    }

    /// Returns the log indexes of this member.
    pub fn progress(&self) -> Progress {
        let metrics = self.metrics.borrow_watched();
        Progress {
            last: metrics.last_log_index.unwrap_or_default(),
            committed: metrics.local_committed.map_or(0, |id| id.index),
            applied: *self.applied.borrow(),
            snapshot: metrics.snapshot.map_or(0, |id| id.index),
            purged: metrics.purged.map_or(0, |id| id.index),
        }
    }

    /// Waits until the log is durable up to the last applied entry. A majority without this member can commit an
    /// entry earlier.
    ///
    /// # Errors
    /// [`Stopped`](ConsensusError::Stopped).
    pub async fn wait_flushed(&self) -> Result<(), ConsensusError> {
        let applied = self.progress().applied;
        let mut progress = self.raft.watch_log_progress();
        let flushed = progress.wait_until(|point| {
            let last = point.as_ref().and_then(|point| point.last_log_id);
            last.is_some_and(|last| last.index >= applied)
        });

        flushed.await.map_err(|_| ended())?;
        Ok(())
    }

    /// Last entry that another member has acknowledged to this leader. `None` if this member is not the leader.
    pub fn match_index(&self, id: u64) -> Option<u64> {
        let metrics = self.metrics.borrow_watched();
        metrics.replication.as_ref()?.get(&id)?.as_ref().map(|matched| matched.index)
    }

    /// Time since the leader sent the last message that another member has acknowledged. `None` if there was none in
    /// this term, or if this member is not the leader.
    pub fn last_ack_age(&self, id: u64) -> Option<Duration> {
        let metrics = self.metrics.borrow_watched();
        metrics.heartbeat.as_ref()?.get(&id)?.as_ref().map(|sent| sent.elapsed())
    }
}

/// IDs of the voters; some occur twice during a joint consensus. openraft's `voter_ids` allocates a set, and this is
/// called for every request.
fn voters(metrics: &RaftMetrics<Config>) -> impl Iterator<Item = u64> {
    metrics.membership_config.get_joint_config().iter().flatten().copied()
}

pub(super) fn has_other_members(role: &RaftServerMetrics<Config>) -> bool {
    role.membership_config.nodes().any(|(id, _)| *id != role.id)
}

fn has_several_voters(metrics: &RaftMetrics<Config>) -> bool {
    let mut voters = voters(metrics);
    let Some(first) = voters.next() else { return false };
    voters.any(|voter| voter != first)
}
