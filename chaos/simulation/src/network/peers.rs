//! Requests between members.

use super::{Address, Network, RequestOptions, StreamSender, pipe};
use futures_util::stream::{self, BoxStream};
use futures_util::{FutureExt, StreamExt};
use pintle_raftstore::node::{Node, PeerAccess, PeerCall};
use pintle_raftstore::raft::{Member, Peer, PeerError, PeerFuture, Peers, Rejection, Transport};
use pintle_wire::pintle::history;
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
const INTRODUCE_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum delay of a duplicated request, in microseconds.
const DUPLICATE_DELAY_MAX: u64 = 3_000_000;

/// Transport of a member.
#[derive(Clone, Debug)]
pub(crate) struct NodeTransport {
    pub(crate) net: Network,
    pub(crate) address: Address,
}

/// Peer URL of the member at an address.
pub fn url(address: Address) -> String {
    format!("http://node-{address}:2380")
}

fn address(urls: &[String]) -> Option<Address> {
    let url = urls.first()?;
    url.strip_prefix("http://node-")?.strip_suffix(":2380")?.parse().ok()
}

fn unknown_address() -> PeerError {
    PeerError::Unreachable("unknown address".to_owned())
}

impl Transport for NodeTransport {
    fn introduce<'a>(&'a self, urls: &'a [String]) -> PeerFuture<'a, wire::IntroduceResponse> {
        Box::pin(async move {
            let to = address(urls).ok_or_else(unknown_address)?;
            let from = self.address;
            let options = RequestOptions { from, to, time: INTRODUCE_TIMEOUT, kind: "introduce" };
            self.net.call(options, |node| async move { Ok(node.introduce_for_peer()) }.boxed()).await
        })
    }

    fn share(&self) -> Arc<dyn Transport> {
        Arc::new(self.clone())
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
        Arc::new(PeerConnection {
            from: self.from.clone(),
            cluster: self.cluster,
            member: self.member,
            id,
            address: address(&member.peer_urls),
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

impl PeerConnection {
    async fn call<T: Send + 'static, F: Future<Output = Result<T, PeerError>> + Send + 'static>(
        &self,
        kind: &'static str,
        time: Duration,
        work: impl FnOnce(Node) -> F + Send + 'static,
    ) -> Result<T, PeerError> {
        let PeerConnection { member, cluster, id, .. } = *self;
        let from = self.from.address;
        let options = RequestOptions { from, to: self.address()?, time, kind };

        let access = required_access(kind);
        let admitted = move |node: Node| {
            async move {
                // An introduction names no cluster.
                let cluster = if kind == "introduce" { None } else { Some(cluster) };
                check_recipient(&node, cluster, id)?;
                if let Some(access) = access {
                    PeerAccess::new(node.clone()).admit(member, access).await?;
                }
                work(node).await
            }
            .boxed()
        };
        self.from.net.call(options, admitted).await
    }

    fn address(&self) -> Result<Address, PeerError> {
        self.address.ok_or_else(unknown_address)
    }

    /// Opens a stream to the member, which forwards `requests` until the returned set is dropped.
    fn requests<T: Send + 'static>(
        &self,
        kind: &'static str,
        mut requests: BoxStream<'static, T>,
        inspect: impl Fn(&NodeTransport, &T) + Send + 'static,
    ) -> Result<(JoinSet<()>, Received<T>), PeerError> {
        let from = self.from.clone();
        let to = self.address()?;
        let (sender, received) = pipe(&from.net, from.address, to, kind, reset_error);

        let mut sending = JoinSet::new();
        sending.spawn(async move {
            while let Some(request) = requests.next().await {
                inspect(&from, &request);
                if !sender.send(Ok(request)).await {
                    return;
                }
            }
            sender.finish();
        });
        Ok((sending, received))
    }

    /// Delivers an append request a second time; this must not change the state of the member.
    fn duplicate(&self, request: wire::AppendRequest) {
        let Ok(to) = self.address() else { return };
        let net = &self.from.net;
        let due = net.now() + net.draw(DUPLICATE_DELAY_MAX);
        let PeerConnection { cluster, id, .. } = *self;

        let deliver = move |net: &Network| {
            let Some(up) = net.up(to).filter(|up| up.node.identity().member == id) else { return };
            if check_recipient(&up.node, Some(cluster), id).is_err() {
                return;
            }

            net.note(format_args!("{to} receives a duplicate"));
            up.runtime.spawn(async move {
                let once = stream::iter([Ok(request)]).boxed();
                up.node.append_for_peer(once).for_each(|_| std::future::ready(())).await;
            });
        };
        net.at(due, Box::new(deliver));
    }
}

/// Checks the cluster and the member that a request names, in the same order as over gRPC.
fn check_recipient(node: &Node, cluster: Option<u64>, member: u64) -> Result<(), PeerError> {
    let denied = |why: &str| Err(PeerError::Rejected(Rejection::PermissionDenied(why.to_owned())));
    if let Some(cluster) = cluster {
        node.check_recipient(cluster, member)?;
        if cluster != node.identity().cluster {
            return denied("another cluster");
        }
    }
    if member == node.identity().member { Ok(()) } else { denied("another member") }
}

/// Access check of a request, same as over gRPC; `None` if it is always allowed.
fn required_access(kind: &str) -> Option<PeerCall> {
    match kind {
        "introduce" | "members" => None,
        "connect" | "vote" | "transfer" | "install" => Some(PeerCall::Consensus),
        _ => Some(PeerCall::Service),
    }
}

fn reset_error<T>() -> Result<T, PeerError> {
    Err(PeerError::ConnectionLost("connection reset".to_owned()))
}

async fn send_all<T: Send + 'static>(sender: StreamSender<T>, mut messages: BoxStream<'static, T>) {
    while let Some(message) = messages.next().await {
        if !sender.send(message).await {
            return;
        }
    }
    sender.finish();
}

impl Peer for PeerConnection {
    fn introduce(&self) -> PeerFuture<'_, wire::IntroduceResponse> {
        let work = |node: Node| async move { Ok(node.introduce_for_peer()) };
        Box::pin(self.call("introduce", REQUEST_TIMEOUT, work))
    }

    fn members(&self) -> PeerFuture<'_, wire::MembersResponse> {
        let work = |node: Node| async move { node.members_for_peer(wire::MembersRequest {}).await };
        Box::pin(self.call("members", REQUEST_TIMEOUT, work))
    }

    fn append(
        &self,
        requests: BoxStream<'static, wire::AppendRequest>,
    ) -> PeerFuture<'_, BoxStream<'static, Result<wire::AppendResponse, PeerError>>> {
        Box::pin(async move {
            let to = self.clone();
            let inspect = move |from: &NodeTransport, request: &wire::AppendRequest| {
                if let Some(vote) = &request.vote {
                    from.net.note_leader(vote.term, vote.node);
                }
                let digest = crc32c::crc32c(&request.encode_to_vec());
                from.net.note(format_args!("{} appends {digest:08x}", from.address));
                if from.net.one_in(from.net.quality().duplicated) {
                    to.duplicate(request.clone());
                }
            };

            let (sending, received) = self.requests("append", requests, inspect)?;
            let net = &self.from.net;
            let (sender, responses) = pipe(net, self.address()?, self.from.address, "appended", reset_error);
            let work = move |node: Node| async move {
                // The task belongs to the runtime of the member, and ends with it.
                Handle::current().spawn(send_all(sender, node.append_for_peer(received)));
                Ok(())
            };
            self.call("connect", REQUEST_TIMEOUT, work).await?;

            // The responses own the task that sends the requests, so both end together.
            let responses = stream::unfold((sending, responses), |(sending, mut responses)| async move {
                responses.next().await.map(|response| (response, (sending, responses)))
            });
            Ok(responses.boxed())
        })
    }

    fn vote(&self, request: wire::VoteRequest) -> PeerFuture<'_, wire::VoteResponse> {
        let digest = crc32c::crc32c(&request.encode_to_vec());
        self.from.net.note(format_args!("{} asks for a vote {digest:08x}", self.from.address));

        let work = move |node: Node| async move { node.vote_for_peer(request).await };
        Box::pin(self.call("vote", REQUEST_TIMEOUT, work))
    }

    fn transfer_leader(
        &self,
        request: wire::TransferLeaderRequest,
    ) -> PeerFuture<'_, wire::TransferLeaderResponse> {
        let work = move |node: Node| async move { node.transfer_leader_for_peer(request).await };
        Box::pin(self.call("transfer", REQUEST_TIMEOUT, work))
    }

    fn install_snapshot(
        &self,
        requests: BoxStream<'static, wire::InstallSnapshotRequest>,
    ) -> PeerFuture<'_, wire::InstallSnapshotResponse> {
        Box::pin(async move {
            let (_sending, received) = self.requests("snapshot", requests, |_, _| ())?;
            let work = move |node: Node| async move { node.install_snapshot_for_peer(received).await };
            self.call("install", LONG_REQUEST_TIMEOUT, work).await
        })
    }

    fn read_index(&self, request: wire::ReadIndexRequest) -> PeerFuture<'_, wire::ReadIndexResponse> {
        let work = move |node: Node| async move { node.read_index_for_peer(request).await };
        Box::pin(self.call("read index", REQUEST_TIMEOUT, work))
    }

    fn propose(&self, request: wire::ProposeRequest) -> PeerFuture<'_, wire::ProposeResponse> {
        let work = move |node: Node| async move { node.propose_for_peer(request).await };
        Box::pin(self.call("propose", REQUEST_TIMEOUT, work))
    }

    fn change_membership(
        &self,
        request: wire::ChangeMembershipRequest,
    ) -> PeerFuture<'_, wire::ChangeMembershipResponse> {
        let work = move |node: Node| async move { node.change_for_peer(request).await };
        Box::pin(self.call("change", LONG_REQUEST_TIMEOUT, work))
    }

    fn keep_alive(&self, request: wire::KeepAliveRequest) -> PeerFuture<'_, wire::KeepAliveResponse> {
        let work = move |node: Node| async move { node.keep_alive_for_peer(request).await };
        Box::pin(self.call("keep alive", REQUEST_TIMEOUT, work))
    }

    fn time_to_live(&self, request: wire::TimeToLiveRequest) -> PeerFuture<'_, wire::TimeToLiveResponse> {
        let work = move |node: Node| async move { node.time_to_live_for_peer(request).await };
        Box::pin(self.call("time to live", REQUEST_TIMEOUT, work))
    }

    fn lead(&self, request: wire::LeadRequest) -> PeerFuture<'_, wire::LeadResponse> {
        let work = move |node: Node| async move { node.lead_for_peer(request).await };
        Box::pin(self.call("lead", REQUEST_TIMEOUT, work))
    }

    fn read_history(&self, request: history::ReadRequest) -> PeerFuture<'_, history::ReadResponse> {
        let work = move |node: Node| async move { Ok(node.read_own_history(request).await) };
        Box::pin(self.call("history", REQUEST_TIMEOUT, work))
    }

    fn hash(&self, request: wire::HashRequest) -> PeerFuture<'_, wire::HashResponse> {
        let work = move |node: Node| async move { node.hash_for_peer(&request) };
        Box::pin(self.call("hash", LONG_REQUEST_TIMEOUT, work))
    }
}
