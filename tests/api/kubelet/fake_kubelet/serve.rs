//! Server of the fake kubelet: TLS that requires a certificate of the cluster's CA, HTTP/1.1, and upgrades to
//! streams.

use super::{spdy, websocket};
use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use http::{Request, Response, Uri};
use http_body::Frame;
use http_body_util::StreamBody;
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use pintle_testkit::pki::{Authority, Subject};
use pintle_tests::Directory;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig};
use std::convert::Infallible;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tokio_tungstenite::tungstenite::protocol::Role;

type Body = StreamBody<BoxStream<'static, Result<Frame<Bytes>, Infallible>>>;

/// Running fake kubelet; stopped on drop.
pub(crate) struct Kubelet {
    /// Listen address.
    pub(crate) address: SocketAddr,
    shared: Arc<Shared>,
    _tasks: JoinSet<()>,
}

/// PEM files that an API server needs to connect to the kubelet.
pub(crate) struct Files {
    pub(crate) ca: PathBuf,
    pub(crate) certificate: PathBuf,
    pub(crate) key: PathBuf,
}

struct Shared {
    address: SocketAddr,
    directory: Directory,
    upgrades: Mutex<Vec<String>>,
}

impl Kubelet {
    pub(crate) async fn start() -> (Kubelet, Files) {
        let directory = Directory::new();
        let (tls, files) = certificates(&directory);
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        std::fs::create_dir(directory.path().join("container")).unwrap();

        let shared = Arc::new(Shared { address, directory, upgrades: Mutex::default() });
        let mut tasks = JoinSet::new();
        tasks.spawn(serve(listener, TlsAcceptor::from(Arc::new(tls)), Arc::clone(&shared)));
        (Kubelet { address, shared, _tasks: tasks }, files)
    }

    /// Working directory of commands.
    pub(crate) fn container(&self) -> PathBuf {
        self.shared.container()
    }

    /// Returns the upgrades requested since the last call: protocol and offered subprotocols.
    pub(crate) fn upgrades(&self) -> Vec<String> {
        std::mem::take(&mut self.shared.upgrades.lock())
    }
}

impl Shared {
    fn container(&self) -> PathBuf {
        self.directory.path().join("container")
    }
}

fn certificates(directory: &Directory) -> (ServerConfig, Files) {
    let authority = Authority::generate();
    let server = authority.issue(Subject::hosts(&["127.0.0.1"]));
    let client = authority.issue(Subject::hosts(&["kube-apiserver"]));
    let files = Files {
        ca: directory.write("ca.crt", &authority.pem()),
        certificate: directory.write("client.crt", &client.certificate),
        key: directory.write("client.key", &client.key),
    };

    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from(authority.der())).unwrap();
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), Arc::clone(&provider));
    let tls = ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions().unwrap();
    let tls = tls.with_client_cert_verifier(verifier.build().unwrap());
    let key = PrivateKeyDer::from_pem_slice(server.key.as_bytes()).unwrap();
    let tls = tls.with_single_cert(vec![CertificateDer::from(server.der)], key);
    (tls.unwrap(), files)
}

async fn serve(listener: TcpListener, acceptor: TlsAcceptor, shared: Arc<Shared>) {
    let mut connections = JoinSet::new();
    loop {
        let (tcp, _) = listener.accept().await.unwrap();
        let acceptor = acceptor.clone();
        let shared = Arc::clone(&shared);
        connections.spawn(async move {
            // Connections without a client certificate are closed.
            let Ok(tls) = acceptor.accept(tcp).await else { return };

            let streams = Arc::new(Mutex::new(JoinSet::new()));
            let service = service_fn(|request| {
                let response = respond(&shared, &streams, request);
                async { Ok::<_, Infallible>(response) }
            });
            let http = hyper::server::conn::http1::Builder::new();
            let _ = http.serve_connection(TokioIo::new(tls), service).with_upgrades().await;

            let mut streams = std::mem::take(&mut *streams.lock());
            while streams.join_next().await.is_some() {}
        });
    }
}

fn respond(
    shared: &Arc<Shared>,
    streams: &Mutex<JoinSet<()>>,
    mut request: Request<Incoming>,
) -> Response<Body> {
    let target = KubeletRequest::read(request.uri());
    if target.container() == "gone" {
        return text(500, "container not found (\"gone\")\n");
    }
    if target.container() == "moved" {
        let mut response = text(302, "");
        let elsewhere = format!("https://{}/exec/default/p/main?command=true", shared.address);
        response.headers_mut().insert("location", elsewhere.parse().unwrap());
        return response;
    }
    if target.operation() == "containerLogs" {
        return log(&target);
    }

    let header = |name: &str| {
        let values = request.headers().get_all(name).iter().map(|value| value.to_str().unwrap());
        values.collect::<Vec<_>>().join(",")
    };
    let upgrade = header("upgrade");
    let key = header("sec-websocket-key");
    let is_websocket = upgrade == "websocket";
    let offered = header(if is_websocket { "sec-websocket-protocol" } else { "x-stream-protocol-version" });
    shared.upgrades.lock().push(format!("{upgrade} {offered}"));

    let wanted = match (target.operation(), is_websocket) {
        ("portForward", true) => "SPDY/3.1+portforward.k8s.io",
        ("portForward", false) => "portforward.k8s.io",
        (_, true) => "v5.channel.k8s.io",
        _ => "v4.channel.k8s.io",
    };
    assert!(offered.split(',').any(|protocol| protocol.trim() == wanted), "{offered}");

    let client = hyper::upgrade::on(&mut request);
    let directory = shared.container();
    streams.lock().spawn(async move {
        let client = TokioIo::new(client.await.unwrap());
        let forwards = target.operation() == "portForward";
        match (forwards, is_websocket) {
            (true, false) => spdy::forward_ports(client).await,
            (false, false) => spdy::session(client, target, directory).await,
            (_, true) => {
                let client = WebSocketStream::from_raw_socket(client, Role::Server, None).await;
                if forwards {
                    websocket::unpacked(client, spdy::forward_ports).await;
                } else {
                    websocket::session(client, target, directory).await;
                }
            }
        }
    });

    let mut response = text(101, "");
    let headers = response.headers_mut();
    headers.insert("connection", "Upgrade".parse().unwrap());
    headers.insert("upgrade", upgrade.parse().unwrap());
    if is_websocket {
        headers.insert("sec-websocket-accept", derive_accept_key(key.as_bytes()).parse().unwrap());
        headers.insert("sec-websocket-protocol", wanted.parse().unwrap());
    } else {
        headers.insert("x-stream-protocol-version", wanted.parse().unwrap());
    }
    response
}

/// Log of three lines, or its last ones (`tailLines`); with `follow`, another line every 20 ms.
fn log(target: &KubeletRequest) -> Response<Body> {
    let wanted = target.all("tailLines").first().map_or(3, |count| count.parse().unwrap());
    let line = |number: usize| format!("{} {number}\n", target.container());
    let first: String = (4 - wanted..4).map(line).collect();
    if !target.has("follow") {
        return text(200, &first);
    }

    let container = target.container().to_owned();
    let more = stream::unfold(4, move |number| {
        let line = format!("{container} {number}\n");
        async move {
            tokio::time::sleep(Duration::from_millis(20)).await;
            Some((line, number + 1))
        }
    });
    let lines = stream::iter([first]).chain(more);
    Response::new(StreamBody::new(lines.map(|line| Ok(Frame::data(line.into()))).boxed()))
}

fn text(code: u16, text: &str) -> Response<Body> {
    let bytes = Bytes::copy_from_slice(text.as_bytes());
    let mut frames = Vec::new();
    if !bytes.is_empty() {
        frames.push(Ok(Frame::data(bytes)));
    }

    let mut response = Response::new(StreamBody::new(stream::iter(frames).boxed()));
    *response.status_mut() = code.try_into().unwrap();
    response
}

/// Segments of the path, and query parameters.
#[derive(Clone, Debug)]
pub(crate) struct KubeletRequest {
    path: Vec<String>,
    query: Vec<(String, String)>,
}

impl KubeletRequest {
    pub(crate) fn read(uri: &Uri) -> KubeletRequest {
        let path = uri.path().split('/').skip(1).map(str::to_owned).collect();
        let pairs = uri.query().unwrap_or_default().split('&').filter(|pair| !pair.is_empty());
        let query = pairs.map(|pair| {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            (decoded(name), decoded(value))
        });
        KubeletRequest { path, query: query.collect() }
    }

    /// Operation, such as `exec`.
    pub(crate) fn operation(&self) -> &str {
        &self.path[0]
    }

    /// Container name; "" when the path has none.
    pub(crate) fn container(&self) -> &str {
        self.path.get(3).map_or("", String::as_str)
    }

    pub(crate) fn all(&self, name: &str) -> Vec<String> {
        self.query.iter().filter(|(key, _)| key == name).map(|(_, value)| value.clone()).collect()
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        !self.all(name).is_empty()
    }
}

fn decoded(text: &str) -> String {
    let mut bytes = text.bytes();
    let mut decoded_bytes = Vec::new();
    while let Some(byte) = bytes.next() {
        decoded_bytes.push(match byte {
            b'+' => b' ',
            b'%' => {
                let digits = [bytes.next().unwrap(), bytes.next().unwrap()];
                u8::from_str_radix(std::str::from_utf8(&digits).unwrap(), 16).unwrap()
            }
            other => other,
        });
    }
    String::from_utf8(decoded_bytes).unwrap()
}
