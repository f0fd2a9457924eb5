//! The names of the limits, and what a client and the operator learn when one is reached.

use crate::node::{Node, NodeError};
use crate::state_machine::auth::AuthError;
use pintle_retry::is_line_due;
use pintle_storage::{Error, Reason};
use std::sync::atomic::Ordering;

/// A limit of a user without the role `root`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Limit {
    /// Of the current keys and values.
    Size,
    /// Of the replaced and deleted values.
    History,
    /// Of the number of leases.
    Leases,
    /// Of the calls that run at once.
    Calls,
    /// Of the number of watches.
    Watches,
    /// Of the stored bytes that one transaction reads.
    Transaction,
    /// Of the size of one range.
    Range,
    /// Of the memory for its calls on a member.
    Memory,
}

impl Limit {
    /// In the order of their numbers.
    pub(in crate::node) const ALL: [Limit; 8] = [
        Limit::Size,
        Limit::History,
        Limit::Leases,
        Limit::Calls,
        Limit::Watches,
        Limit::Transaction,
        Limit::Range,
        Limit::Memory,
    ];

    /// Its name in metrics, in the log and in the manual.
    pub(in crate::node) fn name(self) -> &'static str {
        match self {
            Limit::Size => "size",
            Limit::History => "history",
            Limit::Leases => "leases",
            Limit::Calls => "calls",
            Limit::Watches => "watches",
            Limit::Transaction => "transaction",
            Limit::Range => "range",
            Limit::Memory => "memory",
        }
    }

    pub(in crate::node) fn explanation(self) -> &'static str {
        match self {
            Limit::Size => "the tenant has reached its size limit; delete objects, or raise the limit",
            Limit::History => {
                "the tenant has reached its history limit, so its writes are slowed until the next compaction; stop \
                 the client that writes most, or raise the size limit"
            }
            Limit::Leases => "lower --event-ttl of its API servers, or raise its size limit",
            Limit::Calls => "the user has too many calls running; find the client that sends them",
            Limit::Watches => "the user has too many watches; spread its API servers over the members",
            Limit::Memory => {
                "the calls of the user hold their share of the memory; look for a flood or a paused client"
            }
            Limit::Transaction => "a transaction reads too many stored bytes; split it",
            Limit::Range => {
                "the range does not fit into the memory budget of this member; raise --memory-limit-bytes, or read \
                 smaller pages"
            }
        }
    }
}

impl Node {
    /// Counts and logs that a limit has rejected a call of the client. Returns the error for that call.
    pub(crate) fn reject_at(&self, limit: Limit) -> NodeError {
        if let Some(account) = &self.account {
            account.rejected_calls.fetch_add(1, Ordering::Relaxed);
        }
        self.note_limit(limit);

        let explained = |error: NodeError| NodeError::AtLimit { error: Box::new(error), limit };
        match limit {
            Limit::Size | Limit::History => explained(Error::NoSpace.into()),
            Limit::Leases => explained(AuthError::TooManyLeases.into()),
            Limit::Range => explained(Error::TooLarge.into()),
            // API servers compare these texts in full, to decide whether a request may be repeated or must be split.
            Limit::Calls | Limit::Watches | Limit::Memory => {
                Error::NotApplied(Reason::TooManyRequests).into()
            }
            Limit::Transaction => Error::TooLarge.into(),
        }
    }

    /// Counts and logs that a limit has rejected or delayed a call of the client.
    pub(crate) fn note_limit(&self, limit: Limit) {
        let (Some(account), Some(user)) = (&self.account, self.user.as_deref()) else { return };
        account.limited_calls[limit as usize].fetch_add(1, Ordering::Relaxed);
        if is_line_due!((user, limit)) {
            tracing::warn!(
                user,
                limit = limit.name(),
                help = limit.explanation(),
                "a user has reached a limit"
            );
        }
    }
}
