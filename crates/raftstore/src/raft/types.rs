//! Type parameters of openraft.

use super::proposal_responder::ProposalResponder;
use crate::snapshots::SnapshotFile;
use crate::store::ApplyResult;
use bytes::Bytes;
use openraft::vote::RaftLeaderId;
use openraft::{OptionalSend, impls};
use std::fmt;

/// openraft configuration: standard Raft with one leader per term.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Config;

// `declare_raft_types!` can't set the responder.
impl openraft::RaftTypeConfig for Config {
    type D = Proposal;
    type R = ApplyResult;
    type NodeId = u64;
    type Node = Member;
    type Term = u64;
    type LeaderId = impls::leader_id_std::LeaderId<u64, u64>;
    type Vote = impls::Vote<Self::LeaderId>;
    type Payload = openraft::EntryPayload<Proposal, u64, Member>;
    type Entry = openraft::Entry<<Self::LeaderId as RaftLeaderId>::Committed, Self::Payload>;
    type Responder<T: OptionalSend + 'static> = ProposalResponder<T>;
    type Batch<T: OptionalSend + 'static> = impls::InlineBatch<T>;
    type AsyncRuntime = super::runtime::Runtime;
    type ErrorSource = impls::BoxedErrorSource;
}

/// Term and index of an entry.
pub(super) type LogId = openraft::type_config::alias::LogIdOf<Config>;
/// Log entry.
pub(super) type Entry = openraft::type_config::alias::EntryOf<Config>;
/// Vote.
pub(super) type Vote = openraft::type_config::alias::VoteOf<Config>;
/// Metadata of a snapshot.
pub(super) type SnapshotMeta = openraft::type_config::alias::SnapshotMetaOf<Config>;
/// File of a snapshot. `None` while it is lost, and a new one could not be written yet.
pub(super) type SnapshotData = Option<SnapshotFile>;
/// Metadata and file of a snapshot.
pub(super) type Snapshot = openraft::type_config::alias::SnapshotOf<Config, SnapshotData>;
/// Membership and the entry that set it.
pub(super) type StoredMembership = openraft::type_config::alias::StoredMembershipOf<Config>;
/// Membership.
pub(super) type Membership = openraft::Membership<u64, Member>;

/// An encoded command. It is encoded once by the member that proposes it, and decoded by every member that applies it.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Proposal(pub(super) Bytes);

impl fmt::Debug for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "command of {} bytes", self.0.len())
    }
}

impl fmt::Display for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// Attributes of a member in the replicated membership.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Member {
    /// Name.
    pub name: String,
    /// Peer URLs.
    pub peer_urls: Vec<String>,
    /// Client URLs. Empty until the member has started once.
    pub client_urls: Vec<String>,
    /// Newest cluster version that the member supports. 0 until it has reported one.
    pub max_cluster_version: u32,
    /// Whether its state was found to differ from that of other members.
    pub corrupt: bool,
    /// Whether it was added as a voter. It starts as a learner, and the leader promotes it when it has caught up.
    pub joins_as_voter: bool,
}
