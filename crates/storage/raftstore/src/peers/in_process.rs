//! Members in the same process, which call each other directly. An embedded member is the only one on its transport.
//! Tests connect several, and can simulate network partitions.

use crate::node::Node;
use crate::raft::{Member, Peer, PeerError, PeerFuture, Peers, Transport};
use futures_util::StreamExt;
use futures_util::stream::BoxStream;
use parking_lot::RwLock;
use pintle_wire::pintle::history;
use pintle_wire::pintle::peer as wire;
use pintle_wire::pintle::raft as raft_wire;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Connects members in the same process.
#[derive(Clone, Debug, Default)]
pub struct InProcessTransport(Arc<RwLock<Connections>>);

#[derive(Debug, Default)]
struct Connections {
    nodes: BTreeMap<u64, Node>,
    /// Blocked connections, as sender and recipient.
    cut: BTreeSet<(u64, u64)>,
}

impl InProcessTransport {
    /// Makes a member reachable.
    pub fn join(&self, node: Node) {
        self.0.write().nodes.insert(node.identity().member, node);
    }

    /// Makes a member unreachable.
    pub fn leave(&self, id: u64) {
        self.0.write().nodes.remove(&id);
    }

    /// Blocks all traffic between two members.
    pub fn cut(&self, one: u64, other: u64) {
        self.0.write().cut.extend([(one, other), (other, one)]);
    }

    /// Removes all blocks.
    pub fn heal(&self) {
        self.0.write().cut.clear();
    }

    fn reach(&self, from: u64, to: u64) -> Result<Node, PeerError> {
        let connections = self.0.read();
        if connections.cut.contains(&(from, to)) {
            return Err(PeerError::Unreachable("the connection is blocked".to_owned()));
        }

        let node = connections.nodes.get(&to);
        node.cloned().ok_or_else(not_running)
    }
}

impl Transport for InProcessTransport {
    fn introduce<'a>(&'a self, urls: &'a [String]) -> PeerFuture<'a, wire::IntroduceResponse> {
        Box::pin(async move {
            let nodes: Vec<Node> = self.0.read().nodes.values().cloned().collect();
            let has_url = |member: &raft_wire::Member| member.peer_urls.iter().any(|url| urls.contains(url));

            let target = nodes.into_iter().find(|node| {
                let own_id = node.identity().member;
                let response = node.introduce_for_peer();
                response.members.iter().any(|member| member.id == own_id && has_url(member))
            });
            target.map(|node| node.introduce_for_peer()).ok_or_else(not_running)
        })
    }

    fn share(&self) -> Arc<dyn Transport> {
        Arc::new(self.clone())
    }

    fn peers(&self, _: u64, member: u64) -> Arc<dyn Peers> {
        Arc::new(InProcessPeers { transport: self.clone(), from: member })
    }

    fn is_networked(&self) -> bool {
        false
    }
}

#[derive(Debug)]
struct InProcessPeers {
    transport: InProcessTransport,
    from: u64,
}

impl Peers for InProcessPeers {
    fn peer(&self, to: u64, _: &Member) -> Arc<dyn Peer> {
        Arc::new(InProcessPeer { transport: self.transport.clone(), from: self.from, to })
    }
}

#[derive(Clone, Debug)]
struct InProcessPeer {
    transport: InProcessTransport,
    from: u64,
    to: u64,
}

impl InProcessPeer {
    /// Sends a request. Its response is lost if the connection is blocked meanwhile.
    async fn ask<T>(&self, call: impl AsyncFnOnce(Node) -> Result<T, PeerError>) -> Result<T, PeerError> {
        let node = self.transport.reach(self.from, self.to)?;
        let response = call(node).await?;

        match self.transport.reach(self.from, self.to) {
            Ok(_) => Ok(response),
            Err(error) => Err(PeerError::ConnectionLost(error.to_string())),
        }
    }

    /// Ends a stream when the connection is blocked.
    fn while_reached<T: Send + 'static>(&self, stream: BoxStream<'static, T>) -> BoxStream<'static, T> {
        let peer = self.clone();
        stream
            .take_while(move |_| std::future::ready(peer.transport.reach(peer.from, peer.to).is_ok()))
            .boxed()
    }
}

impl Peer for InProcessPeer {
    fn introduce(&self) -> PeerFuture<'_, wire::IntroduceResponse> {
        Box::pin(self.ask(async move |node| Ok(node.introduce_for_peer())))
    }

    fn members(&self) -> PeerFuture<'_, wire::MembersResponse> {
        Box::pin(self.ask(async move |node| node.members_for_peer(wire::MembersRequest {}).await))
    }

    fn append(
        &self,
        requests: BoxStream<'static, wire::AppendRequest>,
    ) -> PeerFuture<'_, BoxStream<'static, Result<wire::AppendResponse, PeerError>>> {
        Box::pin(async move {
            let node = self.transport.reach(self.from, self.to)?;
            let requests = self.while_reached(requests).map(Ok).boxed();
            Ok(self.while_reached(node.append_for_peer(requests)))
        })
    }

    fn vote(&self, request: wire::VoteRequest) -> PeerFuture<'_, wire::VoteResponse> {
        Box::pin(self.ask(async move |node| node.vote_for_peer(request).await))
    }

    fn transfer_leader(
        &self,
        request: wire::TransferLeaderRequest,
    ) -> PeerFuture<'_, wire::TransferLeaderResponse> {
        Box::pin(self.ask(async move |node| node.transfer_leader_for_peer(request).await))
    }

    fn install_snapshot(
        &self,
        requests: BoxStream<'static, wire::InstallSnapshotRequest>,
    ) -> PeerFuture<'_, wire::InstallSnapshotResponse> {
        let requests = self.while_reached(requests).map(Ok).boxed();
        Box::pin(self.ask(async move |node| node.install_snapshot_for_peer(requests).await))
    }

    fn read_index(&self, request: wire::ReadIndexRequest) -> PeerFuture<'_, wire::ReadIndexResponse> {
        Box::pin(self.ask(async move |node| node.read_index_for_peer(request).await))
    }

    fn propose(&self, request: wire::ProposeRequest) -> PeerFuture<'_, wire::ProposeResponse> {
        Box::pin(self.ask(async move |node| node.propose_for_peer(request).await))
    }

    fn change_membership(
        &self,
        request: wire::ChangeMembershipRequest,
    ) -> PeerFuture<'_, wire::ChangeMembershipResponse> {
        Box::pin(self.ask(async move |node| node.change_for_peer(request).await))
    }

    fn keep_alive(&self, request: wire::KeepAliveRequest) -> PeerFuture<'_, wire::KeepAliveResponse> {
        Box::pin(self.ask(async move |node| node.keep_alive_for_peer(request).await))
    }

    fn time_to_live(&self, request: wire::TimeToLiveRequest) -> PeerFuture<'_, wire::TimeToLiveResponse> {
        Box::pin(self.ask(async move |node| node.time_to_live_for_peer(request).await))
    }

    fn lead(&self, request: wire::LeadRequest) -> PeerFuture<'_, wire::LeadResponse> {
        Box::pin(self.ask(async move |node| node.lead_for_peer(request).await))
    }

    fn read_history(&self, request: history::ReadRequest) -> PeerFuture<'_, history::ReadResponse> {
        Box::pin(self.ask(async move |node| Ok(node.read_own_history(request).await)))
    }

    fn hash(&self, request: wire::HashRequest) -> PeerFuture<'_, wire::HashResponse> {
        Box::pin(self.ask(async move |node| node.hash_for_peer(&request)))
    }
}

fn not_running() -> PeerError {
    PeerError::Unreachable("the member is not running".to_owned())
}
