//! Errors that stop a running member.

use super::StartError;

/// Why a member has to stop.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FatalError {
    /// Consensus has stopped, for example because the log can't be written.
    #[error("{0}")]
    Consensus(String),
    /// The member was removed from its cluster.
    #[error(
        "member {member:x} was removed from the cluster; to run a member here again, empty its data \
         directory, add it (`pintle ctl member add`), and start it with --initial-cluster-state=existing"
    )]
    Removed {
        /// Member ID.
        member: u64,
    },
    /// The loss of [`StartError::LostDataDir`], found after the start.
    #[error("{}", StartError::LostDataDir { member: *member })]
    LostDataDir {
        /// Member ID.
        member: u64,
    },
    /// The member has lost its data directory, and has founded a second cluster since.
    #[error(
        "member {member:x} has founded a cluster of its own, but other members regard it as a member of \
         theirs: it has probably lost its data directory. They do not have the writes that it has accepted \
         since. To keep their data, remove this member there (`pintle ctl member remove {member:x}`), add it \
         again (`member add`), and start it in an empty data directory with \
         --initial-cluster-state=existing. To keep the data of this member, stop them and start it again"
    )]
    SecondCluster {
        /// Member ID.
        member: u64,
    },
    /// The corruption check at the start has found that the majority has another state.
    #[error(
        "this member's state differs from that of the majority at revision {revision}: remove {member:x} \
         from the cluster, and add it again with an empty data directory"
    )]
    Corrupt {
        /// Member ID.
        member: u64,
        /// Revision at which the hashes were compared.
        revision: u64,
    },
}
