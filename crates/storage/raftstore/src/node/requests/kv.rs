//! Reads, writes and compactions of keys.

use crate::executor;
use crate::node::requests::check::{
    check_delete_request, check_put_request, check_range_request, checked_txn,
};
use crate::node::requests::propose::AppliedCommand;
use crate::node::requests::spans;
use crate::node::{Node, NodeError, Result};
use crate::state_machine::CommandResponse;
use crate::store::{ReadError, Store};
use pintle_storage::{Error, Reason};
use pintle_wire::etcdserverpb::request_op::Request;
use pintle_wire::etcdserverpb::response_op::Response;
use pintle_wire::etcdserverpb::{
    CompactionRequest, CompactionResponse, DeleteRangeRequest, DeleteRangeResponse, PutRequest, PutResponse,
    RangeRequest, RangeResponse, RequestOp, TxnRequest, TxnResponse,
};
use pintle_wire::pintle::command::command::Command;
use std::sync::Arc;
use tokio::sync::OwnedSemaphorePermit;
use tracing::Instrument;

/// Maximum number of large ranges that are read at once. The memory of a response is known only when it is complete.
pub(in crate::node) const LARGE_READS_MAX: usize = 4;
/// Size in bytes from which the reading transaction of a restricted user is large, however few keys it has.
const LARGE_TXN_BYTES: usize = 256 << 10;

impl Node {
    /// Reads keys. The result includes all acknowledged writes, unless the request is serializable: then it is this
    /// member's applied state.
    ///
    /// # Errors
    /// [`NodeError`].
    pub async fn range(&self, request: &RangeRequest) -> Result<RangeResponse> {
        check_range_request(request)?;
        self.read_range(request, Store::range).instrument(spans::range(request)).await
    }

    /// Serves a valid range request with `read`, once this member is as current as the request requires.
    pub(in crate::node) async fn read_range(
        &self,
        request: &RangeRequest,
        read: fn(&Store, &RangeRequest) -> std::result::Result<RangeResponse, ReadError>,
    ) -> Result<RangeResponse> {
        let _turn = self.take_turn(0).await?;
        // As in etcd, the time of a range includes its read index, and that of a transaction does not.
        let _timer = self.inner.store.counters().time_apply();
        if !request.serializable {
            self.linearize().instrument(spans::read_index()).await?;
        }
        self.check_read(&request.key, &request.range_end, request.revision)?;

        let store = &self.inner.store;
        let result = if store.is_large(request) {
            let request = request.clone();
            self.read_large(move |store| read(store, &request)).await?
        } else {
            read(store, request)
        };
        self.check_read(&request.key, &request.range_end, request.revision)?;

        let mut response = result.map_err(|error| NodeError::from_store_read(error, store.compacted()))?;
        response.header = Some(self.header_at(header_revision(response.header.as_ref())));
        Ok(response)
    }

    /// Writes a key.
    ///
    /// # Errors
    /// [`NodeError`].
    pub async fn put(&self, request: PutRequest) -> Result<PutResponse> {
        check_put_request(&request)?;

        let span = spans::put(&request);
        let lease = request.lease;
        let result = self.run_single_op(Request::RequestPut(request)).instrument(span).await;

        // Outside a transaction, etcd reports a missing lease before a missing key.
        if matches!(result, Err(NodeError::KeyNotFound))
            && lease != 0
            && self.store().lease_ttl(lease).is_none()
        {
            return Err(Error::LeaseNotFound.into());
        }
        match result? {
            (Response::ResponsePut(mut response), revision) => {
                response.header = Some(self.header_at(revision));
                Ok(response)
            }
            _ => Err(unexpected_response()),
        }
    }

    /// Deletes keys.
    ///
    /// # Errors
    /// [`NodeError`].
    pub async fn delete_range(&self, request: DeleteRangeRequest) -> Result<DeleteRangeResponse> {
        check_delete_request(&request)?;

        let span = spans::delete_range(&request);
        match self.run_single_op(Request::RequestDeleteRange(request)).instrument(span).await? {
            (Response::ResponseDeleteRange(mut response), revision) => {
                response.header = Some(self.header_at(revision));
                Ok(response)
            }
            _ => Err(unexpected_response()),
        }
    }

    /// Runs a transaction: one of two lists of operations at one revision.
    ///
    /// # Errors
    /// [`NodeError`].
    pub async fn txn(&self, request: TxnRequest) -> Result<TxnResponse> {
        let span = spans::txn(&request, is_txn_readonly);
        self.run_txn(request).instrument(span).await
    }

    async fn run_txn(&self, request: TxnRequest) -> Result<TxnResponse> {
        self.check_operation_count(&request)?;
        let request = checked_txn(request, self.inner.limits.txn_ops).await?;
        self.check_revisions(&request)?;
        if is_txn_readonly(&request) {
            // Boxed, so that the future of a write stays small.
            return Box::pin(self.read_txn(&request)).await;
        }

        let (mut response, revision) = self.propose_txn(request).await?;
        response.header = Some(self.header_at(revision));
        Ok(response)
    }

    /// Runs a transaction without writes. Like etcd (server/etcdserver/v3_server.go), it is read and not proposed.
    async fn read_txn(&self, request: &TxnRequest) -> Result<TxnResponse> {
        let _turn = self.take_turn(0).await?;
        if !is_txn_serializable(request) {
            self.linearize().instrument(spans::read_index()).await?;
        }
        let _timer = self.inner.store.counters().time_apply();
        let check = || {
            self.check(|state, user| state.check(user, |held| held.permits_txn(state, request)))?;
            self.check_txn_open(request)
        };
        check()?;

        let store = &self.inner.store;

        let compares = request.compare.iter().filter(|compare| !compare.range_end.is_empty());
        let mut compared_ranges = compares.map(|compare| RangeRequest {
            key: compare.key.clone(),
            range_end: compare.range_end.clone(),
            ..RangeRequest::default()
        });
        let is_large = self.stored_bytes_read(request)? > LARGE_TXN_BYTES
            || ranges(request).flatten().any(|range| store.is_large(range))
            || compared_ranges.any(|range| store.is_large(&range));

        let read = if is_large {
            let request = request.clone();
            self.read_large(move |store| store.read_txn(&request)).await?
        } else {
            store.read_txn(request)
        };
        // The member may have applied a revocation and further writes in the meantime.
        check()?;
        self.check_revisions(request)?;

        let mut response = read.map_err(|error| NodeError::from_store_read(error, store.compacted()))?;
        response.header = Some(self.header_at(header_revision(response.header.as_ref())));
        Ok(response)
    }

    /// Compacts the history up to a revision. With `physical`, returns when the space is free.
    ///
    /// # Errors
    /// [`NodeError`].
    pub async fn compact(&self, request: CompactionRequest) -> Result<CompactionResponse> {
        let physical = request.physical;
        let applied = self.propose(Command::Compact(request)).await?;
        let revision = applied.revision;
        self.inner.command_response(applied)?;

        if physical {
            self.wait_for_compaction_gc().await?;
        }
        Ok(CompactionResponse { header: Some(self.header_at(revision)) })
    }

    /// Waits until all compacted revisions are removed.
    async fn wait_for_compaction_gc(&self) -> Result<()> {
        let waited = self.run_blocking(|store| store.wait_for_compaction_gc()).await;
        // The compaction is applied, so the error must not say that it had no effect.
        waited.map_err(|_| Error::Unknown(Reason::Stopped).into())
    }

    /// Runs a large read when fewer than [`LARGE_READS_MAX`] are running.
    async fn read_large<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Arc<Store>) -> T + Send + 'static,
    ) -> Result<T> {
        // First, so that the waiting reads of one user don't take the places of all others.
        let turn = self.take_long_read_turn().await?;
        let permit = Arc::clone(&self.inner.large_reads).acquire_owned().await;
        let permit = permit.map_err(|_| Error::NotApplied(Reason::Stopped))?;

        // The permit stays with the result: the read goes on if its client gives up.
        let (result, _permit) = self.run_in_turn(turn, move |store| (read(store), permit)).await?;
        Ok(result)
    }

    /// Runs a read on a blocking thread, because it may take long.
    pub(crate) async fn run_blocking<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Arc<Store>) -> T + Send + 'static,
    ) -> Result<T> {
        self.run_in_turn(self.take_long_read_turn().await?, read).await
    }

    async fn run_in_turn<T: Send + 'static>(
        &self,
        turn: Option<OwnedSemaphorePermit>,
        read: impl FnOnce(&Arc<Store>) -> T + Send + 'static,
    ) -> Result<T> {
        let store = Arc::clone(&self.inner.store);
        let reading = executor::blocking(move || {
            let _turn = turn;
            read(&store)
        });
        reading.await.map_err(|_| Error::NotApplied(Reason::Stopped).into())
    }

    /// Runs a transaction with a single operation.
    async fn run_single_op(&self, request: Request) -> Result<(Response, u64)> {
        let operation = RequestOp { request: Some(request) };
        let request = TxnRequest { success: vec![operation], ..TxnRequest::default() };
        let (response, revision) = self.propose_txn(request).await?;

        let response = response.responses.into_iter().next().and_then(|response| response.response);
        response.map(|response| (response, revision)).ok_or_else(unexpected_response)
    }

    async fn propose_txn(&self, request: TxnRequest) -> Result<(TxnResponse, u64)> {
        let applied = self.propose(Command::Txn(request)).await?;
        let revision = applied.revision;
        match self.inner.command_response(applied)? {
            CommandResponse::Txn(response) => Ok((response, revision)),
            CommandResponse::Done => {
                let why = "the transaction was applied, but its response is too large";
                Err(Error::Unknown(Reason::Unavailable(why.into())).into())
            }
            CommandResponse::Lease { .. } => Err(unexpected_response()),
        }
    }
}

impl crate::node::Inner {
    /// Returns the response of an applied command, or the error if it was rejected.
    pub(in crate::node) fn command_response(&self, applied: AppliedCommand) -> Result<CommandResponse> {
        applied.result.map_err(|error| NodeError::from_command(error, self.store.compacted()))
    }
}

/// Whether both branches contain only ranges.
fn is_txn_readonly(request: &TxnRequest) -> bool {
    ranges(request).all(|range| range.is_some())
}

/// Whether the member's applied state is sufficient because all ranges are serializable. A transaction with only
/// compares is linearizable here; etcd regards it as serializable (server/etcdserver/txn) and may return old results.
fn is_txn_serializable(request: &TxnRequest) -> bool {
    let mut ranges = ranges(request).peekable();
    ranges.peek().is_some() && ranges.all(|range| range.is_some_and(|range| range.serializable))
}

/// Ranges of both branches. `None` for other operations.
fn ranges(request: &TxnRequest) -> impl Iterator<Item = Option<&RangeRequest>> {
    request.success.iter().chain(&request.failure).map(|operation| match &operation.request {
        Some(Request::RequestRange(range)) => Some(range),
        _ => None,
    })
}

fn header_revision(header: Option<&pintle_wire::etcdserverpb::ResponseHeader>) -> u64 {
    header.and_then(|header| u64::try_from(header.revision).ok()).unwrap_or_default()
}

/// Error for a response of the wrong type.
fn unexpected_response() -> NodeError {
    Error::Unknown(Reason::Unavailable("the response does not match the command".into())).into()
}
