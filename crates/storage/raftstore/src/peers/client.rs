//! gRPC client for other members.

use super::connection::{PeerConnection, TlsAdvice};
use super::credentials::Credentials;
use super::reachability::{Contact, Reachability};
use super::traffic::{CountedTransport, PeerTraffic};
use super::{
    ConfigError, HASH_TIMEOUT, HISTORY_TIMEOUT, INTRODUCE_TIMEOUT, MESSAGE_MAX, PeerTls, REQUEST_TIMEOUT,
    RESPONSE_MAX, SLOW_REQUEST_TIMEOUT, status,
};
use crate::raft::{
    self, LockstepStream, Member, Peer, PeerError, PeerFuture, Peers, Rejection, lockstep_requests,
};
use futures_util::stream::BoxStream;
use futures_util::{Stream, StreamExt};
use parking_lot::Mutex;
use pintle_storage::dial::{Endpoint, MemberTls, Transport};
use pintle_tls::ServerTls;
use pintle_wire::pintle::history;
use pintle_wire::pintle::peer as wire;
use pintle_wire::pintle::peer::peer_client::PeerClient;
use std::collections::HashMap;
use std::error::Error as _;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::time::timeout;
use tonic::{Request, Response, Status, Streaming};

/// gRPC connections to other members.
#[derive(Clone, Debug)]
pub struct GrpcTransport {
    tls: Option<Arc<MemberTls>>,
    advice: TlsAdvice,
    /// The URLs that are used in place of stored ones, by those.
    moved_urls: HashMap<String, String>,
}

impl GrpcTransport {
    /// Creates the transport. It uses TLS for URLs with https.
    ///
    /// # Errors
    /// If the certificate files can't be used.
    pub fn new(tls: PeerTls) -> Result<GrpcTransport, ConfigError> {
        GrpcTransport::with_revocations(tls, None)
    }

    /// Like [`new`](Self::new). It sends nothing to a member whose certificate is on the revocation lists of
    /// `listener`, which serves the peer URLs. The leader opens the connections on which it sends entries, so the
    /// listener alone would keep no data from that member.
    ///
    /// # Errors
    /// If the certificate files can't be used.
    pub fn with_revocations(tls: PeerTls, listener: Option<ServerTls>) -> Result<GrpcTransport, ConfigError> {
        let advice = TlsAdvice::new(&tls);
        if tls == PeerTls::default() {
            return Ok(GrpcTransport { tls: None, advice, moved_urls: HashMap::new() });
        }

        let tls = Arc::new(MemberTls::load(tls)?.with_revocations(listener));
        Ok(GrpcTransport { tls: Some(tls), advice, moved_urls: HashMap::new() })
    }

    /// Connects to the value of an entry wherever a member has its key as a peer URL. So members that have all moved
    /// find the quorum that they need to store their new URLs.
    #[must_use]
    pub fn with_moved_urls(self, moved_urls: HashMap<String, String>) -> GrpcTransport {
        GrpcTransport { moved_urls, ..self }
    }

    fn address(&self, url: &str) -> Option<Endpoint> {
        let parsed = Endpoint::parse(self.moved_urls.get(url).map_or(url, String::as_str));
        parsed
            .inspect_err(|error| tracing::warn!(%error, "can't use this member address; trying the next one"))
            .ok()
    }
}

impl raft::Transport for GrpcTransport {
    fn introduce<'a>(&'a self, urls: &'a [String]) -> PeerFuture<'a, wire::IntroduceResponse> {
        Box::pin(async move {
            let addresses = urls.iter().filter_map(|url| self.address(url)).collect();
            let connection = PeerConnection::new(addresses, self.tls.clone());
            let (transport, origin) = connection.transport().await?;
            let mut client = PeerClient::with_origin(transport, origin);

            match timeout(INTRODUCE_TIMEOUT, client.introduce(wire::IntroduceRequest {})).await {
                Ok(Ok(response)) => Ok(response.into_inner()),
                Ok(Err(status)) => Err(read_status(&status, self.advice)),
                Err(_) => Err(PeerError::TimedOut),
            }
        })
    }

    fn share(&self) -> Arc<dyn raft::Transport> {
        Arc::new(self.clone())
    }

    fn peers(&self, cluster: u64, member: u64) -> Arc<dyn Peers> {
        Arc::new(GrpcPeers { transport: self.clone(), cluster, member, known: Mutex::default() })
    }
}

/// Connections to other members. When the URLs of a member change, new connections are created; until it has moved, its
/// previous URLs are tried, too.
#[derive(Debug)]
struct GrpcPeers {
    transport: GrpcTransport,
    cluster: u64,
    member: u64,
    known: Mutex<HashMap<u64, KnownMember>>,
}

#[derive(Debug)]
struct KnownMember {
    urls: Vec<String>,
    peer: Arc<GrpcPeer>,
}

/// Connections to one member. Large messages have their own connection, so that they don't delay others.
#[derive(Debug)]
struct GrpcPeer {
    credentials: Credentials,
    connection: PeerConnection,
    bulk_connection: PeerConnection,
    advice: TlsAdvice,
    reachability: Arc<Reachability>,
    traffic: PeerTraffic,
    /// A request for the read index takes this stream, and puts it back only if it succeeds.
    read_index_stream: Mutex<Option<LockstepStream<wire::ReadIndexRequest, wire::ReadIndexResponse>>>,
}

type Client = PeerClient<CountedTransport<Transport>>;

impl Peers for GrpcPeers {
    fn peer(&self, id: u64, member: &Member) -> Arc<dyn Peer> {
        let mut known = self.known.lock();
        let previous = match known.get(&id) {
            Some(known) if known.urls == member.peer_urls => return Arc::clone(&known.peer) as Arc<dyn Peer>,
            previous => previous,
        };

        // `member update` runs before the member moves, and may contain a typo. So the previous URLs are tried after
        // the new ones.
        let previous_urls = previous.into_iter().flat_map(|previous| &previous.urls);
        let urls = member.peer_urls.iter().chain(previous_urls.filter(|url| !member.peer_urls.contains(url)));
        let addresses: Vec<Endpoint> = urls.filter_map(|url| self.transport.address(url)).collect();

        let reachability = previous.map_or_else(
            || Arc::new(Reachability::new(id)),
            |previous| Arc::clone(&previous.peer.reachability),
        );
        let peer = Arc::new(GrpcPeer {
            credentials: Credentials::new(self.cluster, self.member, id),
            connection: PeerConnection::new(addresses.clone(), self.transport.tls.clone()),
            bulk_connection: PeerConnection::new(addresses, self.transport.tls.clone()),
            advice: self.transport.advice,
            reachability,
            traffic: PeerTraffic::new(id),
            read_index_stream: Mutex::default(),
        });

        known.insert(id, KnownMember { urls: member.peer_urls.clone(), peer: Arc::clone(&peer) });
        peer
    }
}

/// Converts a gRPC status. For connection errors it adds their causes, because the text of the status is only
/// "transport error".
fn read_status(status: &Status, advice: TlsAdvice) -> PeerError {
    match (status::read(status), status.source()) {
        (PeerError::ConnectionLost(_), Some(source)) => {
            PeerError::ConnectionLost(advice.explain_broken(source))
        }
        (PeerError::Unreachable(_), Some(source)) => PeerError::Unreachable(advice.explain_broken(source)),
        (error, _) => error,
    }
}

impl GrpcPeer {
    async fn client(&self, connection: &PeerConnection) -> Result<Client, PeerError> {
        self.reachability.note_request();
        let (transport, origin) = connection.transport().await.inspect_err(|error| {
            self.traffic.failures.increment(1);
            self.reachability.note(&Contact::Unreachable(&error.to_string()));
        })?;

        let transport = CountedTransport { transport, traffic: self.traffic.clone() };
        let client = PeerClient::with_origin(transport, origin);
        Ok(client.max_decoding_message_size(MESSAGE_MAX).max_encoding_message_size(MESSAGE_MAX))
    }

    /// Sends a request on the connection for small messages.
    async fn ask<T>(
        &self,
        time_limit: Duration,
        request: impl AsyncFnOnce(Client) -> Result<Response<T>, Status>,
    ) -> Result<T, PeerError> {
        let client = self.client(&self.connection).await?;
        match timeout(time_limit, request(client)).await {
            Ok(result) => self.record_result(result),
            Err(_) => Err(self.timed_out()),
        }
    }

    async fn ask_for_read_index(
        &self,
        request: wire::ReadIndexRequest,
    ) -> Result<wire::ReadIndexResponse, PeerError> {
        let open = self.read_index_stream.lock().take();
        let (response, stream) = match open {
            Some(stream) => stream.send(request).await?,
            None => {
                let (sender, requests) = lockstep_requests(request);
                let call = self.stream_request(requests);
                let result = self.client(&self.connection).await?.read_index(call).await;
                LockstepStream::open(sender, self.record_stream(result)?).await?
            }
        };

        *self.read_index_stream.lock() = Some(stream);
        Ok(response)
    }

    /// The request of a stream. It stays open, so a member that hangs is noticed only by its messages.
    fn stream_request<T: Send + 'static>(&self, requests: BoxStream<'static, T>) -> Request<Requests<T>> {
        let reachability = Arc::clone(&self.reachability);
        let requests = requests.inspect(move |_| reachability.note_request()).boxed();
        self.credentials.with(Requests(requests))
    }

    /// Like [`record_result`](Self::record_result), also for each message of the response.
    fn record_stream<T: Send + 'static>(
        &self,
        result: Result<Response<Streaming<T>>, Status>,
    ) -> Result<BoxStream<'static, Result<T, PeerError>>, PeerError> {
        let responses = self.record_result(result)?;

        let reachability = Arc::clone(&self.reachability);
        let failures = self.traffic.failures.clone();
        let record_response = move |result: Result<T, Status>| -> Result<T, PeerError> {
            // A status with a source was created on this side. A rejection by the member is a response.
            if result.as_ref().is_err_and(|status| status.source().is_some()) {
                failures.increment(1);
            } else {
                reachability.note(&Contact::Responded);
            }
            result.map_err(|status| status::read(&status))
        };
        Ok(responses.map(record_response).boxed())
    }

    fn timed_out(&self) -> PeerError {
        self.traffic.failures.increment(1);
        PeerError::TimedOut
    }

    /// Returns the response and records whether the member is reachable.
    fn record_result<T>(&self, result: Result<Response<T>, Status>) -> Result<T, PeerError> {
        match result {
            Ok(response) => {
                self.reachability.note(&Contact::Responded);
                Ok(response.into_inner())
            }
            Err(status) => {
                let error = read_status(&status, self.advice);
                let why = error.to_string();

                // A status with a source was created on this side, not by the member.
                if status.source().is_some() {
                    self.traffic.failures.increment(1);
                    self.reachability.note(&Contact::Broken(&why));
                } else if matches!(error, PeerError::Rejected(Rejection::PermissionDenied(_))) {
                    self.reachability.note(&Contact::Rejected(&why));
                    self.connection.note_wrong_member();
                    self.bulk_connection.note_wrong_member();
                } else {
                    self.reachability.note(&Contact::Responded);
                }
                Err(error)
            }
        }
    }
}

/// A named stream type. Without it, the compiler can't prove that the request is `Send`.
struct Requests<T>(BoxStream<'static, T>);

impl<T> Stream for Requests<T> {
    type Item = T;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<T>> {
        self.0.as_mut().poll_next(cx)
    }
}

impl Peer for GrpcPeer {
    fn introduce(&self) -> PeerFuture<'_, wire::IntroduceResponse> {
        Box::pin(self.ask(INTRODUCE_TIMEOUT, async move |mut client| {
            client.introduce(wire::IntroduceRequest {}).await
        }))
    }

    fn members(&self) -> PeerFuture<'_, wire::MembersResponse> {
        let request = self.credentials.with(wire::MembersRequest {});
        Box::pin(self.ask(REQUEST_TIMEOUT, async move |mut client| client.members(request).await))
    }

    fn append(
        &self,
        requests: BoxStream<'static, wire::AppendRequest>,
    ) -> PeerFuture<'_, BoxStream<'static, Result<wire::AppendResponse, PeerError>>> {
        let request = self.stream_request(requests);
        Box::pin(async move {
            let mut client = self.client(&self.connection).await?;
            match timeout(REQUEST_TIMEOUT, client.append(request)).await {
                Ok(result) => self.record_stream(result),
                Err(_) => Err(self.timed_out()),
            }
        })
    }

    fn vote(&self, request: wire::VoteRequest) -> PeerFuture<'_, wire::VoteResponse> {
        let request = self.credentials.with(request);
        Box::pin(self.ask(REQUEST_TIMEOUT, async move |mut client| client.vote(request).await))
    }

    fn transfer_leader(
        &self,
        request: wire::TransferLeaderRequest,
    ) -> PeerFuture<'_, wire::TransferLeaderResponse> {
        let request = self.credentials.with(request);
        Box::pin(self.ask(REQUEST_TIMEOUT, async move |mut client| client.transfer_leader(request).await))
    }

    /// There is no total timeout, because it depends on the size. The sender checks that the transfer makes progress.
    fn install_snapshot(
        &self,
        requests: BoxStream<'static, wire::InstallSnapshotRequest>,
    ) -> PeerFuture<'_, wire::InstallSnapshotResponse> {
        let request = self.credentials.with(Requests(requests));
        Box::pin(async move {
            let response = self.client(&self.bulk_connection).await?.install_snapshot(request).await;
            self.record_result(response)
        })
    }

    fn read_index(&self, request: wire::ReadIndexRequest) -> PeerFuture<'_, wire::ReadIndexResponse> {
        Box::pin(async move {
            match timeout(REQUEST_TIMEOUT, self.ask_for_read_index(request)).await {
                Ok(result) => result,
                Err(_) => Err(self.timed_out()),
            }
        })
    }

    fn propose(&self, request: wire::ProposeRequest) -> PeerFuture<'_, wire::ProposeResponse> {
        let request = self.credentials.with(request);
        Box::pin(self.ask(REQUEST_TIMEOUT, async move |client| {
            client.max_decoding_message_size(RESPONSE_MAX).propose(request).await
        }))
    }

    fn change_membership(
        &self,
        request: wire::ChangeMembershipRequest,
    ) -> PeerFuture<'_, wire::ChangeMembershipResponse> {
        let request = self.credentials.with(request);
        Box::pin(
            self.ask(SLOW_REQUEST_TIMEOUT, async move |mut client| client.change_membership(request).await),
        )
    }

    fn keep_alive(&self, request: wire::KeepAliveRequest) -> PeerFuture<'_, wire::KeepAliveResponse> {
        let request = self.credentials.with(request);
        Box::pin(self.ask(REQUEST_TIMEOUT, async move |mut client| client.keep_alive(request).await))
    }

    fn time_to_live(&self, request: wire::TimeToLiveRequest) -> PeerFuture<'_, wire::TimeToLiveResponse> {
        let request = self.credentials.with(request);
        Box::pin(self.ask(REQUEST_TIMEOUT, async move |mut client| client.time_to_live(request).await))
    }

    fn lead(&self, request: wire::LeadRequest) -> PeerFuture<'_, wire::LeadResponse> {
        let request = self.credentials.with(request);
        Box::pin(self.ask(REQUEST_TIMEOUT, async move |mut client| client.lead(request).await))
    }

    fn read_history(&self, request: history::ReadRequest) -> PeerFuture<'_, history::ReadResponse> {
        let read = async move {
            let mut client = self.client(&self.bulk_connection).await?;
            self.record_result(client.read_history(self.credentials.with(request)).await)
        };
        Box::pin(
            async move { timeout(HISTORY_TIMEOUT, read).await.unwrap_or_else(|_| Err(self.timed_out())) },
        )
    }

    fn hash(&self, request: wire::HashRequest) -> PeerFuture<'_, wire::HashResponse> {
        let request = self.credentials.with(request);
        Box::pin(self.ask(HASH_TIMEOUT, async move |mut client| client.hash(request).await))
    }
}
