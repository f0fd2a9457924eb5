//! Stand-in for the proxy of an egress selector. It knows one address, which it connects to a server of the
//! test, and rejects all others.

use pintle_testkit::grpc::{self, Call, Message};
use pintle_tests::{Directory, acceptor, issue};
use rustls::HandshakeKind;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::io::{
    AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader, copy_bidirectional,
};
use tokio::net::{TcpListener, TcpStream, UnixListener};
use tokio::task::JoinSet;

/// Port on 127.0.0.1 that only the proxy can reach: nothing listens there.
pub(super) const HIDDEN_PORT: u16 = 1;
/// Values of the field `type` of Konnectivity's packets.
const DIAL_REQUEST: u64 = 0;
const DIAL_RESPONSE: u64 = 1;
const CLOSE_REQUEST: u64 = 2;
const CLOSE_RESPONSE: u64 = 3;
const DATA: u64 = 4;
const CONNECTION_ID: u64 = 7;

/// Protocol and transport of a proxy.
#[derive(Clone, Copy, Debug)]
pub(super) enum Kind {
    ConnectOverTls,
    ConnectOverUnix,
    Grpc,
}

/// Running proxy; it and its tunnels end on drop.
pub(super) struct Proxy {
    /// Its `connection` in an EgressSelectorConfiguration.
    pub(super) connection: String,
    route: Arc<Route>,
    _work: JoinSet<()>,
    _directory: Directory,
}

struct Route {
    server: SocketAddr,
    tunnels: AtomicUsize,
}

impl Proxy {
    /// Starts a proxy through which `server` is at [`HIDDEN_PORT`].
    pub(super) async fn start(kind: Kind, server: SocketAddr) -> Proxy {
        let directory = Directory::new();
        let socket = directory.path().join("proxy.sock");
        let on_socket = |protocol: &str| {
            format!("{{proxyProtocol: {protocol}, transport: {{uds: {{udsName: {socket:?}}}}}}}")
        };
        let route = Arc::new(Route { server, tunnels: AtomicUsize::new(0) });

        let shared = Arc::clone(&route);
        let mut work = JoinSet::new();
        let connection = match kind {
            Kind::Grpc => {
                work = grpc::serve(&socket, move |call| konnectivity(call, Arc::clone(&shared)));
                on_socket("GRPC")
            }
            Kind::ConnectOverUnix => {
                work.spawn(accept_unix(UnixListener::bind(&socket).unwrap(), shared));
                on_socket("HTTPConnect")
            }
            Kind::ConnectOverTls => {
                issue(directory.path(), &["proxy", "client"]);
                let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
                let url = format!("https://{}", listener.local_addr().unwrap());
                work.spawn(accept_tls(listener, acceptor(directory.path(), "proxy"), shared));

                let [ca, certificate, key] =
                    ["ca.crt", "client.crt", "client.key"].map(|name| directory.path().join(name));
                let tls = format!(
                    "caBundle: {ca:?}, clientCert: {certificate:?}, clientKey: {key:?}, tlsServerName: proxy.local"
                );
                format!(
                    "{{proxyProtocol: HTTPConnect, transport: {{tcp: {{url: '{url}', tlsConfig: {{{tls}}}}}}}}}"
                )
            }
        };
        Proxy { connection, route, _work: work, _directory: directory }
    }

    /// Number of tunnels that it has opened.
    pub(super) fn tunnels(&self) -> usize {
        self.route.tunnels.load(Ordering::Relaxed)
    }
}

impl Route {
    async fn connect(&self, address: &str) -> Option<TcpStream> {
        if address != format!("127.0.0.1:{HIDDEN_PORT}") {
            return None;
        }
        self.tunnels.fetch_add(1, Ordering::Relaxed);
        TcpStream::connect(self.server).await.ok()
    }
}

async fn accept_unix(listener: UnixListener, route: Arc<Route>) {
    let mut tunnels = JoinSet::new();
    while let Ok((stream, _)) = listener.accept().await {
        tunnels.spawn(http_connect(stream, Arc::clone(&route)));
    }
}

async fn accept_tls(listener: TcpListener, tls: tokio_rustls::TlsAcceptor, route: Arc<Route>) {
    let mut tunnels = JoinSet::new();
    while let Ok((stream, _)) = listener.accept().await {
        let handshake = tls.accept(stream);
        let route = Arc::clone(&route);
        tunnels.spawn(async move {
            let client = handshake.await.ok()?;
            // Like a proxy with OpenSSL that verifies clients and has no session ID context.
            if client.get_ref().1.handshake_kind() == Some(HandshakeKind::Resumed) {
                return None;
            }
            http_connect(client, route).await
        });
    }
}

/// Serves one tunnel; `None` if either side fails.
async fn http_connect(client: impl AsyncRead + AsyncWrite + Unpin, route: Arc<Route>) -> Option<()> {
    let mut client = BufReader::new(client);
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        if client.read_line(&mut head).await.ok()? == 0 {
            return None;
        }
    }

    let address = head.strip_prefix("CONNECT ")?.split(' ').next()?;
    let Some(mut server) = route.connect(address).await else {
        client.write_all(b"HTTP/1.1 502 Bad Gateway\r\nContent-Length: 0\r\n\r\n").await.ok()?;
        return client.shutdown().await.ok();
    };

    client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await.ok()?;
    client.flush().await.ok()?;
    copy_bidirectional(&mut client, &mut server).await.ok().map(drop)
}

/// Serves one stream, as a Konnectivity server and its agent do together.
async fn konnectivity(mut call: Call, route: Arc<Route>) {
    let packet =
        |kind: u64, field: u64, payload: Message| Message::default().number(1, kind).message(field, payload);
    assert_eq!(call.method, "/ProxyService/Proxy");

    let Some(first) = call.receive().await else { return };
    let dial = first.message(2);
    assert_eq!((first.number(1), dial.text(1).as_str()), (DIAL_REQUEST, "tcp"));
    let response = Message::default().number(3, dial.number(3));
    let Some(mut server) = route.connect(&dial.text(2)).await else {
        call.send(packet(DIAL_RESPONSE, 3, response.bytes(1, "No agent available")));
        call.finish(0, "");
        return;
    };
    call.send(packet(DIAL_RESPONSE, 3, response.number(2, CONNECTION_ID)));

    let mut buffer = vec![0; 4096];
    loop {
        tokio::select! {
            request = call.receive() => match request {
                Some(request) if request.number(1) == DATA => {
                    let data = request.message(4);
                    assert_eq!(data.number(1), CONNECTION_ID);
                    if server.write_all(&data.bytes(3)).await.is_err() {
                        break;
                    }
                }
                Some(request) => {
                    assert_eq!((request.number(1), request.message(5).number(1)), (CLOSE_REQUEST, CONNECTION_ID));
                    break;
                }
                None => return,
            },
            read = server.read(&mut buffer) => {
                let Ok(length @ 1..) = read else { break };
                call.send(packet(DATA, 4, Message::default().number(1, CONNECTION_ID).bytes(3, &buffer[..length])));
            }
        }
    }

    call.send(packet(CLOSE_RESPONSE, 6, Message::default().number(2, CONNECTION_ID)));
    call.finish(0, "");
}
