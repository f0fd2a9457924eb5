//! Reasons for a member to stay out of elections: it may have lost data, or its disk hangs.

use super::Consensus;
use crate::raft::{PeerError, Rejection};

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

/// Limits on what a member does in its cluster.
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
