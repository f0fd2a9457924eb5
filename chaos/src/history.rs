//! History of the operations on single keys, with their outcomes.

use parking_lot::Mutex;
use pintle_storage::{OpResponse, Revision, TxnResponse};
use std::sync::atomic::{AtomicI64, Ordering};

/// Requested operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyRequest {
    /// Read the key.
    Get,
    /// Put a value; each value is written only once.
    Put(u64),
    /// Put a value if the key has the expected one (compare-and-swap).
    Swap {
        /// Expected value; `None` if the key must not exist.
        from: Option<u64>,
        /// New value.
        to: u64,
    },
    /// Delete the key.
    Delete,
}

impl KeyRequest {
    /// The value that it writes, if it succeeds.
    pub fn value(self) -> Option<u64> {
        match self {
            KeyRequest::Put(value) | KeyRequest::Swap { to: value, .. } => Some(value),
            KeyRequest::Delete | KeyRequest::Get => None,
        }
    }
}

/// Outcome of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallOutcome {
    /// A read returned this value.
    Found(Option<u64>),
    /// A write was acknowledged at this revision.
    Written(Revision),
    /// The comparison of a swap failed, or there was no key to delete.
    Rejected,
    /// It is unknown whether the operation was applied.
    Unknown,
}

impl CallOutcome {
    /// Outcome of a write, from the response to its transaction.
    pub fn of_write(response: &TxnResponse) -> CallOutcome {
        let deleted_nothing = matches!(response.responses.first(), Some(OpResponse::Delete { deleted: 0 }));
        if !response.succeeded || deleted_nothing {
            return CallOutcome::Rejected;
        }
        CallOutcome::Written(response.revision)
    }

    /// Revision of an acknowledged write.
    pub fn revision(self) -> Option<Revision> {
        if let CallOutcome::Written(revision) = self { Some(revision) } else { None }
    }
}

/// Operation of a client.
#[derive(Clone, Copy, Debug)]
pub struct Call {
    /// Number of the client.
    pub client: u32,
    /// Number of the key.
    pub key: u32,
    /// The request.
    pub request: KeyRequest,
    /// The outcome.
    pub outcome: CallOutcome,
    /// Logical time of the request; all operations share one clock.
    pub begun: i64,
    /// Logical time of the response; `i64::MAX` if the outcome is unknown.
    pub ended: i64,
}

/// All operations.
#[derive(Debug, Default)]
pub struct History {
    calls: Mutex<Vec<Call>>,
    clock: AtomicI64,
}

impl History {
    /// Advances the logical clock.
    pub fn now(&self) -> i64 {
        self.clock.fetch_add(1, Ordering::SeqCst)
    }

    /// Appends an operation that has just ended.
    pub fn add(&self, client: u32, key: u32, request: KeyRequest, outcome: CallOutcome, begun: i64) {
        // A write with an unknown outcome may be applied at any later time.
        let ended = if outcome == CallOutcome::Unknown { i64::MAX } else { self.now() };
        self.calls.lock().push(Call { client, key, request, outcome, begun, ended });
    }

    /// Number of operations.
    pub fn len(&self) -> usize {
        self.calls.lock().len()
    }

    /// Whether there are no operations.
    pub fn is_empty(&self) -> bool {
        self.calls.lock().is_empty()
    }

    /// All operations so far.
    pub fn calls(&self) -> Vec<Call> {
        self.calls.lock().clone()
    }
}
