//! Accepts connections. TLS handshakes run concurrently, so that a slow client delays nobody.

use super::authority::AuthorityFilter;
use super::gathering::Gathering;
use super::listener::{Listener, Listening};
use crate::call_memory::{Client, ConnectionInfo, FlowsByName};
use crate::node::Node;
use crate::node::tenants::ClientCertificate;
use futures_util::future::{BoxFuture, Fuse, FusedFuture, FutureExt};
use futures_util::stream::{self, Stream, StreamExt};
use pintle_flowcontrol::memory::{MemoryBudget, NoMemory};
use pintle_socket::{Callers, OpenConnections, accept, accept_unix};
use pintle_tls::{Certificate, ServerTls, log_failed_handshake};
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tonic::transport::server::Connected;

/// Timeout of a TLS handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum number of concurrent handshakes. Other clients wait in the backlog of the socket.
const HANDSHAKES_MAX: usize = 1024;
/// Accepted connections waiting for the server.
const WAITING_MAX: usize = 64;

trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Duplex for T {}

/// A connection over any transport.
pub(super) struct Connection {
    stream: Gathering<Box<dyn Duplex>>,
    /// Set while incoming data has to be filtered.
    authority_filter: Option<Box<AuthorityFilter>>,
    /// `None` on a listener without a memory budget.
    client: Option<Client>,
    certificate: Arc<ClientCertificate>,
    /// Completes when the budget closes the connection.
    closing: Option<Fuse<BoxFuture<'static, ()>>>,
}

impl Connection {
    fn new(
        stream: Box<dyn Duplex>,
        address: IpAddr,
        certificate: Arc<ClientCertificate>,
        memory: Option<&ListenerMemory>,
    ) -> Result<Connection, NoMemory> {
        let mut connection = Connection {
            stream: Gathering::new(stream),
            authority_filter: Some(Box::default()),
            client: None,
            certificate,
            closing: None,
        };

        if let Some(ListenerMemory { budget, flows, node }) = memory {
            let open = budget.connect()?;
            let flows = flows.join(node, &connection.certificate, address);
            connection.client = Some(Client { connection: Arc::clone(open.memory()), flows });
            connection.closing = Some(async move { open.memory().closing().await }.boxed().fuse());
        }
        Ok(connection)
    }

    /// Returns `outcome`, or an error if it is pending and the budget has closed the connection.
    fn unless_closed<T>(
        &mut self,
        cx: &mut Context<'_>,
        outcome: Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        if outcome.is_pending()
            && let Some(closing) = &mut self.closing
            && (closing.is_terminated() || closing.poll_unpin(cx).is_ready())
        {
            return Poll::Ready(Err(io::Error::new(io::ErrorKind::OutOfMemory, NoMemory)));
        }
        outcome
    }
}

/// Returns the accepted connections of a listener until `stop` is cancelled, and the task that owns the socket.
///
/// # Errors
/// If the socket can't be listened on.
pub(super) fn incoming(
    listener: Listener,
    tls: Option<ServerTls>,
    stop: CancellationToken,
) -> io::Result<(impl Stream<Item = io::Result<Connection>>, JoinSet<()>)> {
    let Listener { socket, tls: uses_tls, url, memory, .. } = listener;
    let socket = socket.listen()?;

    let (ready, mut connections) = mpsc::channel(WAITING_MAX);
    // Also for a URL without TLS, because the lists of the peer URLs apply to outgoing connections, too.
    let revoking = tls.clone().filter(ServerTls::has_crl);
    let tls = if uses_tls { tls } else { None };
    let memory = memory.map(|(budget, node)| ListenerMemory { budget, node, flows: Arc::default() });
    let accepting = Accepting { socket, url: url.into(), tls, ready, handshakes: TaskTracker::new(), memory };

    let stopped = stop.clone();
    let mut task = JoinSet::new();
    task.spawn(async move {
        tokio::select! {
            () = stop.cancelled() => {}
            () = accepting.run() => {}
        }
    });

    if let Some(tls) = revoking {
        task.spawn(async move {
            stopped.run_until_cancelled(tls.watch_files()).await;
        });
    }

    let connections = stream::poll_fn(move |context| connections.poll_recv(context));
    Ok((connections.map(Ok), task))
}

struct Accepting {
    socket: Listening,
    url: Arc<str>,
    tls: Option<ServerTls>,
    ready: mpsc::Sender<Connection>,
    handshakes: TaskTracker,
    memory: Option<ListenerMemory>,
}

#[derive(Clone)]
struct ListenerMemory {
    budget: Arc<MemoryBudget>,
    flows: Arc<FlowsByName>,
    node: Node,
}

impl Accepting {
    async fn run(self) {
        // Only the listeners for clients have a budget.
        let callers = if self.memory.is_some() {
            Callers::Clients
        } else {
            Callers::MembersOrProbes(OpenConnections::default())
        };
        loop {
            let (connection, client) = self.accept(&callers).await;
            self.handshake(connection, client).await;
        }
    }

    /// Accepts the next connection and returns it with the client's address.
    async fn accept(&self, callers: &Callers) -> (Box<dyn Duplex>, IpAddr) {
        match &self.socket {
            Listening::Tcp(socket) => {
                let (stream, client) = accept(socket, callers).await;
                (Box::new(callers.count(stream)), client.ip())
            }
            Listening::Unix(_, socket) => {
                (Box::new(callers.count(accept_unix(socket, callers).await)), Ipv4Addr::LOCALHOST.into())
            }
        }
    }

    async fn handshake(&self, connection: Box<dyn Duplex>, client: IpAddr) {
        let Some(tls) = &self.tls else {
            pass_on(&self.ready, Connection::new(connection, client, Arc::default(), self.memory.as_ref()))
                .await;
            return;
        };

        while self.handshakes.len() >= HANDSHAKES_MAX {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }

        let config = tls.current().await;
        let tls = tls.clone();
        let ready = self.ready.clone();
        let url = Arc::clone(&self.url);
        let memory = self.memory.clone();

        self.handshakes.spawn(async move {
            let handshake = TlsAcceptor::from(config).accept(connection);
            match tokio::time::timeout(HANDSHAKE_TIMEOUT, handshake).await {
                Ok(Ok(stream)) => {
                    let chain = stream.get_ref().1.peer_certificates().unwrap_or_default();
                    let certificate = Arc::new(client_certificate(chain).unwrap_or_default());
                    let tracked = tls.track(chain);
                    let stream = tracked.guard(stream);
                    pass_on(&ready, Connection::new(Box::new(stream), client, certificate, memory.as_ref()))
                        .await
                }
                Ok(Err(error)) => log_failed_handshake(client, &url, &error),
                Err(_) => tracing::debug!(%client, %url, "connection closed: TLS handshake timed out"),
            }
        });
    }
}

/// The subject of a client's certificate, which the handshake has verified.
fn client_certificate(chain: &[CertificateDer<'static>]) -> Option<ClientCertificate> {
    let certificate = Certificate::parse(chain.first()?.clone()).ok()?;
    let subject = certificate.subject();
    Some(ClientCertificate::new(&subject.common_name, &subject.organizations))
}

/// Hands a connection to the server.
async fn pass_on(ready: &mpsc::Sender<Connection>, connection: Result<Connection, NoMemory>) {
    match connection {
        // An error means that the server has stopped.
        Ok(connection) => drop(ready.send(connection).await),
        Err(error) => tracing::debug!(%error, "connection closed"),
    }
}

impl Connected for Connection {
    type ConnectInfo = ConnectionInfo;

    fn connect_info(&self) -> ConnectionInfo {
        ConnectionInfo { client: self.client.clone(), certificate: self.certificate.clone() }
    }
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let Connection { stream, authority_filter, .. } = &mut *self;
        if let Some(filter) = authority_filter {
            let read = filter.poll_read(Pin::new(stream), cx, buffer);
            if filter.is_over() {
                *authority_filter = None;
            }
            return self.unless_closed(cx, read);
        }

        let read = Pin::new(stream).poll_read(cx, buffer);
        self.unless_closed(cx, read)
    }
}

impl AsyncWrite for Connection {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write(cx, bytes);
        self.unless_closed(cx, written)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write_vectored(cx, slices);
        self.unless_closed(cx, written)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let flushed = Pin::new(&mut self.stream).poll_flush(cx);
        self.unless_closed(cx, flushed)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
