//! Requests between members.

use super::{Address, Network, RequestOptions, StreamSender, pipe};
use futures_util::stream::{self, BoxStream};
use futures_util::{FutureExt, StreamExt};
use pintle_raftstore::node::{Node, PeerAccess, PeerCall};
use pintle_raftstore::raft::{Member, Peer, PeerError, PeerFuture, Peers, Rejection, Transport};
use pintle_wire::pintle::peer as wire;
use prost::Message;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::task::JoinSet;

/// Timeout of short requests; same as over gRPC.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(8);
/// Timeout of requests that take longer.
const LONG_REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
/// Timeout of an introduction.
const INTRODUCE_MAX: Duration = Duration::from_secs(2);
/// Maximum delay of a duplicated request, in microseconds.
const TWICE_WITHIN: u64 = 3_000_000;

/// Transport of a node.
#[derive(Clone, Debug)]
pub(crate) struct NodeTransport {
    pub(crate) net: Network,
    pub(crate) address: Address,
}

/// Peer URL of the node at an address.
pub(crate) fn url(address: Address) -> String {
    format!("http://node-{address}:2380")
}

fn address(urls: &[String]) -> Option<Address> {
    let url = urls.first()?;
    url.strip_prefix("http://node-")?.strip_suffix(":2380")?.parse().ok()
}

impl Transport for NodeTransport {
    fn introduce<'a>(&'a self, urls: &'a [String]) -> PeerFuture<'a, wire::IntroduceResponse> {
        Box::pin(async move {
            let nowhere = || PeerError::Unreachable("unknown address".to_owned());
            let to = address(urls).ok_or_else(nowhere)?;
            let options = RequestOptions {
                from: self.address,
                to,
                member: None,
                time: INTRODUCE_MAX,
                kind: "introduce",
            };
            self.net.call(options, |node| async move { Ok(node.introduce_for_peer()) }.boxed()).await
        })
    }

    fn peers(&self, cluster: u64, member: u64) -> Arc<dyn Peers> {
        Arc::new(PeerConnections { from: self.clone(), cluster, member })
    }
}

/// Connections of one member to all others.
#[derive(Clone, Debug)]
struct PeerConnections {
    from: NodeTransport,
    cluster: u64,
    member: u64,
}

impl Peers for PeerConnections {
    fn peer(&self, id: u64, member: &Member) -> Arc<dyn Peer> {
        let address = address(&member.peer_urls);
        Arc::new(PeerConnection {
            from: self.from.clone(),
            cluster: self.cluster,
            member: self.member,
            id,
            address,
        })
    }
}

/// Connection to one member.
#[derive(Clone, Debug)]
struct PeerConnection {
    from: NodeTransport,
    cluster: u64,
    /// ID of the sender.
    member: u64,
    id: u64,
    address: Option<Address>,
}

type Received<T> = BoxStream<'static, Result<T, PeerError>>;
type ResponseFuture<T> = futures_util::future::BoxFuture<'static, Result<T, PeerError>>;

impl PeerConnection {
    async fn call<T: Send + 'static>(
        &self,
        kind: &'static str,
        time: Duration,
        work: impl FnOnce(Node) -> ResponseFuture<T> + Send + 'static,
    ) -> Result<T, PeerError> {
        let options = RequestOptions {
            from: self.from.address,
            to: self.address()?,
            member: Some(self.id),
            time,
            kind,
        };
        let member = self.member;
        let call = call(kind);
        let cluster = self.cluster;
        let admitted = move |node: Node| {
            async move {
                if kind != "introduce" {
                    check_recipient(&node, cluster)?;
                }
                if let Some(call) = call {
                    PeerAccess::new(node.clone()).admit(member, call).await?;
                }
                work(node).await
            }
            .boxed()
        };
        self.from.net.call(options, admitted).await
    }

    fn address(&self) -> Result<Address, PeerError> {
        self.address.ok_or_else(|| PeerError::Unreachable("unknown address".to_owned()))
    }

    /// Opens a stream to the member, which forwards `requests` until the returned set is dropped.
    fn requests<T: Send + 'static>(
        &self,
        kind: &'static str,
        mut requests: BoxStream<'static, T>,
        look: impl Fn(&NodeTransport, &T) + Send + 'static,
    ) -> Result<(JoinSet<()>, Received<T>), PeerError> {
        let from = self.from.clone();
        let to = self.address()?;
        let (outlet, received) = pipe(&from.net, from.address, to, kind, torn);
        let mut sending = JoinSet::new();
        sending.spawn(async move {
            while let Some(request) = requests.next().await {
                look(&from, &request);
                if !outlet.send(Ok(request)).await {
                    return;
                }
            }
            outlet.finish();
        });
        Ok((sending, received))
    }

    /// Delivers an append request a second time; this must not change the state of the member.
    fn again(&self, request: wire::AppendRequest) {
        let Ok(to) = self.address() else { return };
        let net = &self.from.net;
        let due = net.now() + net.draw(TWICE_WITHIN);
        let id = self.id;
        let cluster = self.cluster;
        net.at(
            due,
            Box::new(move |net| {
                let Some(up) = net.up(to).filter(|up| up.node.identity().member == id) else { return };
                if check_recipient(&up.node, cluster).is_err() {
                    return;
                }
                net.note(format_args!("{to} receives a duplicate"));
                up.runtime.spawn(async move {
                    let once = stream::iter([Ok(request)]).boxed();
                    up.node.append_for_peer(once).for_each(|_| std::future::ready(())).await;
                });
            }),
        );
    }
}

/// Checks the cluster that a request for this node names, as over gRPC.
fn check_recipient(node: &Node, cluster: u64) -> Result<(), PeerError> {
    node.check_recipient(cluster, node.identity().member)?;
    if cluster != node.identity().cluster {
        return Err(PeerError::Rejected(Rejection::PermissionDenied("another cluster".to_owned())));
    }
    Ok(())
}

/// Access check of a request, same as over gRPC; `None` if it is always allowed.
fn call(kind: &str) -> Option<PeerCall> {
    match kind {
        "introduce" | "members" => None,
        "connect" | "vote" | "transfer" | "install" => Some(PeerCall::Consensus),
        _ => Some(PeerCall::Service),
    }
}

fn torn<T>() -> Result<T, PeerError> {
    Err(PeerError::ConnectionLost("connection reset".to_owned()))
}

async fn send_all<T: Send + 'static>(outlet: StreamSender<T>, mut messages: BoxStream<'static, T>) {
    while let Some(message) = messages.next().await {
        if !outlet.send(message).await {
            return;
        }
    }
    outlet.finish();
}

impl Peer for PeerConnection {
    fn introduce(&self) -> PeerFuture<'_, wire::IntroduceResponse> {
        let work = |node: Node| async move { Ok(node.introduce_for_peer()) }.boxed();
        Box::pin(self.call("introduce", REQUEST_TIMEOUT, work))
    }

    fn members(&self) -> PeerFuture<'_, wire::MembersResponse> {
        Box::pin(self.call("members", REQUEST_TIMEOUT, |node| {
            async move { node.members_for_peer(wire::MembersRequest {}).await }.boxed()
        }))
    }

    fn append(
        &self,
        requests: BoxStream<'static, wire::AppendRequest>,
    ) -> PeerFuture<'_, BoxStream<'static, Result<wire::AppendResponse, PeerError>>> {
        Box::pin(async move {
            let to = self.clone();
            let look = move |from: &NodeTransport, request: &wire::AppendRequest| {
                if let Some(vote) = &request.vote {
                    from.net.note_leader(vote.term, vote.node);
                }
                let digest = crc32c::crc32c(&request.encode_to_vec());
                from.net.note(format_args!("{} appends {digest:08x}", from.address));
                if from.net.one_in(from.net.quality().twice) {
                    to.again(request.clone());
                }
            };
            let (sending, received) = self.requests("append", requests, look)?;
            let net = &self.from.net;
            let (outlet, responses) = pipe(net, self.address()?, self.from.address, "appended", torn);
            self.call("connect", REQUEST_TIMEOUT, move |node| {
                async move {
                    // The task belongs to the runtime of the node, and ends with it.
                    Handle::current().spawn(send_all(outlet, node.append_for_peer(received)));
                    Ok(())
                }
                .boxed()
            })
            .await?;
            Ok(stream::unfold((sending, responses), |(sending, mut responses)| async move {
                responses.next().await.map(|response| (response, (sending, responses)))
            })
            .boxed())
        })
    }

    fn vote(&self, request: wire::VoteRequest) -> PeerFuture<'_, wire::VoteResponse> {
        let digest = crc32c::crc32c(&request.encode_to_vec());
        self.from.net.note(format_args!("{} asks for a vote {digest:08x}", self.from.address));
        Box::pin(self.call("vote", REQUEST_TIMEOUT, move |node| {
            async move { node.vote_for_peer(request).await }.boxed()
        }))
    }

    fn transfer_leader(
        &self,
        request: wire::TransferLeaderRequest,
    ) -> PeerFuture<'_, wire::TransferLeaderResponse> {
        Box::pin(self.call("transfer", REQUEST_TIMEOUT, move |node| {
            async move { node.transfer_leader_for_peer(request).await }.boxed()
        }))
    }

    fn install_snapshot(
        &self,
        requests: BoxStream<'static, wire::InstallSnapshotRequest>,
    ) -> PeerFuture<'_, wire::InstallSnapshotResponse> {
        Box::pin(async move {
            let (_sending, received) = self.requests("snapshot", requests, |_, _| ())?;
            self.call("install", LONG_REQUEST_TIMEOUT, move |node| {
                async move { node.install_snapshot_for_peer(received).await }.boxed()
            })
            .await
        })
    }

    fn fetch_snapshot(
        &self,
        request: wire::FetchSnapshotRequest,
    ) -> PeerFuture<'_, BoxStream<'static, Result<wire::SnapshotPart, PeerError>>> {
        Box::pin(async move {
            let net = &self.from.net;
            let (outlet, parts) = pipe(net, self.address()?, self.from.address, "fetched", torn);
            self.call("fetch", REQUEST_TIMEOUT, move |node| {
                async move {
                    let parts = node.snapshot_for_peer(&request).await?.map(Ok).boxed();
                    Handle::current().spawn(send_all(outlet, parts));
                    Ok(())
                }
                .boxed()
            })
            .await?;
            Ok(parts)
        })
    }

    fn read_index(&self, request: wire::ReadIndexRequest) -> PeerFuture<'_, wire::ReadIndexResponse> {
        Box::pin(self.call("read index", REQUEST_TIMEOUT, move |node| {
            async move { node.read_index_for_peer(request).await }.boxed()
        }))
    }

    fn propose(&self, request: wire::ProposeRequest) -> PeerFuture<'_, wire::ProposeResponse> {
        Box::pin(self.call("propose", REQUEST_TIMEOUT, move |node| {
            async move { node.propose_for_peer(request).await }.boxed()
        }))
    }

    fn change_membership(
        &self,
        request: wire::ChangeMembershipRequest,
    ) -> PeerFuture<'_, wire::ChangeMembershipResponse> {
        Box::pin(self.call("change", LONG_REQUEST_TIMEOUT, move |node| {
            async move { node.change_for_peer(request).await }.boxed()
        }))
    }

    fn keep_alive(&self, request: wire::KeepAliveRequest) -> PeerFuture<'_, wire::KeepAliveResponse> {
        Box::pin(self.call("keep alive", REQUEST_TIMEOUT, move |node| {
            async move { node.keep_alive_for_peer(request).await }.boxed()
        }))
    }

    fn time_to_live(&self, request: wire::TimeToLiveRequest) -> PeerFuture<'_, wire::TimeToLiveResponse> {
        Box::pin(self.call("time to live", REQUEST_TIMEOUT, move |node| {
            async move { node.time_to_live_for_peer(request).await }.boxed()
        }))
    }

    fn lead(&self, request: wire::LeadRequest) -> PeerFuture<'_, wire::LeadResponse> {
        Box::pin(self.call("lead", REQUEST_TIMEOUT, move |node| {
            async move { node.lead_for_peer(request).await }.boxed()
        }))
    }

    fn hash(&self, request: wire::HashRequest) -> PeerFuture<'_, wire::HashResponse> {
        Box::pin(self.call("hash", LONG_REQUEST_TIMEOUT, move |node| {
            async move { node.hash_for_peer(&request) }.boxed()
        }))
    }
}
