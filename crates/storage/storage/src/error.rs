//! Errors of storage requests. The texts are etcd's, because clients match on them. They carry no gRPC or HTTP status:
//! the API servers convert them.

use crate::Revision;

/// Result of a storage request.
pub type Result<T> = std::result::Result<T, Error>;

/// Why a request failed.
///
/// There are three groups:
/// - [`NotApplied`](Error::NotApplied): the request had no effect and may be repeated.
/// - [`Unknown`](Error::Unknown): the write may or may not be applied, now or later. Read before you repeat it.
/// - All others: storage rejected the request. It had no effect, and fails again until something else changes.
///
/// Reads never fail with `Unknown`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The request had no effect and may be repeated.
    #[error("{0}")]
    NotApplied(Reason),
    /// The request may or may not be applied.
    #[error("{0}")]
    Unknown(Reason),
    /// The requested revision is below the compacted one.
    #[error("etcdserver: mvcc: required revision has been compacted")]
    Compacted {
        /// The lowest revision that can be read or watched. It is exact if a watch ends. etcd does not return it for
        /// other requests; then it is the lowest that is possible after this error.
        revision: Revision,
    },
    /// The requested revision is higher than the current one.
    #[error("etcdserver: mvcc: required revision is a future revision")]
    FutureRevision,
    /// The member that serves the watch lost its leader or is stopping. Resume after the last delivered revision. Only
    /// watches end with this error.
    #[error("etcdserver: no leader")]
    LeaderLost,
    /// The request exceeds [`Limits::request_bytes`](crate::Limits::request_bytes), or the response exceeds the
    /// client's limit.
    #[error("etcdserver: request is too large")]
    TooLarge,
    /// The transaction exceeds [`Limits::txn_ops`](crate::Limits::txn_ops).
    #[error("etcdserver: too many operations in txn request")]
    TooManyOps,
    /// A transaction puts a key twice, or puts and deletes it.
    #[error("etcdserver: duplicate key given in txn request")]
    DuplicateKey,
    /// The key is empty.
    #[error("etcdserver: key is not provided")]
    EmptyKey,
    /// The lease does not exist, has expired or was revoked.
    #[error("etcdserver: requested lease not found")]
    LeaseNotFound,
    /// A lease with this ID exists.
    #[error("etcdserver: lease already exists")]
    LeaseExists,
    /// The TTL exceeds [`Lease::MAX_TTL`](crate::Lease::MAX_TTL).
    #[error("etcdserver: too large lease TTL")]
    LeaseTtlTooLarge,
    /// The disk is full. Writes fail until space is freed; reads continue.
    #[error("etcdserver: mvcc: database space exceeded")]
    NoSpace,
}

impl Error {
    /// Whether the request had no effect and may be repeated.
    pub fn may_retry(&self) -> bool {
        matches!(self, Error::NotApplied(_))
    }

    /// Whether the client has no user, or its user lacks a permission. Every member would respond in the same way.
    pub fn is_denied(&self) -> bool {
        matches!(self, Error::NotApplied(Reason::Denied(_)))
    }

    /// Whether the request may have been applied in spite of the error.
    pub fn may_have_applied(&self) -> bool {
        matches!(self, Error::Unknown(_))
    }
}

/// Cause of a [`NotApplied`](Error::NotApplied) or [`Unknown`](Error::Unknown) error.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Reason {
    /// The cluster has no leader.
    #[error("etcdserver: no leader")]
    NoLeader,
    /// The leader changed during the request.
    #[error("etcdserver: leader changed")]
    LeaderChanged,
    /// The request timed out.
    #[error("etcdserver: request timed out")]
    TimedOut,
    /// The request timed out, possibly because the leader failed.
    #[error("etcdserver: request timed out, possibly due to previous leader failure")]
    TimedOutByLeaderFailure,
    /// The request timed out, possibly because members lost their connection.
    #[error("etcdserver: request timed out, possibly due to connection lost")]
    TimedOutByConnectionLoss,
    /// Too many requests are in flight.
    #[error("etcdserver: too many requests")]
    TooManyRequests,
    /// The member is stopping.
    #[error("etcdserver: server stopped")]
    Stopped,
    /// The cluster is not healthy.
    #[error("etcdserver: unhealthy cluster")]
    Unhealthy,
    /// The data of the members differs. Nothing is served.
    #[error("etcdserver: corrupt cluster")]
    Corrupt,
    /// The client has no user, or its user lacks a permission. With the member's message.
    #[error("{0}")]
    Denied(Box<str>),
    /// The connection failed, with the transport's error.
    #[error("{0}")]
    Unavailable(Box<str>),
}
