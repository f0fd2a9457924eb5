//! HTTPS listener: accepts connections, performs the TLS handshake, serves them, and drains them on shutdown.

use super::connection_drain::FIRST_REQUEST_MAX;
use super::handshakes::Handshakes;
use super::tls_records::RecordSizedStream;
use super::{Handler, ShutdownPhases, plain_http, serve_connection, socket_memory};
use crate::Connections;
use pintle_flowcontrol::cpu::CpuScheduler;
use pintle_identity::ClientCertificate;
use pintle_socket::{Callers, Port, PortOptions, accept, enable_keepalive};
use pintle_sources::Sources;
use pintle_tls::{Revocable, ServerTls, log_failed_handshake};
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};
use tokio_rustls::TlsAcceptor;

/// Maximum duration of the TLS handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// Idle time before TCP keepalive probes are sent, as in kube-apiserver.
const KEEPALIVE_TIME: Duration = Duration::from_secs(3 * 60);
/// Time for the last responses to arrive before a connection is closed on shutdown, as in kube-apiserver.
const LINGER_MAX: Duration = Duration::from_secs(2);
/// Maximum number of queued connections that are still served when the port closes. New ones may keep arriving.
const LAST_ACCEPTS_MAX: usize = 65_536;

/// Bound port that is not served yet.
#[derive(Debug)]
pub struct Listener {
    tcp: TcpListener,
    /// Listen address. The port is the assigned one if the configured port is 0.
    pub address: SocketAddr,
}

impl Listener {
    /// Binds `address`. As in Go, `0.0.0.0` and `::` both stand for all addresses of both IP families. With
    /// `share_port`, other processes of the same user may bind it, too.
    ///
    /// # Errors
    /// Error of the operating system.
    pub fn bind(address: SocketAddr, share_port: bool) -> io::Result<Listener> {
        let port = Port::bind(address, PortOptions { is_shared: share_port, ..PortOptions::default() })?;
        Ok(Listener { address: port.address, tcp: port.listen()? })
    }
}

/// Options of all connections.
#[derive(Clone, Debug)]
pub struct ServeOptions {
    /// Limits of one connection.
    pub connections: Connections,
    /// Random numbers for GOAWAY and for the age of connections.
    pub sources: Sources,
    /// Shutdown signals.
    pub phases: ShutdownPhases,
    /// Memory that connections and their requests may take.
    pub memory: Arc<pintle_flowcontrol::memory::MemoryBudget>,
    /// Handshakes and watch events take turns with the requests of this scheduler.
    pub cpu: CpuScheduler,
}

/// Serves connections until the port has to close, then waits until all have ended or have to be closed.
pub async fn serve<H: Handler>(listener: Listener, tls: ServerTls, options: ServeOptions, handler: H) {
    let handshakes = Arc::new(Handshakes::new(options.cpu.clone()));
    let options = Arc::new(options);
    let phases = &options.phases;
    let mut connections = JoinSet::new();
    let mut first_requests_due = Instant::now();
    let mut open = |connections: &mut JoinSet<()>, (stream, address)| {
        first_requests_due = Instant::now() + FIRST_REQUEST_MAX;
        let handshakes = Arc::clone(&handshakes);
        let served = connect(Arc::clone(&options), handler.clone(), tls.clone(), handshakes, stream, address);
        connections.spawn(served);
    };

    loop {
        let accepted = tokio::select! {
            accepted = accept(&listener.tcp, &Callers::Clients) => accepted,
            // Frees the tasks of ended connections. The panic hook has logged those that failed.
            Some(_ended) = connections.join_next() => continue,
            () = phases.close_port.cancelled() => break,
        };
        open(&mut connections, accepted);
    }

    // Otherwise the kernel would reset them.
    if let Err(error) = accept_queued(listener.tcp, |accepted| open(&mut connections, accepted)) {
        tracing::warn!(%error, "accept failed during the shutdown; the remaining new connections are reset");
    }

    let close = async {
        phases.close.cancelled().await;
        // On a busy server, the last connections may still be in their handshakes.
        sleep_until(first_requests_due).await;
        sleep(LINGER_MAX).await;
    };
    let all_ended = async { while connections.join_next().await.is_some() {} };
    tokio::select! {
        () = all_ended => {}
        () = close => connections.shutdown().await,
    }
}

/// Accepts the connections in the kernel's queue, and closes the port. tokio's `accept` may not know of them yet, and
/// yields after some.
fn accept_queued(listener: TcpListener, mut open: impl FnMut((TcpStream, SocketAddr))) -> io::Result<()> {
    let listener = listener.into_std()?;
    for _ in 0..LAST_ACCEPTS_MAX {
        let (stream, address) = match listener.accept() {
            Ok(accepted) => accepted,
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
            Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => continue,
            Err(error) => return Err(error),
        };

        stream.set_nonblocking(true)?;
        open((TcpStream::from_std(stream)?, SocketAddr::new(address.ip().to_canonical(), address.port())));
    }
    Ok(())
}

async fn connect<H: Handler>(
    options: Arc<ServeOptions>,
    handler: H,
    tls: ServerTls,
    handshakes: Arc<Handshakes>,
    stream: TcpStream,
    address: SocketAddr,
) {
    // Boxed, so that the connection does not keep the memory of its handshake.
    let Some(secured) = Box::pin(secure(&options, &tls, &handshakes, stream, address)).await else { return };
    serve_connection(&options, handler, secured.stream, secured.h2, address, secured.certificate).await;
}

/// Connection after its TLS handshake.
struct Secured {
    /// Boxed, because each future that it passes would have room for it.
    stream: Box<Revocable<RecordSizedStream<TcpStream>>>,
    certificate: Arc<ClientCertificate>,
    h2: bool,
}

/// Sets the options of a socket and performs the handshake. Logs the reason if that fails.
async fn secure(
    options: &ServeOptions,
    tls: &ServerTls,
    handshakes: &Handshakes,
    stream: TcpStream,
    address: SocketAddr,
) -> Option<Secured> {
    enable_keepalive(KEEPALIVE_TIME, &stream);
    socket_memory::limit_unsent(&stream);

    let own = stream
        .local_addr()
        .inspect_err(|error| tracing::debug!(%address, %error, "connection closed"))
        .ok()?;
    let own = SocketAddr::new(own.ip().to_canonical(), own.port());
    let fail = |error: io::Error| {
        metrics::counter!("apiserver_tls_handshake_errors_total").increment(1);
        log_failed_handshake(address.ip(), &format!("https://{own}"), &error);
    };

    let handshake = async {
        let Some(stream) = plain_http::reject(stream).await? else { return Ok(None) };
        let acceptor = TlsAcceptor::from(tls.current_at(own.ip()).await);
        handshakes.run(address.ip(), pin!(acceptor.accept(stream))).await.map(Some)
    };
    let handshake = socket_memory::charged(&options.memory, handshake);

    let outcome = match tokio::time::timeout(HANDSHAKE_TIMEOUT, handshake).await {
        Ok(Ok(Some(stream))) => Ok(stream),
        Ok(Ok(None)) => Err(io::Error::other("client sent an HTTP request to an HTTPS server")),
        Ok(Err(error)) => Err(error),
        Err(_) => Err(io::ErrorKind::TimedOut.into()),
    };
    let stream = outcome.map_err(fail).ok()?;

    let (_, session) = stream.get_ref();
    let chain = session.peer_certificates().unwrap_or_default();
    let certificate = match ClientCertificate::read(chain) {
        Ok(certificate) => Arc::new(certificate),
        Err(error) => {
            fail(io::Error::other(error.to_string()));
            return None;
        }
    };
    let h2 = session.alpn_protocol() == Some(b"h2");
    let tracked = tls.track(chain);

    Some(Secured { stream: Box::new(tracked.guard(RecordSizedStream::new(stream))), certificate, h2 })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::server::tests::options;
    use pintle_testkit::pki::Subject;
    use pintle_tls::ServerFiles;
    use socket2::SockRef;
    use std::net::{Ipv4Addr, Ipv6Addr};

    /// Runs the handshake with a client that sends nothing. Returns a copy of the server's socket.
    async fn silent_handshake() -> socket2::Socket {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("server.pem");
        let pair = Subject::hosts(&["localhost"]).self_signed();
        std::fs::write(&path, pair.certificate + &pair.key).unwrap();
        let files = ServerFiles { certificate: path.clone(), key: path, ..ServerFiles::default() };
        let tls = ServerTls::load(files).unwrap();

        let listener = Listener::bind((Ipv4Addr::LOCALHOST, 0).into(), false).unwrap();
        let _client = TcpStream::connect(listener.address).await.unwrap();
        let (stream, address) = listener.tcp.accept().await.unwrap();
        let socket = SockRef::from(&stream).try_clone().unwrap();

        let handshakes = Handshakes::new(CpuScheduler::for_current_runtime());
        assert!(secure(&options(Connections::default()), &tls, &handshakes, stream, address).await.is_none());
        socket
    }

    #[tokio::test(start_paused = true)]
    async fn handshake_may_take_10_s() {
        let begun = Instant::now();
        silent_handshake().await;
        assert_eq!(begun.elapsed().as_secs(), 10);
    }

    #[tokio::test(start_paused = true)]
    async fn silent_client_is_probed_after_3_minutes_for_135_s() {
        let socket = silent_handshake().await;
        assert!(socket.keepalive().unwrap());
        assert_eq!(socket.tcp_keepalive_time().unwrap().as_secs(), 180);

        let probing = socket.tcp_keepalive_interval().unwrap() * socket.tcp_keepalive_retries().unwrap();
        assert_eq!(probing.as_secs(), 135);
    }

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn backlog_is_the_maximum_of_the_system() {
        let maximum = std::fs::read_to_string("/proc/sys/net/core/somaxconn").unwrap();
        let maximum: usize = maximum.trim().parse().unwrap();
        let listener = Listener::bind((Ipv4Addr::LOCALHOST, 0).into(), false).unwrap();
        let address = listener.address;

        // A connection stays in the queue after its client has closed it.
        for _ in 0..maximum.min(1100) {
            std::net::TcpStream::connect(address).unwrap();
        }
    }

    #[tokio::test]
    async fn port_is_shared_only_if_both_listeners_permit_it() {
        let any_port = (Ipv4Addr::LOCALHOST, 0).into();
        let shared = Listener::bind(any_port, true).unwrap();
        assert!(Listener::bind(shared.address, true).is_ok());
        assert_eq!(Listener::bind(shared.address, false).unwrap_err().kind(), io::ErrorKind::AddrInUse);

        let exclusive = Listener::bind(any_port, false).unwrap();
        assert_eq!(Listener::bind(exclusive.address, true).unwrap_err().kind(), io::ErrorKind::AddrInUse);
    }

    #[tokio::test]
    async fn all_queued_connections_are_accepted_before_the_port_closes() {
        // More than tokio lets a task accept without yielding.
        const QUEUED: usize = 200;
        let listener = Listener::bind((Ipv4Addr::LOCALHOST, 0).into(), false).unwrap();
        let connect = |_| std::net::TcpStream::connect(listener.address).unwrap();
        let _clients: Vec<_> = (0..QUEUED).map(connect).collect();

        let mut accepted = 0;
        accept_queued(listener.tcp, |_| accepted += 1).unwrap();

        // The kernel may still be queueing the last ones.
        assert!(accepted > QUEUED * 3 / 4, "{accepted} connections were accepted");
    }

    #[tokio::test]
    async fn unspecified_address_of_either_family_accepts_both() {
        let has_ipv6 = TcpListener::bind((Ipv6Addr::LOCALHOST, 0)).await.is_ok();
        for address in ["0.0.0.0:0", "[::]:0"] {
            let listener = Listener::bind(address.parse().unwrap(), false).unwrap();
            let port = listener.address.port();

            TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await.unwrap();
            if has_ipv6 {
                TcpStream::connect((Ipv6Addr::LOCALHOST, port)).await.unwrap();
            }
        }
    }

    #[tokio::test]
    async fn port_that_is_taken_on_ipv6_is_still_served_on_ipv4() {
        // By chance, another test may have the same port on IPv4.
        for _ in 0..20 {
            let Ok(taken) = TcpListener::bind((Ipv6Addr::LOCALHOST, 0)).await else { return };
            let port = taken.local_addr().unwrap().port();
            assert!(Listener::bind((Ipv6Addr::UNSPECIFIED, port).into(), false).is_err());

            if let Ok(_listener) = Listener::bind((Ipv4Addr::UNSPECIFIED, port).into(), false) {
                TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await.unwrap();
                return;
            }
        }
        panic!("0.0.0.0 can't be bound beside ::1");
    }
}
