//! The KV service, and the Scan service for API servers, which extends etcd's API.

use super::Service;
use super::interceptor::{Needs, wants_leader};
use crate::call_memory::CallMemory;
use crate::node::tenants::Limit;
use crate::node::{Node, NodeError};
use futures_util::stream::{BoxStream, StreamExt};
use pintle_flowcontrol::memory::Part;
use pintle_wire::etcdserverpb::kv_server::Kv;
use pintle_wire::etcdserverpb::{
    CompactionRequest, CompactionResponse, DeleteRangeRequest, DeleteRangeResponse, PutRequest, PutResponse,
    RangeRequest, RangeResponse, RangeStreamResponse, TxnRequest, TxnResponse,
};
use pintle_wire::pintle::scan::scan_server::Scan;
use pintle_wire::pintle::scan::{ScanRequest, ScanResponse};
use prost::Message;
use tonic::{Request, Response, Status};

/// Copies of a chunk that a stream keeps at once: as read, and encoded.
const CHUNK_COPIES: usize = 2;

impl Kv for Service {
    type RangeStreamStream = BoxStream<'static, Result<RangeStreamResponse, Status>>;

    async fn range(&self, request: Request<RangeRequest>) -> Result<Response<RangeResponse>, Status> {
        let wants_leader = wants_leader(request.metadata());
        let node = self.identify(&self.credentials(&request), Needs::Permissions).await?;
        let response =
            self.read_range(&node, request.get_ref(), wants_leader, request.extensions().get()).await?;
        Ok(Response::new(response))
    }

    async fn range_stream(
        &self,
        request: Request<RangeRequest>,
    ) -> Result<Response<Self::RangeStreamStream>, Status> {
        // As in etcd, a learner serves this stream not even if it is serializable.
        if self.node.is_learner() {
            return Err(NodeError::NotServing.into());
        }
        self.check_read(request.get_ref(), wants_leader(request.metadata()))?;

        let memory = request.extensions().get::<CallMemory>().cloned();
        let node = self.identify(&self.credentials(&request), Needs::Permissions).await?;
        let chunks = node.range_stream(request.into_inner()).await?;
        let responses = chunks.map(move |chunk| charged_chunk(chunk?, memory.as_ref()));
        Ok(Response::new(responses.boxed()))
    }

    async fn put(&self, request: Request<PutRequest>) -> Result<Response<PutResponse>, Status> {
        let memory = request.extensions().get::<CallMemory>().cloned();
        let (node, request) = self.admit(request, Needs::Permissions).await?;
        CallMemory::hold(memory.as_ref(), node.put(request).await?).map(Response::new)
    }

    async fn delete_range(
        &self,
        request: Request<DeleteRangeRequest>,
    ) -> Result<Response<DeleteRangeResponse>, Status> {
        let memory = request.extensions().get::<CallMemory>().cloned();
        let (node, request) = self.admit(request, Needs::Permissions).await?;
        CallMemory::hold(memory.as_ref(), node.delete_range(request).await?).map(Response::new)
    }

    async fn txn(&self, request: Request<TxnRequest>) -> Result<Response<TxnResponse>, Status> {
        let memory = request.extensions().get::<CallMemory>().cloned();
        let (node, request) = self.admit(request, Needs::Permissions).await?;
        CallMemory::hold(memory.as_ref(), node.txn(request).await?).map(Response::new)
    }

    async fn compact(
        &self,
        request: Request<CompactionRequest>,
    ) -> Result<Response<CompactionResponse>, Status> {
        let (node, request) = self.admit(request, Needs::Permissions).await?;
        Ok(Response::new(node.compact(request).await?))
    }
}

impl Service {
    /// Admits and serves a range request, and charges its response.
    pub(super) async fn read_range(
        &self,
        node: &Node,
        request: &RangeRequest,
        wants_leader: bool,
        memory: Option<&CallMemory>,
    ) -> Result<RangeResponse, Status> {
        self.check_read(request, wants_leader)?;
        if let Some(memory) = memory
            && !request.range_end.is_empty()
        {
            let bytes = Box::pin(node.range_bytes(request)).await?;
            if bytes > memory.range_bytes_max() {
                return Err(node.reject_at(Limit::Range).into());
            }
            memory.reserve_range(bytes).map_err(NodeError::from)?;
        }
        let response = node.range(request).await?;

        // Only now is its exact size known. A read has no effect, so it can still be rejected.
        if let Some(memory) = memory {
            memory.reserve(Part::Response, response.encoded_len()).map_err(NodeError::from)?;
        }
        Ok(response)
    }

    /// Admits a range request. A serializable read may be stale, so a learner or a member that lags can serve it.
    fn check_read(&self, request: &RangeRequest, wants_leader: bool) -> Result<(), NodeError> {
        if request.serializable {
            self.check_leader(wants_leader)
        } else {
            self.check_admission(wants_leader)
        }
    }
}

/// Message with a chunk. A stream reserves memory for its largest chunk, and ends with an error if there is none.
fn charged_chunk(chunk: RangeResponse, memory: Option<&CallMemory>) -> Result<RangeStreamResponse, Status> {
    if let Some(memory) = memory {
        memory.reserve(Part::Response, CHUNK_COPIES * chunk.encoded_len()).map_err(NodeError::from)?;
    }
    Ok(RangeStreamResponse { range_response: Some(chunk) })
}

impl Scan for Service {
    type ScanStream = BoxStream<'static, Result<ScanResponse, Status>>;

    async fn scan(&self, request: Request<ScanRequest>) -> Result<Response<Self::ScanStream>, Status> {
        let (node, request) = self.admit(request, Needs::Permissions).await?;
        let parts = node.scan(request).await?;
        Ok(Response::new(parts.map(|part| part.map_err(Status::from)).boxed()))
    }
}
