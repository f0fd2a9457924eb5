//! Transactions, the current revision, and compaction.

use futures_util::FutureExt;
use pintle_wire::etcdserverpb as wire;

use super::call::{CallOptions, call};
use super::call_error::{Effect, compacted_above};
use super::client::Etcd;
use super::connection::{Purpose, Session};
use super::messages::{header_revision, txn_request, txn_response, wire_number};
use crate::{Error, KeyRange, Op, RangeRequest, Result, Revision, Txn, TxnResponse};

/// Largest [size](Txn::size) of a transaction on the stream of calls. A larger one would delay the others, and gain
/// little.
pub(super) const SMALL_BYTES: usize = 32 << 10;
/// Most operations of a transaction on the stream of calls. This limits its response to as many values.
const SMALL_OPS: usize = 4;

impl Etcd {
    pub(super) async fn write(&self, txn: Txn) -> Result<TxnResponse> {
        txn.check(&self.options.limits)?;

        let effect = if writes(&txn) { Effect::Write } else { Effect::Read };
        let purpose = if effect == Effect::Write { Purpose::Write } else { Purpose::Call };
        let options =
            CallOptions { effect, purpose, require_leader: true, timeout: self.options.call_timeout };
        let oldest_read = oldest_revision(&txn);
        let is_small = is_small(&txn);

        let send = |session: &Session, request: tonic::Request<wire::TxnRequest>| {
            if is_small && let Some(slot) = session.calls.reserve() {
                return slot.txn(request.into_inner()).left_future();
            }
            let mut kv = session.kv.clone();
            async move { kv.txn(request).await }.boxed().right_future()
        };

        // Read before the call: concurrent responses may raise it above the revision of this one.
        let seen = self.pool.continuity.revision();
        let response = call(&self.pool, options, txn_request(txn), send).await;
        let response = response.map_err(|failed| compacted_above(failed.error, oldest_read))?;

        // A transaction that only reads may be serializable.
        if effect == Effect::Write {
            self.pool.continuity.observe_response(response.header.as_ref(), seen).map_err(Error::Unknown)?;
        }
        txn_response(response).map_err(|malformed| effect.malformed(malformed))
    }

    /// Current revision, from the header of an empty linearizable read.
    pub(super) async fn current(&self) -> Result<Revision> {
        let probe = RangeRequest::new(KeyRange::Key(self.options.probe_key.clone())).count_only();
        self.read(probe).await.map(|response| response.revision)
    }

    pub(super) async fn compact_to(&self, revision: Revision) -> Result<Revision> {
        let request = wire::CompactionRequest { revision: wire_number(revision.get()), physical: false };
        let send = |session: &Session, request| {
            let mut kv = session.kv.clone();
            async move { kv.compact(request).await }
        };
        let response = call(&self.pool, CallOptions::write(self.options.call_timeout), request, send).await;

        // The store is compacted to `revision` or above.
        let below = Revision::new(revision.get().saturating_sub(1));
        let response = response.map_err(|failed| compacted_above(failed.error, below))?;

        header_revision(response.header.as_ref()).map_err(|malformed| Effect::Write.malformed(malformed))
    }
}

/// Whether the request and every possible response are small enough for the stream of calls.
fn is_small(txn: &Txn) -> bool {
    let has_small_response = |op: &Op| match op {
        Op::Put { .. } | Op::Delete { .. } => true,
        Op::Range(request) => matches!(request.range, KeyRange::Key(_)),
        Op::Txn(_) => false,
    };
    let is_short = |ops: &[Op]| ops.len() <= SMALL_OPS && ops.iter().all(has_small_response);

    txn.compares.len() <= SMALL_OPS
        && is_short(&txn.success)
        && is_short(&txn.failure)
        && txn.size() <= SMALL_BYTES
}

/// Whether either list of the transaction writes.
fn writes(txn: &Txn) -> bool {
    txn.success.iter().chain(&txn.failure).any(|op| match op {
        Op::Put { .. } | Op::Delete { .. } => true,
        Op::Range(_) => false,
        Op::Txn(nested) => writes(nested),
    })
}

/// Oldest revision that the transaction reads.
fn oldest_revision(txn: &Txn) -> Revision {
    let revisions = txn.success.iter().chain(&txn.failure).filter_map(|op| match op {
        Op::Range(request) => request.revision,
        Op::Txn(nested) => Some(oldest_revision(nested)).filter(|oldest| *oldest != Revision::ZERO),
        Op::Put { .. } | Op::Delete { .. } => None,
    });
    revisions.min().unwrap_or_default()
}
