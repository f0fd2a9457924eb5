//! Decoding of log entries before the state is locked.

use super::{EntryContent, Store};
use crate::key_index::Span;
use crate::log::EntryId;
use crate::state_machine::{ApplyError, State, decode, operations};
use bytes::Bytes;
use pintle_wire::etcdserverpb::TxnRequest;
use pintle_wire::etcdserverpb::request_op::Request;
use pintle_wire::pintle::command::Command;
use pintle_wire::pintle::command::command::Command as Body;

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
    pub(super) entries: Vec<(EntryId, DecodedEntry)>,
    /// Number of operations and keys, counted up to [`LONG`].
    work: usize,
}

/// Decoded content of an entry.
#[derive(Debug)]
pub(super) enum DecodedEntry {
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
                    let command = decode(bytes).inspect_err(|_| self.shared.stop())?;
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
