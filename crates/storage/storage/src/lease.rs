//! Leases: keys can be attached to a lease. When it expires or is revoked, they are deleted in sorted order at one
//! revision.

use std::fmt;
use std::num::NonZeroI64;
use std::time::Duration;

use bytes::Bytes;

/// ID of a lease. Never zero, which means "no lease" in etcd.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LeaseId(NonZeroI64);

impl LeaseId {
    /// The lease ID with this number, or `None` for 0.
    pub const fn new(number: i64) -> Option<LeaseId> {
        match NonZeroI64::new(number) {
            Some(number) => Some(LeaseId(number)),
            None => None,
        }
    }

    /// The ID as a number.
    pub const fn get(self) -> i64 {
        self.0.get()
    }
}

impl fmt::Display for LeaseId {
    /// Formats the ID in hexadecimal, like etcdctl.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// A lease after it was granted or renewed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lease {
    /// ID of the lease.
    pub id: LeaseId,
    /// Time to live from now on, in whole seconds. Storage may grant more than was requested, but not less.
    pub ttl: Duration,
}

impl Lease {
    /// The longest TTL, as in etcd.
    pub const MAX_TTL: Duration = Duration::from_secs(9_000_000_000);
}

/// Remaining time and keys of a lease.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaseTimeToLive {
    /// ID of the lease.
    pub id: LeaseId,
    /// Time to live after each keep-alive.
    pub granted: Duration,
    /// Remaining time, possibly in whole seconds.
    pub remaining: Duration,
    /// Attached keys in any order. Empty unless requested.
    pub keys: Vec<Bytes>,
}
