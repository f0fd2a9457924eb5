//! A scripted etcd member. It has a runtime of its own, so that dropping it breaks all connections at once, like a
//! killed process.

use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use pintle_launcher::free_ports;
use pintle_storage::etcd::{Etcd, Options};
use pintle_wire::etcdserverpb as wire;
use pintle_wire::etcdserverpb::cluster_server::{Cluster, ClusterServer};
use pintle_wire::etcdserverpb::kv_server::{Kv, KvServer};
use pintle_wire::etcdserverpb::lease_server::{Lease, LeaseServer};
use pintle_wire::etcdserverpb::maintenance_server::{Maintenance, MaintenanceServer};
use pintle_wire::etcdserverpb::watch_server::{Watch, WatchServer};
use pintle_wire::pintle::batch::batch_server::{Batch, BatchServer};
use pintle_wire::pintle::batch::{CallRequest, CallResponse, OFFERED};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::mpsc;
use tokio_stream::wrappers::{ReceiverStream, TcpListenerStream};
use tonic::metadata::MetadataValue;
use tonic::transport::Server;
use tonic::{Request, Response, Status, Streaming};

use crate::new_client;

/// Timeout for calls that a test lets expire. On a busy machine, it still lets them reach the member first.
pub(crate) const SHORT_TIMEOUT: Duration = Duration::from_secs(3);

/// Response to a call; `None` never responds.
pub(crate) type ScriptedResponse<A> = Option<Result<A, Status>>;

type Script<Q, A> = Mutex<Arc<dyn Fn(Q) -> ScriptedResponse<A> + Send + Sync>>;

pub(crate) struct Fake {
    pub(crate) script: Arc<Scripts>,
    address: SocketAddr,
    runtime: Option<Runtime>,
    /// Streams opened by clients.
    pub(crate) watches: Incoming<wire::WatchRequest, wire::WatchResponse>,
    pub(crate) keep_alives: Incoming<wire::LeaseKeepAliveRequest, wire::LeaseKeepAliveResponse>,
    pub(crate) batches: Incoming<CallRequest, CallResponse>,
}

/// Scripted responses, and recorded requests.
pub(crate) struct Scripts {
    pub(crate) range: Script<wire::RangeRequest, wire::RangeResponse>,
    pub(crate) txn: Script<wire::TxnRequest, wire::TxnResponse>,
    pub(crate) version: Mutex<&'static str>,
    pub(crate) offers_batch: AtomicBool,
    /// Header that a proxy adds to status responses.
    pub(crate) proxy_header: Mutex<Option<&'static str>>,
    /// Revision in status responses.
    pub(crate) revision: AtomicI64,
    /// IDs of this member and of its leader in status responses.
    pub(crate) id: AtomicU64,
    pub(crate) leader: AtomicU64,
    pub(crate) ranges: AtomicUsize,
    pub(crate) txns: AtomicUsize,
    pub(crate) statuses: AtomicUsize,
    /// Whether the last range and transaction required a leader.
    pub(crate) wanted_leader: Mutex<(bool, bool)>,
}

/// Streams in the order in which they were opened.
pub(crate) struct Incoming<Q, A>(mpsc::Receiver<Call<Q, A>>);

/// Server side of one stream.
pub(crate) struct Call<Q, A> {
    pub(crate) requests: Streaming<Q>,
    pub(crate) responses: mpsc::Sender<Result<A, Status>>,
    pub(crate) wants_leader: bool,
}

impl<Q, A> Incoming<Q, A> {
    pub(crate) async fn next(&mut self) -> Call<Q, A> {
        self.0.recv().await.expect("the member is running")
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl<Q, A> Call<Q, A> {
    /// The next request of the stream.
    pub(crate) async fn request(&mut self) -> Q {
        self.requests.message().await.expect("the stream has no error").expect("the stream has not ended")
    }

    pub(crate) async fn send(&self, response: A) {
        self.responses.send(Ok(response)).await.expect("the client reads the stream");
    }

    pub(crate) async fn fail(self, status: Status) {
        self.responses.send(Err(status)).await.expect("the client reads the stream");
    }

    /// Waits until the client closes the stream.
    pub(crate) async fn closed_by_client(&mut self) {
        while let Ok(Some(_)) = self.requests.message().await {}
    }
}

impl Fake {
    pub(crate) fn start() -> Fake {
        Fake::start_with(free_address(), None)
    }

    /// Starts a member that closes connections of this age gracefully.
    pub(crate) fn start_retiring(age: Duration) -> Fake {
        Fake::start_with(free_address(), Some(age))
    }

    /// Starts a member at the address of a previous one, which may still be shutting down.
    pub(crate) fn start_at(address: SocketAddr) -> Fake {
        Fake::start_with(address, None)
    }

    fn start_with(address: SocketAddr, age: Option<Duration>) -> Fake {
        let listener = bind_when_free(address);
        listener.set_nonblocking(true).expect("the listener works");
        let runtime = Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .expect("a runtime can be created");

        let (watching, watches) = mpsc::channel(64);
        let (keeping, keep_alives) = mpsc::channel(64);
        let (batching, batches) = mpsc::channel(64);
        let script = Arc::new(Scripts::default());
        let member = Member { script: Arc::clone(&script), watching, keeping, batching };
        runtime.spawn(serve(listener, member, age));

        Fake {
            script,
            address,
            runtime: Some(runtime),
            watches: Incoming(watches),
            keep_alives: Incoming(keep_alives),
            batches: Incoming(batches),
        }
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    pub(crate) fn endpoint(&self) -> String {
        format!("http://{}", self.address)
    }

    pub(crate) fn client(&self) -> Etcd {
        new_client(self.options())
    }

    pub(crate) fn options(&self) -> Options {
        Options::new([self.endpoint()])
    }

    pub(crate) fn on_range(
        &self,
        script: impl Fn(wire::RangeRequest) -> ScriptedResponse<wire::RangeResponse> + Send + Sync + 'static,
    ) {
        *self.script.range.lock() = Arc::new(script);
    }

    pub(crate) fn on_txn(
        &self,
        script: impl Fn(wire::TxnRequest) -> ScriptedResponse<wire::TxnResponse> + Send + Sync + 'static,
    ) {
        *self.script.txn.lock() = Arc::new(script);
    }

    pub(crate) fn ranges(&self) -> usize {
        self.script.ranges.load(Ordering::SeqCst)
    }

    pub(crate) fn txns(&self) -> usize {
        self.script.txns.load(Ordering::SeqCst)
    }
}

impl Drop for Fake {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

/// Retries for five seconds.
fn bind_when_free(address: SocketAddr) -> TcpListener {
    for _ in 0..1000 {
        if let Ok(listener) = TcpListener::bind(address) {
            return listener;
        }
        std::thread::sleep(Duration::from_millis(5));
    }
    panic!("{address} is in use");
}

/// Two members, and a client that is connected to both.
pub(crate) async fn two(options: impl FnOnce(Options) -> Options) -> (Fake, Fake, Etcd) {
    let first = Fake::start();
    let second = Fake::start();
    let client = new_client(options(Options::new([first.endpoint(), second.endpoint()])));
    until(|| client.connected() == 2).await;
    (first, second, client)
}

/// Address that no other socket takes while its member is down.
pub(crate) fn free_address() -> SocketAddr {
    let ports = free_ports(1).expect("a port is free");
    SocketAddr::from(([127, 0, 0, 1], ports[0]))
}

/// Waits until the condition is true. It may hold only until the next retry of the client, which the growing pauses of
/// `eventually!` could miss.
pub(crate) async fn until(condition: impl Fn() -> bool) {
    while !condition() {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

pub(crate) fn header(revision: i64) -> Option<wire::ResponseHeader> {
    Some(wire::ResponseHeader { revision, ..wire::ResponseHeader::default() })
}

impl Default for Scripts {
    fn default() -> Scripts {
        let range = |_| Some(Ok(wire::RangeResponse { header: header(7), ..wire::RangeResponse::default() }));
        let txn = |_| {
            let done = wire::TxnResponse { header: header(8), succeeded: true, responses: Vec::new() };
            Some(Ok(done))
        };
        Scripts {
            range: Mutex::new(Arc::new(range)),
            txn: Mutex::new(Arc::new(txn)),
            version: Mutex::new("3.6.0"),
            offers_batch: AtomicBool::new(false),
            proxy_header: Mutex::new(None),
            revision: AtomicI64::new(7),
            id: AtomicU64::new(0),
            leader: AtomicU64::new(1),
            ranges: AtomicUsize::new(0),
            txns: AtomicUsize::new(0),
            statuses: AtomicUsize::new(0),
            wanted_leader: Mutex::new((false, false)),
        }
    }
}

#[derive(Clone)]
struct Member {
    script: Arc<Scripts>,
    watching: mpsc::Sender<Call<wire::WatchRequest, wire::WatchResponse>>,
    keeping: mpsc::Sender<Call<wire::LeaseKeepAliveRequest, wire::LeaseKeepAliveResponse>>,
    batching: mpsc::Sender<Call<CallRequest, CallResponse>>,
}

async fn serve(listener: TcpListener, member: Member, age: Option<Duration>) {
    let listener = tokio::net::TcpListener::from_std(listener).expect("the listener works");
    let mut server = age.map_or_else(Server::builder, |age| Server::builder().max_connection_age(age));
    server
        .add_service(KvServer::new(member.clone()))
        .add_service(WatchServer::new(member.clone()))
        .add_service(LeaseServer::new(member.clone()))
        .add_service(BatchServer::new(member.clone()))
        .add_service(ClusterServer::new(member.clone()))
        .add_service(MaintenanceServer::new(member))
        .serve_with_incoming(TcpListenerStream::new(listener))
        .await
        .expect("the server runs until it is killed");
}

fn wants_leader<Q>(request: &Request<Q>) -> bool {
    request.metadata().get("hasleader").is_some_and(|value| value == "true")
}

async fn respond<A>(response: ScriptedResponse<A>) -> Result<Response<A>, Status> {
    match response {
        Some(response) => response.map(Response::new),
        None => std::future::pending().await,
    }
}

/// Passes the server side of a new stream to the test.
async fn pass_stream<Q, A>(
    request: Request<Streaming<Q>>,
    calls: &mpsc::Sender<Call<Q, A>>,
) -> Result<Response<ReceiverStream<Result<A, Status>>>, Status> {
    let (responses, response_stream) = mpsc::channel(64);
    let wants_leader = wants_leader(&request);
    let call = Call { requests: request.into_inner(), responses, wants_leader };

    calls.send(call).await.map_err(|_| Status::unavailable("the test does not accept streams"))?;
    Ok(Response::new(ReceiverStream::new(response_stream)))
}

fn unscripted<A>() -> Result<Response<A>, Status> {
    Err(Status::unimplemented("not in the script"))
}

impl Cluster for Member {
    async fn member_list(
        &self,
        request: Request<wire::MemberListRequest>,
    ) -> Result<Response<wire::MemberListResponse>, Status> {
        let needs_leader = wants_leader(&request) || request.get_ref().linearizable;
        if needs_leader && self.script.leader.load(Ordering::SeqCst) == 0 {
            return Err(Status::unavailable("etcdserver: no leader"));
        }
        Ok(Response::new(wire::MemberListResponse::default()))
    }

    async fn member_add(
        &self,
        _: Request<wire::MemberAddRequest>,
    ) -> Result<Response<wire::MemberAddResponse>, Status> {
        unscripted()
    }

    async fn member_remove(
        &self,
        _: Request<wire::MemberRemoveRequest>,
    ) -> Result<Response<wire::MemberRemoveResponse>, Status> {
        unscripted()
    }

    async fn member_update(
        &self,
        _: Request<wire::MemberUpdateRequest>,
    ) -> Result<Response<wire::MemberUpdateResponse>, Status> {
        unscripted()
    }

    async fn member_promote(
        &self,
        _: Request<wire::MemberPromoteRequest>,
    ) -> Result<Response<wire::MemberPromoteResponse>, Status> {
        unscripted()
    }
}

impl Kv for Member {
    type RangeStreamStream = ReceiverStream<Result<wire::RangeStreamResponse, Status>>;

    async fn range(
        &self,
        request: Request<wire::RangeRequest>,
    ) -> Result<Response<wire::RangeResponse>, Status> {
        self.script.wanted_leader.lock().0 = wants_leader(&request);
        self.script.ranges.fetch_add(1, Ordering::SeqCst);
        let script = Arc::clone(&self.script.range.lock());
        respond(script(request.into_inner())).await
    }

    async fn txn(&self, request: Request<wire::TxnRequest>) -> Result<Response<wire::TxnResponse>, Status> {
        self.script.wanted_leader.lock().1 = wants_leader(&request);
        self.script.txns.fetch_add(1, Ordering::SeqCst);
        let script = Arc::clone(&self.script.txn.lock());
        respond(script(request.into_inner())).await
    }

    async fn range_stream(
        &self,
        _: Request<wire::RangeRequest>,
    ) -> Result<Response<Self::RangeStreamStream>, Status> {
        unscripted()
    }

    async fn put(&self, _: Request<wire::PutRequest>) -> Result<Response<wire::PutResponse>, Status> {
        unscripted()
    }

    async fn delete_range(
        &self,
        _: Request<wire::DeleteRangeRequest>,
    ) -> Result<Response<wire::DeleteRangeResponse>, Status> {
        unscripted()
    }

    async fn compact(
        &self,
        _: Request<wire::CompactionRequest>,
    ) -> Result<Response<wire::CompactionResponse>, Status> {
        unscripted()
    }
}

impl Watch for Member {
    type WatchStream = ReceiverStream<Result<wire::WatchResponse, Status>>;

    async fn watch(
        &self,
        request: Request<Streaming<wire::WatchRequest>>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        pass_stream(request, &self.watching).await
    }
}

impl Batch for Member {
    type CallsStream = ReceiverStream<Result<CallResponse, Status>>;

    async fn calls(
        &self,
        request: Request<Streaming<CallRequest>>,
    ) -> Result<Response<Self::CallsStream>, Status> {
        pass_stream(request, &self.batching).await
    }
}

impl Lease for Member {
    type LeaseKeepAliveStream = ReceiverStream<Result<wire::LeaseKeepAliveResponse, Status>>;

    async fn lease_keep_alive(
        &self,
        request: Request<Streaming<wire::LeaseKeepAliveRequest>>,
    ) -> Result<Response<Self::LeaseKeepAliveStream>, Status> {
        pass_stream(request, &self.keeping).await
    }

    async fn lease_grant(
        &self,
        _: Request<wire::LeaseGrantRequest>,
    ) -> Result<Response<wire::LeaseGrantResponse>, Status> {
        unscripted()
    }

    async fn lease_revoke(
        &self,
        _: Request<wire::LeaseRevokeRequest>,
    ) -> Result<Response<wire::LeaseRevokeResponse>, Status> {
        unscripted()
    }

    async fn lease_time_to_live(
        &self,
        _: Request<wire::LeaseTimeToLiveRequest>,
    ) -> Result<Response<wire::LeaseTimeToLiveResponse>, Status> {
        unscripted()
    }

    async fn lease_leases(
        &self,
        _: Request<wire::LeaseLeasesRequest>,
    ) -> Result<Response<wire::LeaseLeasesResponse>, Status> {
        unscripted()
    }
}

impl Maintenance for Member {
    type SnapshotStream = ReceiverStream<Result<wire::SnapshotResponse, Status>>;

    async fn status(
        &self,
        _: Request<wire::StatusRequest>,
    ) -> Result<Response<wire::StatusResponse>, Status> {
        self.script.statuses.fetch_add(1, Ordering::SeqCst);
        let member_id = self.script.id.load(Ordering::SeqCst);
        let revision = self.script.revision.load(Ordering::SeqCst);
        let mut response = Response::new(wire::StatusResponse {
            header: Some(wire::ResponseHeader { member_id, revision, ..wire::ResponseHeader::default() }),
            version: (*self.script.version.lock()).to_owned(),
            leader: self.script.leader.load(Ordering::SeqCst),
            ..wire::StatusResponse::default()
        });

        if self.script.offers_batch.load(Ordering::SeqCst) {
            response.metadata_mut().insert(OFFERED, MetadataValue::from_static("true"));
        }
        if let Some(name) = *self.script.proxy_header.lock() {
            response.metadata_mut().insert(name, MetadataValue::from_static("proxy"));
        }
        Ok(response)
    }

    async fn alarm(&self, _: Request<wire::AlarmRequest>) -> Result<Response<wire::AlarmResponse>, Status> {
        unscripted()
    }

    async fn defragment(
        &self,
        _: Request<wire::DefragmentRequest>,
    ) -> Result<Response<wire::DefragmentResponse>, Status> {
        unscripted()
    }

    async fn hash(&self, _: Request<wire::HashRequest>) -> Result<Response<wire::HashResponse>, Status> {
        unscripted()
    }

    async fn hash_kv(
        &self,
        _: Request<wire::HashKvRequest>,
    ) -> Result<Response<wire::HashKvResponse>, Status> {
        unscripted()
    }

    async fn snapshot(
        &self,
        _: Request<wire::SnapshotRequest>,
    ) -> Result<Response<Self::SnapshotStream>, Status> {
        unscripted()
    }

    async fn move_leader(
        &self,
        _: Request<wire::MoveLeaderRequest>,
    ) -> Result<Response<wire::MoveLeaderResponse>, Status> {
        unscripted()
    }

    async fn downgrade(
        &self,
        _: Request<wire::DowngradeRequest>,
    ) -> Result<Response<wire::DowngradeResponse>, Status> {
        unscripted()
    }
}
