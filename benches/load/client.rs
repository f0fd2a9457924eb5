//! HTTP/2 connections to the API server.

use crate::failure::Failure;
use bytes::Bytes;
use http::{HeaderMap, Request, StatusCode, Uri, header};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::client::conn::http2::{self, SendRequest};
use hyper_util::rt::TokioExecutor;
use pintle_transport::ApiEndpoint;
use std::sync::Arc;
use tokio::sync::Mutex;
use tokio::task::JoinSet;
use tower_service::Service;

/// Large enough for a list, and small enough that an unread stream soon blocks.
const WIDE: Windows = Windows { stream: 1 << 20, connection: 16 << 20 };
const NARROW: Windows = Windows { stream: 16 << 10, connection: 64 << 10 };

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

/// Request.
#[derive(Clone, Debug, Default)]
pub(crate) struct RequestOptions<'a> {
    pub(crate) method: &'a str,
    pub(crate) path: &'a str,
    pub(crate) accept: &'a str,
    pub(crate) content_type: &'a str,
    pub(crate) gzip: bool,
    /// Additional headers, such as those of impersonation.
    pub(crate) headers: Option<&'a HeaderMap>,
    pub(crate) body: Bytes,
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
        Ok(Client { endpoint: endpoint.clone(), connection, newest })
    }

    /// Returns another client on the same connection.
    pub(crate) fn share(&self) -> Client {
        Client {
            endpoint: self.endpoint.clone(),
            connection: self.connection.clone(),
            newest: Arc::clone(&self.newest),
        }
    }

    /// Sends a request, and reads the response regardless of its status.
    ///
    /// # Errors
    /// If there is no response.
    pub(crate) async fn request(&mut self, options: &RequestOptions<'_>) -> Result<Response, Failure> {
        let (status, body) = self.open(options).await?;
        Ok(Response { status, body: body.collect().await?.to_bytes() })
    }

    /// Sends a request that must succeed.
    ///
    /// # Errors
    /// The response of the server.
    pub(crate) async fn must(&mut self, options: &RequestOptions<'_>) -> Result<Bytes, Failure> {
        Ok(self.must_open(options).await?.collect().await?.to_bytes())
    }

    /// Sends a request that must succeed, and returns the body as a stream.
    ///
    /// # Errors
    /// The response of the server.
    pub(crate) async fn must_open(&mut self, options: &RequestOptions<'_>) -> Result<Incoming, Failure> {
        let (status, body) = self.open(options).await?;
        if status.is_success() {
            return Ok(body);
        }

        let body = body.collect().await?.to_bytes();
        let words = String::from_utf8_lossy(&body);
        Err(Failure::Server(format!("{} {}: {status}: {}", options.method, options.path, words.trim_end())))
    }

    /// Sends a request, and returns the body as a stream.
    ///
    /// # Errors
    /// If there is no response.
    pub(crate) async fn open(
        &mut self,
        options: &RequestOptions<'_>,
    ) -> Result<(StatusCode, Incoming), Failure> {
        let mut request = Request::builder().method(options.method).uri(options.path);
        for (name, value) in [(header::ACCEPT, options.accept), (header::CONTENT_TYPE, options.content_type)]
        {
            if !value.is_empty() {
                request = request.header(name, value);
            }
        }
        if options.gzip {
            request = request.header(header::ACCEPT_ENCODING, "gzip");
        }
        for (name, value) in options.headers.into_iter().flatten() {
            request = request.header(name, value);
        }
        let mut request = request.body(Full::new(options.body.clone()))?;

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
