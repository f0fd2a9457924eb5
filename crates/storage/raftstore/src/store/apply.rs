//! Applying log entries to the state. They are decoded before the state is locked.

use super::shared::{Shared, Stopped, StoreState};
use super::{ApplyResult, EntryContent, Store};
use crate::counters::Counters;
use crate::crash_point::CrashPoint;
use crate::key_index::{Change, Span};
use crate::log::EntryId;
use crate::records::{LeaseChange, Records};
use crate::state_machine::{self, Applied, ApplyError, State, StateGuard, decode, operations};
use bytes::Bytes;
use parking_lot::RwLockWriteGuard;
use pintle_wire::etcdserverpb::TxnRequest;
use pintle_wire::etcdserverpb::request_op::Request;
use pintle_wire::pintle::command::Command;
use pintle_wire::pintle::command::command::Command as Body;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// Results of the entries of a batch so far.
#[derive(Default)]
struct BatchOutcome {
    replies: Vec<ApplyResult>,
    revisions: Vec<Arc<[Change]>>,
    compacted: bool,
}

impl Store {
    /// Decodes and applies log entries, see [`apply_batch`](Store::apply_batch). All results are returned in full.
    ///
    /// # Errors
    /// As [`apply_batch`](Store::apply_batch).
    pub fn apply(&self, entries: Vec<(EntryId, EntryContent)>) -> Result<Vec<ApplyResult>, ApplyError> {
        let committed = |(entry_id, content)| CommittedEntry { entry_id, content, is_awaited: true };
        self.apply_batch(self.decode(entries.into_iter().map(committed))?)
    }

    /// Applies log entries in order and returns one result for each. When this returns, readers and watchers see the
    /// changes. Blocks while too many records are unwritten.
    ///
    /// # Errors
    /// [`ApplyError`]: the member must stop. All further reads, writes and watches fail.
    ///
    /// # Panics
    /// If an entry is not newer than the last applied one, because the log is broken then.
    pub fn apply_batch(&self, batch: EntryBatch) -> Result<Vec<ApplyResult>, ApplyError> {
        let _one_at_a_time = self.shared.applying.lock();
        self.shared.unless_stopped(())?;

        let guard = PanicGuard(&self.shared);
        let applied = apply_all(&self.shared, batch);
        drop(guard);
        if let Err(ApplyError::Damaged(damaged)) = &applied {
            self.shared.damage.get_or_init(|| damaged.clone());
        }
        let outcome = applied.inspect_err(|_| self.shared.stop(Stopped::ApplyFailed))?;

        // Watchers need not wait for the state database. The entries are committed, so after a crash they are applied
        // again, with the same revisions.
        if !outcome.revisions.is_empty() {
            let revision = self.shared.state.read().state.revision;
            self.shared.watcher_groups.publish(&outcome.revisions, revision);
        }
        if outcome.compacted {
            CrashPoint::CompactionApplied.reach();
            self.compaction_gc.wake();
        }
        Ok(outcome.replies)
    }
}

/// Stops the store when applying panics, because the state may be inconsistent.
struct PanicGuard<'a>(&'a Shared);

impl Drop for PanicGuard<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.0.stop(Stopped::ApplyFailed);
        }
    }
}

fn apply_all(shared: &Shared, batch: EntryBatch) -> Result<BatchOutcome, ApplyError> {
    let records = Arc::clone(&shared.state.read().records);
    if let Some(log) = shared.log.get() {
        records.follow_log(log);
    }
    let mut outcome =
        BatchOutcome { replies: Vec::with_capacity(batch.entries.len()), ..BatchOutcome::default() };
    shared.counters.applied_entries.fetch_add(batch.entries.len() as u64, Ordering::Relaxed);

    for (entry_id, entry) in batch.entries {
        let _timer = shared.counters.time_apply();
        // Before the state is locked, so that a slow disk does not block readers.
        records.wait_for_capacity()?;
        let mut inner = shared.state.write();
        assert!(
            inner.applied.is_none_or(|applied| applied.index < entry_id.index),
            "entry {entry_id:?} was already applied"
        );

        let Outcome { reply, changes, leases, is_compaction } = match entry {
            DecodedEntry::Blank => Outcome::NOTHING,
            DecodedEntry::Membership(bytes) => {
                inner.membership = Some((entry_id, bytes));
                Outcome::NOTHING
            }
            DecodedEntry::Command { command, is_awaited } => {
                apply_command(shared, &mut inner, &records, command, is_awaited)?
            }
        };

        // Set after the command: a long one unlocks the state in between, and readers must see the previous entry then.
        inner.applied = Some(entry_id);
        // Before the state is unlocked: a reader that finds a version in the index must find its record.
        records.push(inner.metadata(), changes.clone(), leases);

        outcome.compacted |= is_compaction;
        if let Some(changes) = changes {
            outcome.revisions.push(changes);
        }
        outcome.replies.push(reply);
    }
    Ok(outcome)
}

/// Result of one entry.
struct Outcome {
    reply: ApplyResult,
    /// Changes of the new revision, if there is one.
    changes: Option<Arc<[Change]>>,
    leases: Vec<LeaseChange>,
    /// Whether there are compacted revisions to remove.
    is_compaction: bool,
}

impl Outcome {
    const NOTHING: Outcome =
        Outcome { reply: ApplyResult::Nothing, changes: None, leases: Vec::new(), is_compaction: false };
}

fn apply_command(
    shared: &Shared,
    inner: &mut RwLockWriteGuard<'_, StoreState>,
    records: &Records,
    command: Command,
    is_awaited: bool,
) -> Result<Outcome, ApplyError> {
    let is_compaction = matches!(command.command, Some(Body::Compact(_)));
    let lease_record = |state: &State, id| state.leases.granted(id).map(|granted| granted.lease);
    let before: Vec<_> =
        changed_leases(&command).into_iter().map(|id| (id, lease_record(&inner.state, id))).collect();

    let changes_rights = matches!(command.command, Some(Body::AuthChange(_)));
    let login = if let Some(Body::Login(login)) = &command.command { Some(login.clone()) } else { None };

    let sets_revision =
        matches!(command.command, Some(Body::FirstRevision(_))) && inner.state.awaits_first_revision();

    let Applied { result, changes } = state_machine::apply(inner, records, command, is_awaited)?;
    if sets_revision {
        records.skip_to(inner.state.revision);
        shared.watcher_groups.reset(inner.state.revision);
    }
    if changes_rights {
        shared.announce_rights(&inner.state.rights);
    }
    if let (Some(login), Ok(_)) = (&login, &result) {
        shared.tokens.add(login);
    }

    let leases =
        before.into_iter().map(|(id, before)| LeaseChange { before, after: lease_record(&inner.state, id) });
    let leases: Vec<_> = leases.filter(|change| change.before != change.after).collect();
    count(&shared.counters, &changes, &leases);

    Ok(Outcome {
        is_compaction: is_compaction && result.is_ok(),
        reply: ApplyResult::Applied { result, revision: inner.state.revision },
        changes: if changes.is_empty() { None } else { Some(changes.into()) },
        leases,
    })
}

fn count(counters: &Counters, changes: &[Change], leases: &[LeaseChange]) {
    for Change { record, .. } in changes {
        if record.version.is_deletion() {
            counters.deletions.fetch_add(1, Ordering::Relaxed);
        } else {
            counters.puts.fetch_add(1, Ordering::Relaxed);
            counters.put_bytes.fetch_add((record.key.len() + record.value.len()) as u64, Ordering::Relaxed);
        }
    }

    for lease in leases {
        if lease.before.is_none() {
            counters.granted_leases.fetch_add(1, Ordering::Relaxed);
        } else if lease.after.is_none() {
            counters.revoked_leases.fetch_add(1, Ordering::Relaxed);
        }
    }
}

/// IDs of the leases that a command grants, revokes or checkpoints.
fn changed_leases(command: &Command) -> Vec<i64> {
    match &command.command {
        Some(Body::LeaseGrant(grant)) => vec![grant.id],
        Some(Body::LeaseRevoke(revoke)) => vec![revoke.id],
        Some(Body::LeaseCheckpoint(checkpoint)) => checkpoint.leases.iter().map(|lease| lease.id).collect(),
        Some(
            Body::Txn(_)
            | Body::Compact(_)
            | Body::ClusterVersion(_)
            | Body::FirstRevision(_)
            | Body::AuthChange(_)
            | Body::Login(_),
        )
        | None => Vec::new(),
    }
}

impl StateGuard for RwLockWriteGuard<'_, StoreState> {
    fn state(&self) -> &State {
        &self.state
    }

    fn state_mut(&mut self) -> &mut State {
        &mut self.state
    }

    fn yield_lock(&mut self) {
        RwLockWriteGuard::bump(self);
    }
}

/// A batch is long when it has more operations and keys than this.
const LONG: usize = 4096;

/// A committed log entry.
#[derive(Clone, Debug)]
pub struct CommittedEntry {
    /// Term and index of the entry.
    pub entry_id: EntryId,
    /// Content of the entry.
    pub content: EntryContent,
    /// Whether a client waits for the result. If not, data needed only for the response is not read.
    pub is_awaited: bool,
}

/// Log entries to apply together.
#[derive(Debug)]
pub struct EntryBatch {
    entries: Vec<(EntryId, DecodedEntry)>,
    /// Number of operations and keys, counted up to [`LONG`].
    work: usize,
}

/// Decoded content of an entry.
#[derive(Debug)]
enum DecodedEntry {
    Blank,
    Command { command: Command, is_awaited: bool },
    Membership(Bytes),
}

impl EntryBatch {
    /// Whether applying the batch takes so long that it should run on a blocking thread.
    pub fn is_long(&self) -> bool {
        self.work > LONG
    }
}

impl Store {
    /// Decodes log entries.
    ///
    /// # Errors
    /// [`ApplyError`], as for [`apply`](Store::apply).
    pub fn decode(
        &self,
        entries: impl IntoIterator<Item = CommittedEntry>,
    ) -> Result<EntryBatch, ApplyError> {
        let entries = entries.into_iter();
        let mut batch = EntryBatch { entries: Vec::with_capacity(entries.size_hint().0), work: 0 };

        for CommittedEntry { entry_id, content, is_awaited } in entries {
            let decoded = match content {
                EntryContent::Blank => DecodedEntry::Blank,
                EntryContent::Membership(bytes) => DecodedEntry::Membership(bytes),
                EntryContent::Command(bytes) => {
                    // Skipping the entry would make this member's state differ from that of the others.
                    let command = decode(bytes).inspect_err(|_| self.shared.stop(Stopped::ApplyFailed))?;
                    if !batch.is_long() {
                        batch.work += self.work(&command);
                    }
                    DecodedEntry::Command { command, is_awaited }
                }
            };
            batch.entries.push((entry_id, decoded));
        }
        Ok(batch)
    }

    /// Number of operations of a command and of keys that they read or change.
    fn work(&self, command: &Command) -> usize {
        match &command.command {
            Some(Body::Txn(txn)) => {
                let operations = operations(txn);
                if operations > LONG || !has_range(txn) {
                    return operations;
                }
                operations + keys_in_ranges(&self.shared.state.read().state, txn)
            }
            Some(Body::LeaseRevoke(revoke)) => {
                let inner = self.shared.state.read();
                inner.state.leases.get(revoke.id).map_or(1, |lease| lease.keys.len())
            }
            // It merges the permissions of all users, and may count the keys of a tenant.
            Some(Body::AuthChange(_)) => LONG + 1,
            _ => 1,
        }
    }
}

/// Calls `visit` with `key` and `range_end` of each compare and operation, including nested transactions.
fn for_each_range<'a>(txn: &'a TxnRequest, visit: &mut impl FnMut(&'a Bytes, &'a Bytes)) {
    for compare in &txn.compare {
        visit(&compare.key, &compare.range_end);
    }
    for operation in txn.success.iter().chain(&txn.failure) {
        match &operation.request {
            Some(Request::RequestRange(range)) => visit(&range.key, &range.range_end),
            Some(Request::RequestDeleteRange(delete)) => visit(&delete.key, &delete.range_end),
            Some(Request::RequestTxn(inner)) => for_each_range(inner, visit),
            Some(Request::RequestPut(_)) | None => {}
        }
    }
}

/// Whether the transaction has a range that may contain more than one key.
fn has_range(txn: &TxnRequest) -> bool {
    let mut found = false;
    for_each_range(txn, &mut |_, range_end| found |= !range_end.is_empty());
    found
}

/// Counts the keys in the ranges of a transaction, up to [`LONG`].
fn keys_in_ranges(state: &State, txn: &TxnRequest) -> usize {
    let mut keys = 0;
    for_each_range(txn, &mut |key, range_end| {
        if !range_end.is_empty() && keys <= LONG {
            keys += state.index.range(&Span::of(key, range_end), None).take(LONG + 1).count();
        }
    });
    keys
}
