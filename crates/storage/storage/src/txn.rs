//! Transactions: compares and two lists of operations, applied atomically at one revision.

use bytes::Bytes;

use crate::{KeyRange, LeaseId, RangeRequest, RangeResponse, Revision};

/// Runs `success` if all compares succeed, otherwise `failure`. Atomic.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Txn {
    /// Conditions. An empty list succeeds.
    pub compares: Vec<Compare>,
    /// Operations that run if all compares succeed.
    pub success: Vec<Op>,
    /// Operations that run otherwise.
    pub failure: Vec<Op>,
}

impl Txn {
    /// An empty transaction.
    pub fn new() -> Txn {
        Txn::default()
    }

    /// Adds a condition.
    #[must_use]
    pub fn when(mut self, compare: Compare) -> Txn {
        self.compares.push(compare);
        self
    }

    /// Adds an operation that runs if all compares succeed.
    #[must_use]
    pub fn then(mut self, op: Op) -> Txn {
        self.success.push(op);
        self
    }

    /// Adds an operation that runs otherwise.
    #[must_use]
    pub fn otherwise(mut self, op: Op) -> Txn {
        self.failure.push(op);
        self
    }
}

/// Condition on one key. For a key that does not exist, revisions, version and lease are 0, and every comparison of the
/// value fails.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Compare {
    /// Keys to compare; the relation must hold for all that exist. If none does, it must hold for an absent key.
    pub range: KeyRange,
    /// Required relation of the stored property to the given one.
    pub relation: Relation,
    /// Property to compare, with the given value.
    pub target: Target,
}

impl Compare {
    /// Succeeds if the stored property is in this relation to `target`.
    pub fn new(key: impl Into<Bytes>, relation: Relation, target: Target) -> Compare {
        Compare { range: KeyRange::key(key), relation, target }
    }

    /// Succeeds if no key of `range` was written after `revision`. Deletions are not noticed.
    pub fn not_written_after(range: KeyRange, revision: Revision) -> Compare {
        let next = Revision::new(revision.get().saturating_add(1));
        Compare { range, relation: Relation::Less, target: Target::ModRevision(next) }
    }

    /// Succeeds if no key of `range` was created after `revision`.
    pub fn not_created_after(range: KeyRange, revision: Revision) -> Compare {
        let next = Revision::new(revision.get().saturating_add(1));
        Compare { range, relation: Relation::Less, target: Target::CreateRevision(next) }
    }

    /// Succeeds if `key` does not exist.
    pub fn absent(key: impl Into<Bytes>) -> Compare {
        Compare::unchanged(key, Revision::ZERO)
    }

    /// Succeeds if the last write of `key` was at `mod_revision`.
    pub fn unchanged(key: impl Into<Bytes>, mod_revision: Revision) -> Compare {
        Compare::new(key, Relation::Equal, Target::ModRevision(mod_revision))
    }
}

/// Relation of the stored property to the given one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Relation {
    /// Both are equal.
    Equal,
    /// Both differ.
    NotEqual,
    /// The stored one is greater.
    Greater,
    /// The stored one is less.
    Less,
}

impl Relation {
    /// Whether `stored` is in this relation to `given`.
    pub fn holds<T: Ord + ?Sized>(self, stored: &T, given: &T) -> bool {
        match self {
            Relation::Equal => stored == given,
            Relation::NotEqual => stored != given,
            Relation::Greater => stored > given,
            Relation::Less => stored < given,
        }
    }
}

/// Property of a key, with the value to compare to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Target {
    /// Revision of the last write.
    ModRevision(Revision),
    /// Revision of the key's creation.
    CreateRevision(Revision),
    /// Number of writes since the key's creation.
    Version(u64),
    /// Value, compared by bytes.
    Value(Bytes),
    /// Attached lease; `None` compares as 0.
    Lease(Option<LeaseId>),
}

/// Operation of a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Op {
    /// Writes a value, even if it is unchanged.
    Put {
        /// Key to write.
        key: Bytes,
        /// Value to write. An in-memory store keeps the buffer, so do not pass a slice of a larger one.
        value: Bytes,
        /// Lease to attach. `None` detaches the key from its lease.
        lease: Option<LeaseId>,
    },
    /// Deletes a range. Deleting nothing is no error, and does not increase the revision.
    Delete {
        /// Keys to delete.
        range: KeyRange,
    },
    /// Reads a range. Without a revision it sees the writes of earlier operations in the transaction.
    Range(RangeRequest),
    /// Runs a nested transaction. Its compares see the state before the outermost one, and their failure only
    /// selects its own list.
    Txn(Txn),
}

impl Op {
    /// Puts `value` without a lease.
    pub fn put(key: impl Into<Bytes>, value: impl Into<Bytes>) -> Op {
        Op::Put { key: key.into(), value: value.into(), lease: None }
    }

    /// Puts `value` and attaches the key to `lease`.
    pub fn put_leased(key: impl Into<Bytes>, value: impl Into<Bytes>, lease: LeaseId) -> Op {
        Op::Put { key: key.into(), value: value.into(), lease: Some(lease) }
    }

    /// Deletes `key`.
    pub fn delete(key: impl Into<Bytes>) -> Op {
        Op::Delete { range: KeyRange::key(key) }
    }

    /// Deletes a range.
    pub fn delete_range(range: KeyRange) -> Op {
        Op::Delete { range }
    }

    /// Reads `key`.
    pub fn get(key: impl Into<Bytes>) -> Op {
        Op::Range(RangeRequest::new(KeyRange::key(key)))
    }
}

/// Result of a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TxnResponse {
    /// Whether all compares succeeded.
    pub succeeded: bool,
    /// Revision after the transaction, which is that of its writes if there were any.
    pub revision: Revision,
    /// Results of the operations that ran, in order.
    pub responses: Vec<OpResponse>,
}

/// Result of an operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OpResponse {
    /// The value was written.
    Put,
    /// Keys were deleted.
    Delete {
        /// Number of deleted keys.
        deleted: u64,
    },
    /// Result of a read.
    Range(RangeResponse),
    /// Result of a nested transaction.
    Txn {
        /// Whether its compares succeeded.
        succeeded: bool,
        /// Results of its operations.
        responses: Vec<OpResponse>,
    },
}

impl OpResponse {
    /// Result of a read; `None` for other operations.
    pub fn into_range(self) -> Option<RangeResponse> {
        match self {
            OpResponse::Range(response) => Some(response),
            OpResponse::Put | OpResponse::Delete { .. } | OpResponse::Txn { .. } => None,
        }
    }
}
