//! Transactions, the current revision, compaction, range requests and scans.
//!
//! A response to a range request that exceeds the message limit is read in pages at one revision, and returned as a
//! result. Our own members implement scans, etcd does not.

use std::sync::Arc;

use super::call::{CallOptions, call};
use super::call_error::{CallError, Effect, compacted_above};
use super::client::Etcd;
use super::connection::{Purpose, Session, TriedMembers};
use super::messages::{
    header_revision, range_request, range_response, scan_request, scan_response, txn_request, txn_response,
    wire_number,
};
use crate::{
    Consistency, Error, KeyRange, KeyValue, Op, RangeRequest, RangeResponse, Reason, Result, Revision,
    ScanStream, Txn, TxnResponse,
};
use futures_util::{FutureExt, StreamExt, stream};
use pintle_wire::etcdserverpb as wire;
use pintle_wire::pintle::scan::ScanResponse;
use tokio::time::timeout;
use tonic::{Response, Status, Streaming};

/// Largest [size](Txn::size) of a transaction on the stream of calls. A larger one would delay the others, and gain
/// little.
const SMALL_BYTES: usize = 32 << 10;
/// Most operations of a transaction on the stream of calls. This limits its response to as many values.
const SMALL_OPS: usize = 4;
/// Most compares of such a transaction. The create of a custom object has five, and one for each quota that it charges.
const SMALL_COMPARES: usize = 8;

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

    txn.compares.len() <= SMALL_COMPARES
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

/// Number of keys in the first page.
const FIRST_PAGE: u64 = 4096;

impl Etcd {
    pub(super) async fn read(&self, request: RangeRequest) -> Result<RangeResponse> {
        request.check()?;
        match self.read_once(&request).await {
            Err(failed) if failed.response_too_large => self.read_in_pages(request).await,
            response => response.map_err(Error::from),
        }
    }

    async fn read_once(&self, request: &RangeRequest) -> std::result::Result<RangeResponse, CallError> {
        let options = CallOptions {
            effect: Effect::Read,
            purpose: Purpose::Call,
            require_leader: request.consistency == Consistency::Linearizable,
            timeout: match request.range {
                KeyRange::Key(_) => self.options.call_timeout,
                KeyRange::Between { .. } | KeyRange::From(_) => self.options.range_timeout,
            },
        };

        // Every call on the stream requires a leader.
        let is_small = options.require_leader
            && matches!(&request.range, KeyRange::Key(key) if key.len() <= SMALL_BYTES);
        let send = |session: &Session, request: tonic::Request<wire::RangeRequest>| {
            if is_small && let Some(slot) = session.calls.reserve() {
                return slot.range(request.into_inner()).left_future();
            }
            let mut kv = session.kv.clone();
            async move { kv.range(request).await }.boxed().right_future()
        };

        let requested = request.revision.unwrap_or_default();

        // Read before the call: concurrent responses may raise it above the revision of this one.
        let seen = self.pool.continuity.revision();
        let response = call(&self.pool, options, range_request(request.clone()), send).await;
        let response = response
            .map_err(|failed| CallError { error: compacted_above(failed.error, requested), ..failed })?;

        if request.consistency == Consistency::Linearizable && request.revision.is_none() {
            self.pool
                .continuity
                .observe_response(response.header.as_ref(), seen)
                .map_err(Error::NotApplied)?;
        }

        range_response(response).map_err(|malformed| Effect::Read.malformed(malformed).into())
    }

    async fn read_in_pages(&self, request: RangeRequest) -> Result<RangeResponse> {
        let mut page_size = FIRST_PAGE;
        let mut next_request = request.clone();
        let mut result: Option<RangeResponse> = None;
        let mut bytes = 0;

        loop {
            let keys_read = result.as_ref().map_or(0, |result| result.kvs.len() as u64);
            let keys_left = if request.limit == 0 { u64::MAX } else { request.limit - keys_read };
            next_request.limit = page_size.min(keys_left);
            let page = match self.read_once(&next_request).await {
                Ok(page) => page,
                Err(failed) if failed.response_too_large && next_request.limit > 1 => {
                    page_size = next_request.limit / 4 + 1;
                    continue;
                }
                Err(failed) if failed.response_too_large => return Err(Error::TooLarge),
                Err(failed) => return Err(paged_read_error(failed.error, &request)),
            };

            bytes += page.kvs.iter().map(kv_bytes).sum::<usize>();
            if bytes > self.options.range_bytes {
                return Err(Error::TooLarge);
            }

            let is_at_limit = page.kvs.len() as u64 >= keys_left;
            let rest = page.rest_of(&request.range);
            // Read all pages at the revision of the first one. It may be compacted meanwhile.
            next_request.revision = next_request.revision.or(Some(page.revision));
            let joined = match result.take() {
                None => page,
                Some(joined) => join(joined, page),
            };

            match rest {
                Some(rest) if !is_at_limit => next_request.range = rest,
                _ => return Ok(joined),
            }
            result = Some(joined);
        }
    }
}

/// Converts a compaction error of a read without a revision, as the caller did not choose the revision of the pages.
fn paged_read_error(error: Error, request: &RangeRequest) -> Error {
    match error {
        Error::Compacted { .. } if request.revision.is_none() => {
            Error::NotApplied(Reason::Unavailable("the revision was compacted during a paged read".into()))
        }
        error => error,
    }
}

fn join(mut joined: RangeResponse, page: RangeResponse) -> RangeResponse {
    joined.kvs.extend(page.kvs);
    RangeResponse { revision: page.revision, more: page.more, ..joined }
}

fn kv_bytes(kv: &KeyValue) -> usize {
    kv.key.len() + kv.bytes().map_or(0, |value| value.len())
}

impl Etcd {
    pub(super) async fn scan_range(&self, range: KeyRange, revision: Revision) -> Result<Option<ScanStream>> {
        let request = scan_request(&range, revision);
        let send = |session: &Session, request| {
            let mut scan = session.scan.clone();
            let member = session.member();
            async move {
                // With TLS, etcd sends the headers of a successful call, and "unknown service" in the
                // trailers.
                let mut parts = scan.scan(request).await?.into_inner();
                let first = parts.message().await?;
                Ok::<_, Status>(Response::new(first.map(|first| (first, parts, member))))
            }
        };

        match call(&self.pool, CallOptions::read(self.options.range_timeout), request, send).await {
            Ok(Some((first, rest, member))) => {
                let first = stream::iter([Ok(scan_response(first))]);
                Ok(Some(Box::pin(first.chain(self.parts(rest, member, revision)))))
            }
            Ok(None) => Ok(Some(Box::pin(stream::empty()))),
            Err(failed) if failed.unimplemented => Ok(None),
            Err(failed) => Err(compacted_above(failed.error, revision)),
        }
    }

    fn parts(&self, parts: Streaming<ScanResponse>, member: usize, revision: Revision) -> ScanStream {
        let range_timeout = self.options.range_timeout;
        // The state is `None` after an error, which ends the stream.
        Box::pin(stream::unfold(Some((parts, Arc::clone(&self.pool))), move |state| async move {
            let (mut parts, pool) = state?;
            let part = tokio::select! {
                biased;
                part = timeout(range_timeout, parts.message()) => part.map_err(|_| Reason::TimedOut),
                reason = pool.should_leave(member, TriedMembers::default()) => Err(reason),
            };
            match part {
                Ok(Ok(None)) => None,
                Ok(Ok(Some(part))) => Some((Ok(scan_response(part)), Some((parts, pool)))),
                Ok(Err(status)) => {
                    let error = compacted_above(Effect::Read.call_error(&status).error, revision);
                    Some((Err(error), None))
                }
                Err(reason) => Some((Err(Effect::Read.uncertain(reason)), None)),
            }
        }))
    }
}
