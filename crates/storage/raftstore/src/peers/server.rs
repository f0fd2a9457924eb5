//! gRPC server for other members.

use super::traffic::CountedService;
use super::{MESSAGE_MAX, RESPONSE_MAX, credentials, status};
use crate::node::{Node, PeerAccess, PeerCall};
use crate::raft::{PeerError, Rejection};
use futures_util::StreamExt;
use futures_util::stream::BoxStream;
use pintle_wire::pintle::history;
use pintle_wire::pintle::peer as wire;
use pintle_wire::pintle::peer::peer_server::{Peer, PeerServer};
use pintle_wire::pintle::raft::Vote;
use std::sync::Arc;
use tonic::metadata::MetadataMap;
use tonic::service::Routes;
use tonic::{Request, Response, Status, Streaming};

/// Returns the services to serve on the peer URLs.
pub fn routes(node: Node) -> Routes {
    let service = PeerServer::new(PeerService { access: Arc::new(PeerAccess::new(node.clone())) })
        .max_decoding_message_size(MESSAGE_MAX)
        .max_encoding_message_size(RESPONSE_MAX);
    Routes::new(CountedService::new(service, node))
}

struct PeerService {
    access: Arc<PeerAccess>,
}

impl PeerService {
    fn node(&self) -> &Node {
        self.access.node()
    }

    /// Checks that a request is meant for this member, and returns the ID of its sender.
    fn sender(&self, metadata: &MetadataMap) -> Result<u64, Status> {
        // First, because a request can show a lost data directory even if its credentials are rejected.
        if let Some((cluster, member)) = credentials::recipient(metadata) {
            self.node().check_recipient(cluster, member).map_err(status::status)?;
        }
        credentials::check(self.node().identity(), metadata)
    }

    /// Authorizes a member of the cluster and returns its ID.
    async fn identify(&self, metadata: &MetadataMap, call: PeerCall) -> Result<u64, Status> {
        let from = self.sender(metadata)?;
        self.access.admit(from, call).await.map_err(status::status)?;
        Ok(from)
    }

    async fn admit<T>(&self, request: Request<T>) -> Result<T, Status> {
        self.identify(request.metadata(), PeerCall::Service).await?;
        Ok(request.into_inner())
    }

    /// Authorizes a message of a leader or a candidate. Its vote must be that of the sender.
    async fn admit_consensus<T>(
        &self,
        request: Request<T>,
        vote: impl FnOnce(&T) -> Option<&Vote>,
    ) -> Result<T, Status> {
        let from = self.identify(request.metadata(), PeerCall::Consensus).await?;
        check_vote(vote(request.get_ref()), from).map_err(status::status)?;
        Ok(request.into_inner())
    }

    async fn admit_stream<T: Send + 'static>(
        &self,
        request: Request<Streaming<T>>,
        vote: impl Fn(&T) -> Option<&Vote> + Send + 'static,
    ) -> Result<BoxStream<'static, Result<T, PeerError>>, Status> {
        let from = self.identify(request.metadata(), PeerCall::Consensus).await?;
        let checked = move |message: Result<T, Status>| {
            let message = message.map_err(|status| status::read(&status))?;
            check_vote(vote(&message), from).map(|()| message)
        };
        Ok(request.into_inner().map(checked).boxed())
    }
}

/// Rejects a message with the vote of another member.
fn check_vote(vote: Option<&Vote>, from: u64) -> Result<(), PeerError> {
    match vote {
        Some(vote) if vote.node != from => {
            let why = format!("member {from:x} sends a message with the vote of member {:x}", vote.node);
            Err(PeerError::Rejected(Rejection::Invalid(why)))
        }
        _ => Ok(()),
    }
}

/// Each request is authorized, because its sender may have been removed since it opened the stream.
async fn next_read_index(
    access: Arc<PeerAccess>,
    from: u64,
    request: Result<wire::ReadIndexRequest, Status>,
) -> Result<wire::ReadIndexResponse, Status> {
    let request = request?;
    access.admit(from, PeerCall::Service).await.map_err(status::status)?;
    access.node().read_index_for_peer(request).await.map_err(status::status)
}

fn respond<T>(result: Result<T, PeerError>) -> Result<Response<T>, Status> {
    result.map(Response::new).map_err(status::status)
}

impl Peer for PeerService {
    type AppendStream = BoxStream<'static, Result<wire::AppendResponse, Status>>;
    type ReadIndexStream = BoxStream<'static, Result<wire::ReadIndexResponse, Status>>;

    async fn introduce(
        &self,
        _: Request<wire::IntroduceRequest>,
    ) -> Result<Response<wire::IntroduceResponse>, Status> {
        // No credentials are checked: a new member asks before it knows its own ID and that of the cluster.
        Ok(Response::new(self.node().introduce_for_peer()))
    }

    async fn members(
        &self,
        request: Request<wire::MembersRequest>,
    ) -> Result<Response<wire::MembersResponse>, Status> {
        // Removed members are accepted, because this is how they learn of their removal.
        self.sender(request.metadata())?;
        respond(self.node().members_for_peer(request.into_inner()).await)
    }

    async fn append(
        &self,
        request: Request<Streaming<wire::AppendRequest>>,
    ) -> Result<Response<Self::AppendStream>, Status> {
        let requests = self.admit_stream(request, |request| request.vote.as_ref()).await?;
        let responses = self.node().append_for_peer(requests);
        Ok(Response::new(responses.map(|result| result.map_err(status::status)).boxed()))
    }

    async fn vote(
        &self,
        request: Request<wire::VoteRequest>,
    ) -> Result<Response<wire::VoteResponse>, Status> {
        let request = self.admit_consensus(request, |request| request.vote.as_ref()).await?;
        respond(self.node().vote_for_peer(request).await)
    }

    async fn transfer_leader(
        &self,
        request: Request<wire::TransferLeaderRequest>,
    ) -> Result<Response<wire::TransferLeaderResponse>, Status> {
        let request = self.admit_consensus(request, |request| request.from.as_ref()).await?;
        respond(self.node().transfer_leader_for_peer(request).await)
    }

    async fn install_snapshot(
        &self,
        request: Request<Streaming<wire::InstallSnapshotRequest>>,
    ) -> Result<Response<wire::InstallSnapshotResponse>, Status> {
        let requests = self.admit_stream(request, |request| request.vote.as_ref()).await?;
        respond(self.node().install_snapshot_for_peer(requests).await)
    }

    async fn read_index(
        &self,
        request: Request<Streaming<wire::ReadIndexRequest>>,
    ) -> Result<Response<Self::ReadIndexStream>, Status> {
        let from = self.identify(request.metadata(), PeerCall::Service).await?;
        let access = Arc::clone(&self.access);

        let responses =
            request.into_inner().then(move |request| next_read_index(Arc::clone(&access), from, request));
        Ok(Response::new(responses.take_until(self.node().stopped()).boxed()))
    }

    async fn propose(
        &self,
        request: Request<wire::ProposeRequest>,
    ) -> Result<Response<wire::ProposeResponse>, Status> {
        let request = self.admit(request).await?;
        respond(self.node().propose_for_peer(request).await)
    }

    async fn change_membership(
        &self,
        request: Request<wire::ChangeMembershipRequest>,
    ) -> Result<Response<wire::ChangeMembershipResponse>, Status> {
        let request = self.admit(request).await?;
        respond(self.node().change_for_peer(request).await)
    }

    async fn keep_alive(
        &self,
        request: Request<wire::KeepAliveRequest>,
    ) -> Result<Response<wire::KeepAliveResponse>, Status> {
        let request = self.admit(request).await?;
        respond(self.node().keep_alive_for_peer(request).await)
    }

    async fn time_to_live(
        &self,
        request: Request<wire::TimeToLiveRequest>,
    ) -> Result<Response<wire::TimeToLiveResponse>, Status> {
        let request = self.admit(request).await?;
        respond(self.node().time_to_live_for_peer(request).await)
    }

    async fn lead(
        &self,
        request: Request<wire::LeadRequest>,
    ) -> Result<Response<wire::LeadResponse>, Status> {
        let request = self.admit(request).await?;
        respond(self.node().lead_for_peer(request).await)
    }

    async fn read_history(
        &self,
        request: Request<history::ReadRequest>,
    ) -> Result<Response<history::ReadResponse>, Status> {
        let request = self.admit(request).await?;
        Ok(Response::new(self.node().read_own_history(request).await))
    }

    async fn hash(
        &self,
        request: Request<wire::HashRequest>,
    ) -> Result<Response<wire::HashResponse>, Status> {
        let request = self.admit(request).await?;
        let node = self.node().clone();
        let hashing = tokio::task::spawn_blocking(move || node.hash_for_peer(&request));
        respond(hashing.await.map_err(|error| Status::internal(error.to_string()))?)
    }
}
