//! Adapter from the peers to openraft's network.

use super::links::Links;
use super::lockstep_stream::{LockstepStream, lockstep_requests};
use super::log_reversion::{Acknowledged, Acknowledgements, Conflict};
use super::messages::{read_appended, read_voted, vote, wire_append, wire_transfer, wire_vote_request};
use super::peers::{Peer, PeerError, Peers, Rejection};
use super::pre_votes::PreVotes;
use super::snapshot_sender::send_snapshot;
use super::term_nonces::TermNonces;
use super::types::{Config, Member, Snapshot, SnapshotData, Vote};
use crate::executor;
use crate::snapshots::SnapshotFile;
use crate::store::Store;
use futures_util::future::BoxFuture;
use futures_util::stream::{self, BoxStream};
use futures_util::{Stream, StreamExt};
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderError,
    TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::{OptionalSend, RaftNetworkFactory, RaftNetworkV2};
use pintle_wire::pintle::peer::{AppendRequest, AppendResponse};
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::time::timeout;

/// Maximum time for a response before the member counts as unreachable. It may have to write megabytes on a busy
/// disk.
pub(super) const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

type Rpc<T> = Result<T, RPCError<Config>>;
type Heartbeats = LockstepStream<AppendRequest, AppendResponse>;

/// Creates connections for openraft.
#[derive(Clone, Debug)]
pub(super) struct Network {
    peers: Arc<dyn Peers>,
    /// openraft waits for pending responses even after it has stopped, which must not keep the state database open.
    store: Weak<Store>,
    acknowledgements: Arc<Acknowledgements>,
    pre_votes: Arc<PreVotes>,
    links: Arc<Links>,
    term_nonces: Arc<TermNonces>,
}

/// Connection to one member. openraft replaces it when an attribute of that member changes.
#[derive(Debug)]
pub(super) struct Connection {
    network: Network,
    target: u64,
    member: Member,
    /// Whether openraft sends only heartbeats on it, one after the other.
    is_for_heartbeats: bool,
    /// The stream of the last successful heartbeat.
    heartbeats: Option<Heartbeats>,
}

impl Network {
    /// Creates the network of a member whose state is in `store`.
    pub(super) fn new(
        peers: Arc<dyn Peers>,
        store: Weak<Store>,
        pre_votes: Arc<PreVotes>,
        links: Arc<Links>,
        term_nonces: Arc<TermNonces>,
    ) -> Network {
        Network { peers, store, acknowledgements: Arc::default(), pre_votes, links, term_nonces }
    }
}

impl RaftNetworkFactory<Config> for Network {
    type Network = Connection;

    async fn new_client(&mut self, target: u64, member: &Member) -> Connection {
        let network = self.clone();
        Connection { network, target, member: member.clone(), is_for_heartbeats: false, heartbeats: None }
    }

    async fn new_heartbeat_client(&mut self, target: u64, member: &Member) -> Connection {
        Connection { is_for_heartbeats: true, ..self.new_client(target, member).await }
    }
}

impl RaftNetworkV2<Config> for Connection {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Config>,
        option: RPCOption,
    ) -> Rpc<AppendResult<Config>> {
        let requests = Box::pin(stream::once(async { request }));
        match self.stream_append(requests, option).await?.next().await {
            Some(result) => result,
            None => Err(connection_lost("the member ended the stream without a response")),
        }
    }

    fn stream_append<'s, S>(
        &'s mut self,
        mut input: S,
        _: RPCOption,
    ) -> BoxFuture<'s, Rpc<BoxStream<'s, Rpc<AppendResult<Config>>>>>
    where
        S: Stream<Item = AppendEntriesRequest<Config>> + OptionalSend + Unpin + 'static,
    {
        Box::pin(async move {
            // openraft delays its retries in the stream of requests. So connect only after the first request: otherwise
            // an unreachable member would be retried in a busy loop.
            let Some(first) = input.next().await else { return Ok(stream::empty().boxed()) };
            if self.is_for_heartbeats {
                let result = self.send_heartbeat(&first).await?;
                return Ok(stream::iter([Ok(result)]).boxed());
            }

            let follower = self.follower_log(first.vote.leader_id.term);
            let required = follower.required;

            let sent = Arc::new(AtomicU64::new(0));
            let counter = Arc::clone(&sent);
            let mut unsent_nonces = self.network.term_nonces.all();
            let requests = stream::once(std::future::ready(first)).chain(input).map(move |request| {
                counter.fetch_add(1, Ordering::Relaxed);
                let term_nonces = std::mem::take(&mut unsent_nonces);
                AppendRequest { term_nonces, ..wire_append(&request, required) }
            });

            let responses = self.peer().append(requests.boxed()).await.map_err(rpc_error)?;

            let responses = AppendResponses {
                responses,
                sent,
                received: 0,
                follower,
                links: Arc::clone(&self.network.links),
            };
            let results = stream::unfold(Some(responses), |responses| async move {
                let mut responses = responses?;
                match responses.next().await {
                    Ok(Some(Ok(matched))) => Some((Ok(Ok(matched)), Some(responses))),
                    // The stream ends after the first rejection.
                    Ok(Some(rejection)) => Some((Ok(rejection), None)),
                    Ok(None) => None,
                    Err(error) => Some((Err(error), None)),
                }
            });
            Ok(results.boxed())
        })
    }

    async fn vote(&mut self, request: VoteRequest<Config>, _: RPCOption) -> Rpc<VoteResponse<Config>> {
        self.request_vote(request, false).await
    }

    async fn pre_vote(&mut self, request: VoteRequest<Config>, _: RPCOption) -> Rpc<VoteResponse<Config>> {
        let is_granted = self.network.pre_votes.begin(self.target);
        let response = self.request_vote(request, true).await?;
        is_granted.send_replace(response.vote_granted);
        Ok(response)
    }

    async fn full_snapshot(
        &mut self,
        leader: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Config>, StreamingError<Config>> {
        let Some(file) = snapshot.snapshot else {
            // Only this error makes openraft wait before it tries again.
            return Err(StreamingError::Unreachable(Unreachable::from_string(
                "this member has no snapshot yet",
            )));
        };

        let peer = self.peer();
        let sending = async {
            let last = snapshot.meta.last_log_id;
            let response = match send_snapshot(&*peer, &leader, file.clone()).await {
                Ok(response) => response,
                Err(error) => {
                    replace_if_damaged(&self.network.store, file, &error).await;
                    return Err(streaming_error(error));
                }
            };

            let vote =
                vote(response.vote).map_err(|error| StreamingError::Network(NetworkError::new(&error)))?;
            self.network.acknowledgements.note_installed(self.target, leader.leader_id.term, last);
            Ok(SnapshotResponse::new(vote))
        };

        tokio::select! {
            response = sending => response,
            closed = cancel => Err(StreamingError::Closed(closed)),
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<Config>,
        _: RPCOption,
    ) -> Rpc<TransferLeaderResponse<Config>> {
        let response = self.peer().transfer_leader(wire_transfer(&request)).await.map_err(rpc_error)?;
        if response.refused.is_empty() {
            return Ok(Ok(()));
        }

        // openraft treats both kinds of rejection alike: the leader stays the leader.
        tracing::info!(reason = %response.refused, "the member does not take over leadership");
        let expected = request.last_log_id().copied();
        Ok(Err(TransferLeaderError::LogNotFlushed { expected, actual: None }))
    }
}

impl Connection {
    fn peer(&self) -> Arc<dyn Peer> {
        self.network.peers.peer(self.target, &self.member)
    }

    fn follower_log(&self, term: u64) -> FollowerLog {
        let acknowledgements = Arc::clone(&self.network.acknowledgements);
        let before = acknowledgements.of(self.target, term);
        // A member without client URLs has not completed its first start. If it begins again with an empty
        // data directory, it does not vote until it has caught up.
        let required = if self.member.client_urls.is_empty() { 0 } else { before.appended };
        FollowerLog { id: self.target, term, before, required, acknowledgements }
    }

    async fn send_heartbeat(&mut self, request: &AppendEntriesRequest<Config>) -> Rpc<AppendResult<Config>> {
        let follower = self.follower_log(request.vote.leader_id.term);
        let request = wire_append(request, follower.required);

        // openraft waits for a heartbeat without a limit, and sends no other one to this member meanwhile.
        let exchanged = timeout(RESPONSE_TIMEOUT, self.exchange_heartbeat(request)).await;
        let (response, stream) = exchanged.unwrap_or(Err(PeerError::TimedOut)).map_err(rpc_error)?;
        self.network.links.note_report(self.target, response.cannot_reach_leader);

        let result = follower.read(response)?;
        // The stream ends after the first rejection.
        if result.is_ok() {
            self.heartbeats = Some(stream);
        }
        Ok(result)
    }

    async fn exchange_heartbeat(
        &mut self,
        request: AppendRequest,
    ) -> Result<(AppendResponse, Heartbeats), PeerError> {
        if let Some(stream) = self.heartbeats.take() {
            return stream.send(request).await;
        }

        let first = AppendRequest { term_nonces: self.network.term_nonces.all(), ..request };
        let (sender, requests) = lockstep_requests(first);
        let responses = self.peer().append(requests).await?;
        LockstepStream::open(sender, responses).await
    }

    async fn request_vote(&self, request: VoteRequest<Config>, pre_vote: bool) -> Rpc<VoteResponse<Config>> {
        let mut request = wire_vote_request(&request, pre_vote);
        request.term_nonces = self.network.term_nonces.all();
        let response = self.peer().vote(request).await.map_err(rpc_error)?;
        read_voted(response).map_err(invalid_message)
    }
}

/// The log of a follower, as one append stream knows it.
struct FollowerLog {
    id: u64,
    term: u64,
    /// What was acknowledged when the stream began. Later entries may reach the follower after its requests.
    before: Acknowledged,
    /// Number of entries without which the follower has to repair its log.
    required: u64,
    acknowledgements: Arc<Acknowledgements>,
}

impl FollowerLog {
    /// Converts a response for openraft.
    fn read(&self, response: AppendResponse) -> Rpc<AppendResult<Config>> {
        match read_appended(response).map_err(invalid_message)? {
            Some(result) if self.admit(&result) => Ok(result),
            Some(_) => Err(RPCError::Unreachable(Unreachable::from_string("it lacks acknowledged entries"))),
            None => Err(RPCError::Unreachable(Unreachable::from_string("there is no room on its disk"))),
        }
    }

    /// Records a response. Returns whether openraft may get it.
    fn admit(&self, result: &AppendResult<Config>) -> bool {
        let missing = match result {
            Ok(through) => {
                self.acknowledgements.note_appended(self.id, self.term, *through);
                return true;
            }
            Err(AppendError::HigherVote(_)) => return true,
            Err(AppendError::Conflict { log_id, .. }) => log_id.index,
        };

        let conflict = Conflict { missing, before: self.before, required: self.required };
        self.acknowledgements.admit(self.id, self.term, &conflict)
    }
}

/// Responses to append requests, each with a timeout that starts when there is a pending request.
struct AppendResponses {
    responses: BoxStream<'static, Result<AppendResponse, PeerError>>,
    sent: Arc<AtomicU64>,
    received: u64,
    follower: FollowerLog,
    links: Arc<Links>,
}

impl AppendResponses {
    async fn next(&mut self) -> Rpc<Option<AppendResult<Config>>> {
        let mut sent_before_wait = self.sent.load(Ordering::Relaxed);
        let response = loop {
            match timeout(RESPONSE_TIMEOUT, self.responses.next()).await {
                Ok(response) => break response,
                // A request sent before this wait began has had no response during all of it.
                Err(_) if sent_before_wait > self.received => {
                    return Err(connection_lost("the member did not respond to an append request in time"));
                }
                Err(_) => sent_before_wait = self.sent.load(Ordering::Relaxed),
            }
        };

        let Some(response) = response else { return Ok(None) };
        self.received += 1;
        let response = response.map_err(rpc_error)?;
        self.links.note_report(self.follower.id, response.cannot_reach_leader);
        self.follower.read(response).map(Some)
    }
}

/// Converts an error for openraft, which waits before it retries an unreachable member and retries immediately after
/// other errors.
fn rpc_error(error: PeerError) -> RPCError<Config> {
    match error {
        PeerError::Unreachable(_) | PeerError::Rejected(_) => RPCError::Unreachable(Unreachable::new(&error)),
        PeerError::ConnectionLost(_) | PeerError::TimedOut => RPCError::Network(NetworkError::new(&error)),
    }
}

fn streaming_error(error: PeerError) -> StreamingError<Config> {
    match error {
        PeerError::Unreachable(_) | PeerError::Rejected(_) => {
            StreamingError::Unreachable(Unreachable::new(&error))
        }
        PeerError::ConnectionLost(_) | PeerError::TimedOut => {
            StreamingError::Network(NetworkError::new(&error))
        }
    }
}

/// Checks a snapshot that a member could not use, and replaces it if it is damaged, so that the next attempt uses
/// another one. Other rejections are not related to the file.
async fn replace_if_damaged(store: &Weak<Store>, file: SnapshotFile, error: &PeerError) {
    if !matches!(error, PeerError::Rejected(Rejection::Unavailable(_))) {
        return;
    }

    let Some(store) = store.upgrade() else { return };
    match executor::blocking(move || store.replace_if_damaged(&file)).await {
        Ok(Ok(_)) => {}
        Ok(Err(error)) => {
            tracing::error!(%error, "can't replace a damaged snapshot; followers that need one can't catch up")
        }
        Err(ended) => tracing::error!(%ended, "can't check a snapshot that a member rejected"),
    }
}

fn invalid_message(error: io::Error) -> RPCError<Config> {
    RPCError::Network(NetworkError::new(&error))
}

fn connection_lost(why: &str) -> RPCError<Config> {
    RPCError::Network(NetworkError::from_string(why))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::EntryId;
    use crate::peers::InProcessTransport;
    use crate::raft::Transport;
    use crate::raft::state_machine::log_id;
    use futures_util::FutureExt;
    use openraft::impls::leader_id_std::LeaderId;

    /// A network in which no other member runs.
    fn network() -> Network {
        let peers = InProcessTransport::default().peers(1, 2);
        let links = Arc::new(Links::new(RESPONSE_TIMEOUT));
        Network::new(peers, Weak::new(), Arc::default(), links, Arc::default())
    }

    fn option() -> RPCOption {
        RPCOption::new(Duration::from_secs(1))
    }

    fn heartbeat() -> AppendEntriesRequest<Config> {
        let vote = Vote { leader_id: LeaderId { term: 1, voted_for: 2 }, committed: true };
        AppendEntriesRequest { vote, prev_log_id: None, entries: Vec::new(), leader_commit: None }
    }

    #[test]
    fn conflict_at_an_acknowledged_entry_is_admitted_only_if_it_never_counted_for_a_commit() {
        let acknowledgements = Arc::new(Acknowledgements::default());
        let new_stream = || {
            let before = acknowledgements.of(2, 5);
            let acknowledgements = Arc::clone(&acknowledgements);
            FollowerLog { id: 2, term: 5, before, required: before.appended, acknowledgements }
        };
        let entry = |index| log_id(EntryId { term: 5, index });
        let conflict_at = |index| Err(AppendError::Conflict { log_id: entry(index), hint: None });
        let conflict = conflict_at(74);

        let late_heartbeat = new_stream();
        assert!(new_stream().admit(&conflict), "nothing was acknowledged yet");
        assert!(new_stream().admit(&Ok(Some(entry(93)))));

        assert!(!late_heartbeat.admit(&conflict), "the follower has caught up meanwhile");
        assert!(!new_stream().admit(&conflict), "the follower has lost entries");

        acknowledgements.note_installed(2, 5, Some(entry(200)));
        let late_heartbeat = new_stream();
        assert!(new_stream().admit(&conflict_at(200)));
        assert!(!new_stream().admit(&conflict), "the follower has lost more than the snapshot");

        acknowledgements.note_installed(2, 5, Some(entry(200)));
        assert!(!late_heartbeat.admit(&conflict_at(200)), "this loss was repaired already");

        let late_heartbeat = new_stream();
        assert!(new_stream().admit(&Ok(Some(entry(210)))));
        assert!(!late_heartbeat.admit(&conflict_at(200)), "later entries have counted for a commit");
    }

    #[tokio::test]
    async fn connects_only_when_there_is_a_request() {
        let mut connection = network().new_client(3, &Member::default()).await;

        // openraft delays its retries in this stream.
        let waiting = connection.stream_append(stream::pending(), option());
        assert!(waiting.now_or_never().is_none(), "the member was contacted without a request");

        let result = connection.append_entries(heartbeat(), option()).await;
        assert!(matches!(result, Err(RPCError::Unreachable(_))), "{result:?}");

        let silent = connection.stream_append(stream::empty(), option()).await;
        assert_eq!(silent.map(|responses| responses.boxed().count().now_or_never()).ok(), Some(Some(0)));
    }

    #[tokio::test(start_paused = true)]
    async fn gives_up_a_heartbeat_without_a_response() {
        let (sender, requests) = lockstep_requests(AppendRequest::default());
        let responses = stream::iter([Ok(AppendResponse::default())]).chain(stream::pending());
        let (_, silent) = LockstepStream::open(sender, responses.boxed()).await.unwrap();
        let mut connection = network().new_heartbeat_client(3, &Member::default()).await;
        connection.heartbeats = Some(silent);

        let result = timeout(2 * RESPONSE_TIMEOUT, connection.append_entries(heartbeat(), option())).await;

        assert!(matches!(result, Ok(Err(RPCError::Network(_)))), "{result:?}");
        assert_eq!(requests.count().await, 2, "the stream has ended, so the next heartbeat opens a new one");
    }
}
