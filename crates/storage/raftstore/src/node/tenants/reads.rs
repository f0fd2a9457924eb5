//! How much a call is going to read. The index knows that before any value is in memory.

use super::Limit;
use crate::key_index::Span;
use crate::node::{Node, Result};
use crate::state_machine::{State, has_revision_filters, is_ordered_by_key};
use bytes::Bytes;
use pintle_wire::etcdserverpb::compare::CompareTarget;
use pintle_wire::etcdserverpb::range_request::SortTarget;
use pintle_wire::etcdserverpb::request_op::Request;
use pintle_wire::etcdserverpb::{RangeRequest, TxnRequest};

/// Maximum of the stored bytes that a transaction may read. All other writes wait while one is applied.
const BYTES_READ_MAX: usize = 8 << 20;
/// What a key counts for if its value is not read.
const KEY_BYTES: usize = 32;
/// Memory of an item of a response besides its key and value, in bytes.
const ITEM_BYTES: usize = 128;

impl Node {
    /// Returns the stored bytes that a transaction of a client without the role `root` reads, unless they are too many.
    /// The error tells something about those keys, so the permissions must be checked first.
    pub(in crate::node) fn stored_bytes_read(&self, txn: &TxnRequest) -> Result<usize> {
        if self.account.is_none() {
            return Ok(0);
        }
        self.store()
            .with_state(|state| bytes_read(state, txn))
            .ok_or_else(|| self.reject_at(Limit::Transaction))
    }

    /// Estimates the size of the response to a client without the role `root`. It is 0 for other clients and single keys.
    pub(crate) async fn range_bytes(&self, range: &RangeRequest) -> Result<usize> {
        if self.account.is_none() || range.range_end.is_empty() || range.count_only {
            return Ok(0);
        }
        self.authorize(|state, user| state.check(user, |held| held.may_read(&range.key, &range.range_end)))
            .await?;
        if self.check_read(&range.key, &range.range_end, range.revision).is_err() {
            // The read itself reports that.
            return Ok(0);
        }

        if range.revision <= 0 && !self.store().is_large(range) {
            return Ok(self.store().with_state(|state| response_bytes(state, range)));
        }
        let range = range.clone();
        self.run_blocking(move |store| store.with_state(|state| response_bytes(state, &range))).await
    }
}

fn response_bytes(state: &State, range: &RangeRequest) -> usize {
    let revision = u64::try_from(range.revision).ok().filter(|revision| *revision > 0);
    let is_plain = is_ordered_by_key(range) && !has_revision_filters(range);
    let limit =
        usize::try_from(range.limit).ok().filter(|limit| *limit > 0 && is_plain).unwrap_or(usize::MAX);
    let reads_values = !range.keys_only || range.sort_target() == SortTarget::Value;

    let span = Span::of(&range.key, &range.range_end);
    let found = state.index.range(&span, revision).take(limit);
    found
        .map(|found| {
            ITEM_BYTES + if reads_values { found.record_bytes as usize } else { found.key.to_bytes().len() }
        })
        .sum()
}

/// The stored bytes that all branches of a transaction read or copy. `None` if they exceed [`BYTES_READ_MAX`].
fn bytes_read(state: &State, txn: &TxnRequest) -> Option<usize> {
    let mut counter = ReadCounter { state, bytes: 0 };
    counter.add_txn(txn)?;
    Some(counter.bytes)
}

struct ReadCounter<'a> {
    state: &'a State,
    bytes: usize,
}

impl ReadCounter<'_> {
    fn add_txn(&mut self, txn: &TxnRequest) -> Option<()> {
        for compare in &txn.compare {
            self.add_range(&compare.key, &compare.range_end, 0, compare.target() == CompareTarget::Value)?;
        }

        let mut requests = txn.success.iter().chain(&txn.failure).flat_map(|operation| &operation.request);
        requests.try_for_each(|request| match request {
            Request::RequestRange(range) => {
                self.add_range(&range.key, &range.range_end, range.revision, !range.count_only)
            }
            Request::RequestPut(put) if put.prev_kv || put.ignore_value => {
                self.add_range(&put.key, &Bytes::new(), 0, true)
            }
            Request::RequestPut(_) => Some(()),
            Request::RequestDeleteRange(delete) => {
                self.add_range(&delete.key, &delete.range_end, 0, delete.prev_kv)
            }
            Request::RequestTxn(nested) => self.add_txn(nested),
        })
    }

    fn add_range(&mut self, key: &Bytes, range_end: &Bytes, revision: i64, reads_values: bool) -> Option<()> {
        let revision = u64::try_from(revision).ok().filter(|revision| *revision > 0);
        self.state.index.range(&Span::of(key, range_end), revision).try_for_each(|found| {
            self.bytes += if reads_values { found.record_bytes as usize } else { KEY_BYTES };
            (self.bytes <= BYTES_READ_MAX).then_some(())
        })
    }
}
