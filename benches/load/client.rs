//! The HTTP/2 client of all commands. It never repeats a request, so that each attempt is measured.

use crate::encoding::Encoding;
use crate::failure::Failure;
use crate::progress::for_each;
use bytes::Bytes;
use http::{HeaderMap, Request, StatusCode, Uri};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::client::conn::http2::{self, SendRequest};
use hyper_util::rt::TokioExecutor;
use pintle_meta::Value;
use pintle_soak::Call;
use pintle_soak::media_type::PROTOBUF;
use pintle_transport::ApiEndpoint;
use std::slice;
use std::sync::Arc;
use tokio::sync::Mutex;
use tokio::task::JoinSet;
use tower_service::Service;

/// Large enough for a list, and small enough that an unread stream soon blocks.
const WIDE: Windows = Windows { stream: 1 << 20, connection: 16 << 20 };
const NARROW: Windows = Windows { stream: 16 << 10, connection: 64 << 10 };
/// Number of handshakes in flight.
const CONCURRENT_CONNECTS: usize = 16;
/// Number of characters that a summary shows of a response.
const SUMMARY_MAX: usize = 200;

/// Flow-control windows in bytes.
#[derive(Clone, Copy, Debug)]
struct Windows {
    stream: u32,
    connection: u32,
}

/// Client on a connection, which may be shared.
#[derive(Debug)]
pub(crate) struct Client {
    endpoint: ApiEndpoint,
    /// Added to each request.
    headers: Arc<HeaderMap>,
    connection: Connection,
    /// The newest connection of all clients that share one. It is replaced with the client certificate.
    newest: Arc<Mutex<Connection>>,
}

#[derive(Clone, Debug)]
struct Connection {
    sender: SendRequest<Full<Bytes>>,
    windows: Windows,
    tls_generation: u64,
    /// Task that drives the connection; it ends with the last clone.
    _task: Arc<JoinSet<()>>,
}

/// Response with its whole body.
#[derive(Debug)]
pub(crate) struct Response {
    pub(crate) status: StatusCode,
    pub(crate) body: Bytes,
}

impl Client {
    /// Opens a connection.
    ///
    /// # Errors
    /// If the server can't be reached, or its certificate is not trusted.
    pub(crate) async fn connect(endpoint: &ApiEndpoint) -> Result<Client, Failure> {
        Client::with_windows(endpoint, WIDE).await
    }

    /// Opens a connection with small flow-control windows, which soon blocks the server if it is not read.
    ///
    /// # Errors
    /// Same as [`connect`](Client::connect).
    pub(crate) async fn narrow(endpoint: &ApiEndpoint) -> Result<Client, Failure> {
        Client::with_windows(endpoint, NARROW).await
    }

    async fn with_windows(endpoint: &ApiEndpoint, windows: Windows) -> Result<Client, Failure> {
        // A plugin may provide the client certificate.
        endpoint.credentials().await?;
        let connection = Connection::open(endpoint, windows).await?;

        let newest = Arc::new(Mutex::new(connection.clone()));
        Ok(Client { endpoint: endpoint.clone(), headers: Arc::default(), connection, newest })
    }

    /// Adds headers to each request, such as those of impersonation.
    pub(crate) fn with_headers(self, headers: impl Into<Arc<HeaderMap>>) -> Client {
        Client { headers: headers.into(), ..self }
    }

    /// Replaces a connection that has ended with one to `endpoint`.
    pub(crate) async fn reconnect_if_closed(&mut self, endpoint: &ApiEndpoint) -> Result<(), Failure> {
        if self.connection.sender.is_closed() {
            // The future of a handshake is large, and would otherwise be part of each request.
            let client = Box::pin(Client::connect(endpoint)).await?;
            *self = Client { headers: Arc::clone(&self.headers), ..client };
        }
        Ok(())
    }

    /// Returns another client on the same connection.
    pub(crate) fn share(&self) -> Client {
        Client {
            endpoint: self.endpoint.clone(),
            headers: Arc::clone(&self.headers),
            connection: self.connection.clone(),
            newest: Arc::clone(&self.newest),
        }
    }

    /// Sends a request that must succeed, and returns the body.
    pub(crate) async fn must(&mut self, call: &Call) -> Result<Bytes, Failure> {
        Ok(self.must_open(call).await?.collect().await?.to_bytes())
    }

    /// Sends a request that must succeed, and decodes the body.
    pub(crate) async fn fetch(&mut self, call: &Call) -> Result<Value, Failure> {
        let encoding = if call.accept == PROTOBUF { Encoding::Protobuf } else { Encoding::Json };
        encoding.decode(&self.must(call).await?)
    }

    /// Sends a request that must succeed, and reads the body without keeping it: a list may have a gigabyte.
    pub(crate) async fn discard(&mut self, call: &Call) -> Result<(), Failure> {
        drain(self.must_open(call).await?).await
    }

    /// Sends a request that must succeed, and returns the body as a stream.
    pub(crate) async fn must_open(&mut self, call: &Call) -> Result<Incoming, Failure> {
        let (status, body) = self.open(call.to_request()?).await?;
        successful_body(call, status, body).await
    }

    /// Sends a create that may find its object present.
    pub(crate) async fn ensure(&mut self, create: &Call) -> Result<(), Failure> {
        self.tolerate(&[StatusCode::CONFLICT], create).await
    }

    /// Sends a request that must succeed, or fail with one of these statuses.
    pub(crate) async fn tolerate(&mut self, statuses: &[StatusCode], call: &Call) -> Result<(), Failure> {
        let response = self.request(call).await?;
        if response.status.is_success() || statuses.contains(&response.status) {
            return Ok(());
        }
        Err(Failure::Server(format!("{} {}: {}", call.method, call.path, response.summary())))
    }

    /// Sends a request, and reads the response regardless of its status.
    pub(crate) async fn request(&mut self, call: &Call) -> Result<Response, Failure> {
        let (status, body) = self.open(call.to_request()?).await?;
        Ok(Response { status, body: body.collect().await?.to_bytes() })
    }

    /// Sends a request, and returns the body as a stream regardless of the status.
    pub(crate) async fn open(&mut self, request: Request<Bytes>) -> Result<(StatusCode, Incoming), Failure> {
        let mut request = request.map(Full::new);
        for (name, value) in self.headers.iter() {
            request.headers_mut().append(name, value.clone());
        }

        let credentials = self.endpoint.credentials().await?;
        self.endpoint.prepare(&mut request, &credentials)?;
        self.use_current_certificate().await?;

        self.connection.sender.ready().await?;
        let (head, body) = self.connection.sender.send_request(request).await?.into_parts();
        if head.status == StatusCode::UNAUTHORIZED {
            self.endpoint.rejected(&credentials).await;
        }
        Ok((head.status, body))
    }

    async fn use_current_certificate(&mut self) -> Result<(), Failure> {
        let current = self.endpoint.tls_generation().await;
        if self.connection.tls_generation >= current {
            return Ok(());
        }

        let mut newest = self.newest.lock().await;
        if newest.tls_generation < current {
            *newest = Connection::open(&self.endpoint, newest.windows).await?;
        }
        self.connection = newest.clone();
        Ok(())
    }
}

/// Reads a body to its end, and keeps nothing of it.
pub(crate) async fn drain(mut body: Incoming) -> Result<(), Failure> {
    while let Some(frame) = body.frame().await {
        frame?;
    }
    Ok(())
}

/// Returns the body of the response to `call`, or an error with its text if the status is no success.
pub(crate) async fn successful_body(
    call: &Call,
    status: StatusCode,
    body: Incoming,
) -> Result<Incoming, Failure> {
    if status.is_success() {
        return Ok(body);
    }

    let body = body.collect().await?.to_bytes();
    let text = String::from_utf8_lossy(&body);
    Err(Failure::Server(format!("{} {}: {status}: {}", call.method, call.path, text.trim_end())))
}

impl Response {
    /// The status, and the first characters of the body.
    pub(crate) fn summary(&self) -> String {
        let body = String::from_utf8_lossy(&self.body);
        let start: String = body.chars().filter(|char| !char.is_control()).take(SUMMARY_MAX).collect();
        format!("{}: {start}", self.status)
    }
}

/// Open connections, evenly shared by the clients.
#[derive(Debug, Default)]
pub(crate) struct Pool(Vec<Client>);

impl Pool {
    /// Opens the connections.
    ///
    /// # Errors
    /// If one of them can't be opened.
    pub(crate) async fn open(endpoint: &ApiEndpoint, connections: usize) -> Result<Pool, Failure> {
        Pool::spread(slice::from_ref(endpoint), connections).await
    }

    /// Opens the connections to these servers in turn.
    pub(crate) async fn spread(endpoints: &[ApiEndpoint], connections: usize) -> Result<Pool, Failure> {
        let connect = async |number: usize| Client::connect(&endpoints[number % endpoints.len()]).await;
        Ok(Pool(for_each(connections.max(1), CONCURRENT_CONNECTS, "connections", connect).await?))
    }

    /// Client on the connection for this number.
    pub(crate) fn client(&self, number: usize) -> Client {
        self.0[number % self.0.len()].share()
    }
}

impl Connection {
    async fn open(endpoint: &ApiEndpoint, windows: Windows) -> Result<Connection, Failure> {
        let url: Uri = endpoint.url().parse().map_err(http::Error::from)?;
        let server = url.authority().map(ToString::to_string).unwrap_or_default();
        if url.scheme_str() != Some("https") {
            return Err(Failure::Server("invalid URL of the server: expected https://HOST:PORT".to_owned()));
        }

        let tls_generation = endpoint.tls_generation().await;
        let stream = match endpoint.http2_dialer().call(url).await {
            Ok(stream) => stream,
            Err(error) => return Err(Failure::Unreachable { server, why: error.to_string() }),
        };

        let mut builder = http2::Builder::new(TokioExecutor::new());
        builder.initial_stream_window_size(windows.stream).initial_connection_window_size(windows.connection);
        let (sender, connection) = builder.handshake(stream).await?;

        let mut task = JoinSet::new();
        task.spawn(async move {
            // Pending requests report the error.
            let _ended = connection.await;
        });
        Ok(Connection { sender, windows, tls_generation, _task: Arc::new(task) })
    }
}
