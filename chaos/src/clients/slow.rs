//! Watchers that receive only a few hundred bytes per second through a throttled proxy. Their events may be late but
//! must be correct, and they must not slow down other clients.

use crate::cluster::Cluster;
use crate::failure::Failure;
use futures_util::{Stream, StreamExt, stream};
use parking_lot::Mutex;
use pintle_chaos::checks::Step;
use pintle_chaos::keys::PREFIX;
use pintle_storage::Revision;
use pintle_wire::etcdserverpb as wire;
use pintle_wire::etcdserverpb::watch_client::WatchClient;
use pintle_wire::etcdserverpb::watch_request::RequestUnion;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::task::JoinSet;
use tokio_rustls::TlsConnector;
use tonic::transport::Endpoint;

/// Number of bytes that the proxy forwards at a time.
const CHUNK_BYTES: usize = 128;
/// Delay after each of them.
const PAUSE: Duration = Duration::from_millis(250);
/// Receive buffer of the proxy, in bytes; small, so that the member notices the backpressure.
const RECEIVE_BUFFER_BYTES: u32 = 4096;

/// Interval of progress requests.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(3);
/// IDs of the checked watch, and of another one on the same stream.
const WATCH: i64 = 1;
const QUIET: i64 = 2;

/// Running watchers.
#[derive(Debug)]
pub(crate) struct SlowWatchers {
    watching: JoinSet<()>,
    steps: Vec<Steps>,
}

/// Responses that a watcher has received.
type Steps = Arc<Mutex<Vec<Step>>>;

impl SlowWatchers {
    /// Starts two watchers per member.
    pub(crate) async fn start(cluster: &Cluster) -> Result<SlowWatchers, Failure> {
        let mut started = SlowWatchers { watching: JoinSet::new(), steps: Vec::new() };
        let tls = TlsConnector::from(Arc::clone(&cluster.environment.certificates.client));

        for member in cluster.members.iter().chain(&cluster.members) {
            let listener = TcpListener::bind("127.0.0.1:0").await?;
            let url = format!("http://{}", listener.local_addr()?);
            started.watching.spawn(proxy(listener, member.client_address(), tls.clone()));

            let steps = Steps::default();
            started.steps.push(Arc::clone(&steps));
            started.watching.spawn(async move {
                let mut next = 1;
                loop {
                    watch(&url, &mut next, &steps).await;
                    tokio::time::sleep(Duration::from_millis(500)).await;
                }
            });
        }
        Ok(started)
    }

    /// Stops the watchers, and returns their responses.
    pub(crate) async fn stop(mut self) -> Vec<Vec<Step>> {
        self.watching.shutdown().await;
        self.steps.iter().map(|steps| std::mem::take(&mut *steps.lock())).collect()
    }
}

/// Watches once from `next` until the stream ends, which is expected here. It resumes after the last revision of a
/// response, as etcd's own clients do.
async fn watch(url: &str, next: &mut i64, steps: &Mutex<Vec<Step>>) {
    let Ok(endpoint) = Endpoint::from_shared(url.to_owned()) else { return };
    let Ok(channel) = endpoint.connect_timeout(Duration::from_secs(5)).connect().await else { return };
    let Ok(responses) = WatchClient::new(channel).watch(requests(*next)).await else { return };
    let mut responses = responses.into_inner();

    // Progress notifications before the creation of the watch do not cover it.
    let mut is_created = false;
    while let Ok(Some(response)) = responses.message().await {
        is_created |= response.created && response.watch_id == WATCH;
        if response.created || !is_created || response.watch_id == QUIET {
            continue;
        }

        if response.compact_revision > 0 {
            let oldest = revision(response.compact_revision);
            steps.lock().push(Step::Overtaken { next: revision(*next), oldest });
            *next = response.compact_revision;
            return;
        }

        for event in response.events {
            let mod_revision = event.kv.map_or(0, |kv| kv.mod_revision);
            steps.lock().push(Step::Event(revision(mod_revision)));
        }
        *next = response.header.map_or(*next, |header| header.revision + 1);
    }
}

/// Creates another watch first and requests its progress while the checked one is created; then requests progress
/// periodically. The request stream stays open as long as the watch.
fn requests(from: i64) -> impl Stream<Item = wire::WatchRequest> + Send + 'static {
    let create = |watch_id, prefix: &str, end: &str, start_revision| {
        RequestUnion::CreateRequest(wire::WatchCreateRequest {
            key: prefix.to_owned().into(),
            range_end: end.to_owned().into(),
            watch_id,
            start_revision,
            ..wire::WatchCreateRequest::default()
        })
    };

    let progress = || RequestUnion::ProgressRequest(wire::WatchProgressRequest {});
    let first = [create(QUIET, "/quiet/", "/quiet0", 0), progress(), create(WATCH, PREFIX, "/chaos0", from)];
    let later = stream::unfold((), move |()| async move {
        tokio::time::sleep(PROGRESS_INTERVAL).await;
        Some((progress(), ()))
    });
    stream::iter(first).chain(later).map(|request| wire::WatchRequest { request_union: Some(request) })
}

fn revision(number: i64) -> Revision {
    Revision::new(u64::try_from(number).unwrap_or_default())
}

/// Forwards connections to a member. TLS begins here, because a whole record would take half a minute.
async fn proxy(listener: TcpListener, target: SocketAddr, tls: TlsConnector) {
    let mut connections = JoinSet::new();
    while let Ok((client, _)) = listener.accept().await {
        while connections.try_join_next().is_some() {}
        let tls = tls.clone();
        connections.spawn(async move {
            // It ends when either side closes the connection.
            let _ = forward(client, target, tls).await;
        });
    }
}

async fn forward(client: TcpStream, target: SocketAddr, tls: TlsConnector) -> io::Result<()> {
    let socket = if target.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    socket.set_recv_buffer_size(RECEIVE_BUFFER_BYTES)?;
    let member = tls.connect(target.ip().into(), socket.connect(target).await?).await?;

    let (mut from_member, mut to_member) = tokio::io::split(member);
    let (mut from_client, mut to_client) = client.into_split();
    let upstream = tokio::io::copy(&mut from_client, &mut to_member);
    let responses = async {
        let mut buffer = [0; CHUNK_BYTES];
        loop {
            let length = from_member.read(&mut buffer).await?;
            if length == 0 {
                return Ok(());
            }
            to_client.write_all(&buffer[..length]).await?;
            tokio::time::sleep(PAUSE).await;
        }
    };

    tokio::select! {
        done = upstream => done.map(drop),
        done = responses => done,
    }
}
