//! The Lease service.

use super::Service;
use super::interceptor::{Credentials, Needs, wants_leader};
use super::message_limit::stream_status;
use crate::node::NodeError;
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use pintle_storage::Error;
use pintle_wire::etcdserverpb::lease_server::Lease;
use pintle_wire::etcdserverpb::{
    LeaseGrantRequest, LeaseGrantResponse, LeaseKeepAliveRequest, LeaseKeepAliveResponse, LeaseLeasesRequest,
    LeaseLeasesResponse, LeaseRevokeRequest, LeaseRevokeResponse, LeaseStatus, LeaseTimeToLiveRequest,
    LeaseTimeToLiveResponse,
};
use std::sync::Arc;
use tonic::{Request, Response, Status, Streaming};

/// Keep-alives of one stream processed concurrently. Responses are sent in order.
const CONCURRENT_MAX: usize = 64;

impl Lease for Service {
    type LeaseKeepAliveStream = BoxStream<'static, Result<LeaseKeepAliveResponse, Status>>;

    async fn lease_grant(
        &self,
        request: Request<LeaseGrantRequest>,
    ) -> Result<Response<LeaseGrantResponse>, Status> {
        let (node, request) = self.admit(request, Needs::Identity).await?;
        let (id, ttl, revision) = node.lease_grant(request.ttl, request.id).await?;
        let header = Some(node.header_at(revision));
        Ok(Response::new(LeaseGrantResponse { header, id, ttl, error: String::new() }))
    }

    async fn lease_revoke(
        &self,
        request: Request<LeaseRevokeRequest>,
    ) -> Result<Response<LeaseRevokeResponse>, Status> {
        let (node, request) = self.admit_change(request, Needs::Identity).await?;
        let revision = node.lease_revoke(request.id).await?;
        Ok(Response::new(LeaseRevokeResponse { header: Some(node.header_at(revision)) }))
    }

    async fn lease_keep_alive(
        &self,
        request: Request<Streaming<LeaseKeepAliveRequest>>,
    ) -> Result<Response<Self::LeaseKeepAliveStream>, Status> {
        let is_leader_required = wants_leader(request.metadata());
        let credentials = self.credentials(&request);
        self.check_stream_admission(is_leader_required)?;
        let requests = request.into_inner();

        let service = Arc::new(self.clone());
        let responder = Arc::clone(&service);
        let responses = requests.map(move |request| {
            let service = Arc::clone(&responder);
            let credentials = credentials.clone();
            async move {
                let renewed = service.keep_alive(&credentials, request.map_err(stream_status)?).await;
                renewed.map_err(|error| service.resumable(error, is_leader_required))
            }
        });

        let leader_lost = stream::once(async move { Err(service.leader_lost(is_leader_required).await) });
        // `None` marks the end of the client's stream: `select` alone would go on until both streams have ended.
        let responses = responses.buffered(CONCURRENT_MAX).map(Some).chain(stream::iter([None])).boxed();
        let merged = stream::select(responses, leader_lost.map(Some).boxed());

        // The stream ends with the client's stream or the first error.
        let mut is_finished = false;
        let responses = merged.scan((), move |(), response| {
            let response = if is_finished { None } else { response };
            is_finished = is_finished || !matches!(response, Some(Ok(_)));
            std::future::ready(response)
        });
        Ok(Response::new(responses.boxed()))
    }

    async fn lease_time_to_live(
        &self,
        request: Request<LeaseTimeToLiveRequest>,
    ) -> Result<Response<LeaseTimeToLiveResponse>, Status> {
        let (node, request) = self.admit(request, Needs::Identity).await?;
        let id = request.id;
        if request.keys {
            // The leader knows the remaining TTL. The keys are read on this member.
            node.linearize().await?;
        }

        let (ttl, granted_ttl) = match node.lease_time_to_live(id).await {
            Ok(remaining) => (remaining.ttl, remaining.granted),
            // As in etcd, a missing lease has a TTL of -1 seconds.
            Err(NodeError::Storage(Error::LeaseNotFound)) => (-1, 0),
            Err(error) => return Err(error.into()),
        };

        let keys = if request.keys && ttl >= 0 { node.lease_keys(id)? } else { Vec::new() };
        let header = Some(node.header());
        Ok(Response::new(LeaseTimeToLiveResponse { header, id, ttl, granted_ttl, keys }))
    }

    async fn lease_leases(
        &self,
        request: Request<LeaseLeasesRequest>,
    ) -> Result<Response<LeaseLeasesResponse>, Status> {
        let (node, _) = self.admit(request, Needs::Identity).await?;
        let leases = node.leases().await?.into_iter().map(|id| LeaseStatus { id }).collect();
        Ok(Response::new(LeaseLeasesResponse { header: Some(node.header()), leases }))
    }
}

impl Service {
    async fn keep_alive(
        &self,
        credentials: &Credentials,
        request: LeaseKeepAliveRequest,
    ) -> Result<LeaseKeepAliveResponse, NodeError> {
        let node = self.identify(credentials, Needs::Permissions).await?;
        // Read the revision before renewing: a later one may already include the revocation of the lease.
        let header = Some(node.header());
        let ttl = match node.lease_keep_alive(request.id).await {
            Ok(ttl) => ttl,
            // As in etcd, an expired lease has a TTL of 0, and the stream continues.
            Err(NodeError::Storage(Error::LeaseNotFound)) => 0,
            Err(error) => return Err(error),
        };
        Ok(LeaseKeepAliveResponse { header, id: request.id, ttl })
    }
}
