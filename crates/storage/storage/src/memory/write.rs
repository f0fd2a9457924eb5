//! Writes: transactions and lease revocations. Everything is validated before the first change, so nothing has to be
//! rolled back.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use tokio::time::Instant;

use super::history::Change;
use super::index::{LiveValue, Version};
use super::state::State;
use crate::{Compare, Error, KeyRange, LeaseId, Op, OpResponse, Result, Revision, Target, Txn, TxnResponse};

impl State {
    /// Runs a validated transaction.
    pub(super) fn txn(&mut self, txn: Txn) -> Result<TxnResponse> {
        let mut path = VecDeque::new();
        self.select_ops(&txn, &mut path)?;

        let mut pending = PendingRevision::begin(self);
        let (succeeded, responses) = pending.run_txn(txn, &mut path);
        let revision = pending.commit();
        Ok(TxnResponse { succeeded, revision, responses })
    }

    /// Revokes a lease and deletes its keys, in sorted order at one revision.
    pub(super) fn revoke(&mut self, id: LeaseId) -> Result<Revision> {
        let keys = self.leases.remove(id).ok_or(Error::LeaseNotFound)?;
        let mut pending = PendingRevision::begin(self);
        for key in &keys {
            pending.delete(key);
        }
        Ok(pending.commit())
    }

    /// Revokes all expired leases in the order of their expiry, each at its own revision.
    pub(super) fn revoke_overdue(&mut self, now: Instant) {
        while let Some(id) = self.leases.overdue(now) {
            let revision = self.revoke(id).expect("a lease with a deadline exists");
            tracing::debug!(lease = %id, %revision, "lease expired");
        }
    }

    fn holds(&self, compare: &Compare) -> bool {
        let mut versions = self.index.range(&compare.range, None).peekable();
        match versions.peek() {
            None => Self::holds_for(compare, None),
            Some(_) => versions.all(|version| Self::holds_for(compare, Some(version))),
        }
    }

    fn holds_for(compare: &Compare, stored: Option<&Arc<Version>>) -> bool {
        let live = stored.and_then(|version| version.live.as_ref());
        let relation = compare.relation;
        match &compare.target {
            Target::ModRevision(given) => {
                relation.holds(&stored.map_or(Revision::ZERO, |version| version.modified), given)
            }
            Target::CreateRevision(given) => {
                relation.holds(&live.map_or(Revision::ZERO, |live| live.created), given)
            }
            Target::Version(given) => relation.holds(&live.map_or(0, |live| live.version), given),
            Target::Value(given) => live.is_some_and(|live| relation.holds(&live.value, given)),
            Target::Lease(given) => {
                let number = |lease: Option<LeaseId>| lease.map_or(0, LeaseId::get);
                relation.holds(&number(live.and_then(|live| live.lease)), &number(*given))
            }
        }
    }

    /// Appends to `path` whether `txn` succeeds, and then the same for the nested transactions that will run.
    /// Checks the operations that will run.
    fn select_ops(&self, txn: &Txn, path: &mut VecDeque<bool>) -> Result<()> {
        let succeeded = txn.compares.iter().all(|compare| self.holds(compare));
        path.push_back(succeeded);

        let ops = if succeeded { &txn.success } else { &txn.failure };
        ops.iter().try_for_each(|op| match op {
            Op::Put { lease: Some(lease), .. } if !self.leases.exists(*lease) => Err(Error::LeaseNotFound),
            Op::Range(request) => self.check_readable(request.revision),
            Op::Txn(nested) => self.select_ops(nested, path),
            Op::Put { .. } | Op::Delete { .. } => Ok(()),
        })
    }
}

/// Revision that is being written. Index and leases have its changes already, the history gets them on commit.
struct PendingRevision<'a> {
    state: &'a mut State,
    changes: Vec<Change>,
}

impl PendingRevision<'_> {
    fn begin(state: &mut State) -> PendingRevision<'_> {
        PendingRevision { state, changes: Vec::new() }
    }

    /// Revision of the changes.
    fn revision(&self) -> Revision {
        self.state.revision.next()
    }

    /// Runs the list that `path` selects. Returns whether that is `success`, and the results.
    fn run_txn(&mut self, txn: Txn, path: &mut VecDeque<bool>) -> (bool, Vec<OpResponse>) {
        let succeeded = path.pop_front().expect("the path has an entry for each transaction that runs");
        let ops = if succeeded { txn.success } else { txn.failure };
        (succeeded, ops.into_iter().map(|op| self.run(op, path)).collect())
    }

    fn run(&mut self, op: Op, path: &mut VecDeque<bool>) -> OpResponse {
        match op {
            Op::Put { key, value, lease } => {
                self.put(key, value, lease);
                OpResponse::Put
            }
            Op::Delete { range } => OpResponse::Delete { deleted: self.delete_range(&range) },
            Op::Range(request) => {
                let now = if self.changes.is_empty() { self.state.revision } else { self.revision() };
                OpResponse::Range(self.state.collect(&request, now))
            }
            Op::Txn(nested) => {
                let (succeeded, responses) = self.run_txn(nested, path);
                OpResponse::Txn { succeeded, responses }
            }
        }
    }

    fn put(&mut self, key: Bytes, value: Bytes, lease: Option<LeaseId>) {
        let modified = self.revision();
        let replaced = self.state.index.get(&key).and_then(|version| version.live.as_ref());
        let (created, version) = replaced.map_or((modified, 1), |live| (live.created, live.version + 1));
        let key = self.state.index.known_key(&key).unwrap_or(key);
        self.push(Version { key, modified, live: Some(LiveValue { value, created, version, lease }) });
    }

    fn delete_range(&mut self, range: &KeyRange) -> u64 {
        let keys: Vec<Bytes> =
            self.state.index.range(range, None).map(|version| version.key.clone()).collect();
        for key in &keys {
            self.delete(key);
        }
        keys.len() as u64
    }

    /// Deletes an existing key.
    fn delete(&mut self, key: &Bytes) {
        self.push(Version { key: key.clone(), modified: self.revision(), live: None });
    }

    fn push(&mut self, version: Version) {
        let after = Arc::new(version);
        let before = self.state.index.push(&after);
        let lease_of = |version: &Version| version.live.as_ref().and_then(|live| live.lease);
        self.state.leases.moved(&after.key, before.as_deref().and_then(lease_of), lease_of(&after));
        self.changes.push(Change { after, before });
    }

    /// Commits the revision if anything changed. Returns the current revision.
    fn commit(self) -> Revision {
        if !self.changes.is_empty() {
            self.state.revision = self.revision();
            self.state.history.append(self.changes);
            self.state.trim_history();
        }
        self.state.revision
    }
}
