//! Minimal HTTP/1.1 and HTTP/2 client: sends requests unchanged and returns all response headers.

use crate::server::Server;
use crate::tls::{Identity, dial};
use bytes::Bytes;
use http::{HeaderMap, Request, Response};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::client::conn::{http1, http2};
use hyper_util::rt::{TokioExecutor, TokioIo};
use pintle_meta::Value;
use pintle_meta::value::parse;
use std::fmt::Display;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

/// Time limit for one response; a test that waits longer hangs.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(90);
/// Time after which a server closes an idle connection.
const IDLE_MAX: Duration = Duration::from_secs(90);

/// HTTP version.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Protocol {
    /// HTTP/1.1.
    H1,
    /// HTTP/2.
    H2,
}

impl Protocol {
    /// Both versions.
    pub const ALL: [Protocol; 2] = [Protocol::H1, Protocol::H2];

    /// ALPN protocol name.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Protocol::H1 => "http/1.1",
            Protocol::H2 => "h2",
        }
    }
}

/// Connection that sends one request after the other.
#[derive(Debug)]
pub struct Connection {
    sender: Sender,
    /// Task that drives the connection; aborted on drop.
    _driver: JoinSet<()>,
    /// `None` if it can't be opened again.
    target: Option<Target>,
    last_request: Instant,
    pub(crate) compares_lists: bool,
}

/// What [`Connection::to`] was called with.
#[derive(Debug)]
struct Target {
    address: SocketAddr,
    trusted: PathBuf,
    protocol: Protocol,
}

#[derive(Debug)]
enum Sender {
    H1(http1::SendRequest<Full<Bytes>>),
    H2(http2::SendRequest<Full<Bytes>>),
}

/// Response with its complete body.
#[derive(Clone, Debug)]
pub struct Reply {
    /// Status code.
    pub status: u16,
    /// All headers.
    pub headers: HeaderMap,
    /// Complete body.
    pub body: Bytes,
}

impl Server {
    /// Opens a connection.
    pub async fn connect(&self, who: Identity, protocol: Protocol) -> Connection {
        Connection::over(self.tls(who, &[protocol.name()]).await, protocol).await.unwrap().comparing_lists()
    }

    /// The server, and an HTTP/2 connection of its administrator.
    pub async fn with_admin(self) -> (Server, Connection) {
        let connection = self.connect(Identity::Admin, Protocol::H2).await;
        (self, connection)
    }
}

impl Connection {
    /// Opens a connection to a server whose certificate is signed by `trusted`.
    ///
    /// # Errors
    /// When the connection or the TLS handshake fails.
    pub async fn to(address: SocketAddr, trusted: &Path, protocol: Protocol) -> io::Result<Connection> {
        let tls = dial(address, trusted, None, &[protocol.name()]).await?;
        let connection = Connection::over(tls, protocol).await.map_err(io::Error::other)?;

        let target = Target { address, trusted: trusted.to_owned(), protocol };
        Ok(Connection { target: Some(target), ..connection })
    }

    /// Like `to`, with this client certificate. The key of `name.crt` is `name.key`.
    ///
    /// # Errors
    /// When the connection or the TLS handshake fails.
    pub async fn with_certificate(
        address: SocketAddr,
        trusted: &Path,
        certificate: &Path,
        protocol: Protocol,
    ) -> io::Result<Connection> {
        let identity = (certificate.to_owned(), certificate.with_extension("key"));
        let tls = dial(address, trusted, Some(identity), &[protocol.name()]).await?;
        Connection::over(tls, protocol).await.map_err(io::Error::other)
    }

    /// Opens a connection to the `http://` URL of a member.
    ///
    /// # Errors
    /// When nothing listens there.
    pub async fn plain(url: &str, protocol: Protocol) -> io::Result<Connection> {
        let stream = TcpStream::connect(url.trim_start_matches("http://")).await?;
        Connection::over(stream, protocol).await.map_err(io::Error::other)
    }

    /// Starts HTTP on a connection that has negotiated this protocol.
    ///
    /// # Errors
    /// When the server closes the connection.
    pub(crate) async fn over(
        stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
        protocol: Protocol,
    ) -> hyper::Result<Connection> {
        let io = TokioIo::new(stream);
        let mut driver = JoinSet::new();

        let sender = match protocol {
            Protocol::H1 => {
                let (sender, connection) = http1::handshake(io).await?;
                driver.spawn(async { drop(connection.await) });
                Sender::H1(sender)
            }
            Protocol::H2 => {
                let (sender, connection) = http2::handshake(TokioExecutor::new(), io).await?;
                driver.spawn(async { drop(connection.await) });
                Sender::H2(sender)
            }
        };

        Ok(Connection {
            sender,
            _driver: driver,
            target: None,
            last_request: Instant::now(),
            compares_lists: false,
        })
    }

    /// Sends a request and reads the complete response.
    ///
    /// # Errors
    /// When the server closes the connection before the response is complete.
    pub async fn send(&mut self, request: Request<Full<Bytes>>) -> hyper::Result<Reply> {
        let exchange = async {
            let (head, body) = self.open(request).await?.into_parts();
            let body = body.collect().await?.to_bytes();
            Ok(Reply { status: head.status.as_u16(), headers: head.headers, body })
        };
        timeout(RESPONSE_TIMEOUT, exchange).await.expect("a response in time")
    }

    /// Sends a request and returns the response before its body is read.
    ///
    /// # Errors
    /// When the server closes the connection before the response.
    pub async fn open(&mut self, request: Request<Full<Bytes>>) -> hyper::Result<Response<Incoming>> {
        self.reopen_if_expired().await;
        self.last_request = Instant::now();

        match &mut self.sender {
            Sender::H1(sender) => sender.send_request(request).await,
            Sender::H2(sender) => sender.send_request(request).await,
        }
    }

    /// On a busy machine, a test may leave a connection idle until the server closes it. If the server closes it
    /// earlier, requests fail.
    async fn reopen_if_expired(&mut self) {
        let is_closed = match &self.sender {
            Sender::H1(sender) => sender.is_closed(),
            Sender::H2(sender) => sender.is_closed(),
        };

        if is_closed
            && self.last_request.elapsed() >= IDLE_MAX
            && let Some(target) = &self.target
            && let Ok(reopened) = Connection::to(target.address, &target.trusted, target.protocol).await
        {
            *self = Connection { compares_lists: self.compares_lists, ..reopened };
        }
    }

    /// Lets [`list`](Self::list) compare lists with streaming lists. Only the servers under test get that: whether
    /// kube-apiserver offers streaming lists depends on its storage.
    pub(crate) fn comparing_lists(self) -> Connection {
        // A client of HTTP/1.1 can only end a watch by closing its connection.
        Connection { compares_lists: matches!(self.sender, Sender::H2(_)), ..self }
    }

    /// Sends a GET with these headers.
    pub async fn get(&mut self, path: &str, headers: &[(&str, &str)]) -> Reply {
        self.send(request("GET", path, headers, "")).await.unwrap()
    }

    /// Sends a POST with a JSON body.
    pub async fn post(&mut self, path: &str, body: impl Into<Bytes>) -> Reply {
        self.send(request("POST", path, &[("content-type", "application/json")], body)).await.unwrap()
    }

    /// Creates an object as the user of the client certificate, and returns it as stored.
    pub async fn create(&mut self, path: &str, object: &(impl Display + ?Sized)) -> Value {
        self.post(path, object.to_string()).await.into_created(path)
    }
}

impl Reply {
    /// Value of a header; "" when the header is absent.
    pub fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or("", |value| value.to_str().unwrap())
    }

    /// Body as text.
    pub fn text(&self) -> &str {
        std::str::from_utf8(&self.body).unwrap()
    }

    /// Body as a JSON document.
    #[track_caller]
    pub fn json(&self) -> Value {
        parse(&self.body).unwrap()
    }

    /// Message of the Status in the body.
    #[track_caller]
    pub fn message(&self) -> String {
        self.json().text_at(&["message"]).to_owned()
    }

    /// Asserts the status code, and that the body contains this part.
    #[track_caller]
    pub fn assert_contains(&self, status: u16, part: &str) {
        let is_expected = self.status == status && self.text().contains(part);
        assert!(is_expected, "expected {status} with {part:?}, got {} {}", self.status, self.text());
    }

    /// Asserts that a POST to `path` has created an object, and returns it.
    pub(crate) fn into_created(self, path: &str) -> Value {
        assert_eq!(self.status, 201, "{path}: {}", self.text());
        self.json()
    }
}

/// Streamed response body with one JSON document in each line, such as the events of a watch.
#[derive(Debug)]
pub struct JsonLines {
    body: Incoming,
    unread: Vec<u8>,
}

impl JsonLines {
    /// Reads the body of this response.
    pub fn new(response: Response<Incoming>) -> JsonLines {
        JsonLines { body: response.into_body(), unread: Vec::new() }
    }

    /// Next document; `None` when the server has ended the stream.
    ///
    /// # Errors
    /// When the connection breaks.
    pub async fn next(&mut self) -> hyper::Result<Option<Value>> {
        loop {
            if let Some(end) = self.unread.iter().position(|byte| *byte == b'\n') {
                let line: Vec<u8> = self.unread.drain(..=end).collect();
                return Ok(Some(parse(&line).unwrap()));
            }

            let Some(frame) = self.body.frame().await else { return Ok(None) };
            self.unread.extend_from_slice(&frame?.into_data().unwrap_or_default());
        }
    }
}

/// Builds a request; the path may be any that a URI allows.
pub fn request(
    method: &str,
    path: &str,
    headers: &[(&str, &str)],
    body: impl Into<Bytes>,
) -> Request<Full<Bytes>> {
    let mut builder = Request::builder().method(method).uri(format!("https://localhost{path}"));
    builder = builder.header("host", "localhost");
    for (name, value) in headers {
        builder = builder.header(*name, *value);
    }
    builder.body(Full::new(body.into())).unwrap()
}

/// Whether the server rejected the request before processing it, or never received it. HTTP clients send it
/// again then.
pub fn was_not_processed(error: &hyper::Error) -> bool {
    let mut source = std::error::Error::source(error);
    while let Some(cause) = source {
        if let Some(h2) = cause.downcast_ref::<h2::Error>() {
            let is_refused = h2.reason() == Some(h2::Reason::REFUSED_STREAM);
            let is_shutdown = h2.is_go_away() && h2.reason() == Some(h2::Reason::NO_ERROR);
            return is_refused || is_shutdown;
        }
        source = cause.source();
    }
    error.is_canceled()
}
