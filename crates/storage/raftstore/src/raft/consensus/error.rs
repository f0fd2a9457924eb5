//! Errors of consensus.

use super::super::types::Config;
use openraft::errors::{ChangeMembershipError, ClientWriteError, Fatal, RaftError};

/// Error of a consensus operation.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConsensusError {
    /// This member is not the leader, and nothing was done. Contains the leader's ID if it is known.
    #[error("etcdserver: not leader")]
    NotLeader(Option<u64>),
    /// The leader changed during the operation. Its outcome is unknown.
    #[error("etcdserver: leader changed")]
    LeaderChanged,
    /// A quorum can't be reached. Nothing was read or written.
    #[error("etcdserver: no leader")]
    NoQuorum,
    /// The leader has not yet committed an entry of its own term, or another membership change is in progress. Nothing
    /// was done; retry soon.
    #[error("etcdserver: another change of members is under way")]
    ChangeInProgress,
    /// Too many proposals are in flight. This one was rejected.
    #[error("etcdserver: too many requests")]
    Busy,
    /// The log has a CORRUPT alarm. The proposal was rejected.
    #[error("etcdserver: corrupt cluster")]
    Corrupt,
    /// The disk is full, so the entry can't be received.
    #[error("etcdserver: mvcc: database space exceeded")]
    NoSpace,
    /// The membership change is invalid.
    #[error("{0}")]
    Membership(String),
    /// Consensus has stopped on this member.
    #[error("etcdserver: server stopped: {0}")]
    Stopped(String),
}

pub(super) fn not_written(error: RaftError<Config, ClientWriteError<Config>>) -> ConsensusError {
    match error {
        RaftError::APIError(ClientWriteError::ForwardToLeader(to)) => ConsensusError::NotLeader(to.leader_id),
        RaftError::APIError(ClientWriteError::LogEntryDiscarded(_)) => ConsensusError::LeaderChanged,
        RaftError::APIError(ClientWriteError::ChangeMembershipError(
            ChangeMembershipError::InProgress(_) | ChangeMembershipError::UncommittedLeaderLog(_),
        )) => ConsensusError::ChangeInProgress,
        RaftError::APIError(error) => ConsensusError::Membership(error.to_string()),
        RaftError::Fatal(fatal) => stopped(fatal),
    }
}

/// Error for a channel that openraft has closed.
pub(super) fn ended() -> ConsensusError {
    ConsensusError::Stopped("it has ended".to_owned())
}

pub(super) fn stopped(fatal: Fatal<Config>) -> ConsensusError {
    ConsensusError::Stopped(fatal.to_string())
}
