//! Status of a storage member, and the users of its cluster.

use std::borrow::Cow;

use crate::Revision;
use pintle_wire::pintle::tenants::AuthState;

/// What a client can find out about the users, roles and tenants of a cluster.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct AuthReport {
    /// A client without the role `root` gets only `enabled`, and no users.
    pub state: AuthState,
    /// False for such a client, and for etcd, which does not tell the hashes of passwords.
    pub is_complete: bool,
}

/// Member that a client knows of.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberStatus {
    /// Its address; "" if it runs in this process.
    pub address: String,
    /// Its status, or why it has not sent one.
    pub status: Result<Status, String>,
}

/// Status of the member that responded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    /// Version of the etcd API that the member serves, such as 3.6.0. Clients derive its features from it.
    pub version: Cow<'static, str>,
    /// Revision of this member. Others may be ahead.
    pub revision: Revision,
    /// Size of the database in bytes, including history.
    pub size: u64,
    /// Size of the current values in bytes.
    pub size_in_use: u64,
    /// ID of its cluster; 0 for storage in memory.
    pub cluster: u64,
    /// ID of this member.
    pub member: u64,
    /// ID of the leader, if this member knows one.
    pub leader: Option<u64>,
    /// Whether the member is a learner, which does not vote.
    pub learner: bool,
}
