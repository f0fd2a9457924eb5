//! Adapter from the peers to openraft's network.

use super::confirmations::Confirmations;
use super::initial_state::members;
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
    AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, StreamAppendError, StreamAppendResult,
    TransferLeaderError, TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::{OptionalSend, RaftNetworkFactory, RaftNetworkV2};
use pintle_wire::pintle::peer::{AppendRequest, AppendResponse};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// Maximum time for a response before the member counts as unreachable. It may have to write megabytes on a busy
/// disk.
pub(super) const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

type Rpc<T> = Result<T, RPCError<Config>>;

/// Creates connections for openraft.
#[derive(Debug)]
pub(super) struct Network {
    peers: Arc<dyn Peers>,
    store: Arc<Store>,
    acknowledgements: Arc<Acknowledgements>,
    confirmations: Arc<Confirmations>,
    pre_votes: Arc<PreVotes>,
    links: Arc<Links>,
    term_nonces: Arc<TermNonces>,
}

/// Connection to one member. openraft keeps it as long as this member leads, so it has to follow changes of the
/// membership.
#[derive(Debug)]
pub(super) struct Connection {
    target: u64,
    /// The member when the connection was created.
    member: Member,
    peers: Arc<dyn Peers>,
    store: Arc<Store>,
    acknowledgements: Arc<Acknowledgements>,
    confirmations: Arc<Confirmations>,
    pre_votes: Arc<PreVotes>,
    links: Arc<Links>,
    term_nonces: Arc<TermNonces>,
    /// Whether openraft sends only heartbeats on it, one after the other.
    is_for_heartbeats: bool,
    /// The stream of the last successful heartbeat, with the URLs for which it was opened.
    heartbeats: Option<(Vec<String>, LockstepStream<AppendRequest, AppendResponse>)>,
}

impl Network {
    /// Creates the network of a member whose state is in `store`.
    pub(super) fn new(
        peers: Arc<dyn Peers>,
        store: Arc<Store>,
        acknowledgements: Arc<Acknowledgements>,
        confirmations: Arc<Confirmations>,
        pre_votes: Arc<PreVotes>,
        links: Arc<Links>,
        term_nonces: Arc<TermNonces>,
    ) -> Network {
        Network { peers, store, acknowledgements, confirmations, pre_votes, links, term_nonces }
    }
}

impl RaftNetworkFactory<Config> for Network {
    type Network = Connection;

    async fn new_client(&mut self, target: u64, member: &Member) -> Connection {
        Connection {
            target,
            member: member.clone(),
            peers: Arc::clone(&self.peers),
            store: Arc::clone(&self.store),
            acknowledgements: Arc::clone(&self.acknowledgements),
            confirmations: Arc::clone(&self.confirmations),
            pre_votes: Arc::clone(&self.pre_votes),
            links: Arc::clone(&self.links),
            term_nonces: Arc::clone(&self.term_nonces),
            is_for_heartbeats: false,
            heartbeats: None,
        }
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
    ) -> Rpc<AppendEntriesResponse<Config>> {
        let requests = Box::pin(stream::once(async { request }));
        match self.stream_append(requests, option).await?.next().await {
            Some(result) => Ok(result?.into()),
            None => Err(connection_lost("the member ended the stream without a response")),
        }
    }

    fn stream_append<'s, S>(
        &'s mut self,
        mut input: S,
        _: RPCOption,
    ) -> BoxFuture<'s, Rpc<BoxStream<'s, Rpc<StreamAppendResult<Config>>>>>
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

            let member = self.current_member();
            let follower = self.follower_log(&member, first.vote.leader_id.term);
            let required = follower.required;

            let sent = Arc::new(AtomicU64::new(0));
            let counter = Arc::clone(&sent);
            let mut unsent_nonces = self.term_nonces.all();
            let requests = stream::once(std::future::ready(first)).chain(input).map(move |request| {
                counter.fetch_add(1, Ordering::Relaxed);
                let term_nonces = std::mem::take(&mut unsent_nonces);
                AppendRequest { term_nonces, ..wire_append(&request, required) }
            });

            let peer = self.peers.peer(self.target, &member);
            let responses = peer.append(requests.boxed()).await.map_err(rpc_error)?;

            let responses = AppendResponses { responses, sent, received: 0, follower };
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
        let is_granted = self.pre_votes.begin(self.target);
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
                    replace_if_damaged(&self.store, file, &error).await;
                    return Err(streaming_error(error));
                }
            };

            let vote =
                vote(response.vote).map_err(|error| StreamingError::Network(NetworkError::new(&error)))?;
            self.acknowledgements.note_installed(self.target, leader.leader_id.term, last);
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
    /// Returns the member as it is now: `member update` may have changed it since the connection was created.
    /// The one from openraft is used while the member is not in the applied state.
    fn current_member(&self) -> Member {
        let applied = self.store.membership().and_then(|(_, membership)| members(membership).ok());
        let current = applied.and_then(|mut members| members.remove(&self.target));
        current.unwrap_or_else(|| self.member.clone())
    }

    fn peer(&self) -> Arc<dyn Peer> {
        self.peers.peer(self.target, &self.current_member())
    }

    fn follower_log(&self, member: &Member, term: u64) -> FollowerLog {
        let before = self.acknowledgements.of(self.target, term);
        // A member without client URLs has not completed its first start. If it begins again with an empty
        // data directory, it does not vote until it has caught up.
        let required = if member.client_urls.is_empty() { 0 } else { before.appended };
        let acknowledgements = Arc::clone(&self.acknowledgements);
        FollowerLog { id: self.target, term, before, required, acknowledgements }
    }

    async fn send_heartbeat(
        &mut self,
        request: &AppendEntriesRequest<Config>,
    ) -> Rpc<StreamAppendResult<Config>> {
        let member = self.current_member();
        let follower = self.follower_log(&member, request.vote.leader_id.term);
        let request = wire_append(request, follower.required);

        // Taken before the heartbeat is sent: the response proves the leadership only for reads that began earlier.
        let ticket = self.confirmations.ticket();
        let sent = match self.heartbeats.take() {
            Some((urls, stream)) if urls == member.peer_urls => stream.send(request).await,
            _ => {
                let peer = self.peers.peer(self.target, &member);
                let first = AppendRequest { term_nonces: self.term_nonces.all(), ..request };
                let (sender, requests) = lockstep_requests(first);
                let responses = peer.append(requests).await.map_err(rpc_error)?;
                LockstepStream::open(sender, responses).await
            }
        };
        let (response, stream) = sent.map_err(rpc_error)?;
        self.links.note_heartbeat(self.target, response.cannot_reach_leader);

        let result = follower.read(response)?;
        // A conflict in the log also shows that the follower accepts this term.
        if !matches!(result, Err(StreamAppendError::HigherVote(_))) {
            self.confirmations.note(self.target, follower.term, ticket);
        }

        // The stream ends after the first rejection.
        if result.is_ok() {
            self.heartbeats = Some((member.peer_urls, stream));
        }
        Ok(result)
    }

    async fn request_vote(&self, request: VoteRequest<Config>, pre_vote: bool) -> Rpc<VoteResponse<Config>> {
        let mut request = wire_vote_request(&request, pre_vote);
        request.term_nonces = self.term_nonces.all();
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
    fn read(&self, response: AppendResponse) -> Rpc<StreamAppendResult<Config>> {
        let is_in_doubt = response.is_in_doubt;
        match read_appended(response).map_err(invalid_message)? {
            Some(result) if self.admit(&result, is_in_doubt) => Ok(result),
            Some(_) => Err(RPCError::Unreachable(Unreachable::from_string("it lacks acknowledged entries"))),
            None => Err(RPCError::Unreachable(Unreachable::from_string("there is no room on its disk"))),
        }
    }

    /// Records a response. Returns whether openraft may get it.
    fn admit(&self, result: &StreamAppendResult<Config>, is_in_doubt: bool) -> bool {
        let missing = match result {
            Ok(through) => {
                self.acknowledgements.note_appended(self.id, self.term, *through);
                return true;
            }
            Err(StreamAppendError::HigherVote(_)) => return true,
            Err(StreamAppendError::Conflict(id)) => id.index,
        };

        let conflict = Conflict { missing, before: self.before, required: self.required, is_in_doubt };
        self.acknowledgements.admit(self.id, self.term, &conflict)
    }
}

/// Responses to append requests, each with a timeout that starts when there is a pending request.
struct AppendResponses {
    responses: BoxStream<'static, Result<AppendResponse, PeerError>>,
    sent: Arc<AtomicU64>,
    received: u64,
    follower: FollowerLog,
}

impl AppendResponses {
    async fn next(&mut self) -> Rpc<Option<StreamAppendResult<Config>>> {
        let mut sent_before_wait = self.sent.load(Ordering::Relaxed);
        let response = loop {
            match tokio::time::timeout(RESPONSE_TIMEOUT, self.responses.next()).await {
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
        self.follower.read(response.map_err(rpc_error)?).map(Some)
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
async fn replace_if_damaged(store: &Arc<Store>, file: SnapshotFile, error: &PeerError) {
    if !matches!(error, PeerError::Rejected(Rejection::Unavailable(_))) {
        return;
    }

    let store = Arc::clone(store);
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
    use crate::compression::Compression;
    use crate::disk::MemoryVolume;
    use crate::files::MemoryFiles;
    use crate::log::EntryId;
    use crate::peers::InProcessTransport;
    use crate::raft::Transport;
    use crate::raft::state_machine::log_id;
    use crate::store::{MemoryLimits, Options};
    use futures_util::FutureExt;
    use openraft::impls::leader_id_std::LeaderId;

    #[test]
    fn conflict_at_an_acknowledged_entry_is_admitted_only_for_a_repair() {
        let acknowledgements = Arc::new(Acknowledgements::default());
        let new_stream = || {
            let before = acknowledgements.of(2, 5);
            let acknowledgements = Arc::clone(&acknowledgements);
            FollowerLog { id: 2, term: 5, before, required: before.appended, acknowledgements }
        };
        let entry = |index| log_id(EntryId { term: 5, index });
        let conflict = Err(StreamAppendError::Conflict(entry(74)));

        let late_heartbeat = new_stream();
        assert!(new_stream().admit(&conflict, false), "nothing was acknowledged yet");
        assert!(new_stream().admit(&Ok(Some(entry(93))), false));

        assert!(!late_heartbeat.admit(&conflict, true), "the follower has caught up meanwhile");
        assert!(!new_stream().admit(&conflict, false), "the follower does not know of its loss");

        let late_heartbeat = new_stream();
        assert!(new_stream().admit(&conflict, true));
        assert!(new_stream().admit(&Ok(Some(entry(93))), false));
        assert!(!late_heartbeat.admit(&conflict, true), "this loss was repaired already");

        acknowledgements.note_installed(2, 5, Some(entry(200)));
        assert!(new_stream().admit(&Err(StreamAppendError::Conflict(entry(200))), false));
        assert!(!new_stream().admit(&conflict, false), "the follower has lost more than the snapshot");

        acknowledgements.note_installed(2, 5, Some(entry(200)));
        let late_heartbeat = new_stream();
        assert!(new_stream().admit(&Ok(Some(entry(210))), false));
        let conflict = Err(StreamAppendError::Conflict(entry(200)));
        assert!(!late_heartbeat.admit(&conflict, false), "later entries have counted for a commit");
    }

    #[tokio::test]
    async fn connects_only_when_there_is_a_request() {
        let options = Options {
            volume: Arc::new(MemoryVolume::new()),
            snapshots: Arc::new(MemoryFiles::new()),
            memory_limits: MemoryLimits::default(),
            compression: Compression::default(),
        };
        let store = Store::open(options, |_| Ok::<_, crate::store::OpenError>(None)).unwrap();
        let mut network = Network::new(
            InProcessTransport::default().peers(1, 2),
            Arc::new(store),
            Arc::default(),
            Arc::default(),
            Arc::default(),
            Arc::new(Links::new(RESPONSE_TIMEOUT)),
            Arc::default(),
        );
        let mut connection = network.new_client(3, &Member::default()).await;
        let option = || RPCOption::new(Duration::from_secs(1));

        // openraft delays its retries in this stream.
        let waiting = connection.stream_append(stream::pending(), option());
        assert!(waiting.now_or_never().is_none(), "the member was contacted without a request");

        let leader_id = LeaderId { term: 1, voted_for: 2 };
        let vote = Vote { leader_id, committed: true };
        let request =
            AppendEntriesRequest { vote, prev_log_id: None, entries: Vec::new(), leader_commit: None };
        let result = connection.append_entries(request, option()).await;
        assert!(matches!(result, Err(RPCError::Unreachable(_))), "{result:?}");

        let silent = connection.stream_append(stream::empty(), option()).await;
        assert_eq!(silent.map(|responses| responses.boxed().count().now_or_never()).ok(), Some(Some(0)));
    }
}
