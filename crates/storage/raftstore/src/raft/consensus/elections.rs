//! The election timer. It replaces that of openraft, which does not know whether a member may lead, waits up to two
//! election timeouts for a silent leader, and gives up an election while its votes are still being synced.
//!
//! Every campaign begins with a pre-vote, so one that starts needlessly does not disturb a leader.

use super::error::{ended, stopped};
use super::{Consensus, ConsensusError};
use crate::raft::types::{Config, Instant, Runtime, Vote};
use crate::raft::{PeerError, Rejection};
use openraft::async_runtime::WatchReceiver;
use openraft::{AsyncRuntime, Instant as _, RaftState, ServerState};
use rand_of_openraft::RngExt;
use std::time::Duration;
use tokio::time::timeout;

/// Followers take turns, so that they don't split the vote. This many turns last one election timeout. For
/// longer round trips than a turn, see `pre_votes`.
pub(super) const TURNS: u32 = 8;

/// The part of openraft's state that decides when to campaign.
#[derive(Clone, Copy)]
pub(super) struct Role {
    pub(super) state: ServerState,
    pub(super) vote: Vote,
    /// When the vote has changed, or the last message of its leader was accepted.
    renewed: Option<Instant>,
    is_sole_voter: bool,
}

impl Role {
    fn of(id: u64, state: &RaftState<Config>) -> Role {
        Role {
            state: state.server_state,
            vote: *state.vote_ref(),
            renewed: state.vote_last_modified(),
            is_sole_voter: state.membership_state.effective().voter_ids().eq([id]),
        }
    }
}

impl Consensus {
    /// Campaigns whenever this member has been without a leader for too long. Runs until consensus stops.
    pub(super) async fn start_elections(&self) -> Result<(), ConsensusError> {
        let mut changes = self.role_changes.clone();
        let mut previous = self.role().await?;
        let mut due = Instant::now() + self.retry_delay();

        loop {
            let role = self.role().await?;
            if role.state == ServerState::Leader {
                changes.changed().await.map_err(|_| ended())?;
                continue;
            }

            due = self.next_campaign(due, previous, role);
            previous = role;

            let needs_no_votes = role.is_sole_voter && role.state != ServerState::Candidate;
            if needs_no_votes || Instant::now() >= due {
                self.campaign(role).await?;
                due = Instant::now() + self.retry_delay();
            }

            let remaining = due.saturating_duration_since(Instant::now());
            if let Ok(changed) = timeout(remaining, changes.changed()).await {
                changed.map_err(|_| ended())?;
            }
        }
    }

    /// openraft responds only when its vote is durable, so the timer never fires during that sync.
    pub(super) async fn role(&self) -> Result<Role, ConsensusError> {
        let id = self.id;
        self.inspect(move |state| Role::of(id, state)).await
    }

    /// Moves the time of the next campaign by what has happened since the `previous` role.
    fn next_campaign(&self, due: Instant, previous: Role, role: Role) -> Instant {
        if role.vote != previous.vote {
            return Instant::now() + self.timeout_after(role.vote);
        }

        match role.renewed {
            Some(last_heard) if role.vote.committed && role.renewed != previous.renewed => {
                due.max(last_heard + self.tolerated_silence())
            }
            _ => due,
        }
    }

    /// Time that a new vote has to show a leader, from when it is durable here.
    fn timeout_after(&self, vote: Vote) -> Duration {
        if vote.committed {
            return self.tolerated_silence();
        }
        // The members of a new cluster all vote for themselves, so its first term rarely has a leader.
        if vote.leader_id.term <= 1 {
            return self.retry_delay();
        }

        // As in etcd. Candidate and voters each wait for one round trip, and for one sync of the other.
        one_to_two_times(self.timeouts.election)
    }

    /// An election timeout, plus the time until the turn of this member.
    fn tolerated_silence(&self) -> Duration {
        self.timeouts.election + self.timeouts.election / TURNS + self.time_until_turn()
    }

    /// One turn for each follower with a lower ID.
    pub(super) fn time_until_turn(&self) -> Duration {
        let metrics = self.metrics.borrow_watched();
        let voters = metrics.membership_config.voter_ids();
        let earlier = voters.filter(|id| *id < self.id && Some(*id) != metrics.current_leader);
        let turn = self.timeouts.election / TURNS;
        earlier.map(|_| turn).sum()
    }

    /// Time between two pre-votes. A late response to the first also counts for the second.
    fn retry_delay(&self) -> Duration {
        one_to_two_times(self.timeouts.election / 2)
    }

    pub(super) async fn campaign(&self, role: Role) -> Result<(), ConsensusError> {
        if self.participation.lock().check_may_lead().is_err() {
            return Ok(());
        }

        let pre_vote = !role.is_sole_voter;
        self.raft.trigger().elect(pre_vote).await.map_err(stopped)
    }
}

fn one_to_two_times(time: Duration) -> Duration {
    Runtime::thread_rng().random_range(time..=2 * time)
}

/// The part of a member's data that its disk has stopped writing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DiskStall {
    /// The log: the member can neither vote nor acknowledge entries.
    #[error("the disk is stalled: a write to the Raft log does not complete")]
    Log,
    /// The state database, with so much unwritten data that no more entries are applied.
    #[error("the disk is stalled: a write to the state database does not complete")]
    State,
}

/// Limits on what a member does in its cluster. It stays out of elections if it may have lost data, or if its disk
/// hangs.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Participation {
    elections_disabled: bool,
    disk_stall: Option<DiskStall>,
}

impl Participation {
    /// Rejects entries while they would only pile up in memory.
    pub(super) fn check_log_writable(self) -> Result<(), PeerError> {
        match self.disk_stall {
            Some(stall @ DiskStall::Log) => Err(unavailable(stall.to_string())),
            Some(DiskStall::State) | None => Ok(()),
        }
    }

    pub(super) fn check_may_vote(self) -> Result<(), PeerError> {
        if self.elections_disabled {
            return Err(unavailable("it may have lost its data, and does not vote".to_owned()));
        }
        self.check_log_writable()
    }

    pub(super) fn check_may_lead(self) -> Result<(), PeerError> {
        match self.disk_stall {
            Some(stall) => Err(unavailable(stall.to_string())),
            None => self.check_may_vote(),
        }
    }
}

impl Consensus {
    /// Makes this member neither vote nor start elections. It still follows a leader.
    pub fn disable_elections(&self) {
        self.participation.lock().elections_disabled = true;
    }

    /// Makes this member vote and start elections again.
    pub fn enable_elections(&self) {
        self.participation.lock().elections_disabled = false;
    }

    /// Sets whether the disk is stalled. Meanwhile this member does not become the leader.
    pub fn set_disk_stall(&self, stall: Option<DiskStall>) {
        self.participation.lock().disk_stall = stall;
    }

    /// What the disk has stopped writing, if anything.
    pub fn disk_stall(&self) -> Option<DiskStall> {
        self.participation.lock().disk_stall
    }
}

fn unavailable(why: String) -> PeerError {
    PeerError::Rejected(Rejection::Unavailable(why))
}
