//! Errors of a member: the errors of the storage interface, and those that only requests of etcd's API can cause.
//! Clients and other members match on the texts, which are etcd's (api/v3rpc/rpctypes/error.go).
//!
//! A [`FatalError`] goes to no client: it stops a running member.

use super::Part;
use super::tenants::Limit;
use crate::key_index::Damaged;
use crate::log::EntryId;
use crate::raft::ConsensusError;
use crate::state_machine::CommandError;
use crate::state_machine::auth::{self, AuthError};
use crate::store::ReadError;
use pintle_flowcontrol::memory::NoMemory;
use pintle_storage::{Error, Reason, Revision};

/// Result of a request.
pub type Result<T> = std::result::Result<T, NodeError>;

/// Error of a request.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NodeError {
    /// Error of the storage interface.
    #[error(transparent)]
    Storage(#[from] Error),
    /// The put keeps the value or lease of a key that does not exist, or an operation is empty.
    #[error("etcdserver: key not found")]
    KeyNotFound,
    /// The put ignores its value but has one.
    #[error("etcdserver: value is provided")]
    ValueProvided,
    /// The put ignores its lease but has one.
    #[error("etcdserver: lease is provided")]
    LeaseProvided,
    /// The sort target or order is unknown.
    #[error("etcdserver: invalid sort option")]
    InvalidSortOption,
    /// Only a range that is not streamed has these options.
    #[error("RangeStream does not support {0}")]
    UnsupportedByRangeStream(&'static str),
    /// There is no member with this ID.
    #[error("etcdserver: member not found")]
    MemberNotFound,
    /// The member is already a voter.
    #[error("etcdserver: can only promote a learner member")]
    MemberNotLearner,
    /// The learner has not caught up.
    #[error("etcdserver: can only promote a learner member which is in sync with leader")]
    LearnerNotReady,
    /// Another member has this peer URL.
    #[error("etcdserver: Peer URLs already exists")]
    PeerUrlExists,
    /// A peer URL is invalid.
    #[error("etcdserver: given member URLs are invalid")]
    BadUrls,
    /// The change would leave too few started members, or another change is in progress.
    #[error("etcdserver: re-configuration failed due to not enough started members")]
    NotEnoughMembers,
    /// The change would leave no quorum of reachable members.
    #[error("etcdserver: unhealthy cluster")]
    Unhealthy,
    /// Members can't be added to this cluster. Contains the reason.
    #[error("etcdserver: no member can be added: {0}")]
    NewMembersForbidden(&'static str),
    /// The cluster has the maximum number of learners.
    #[error("etcdserver: too many learner members in cluster")]
    TooManyLearners,
    /// Leadership can't be transferred to this member: it does not vote, does not respond, or has not caught up.
    #[error("etcdserver: bad leader transferee")]
    BadLeaderTransferee,
    /// This member is a learner, is far behind, or its disk is stalled or full. Nothing was done. After this error,
    /// etcd's client sends even a write to another member.
    #[error("etcdserver: rpc not supported for learner")]
    NotServing,
    /// Clients can't raise this alarm.
    #[error("pintle: the alarm NOSPACE is raised while a member's disk is full, and by nothing else")]
    AlarmNotForClients,
    /// The client lacks a permission, or a change of users and roles is invalid.
    #[error("{}", auth::error_text(*.0))]
    Auth(AuthError),
    /// A limit of the client has rejected the request, which had no effect.
    #[error("{error}: {}", limit.explanation())]
    AtLimit {
        /// The error that clients know.
        error: Box<NodeError>,
        /// The limit.
        limit: Limit,
    },
    /// A tenant whose clients still run was probably removed by mistake.
    #[error(
        "pintle: clients of the removed tenant with this name are still connected; \
         bring it back with `pintle ctl tenant restore`, or stop them"
    )]
    RemovedTenantInUse,
    /// Data on this member's disk is damaged. The member restarts to repair it.
    #[error(transparent)]
    Damaged(#[from] Damaged),
}

impl From<AuthError> for NodeError {
    fn from(error: AuthError) -> NodeError {
        NodeError::Auth(error)
    }
}

impl From<NoMemory> for NodeError {
    fn from(_: NoMemory) -> NodeError {
        Error::NotApplied(Reason::TooManyRequests).into()
    }
}

impl NodeError {
    /// Timeout of a proposed command, which may still be applied.
    pub(crate) const TIMED_OUT: NodeError = NodeError::Storage(Error::Unknown(Reason::TimedOut));
    /// There is no leader. Nothing was proposed.
    pub(crate) const NO_LEADER: NodeError = NodeError::Storage(Error::NotApplied(Reason::NoLeader));

    /// Whether the request had no effect, and has failed only because of the state of this member.
    pub(crate) fn is_local(&self) -> bool {
        matches!(
            self,
            NodeError::NotServing
                | NodeError::Damaged(_)
                | NodeError::Storage(Error::NotApplied(
                    Reason::NoLeader | Reason::LeaderChanged | Reason::TimedOut | Reason::Stopped
                ))
        )
    }

    /// The rejection of a membership change that has this text. Members and etcd send it only as text.
    pub fn from_membership_message(message: &str) -> Option<NodeError> {
        const KNOWN: [NodeError; 8] = [
            NodeError::MemberNotFound,
            NodeError::MemberNotLearner,
            NodeError::LearnerNotReady,
            NodeError::PeerUrlExists,
            NodeError::TooManyLearners,
            NodeError::BadUrls,
            NodeError::NotEnoughMembers,
            NodeError::Unhealthy,
        ];

        KNOWN.into_iter().find(|error| error.to_string() == message)
    }

    /// Converts the error of a command that was rejected by a state compacted at `compacted`.
    pub(super) fn from_command(error: CommandError, compacted: u64) -> NodeError {
        NodeError::Storage(match error {
            CommandError::Compacted => Error::Compacted { revision: Revision::new(compacted) },
            CommandError::FutureRevision => Error::FutureRevision,
            CommandError::LeaseNotFound => Error::LeaseNotFound,
            CommandError::LeaseExists => Error::LeaseExists,
            CommandError::KeyNotFound => return NodeError::KeyNotFound,
            CommandError::Auth(error) => return error.into(),
        })
    }

    /// Converts the error of a read from a state compacted at `compacted`.
    pub(crate) fn from_store_read(error: ReadError, compacted: u64) -> NodeError {
        match error {
            ReadError::Rejected(error) => NodeError::from_command(error, compacted),
            ReadError::Damaged(damaged) => NodeError::Damaged(damaged),
            ReadError::Stopped => Error::NotApplied(Reason::Stopped).into(),
        }
    }

    /// Converts a consensus error of a write, whose outcome may be unknown.
    pub(super) fn from_write(error: ConsensusError) -> NodeError {
        match error {
            ConsensusError::NotLeader(_) | ConsensusError::NoQuorum | ConsensusError::ChangeInProgress => {
                NodeError::NO_LEADER
            }
            // Not "leader changed": etcd returns that only where nothing was written, so clients repeat on
            // it.
            ConsensusError::LeaderChanged => Error::Unknown(Reason::TimedOutByLeaderFailure).into(),
            ConsensusError::Corrupt => Error::NotApplied(Reason::Corrupt).into(),
            ConsensusError::Busy => Error::NotApplied(Reason::TooManyRequests).into(),
            ConsensusError::NoSpace => Error::NoSpace.into(),
            ConsensusError::Membership(why) => {
                tracing::warn!(%why, "membership change rejected");
                NodeError::NotEnoughMembers
            }
            ConsensusError::Stopped(_) => Error::Unknown(Reason::Stopped).into(),
        }
    }

    /// Converts a consensus error of a read.
    pub(super) fn from_read(error: ConsensusError) -> NodeError {
        match error {
            ConsensusError::Stopped(_) => Error::NotApplied(Reason::Stopped).into(),
            ConsensusError::LeaderChanged => Error::NotApplied(Reason::LeaderChanged).into(),
            ConsensusError::NoSpace => Error::NoSpace.into(),
            _ => NodeError::NO_LEADER,
        }
    }
}

/// Why a member has to stop.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FatalError {
    /// Consensus has stopped, for example because the log can't be written.
    #[error("{0}")]
    Consensus(String),
    /// The disk returns an I/O error, as after its volume was detached.
    #[error("the data directory can't be read ({0}); start the member again when its volume is back")]
    Disk(String),
    /// The data directory is empty or not whole, and the member may not rejoin. Says what an operator can do.
    #[error("{0}")]
    NotWhole(String),
    /// The member has given up its ID, and only a start can get a new one.
    #[error(
        "the data directory of member {member:x} is empty or outdated, so it restarts to rejoin with a new ID"
    )]
    Outdated {
        /// The old member ID.
        member: u64,
    },
    /// A file is damaged or missing. The next start repairs that, or rejoins.
    #[error("the {} of this member is damaged: {details}", part.name())]
    Damaged {
        /// What is damaged.
        part: Part,
        /// Where and how.
        details: String,
    },
    /// The leader lacks an entry that is committed on this member.
    #[error(
        "member {member:x} has committed entry {committed}, but the leader has entry {leaders}: the other members \
         have lost writes that this one has. To keep them, stop all members, save a backup of this one with \
         `pintle ctl accept-loss DIR --save FILE`, and restore that on all members, which lose what they have written \
         since. To give them up, move its data directory away, and start the member with --replace-lost-member. If the \
         others are no majority, restore all members from a backup of one of them instead"
    )]
    Contradicted {
        /// Member ID.
        member: u64,
        /// The last entry that is committed on this member.
        committed: EntryId,
        /// An entry of the leader that can't be in the same log.
        leaders: EntryId,
    },
    /// The member was removed from its cluster.
    #[error(
        "member {member:x} was removed from the cluster, so the data in this directory is outdated. To run a member here \
         again, add it (`pintle ctl member add`), and start it with --initial-cluster-state=existing"
    )]
    Removed {
        /// Member ID.
        member: u64,
    },
    /// The member has got a new ID, which only a start can use.
    #[error("this member has joined its cluster as member {member:x}, and restarts with that ID")]
    Rejoined {
        /// The new member ID.
        member: u64,
    },
    /// Another process has the ID of this directory.
    #[error(
        "member {member:x} already runs at another address, so this data directory is a copy. Start this member with \
         its own directory, or with an empty one"
    )]
    Duplicate {
        /// Member ID.
        member: u64,
    },
    /// The member has lost its data directory, and knows no other member that could help it to recover.
    #[error(
        "member {member:x} has been in this cluster before, and its data directory is empty. If its disk is not mounted, \
         mount it. If the data is lost, add the other members to --initial-cluster, and start it with \
         --replace-lost-member: the member then gets the data from them"
    )]
    LostDataDir {
        /// Member ID.
        member: u64,
    },
    /// The member has lost its data directory, and has founded a second cluster since.
    #[error(
        "member {member:x} has founded a cluster of its own, but other members regard it as a member of \
         theirs: it has probably lost its data directory. They do not have the writes that it has accepted \
         since. To keep their data, mount its disk; or move its files away, add the other members to \
         --initial-cluster, and start it with --replace-lost-member. To keep the data of this member, stop them and start it again"
    )]
    SecondCluster {
        /// Member ID.
        member: u64,
    },
    /// The corruption check at the start has found that the majority has another state.
    #[error(
        "this member's state differs from that of the majority at revision {revision}: move the data \
         directory of {member:x} away and keep it. Then start the member with --replace-lost-member, so that it gets the \
         data of the others"
    )]
    Corrupt {
        /// Member ID.
        member: u64,
        /// Revision at which the hashes were compared.
        revision: u64,
    },
}

impl FatalError {
    /// Whether the member should be started again at once, because a start repairs what has stopped it.
    pub fn is_repaired_by_restart(&self) -> bool {
        matches!(self, FatalError::Damaged { .. } | FatalError::Outdated { .. } | FatalError::Rejoined { .. })
    }

    /// Whether each further start fails in the same way, until somebody changes the cluster or the data directory. Other
    /// errors can end by themselves, for example when a volume is mounted.
    pub fn is_permanent(&self) -> bool {
        matches!(
            self,
            FatalError::Contradicted { .. }
                | FatalError::Removed { .. }
                | FatalError::Duplicate { .. }
                | FatalError::SecondCluster { .. }
                | FatalError::Corrupt { .. }
        )
    }
}
