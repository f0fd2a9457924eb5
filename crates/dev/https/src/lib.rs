//! The client of `pintle-load` and `pintle-chaos` for one API server, with the credentials of a kubeconfig.
//!
//! It never sends a request twice, so that its caller can measure or record each attempt. After an error, it says whether
//! the server may have received the request. It sets no timeout on a response.

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt, StreamExt, TryStreamExt};
use http::header::USER_AGENT;
use http::{HeaderMap, HeaderValue, Request, Response, StatusCode};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper_util::client::legacy::{self, Client};
use hyper_util::rt::{TokioExecutor, TokioTimer};
use pintle_guarantees::{Body, Connection, SendError};
use pintle_transport::{ApiEndpoint, Dialer, EndpointError, innermost_error};
use std::io;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// How a client connects.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// For requests that have none of their own.
    pub user_agent: &'static str,
    /// The versions of HTTP that it offers.
    pub protocol: Protocol,
    /// Longest time that a request waits for new credentials.
    pub credentials_timeout: Duration,
    /// Silence after which an HTTP/2 connection is checked.
    pub ping_interval: Duration,
    /// Time for the response to that check, after which the connection is closed.
    pub ping_timeout: Duration,
}

/// Versions of HTTP.
#[derive(Clone, Copy, Debug)]
pub enum Protocol {
    /// HTTP/2 if the server offers it, and through the proxies of the environment, as kubectl does.
    Negotiated,
    /// For measurements: one HTTP/2 connection at a time, which no variable of the environment changes.
    Http2(Windows),
}

/// Flow-control windows, in bytes.
#[derive(Clone, Copy, Debug)]
pub struct Windows {
    /// Of each stream.
    pub stream: u32,
    /// Of all streams together.
    pub connection: u32,
}

/// Client of one API server. It connects on demand, and again after it has lost its connection.
#[derive(Debug)]
pub struct Https {
    endpoint: ApiEndpoint,
    settings: Settings,
    /// `None` until a request needs it.
    pool: parking_lot::Mutex<Option<Pool>>,
    /// At most one task that gets credentials. A slow plugin goes on when the request that started it gives up.
    authentication: tokio::sync::Mutex<JoinSet<Result<HeaderMap, EndpointError>>>,
}

/// Connections that were opened with the same client certificate.
#[derive(Debug)]
struct Pool {
    tls_generation: u64,
    client: Client<Dialer, Full<Bytes>>,
}

impl Https {
    /// Gets the first credentials, without a timeout: a plugin may ask the user to log in.
    ///
    /// # Errors
    /// If there are no credentials.
    pub async fn new(endpoint: ApiEndpoint, settings: Settings) -> Result<Https, EndpointError> {
        endpoint.credentials().await?;

        Ok(Https { endpoint, settings, pool: Default::default(), authentication: Default::default() })
    }

    /// URL of the server.
    pub fn url(&self) -> &str {
        self.endpoint.url()
    }

    /// Sends a request whose URI has only a path and a query. After a 401, the next one has new credentials.
    ///
    /// # Errors
    /// If there is no response.
    pub async fn request(&self, mut request: Request<Bytes>) -> Result<Response<Incoming>, SendError> {
        let credentials = self.credentials().await.map_err(SendError::NotSent)?;
        let prepared = self.endpoint.prepare(&mut request, &credentials);
        prepared.map_err(|error| SendError::NotSent(error.to_string()))?;
        request.headers_mut().entry(USER_AGENT).or_insert(HeaderValue::from_static(self.settings.user_agent));

        let tls_generation = self.endpoint.tls_generation().await;
        let response = self.start(request, tls_generation).await.map_err(|error| classify(&error))?;
        if response.status() == StatusCode::UNAUTHORIZED {
            self.endpoint.rejected(&credentials).await;
        }
        Ok(response)
    }

    async fn credentials(&self) -> Result<HeaderMap, String> {
        let get = async {
            let mut running = self.authentication.lock().await;
            if running.is_empty() {
                let endpoint = self.endpoint.clone();
                let mut get = Box::pin(async move { endpoint.credentials().await });
                // Most requests find valid credentials, and a task for each would slow a load test down.
                if let Some(credentials) = (&mut get).now_or_never() {
                    return Ok(credentials);
                }
                running.spawn(get);
            }
            running.join_next().await.expect("the set has a task")
        };

        match timeout(self.settings.credentials_timeout, get).await {
            Ok(Ok(credentials)) => credentials.map_err(|error| error.to_string()),
            Ok(Err(_panic)) => Err("getting credentials failed".to_owned()),
            Err(_late) => Err("waiting for new credentials".to_owned()),
        }
    }

    /// A busy connection would keep an expired certificate forever, so a new certificate replaces the pool.
    fn start(&self, request: Request<Bytes>, tls_generation: u64) -> legacy::ResponseFuture {
        let mut pool = self.pool.lock();
        pool.take_if(|pool| pool.tls_generation < tls_generation);

        let pool = pool.get_or_insert_with(|| Pool { tls_generation, client: self.new_client() });
        pool.client.request(request.map(Full::new))
    }

    fn new_client(&self) -> Client<Dialer, Full<Bytes>> {
        let mut builder = Client::builder(TokioExecutor::new());
        builder
            .retry_canceled_requests(false)
            .timer(TokioTimer::new())
            .pool_timer(TokioTimer::new())
            .http2_keep_alive_interval(self.settings.ping_interval)
            .http2_keep_alive_timeout(self.settings.ping_timeout)
            .http2_keep_alive_while_idle(true);

        match self.settings.protocol {
            Protocol::Negotiated => builder.build(self.endpoint.dialer()),
            Protocol::Http2(windows) => builder
                .http2_only(true)
                // A connection that carries only watches counts as idle, and would be joined by a second one.
                .pool_idle_timeout(None)
                .http2_initial_stream_window_size(windows.stream)
                .http2_initial_connection_window_size(windows.connection)
                .build(self.endpoint.http2_dialer()),
        }
    }
}

impl Connection for Https {
    fn send(&self, request: Request<Bytes>) -> BoxFuture<'_, Result<Response<Body>, SendError>> {
        Box::pin(async {
            let response = self.request(request).await?;

            // The request has reached no handler, and the next one may succeed with new credentials.
            if response.status() == StatusCode::UNAUTHORIZED {
                return Err(SendError::NotSent("the server rejected the credentials (401)".to_owned()));
            }
            Ok(response.map(|body| {
                body.into_data_stream().map_err(|error| io::Error::other(innermost_error(&error))).boxed()
            }))
        })
    }
}

/// Only a failure to connect proves that no byte of the request has left.
fn classify(error: &legacy::Error) -> SendError {
    let reason = innermost_error(error);
    if error.is_connect() { SendError::NotSent(reason) } else { SendError::NoResponse(reason) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_transport::EndpointFlags;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpSocket;

    /// A socket that does not listen yet, and a client of it.
    async fn socket_and_client() -> (TcpSocket, Https) {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let server = format!("http://{}", socket.local_addr().unwrap());
        let flags = EndpointFlags { server, insecure_skip_tls_verify: true, ..EndpointFlags::default() };

        let minute = Duration::from_secs(60);
        let settings = Settings {
            user_agent: "test",
            protocol: Protocol::Negotiated,
            credentials_timeout: minute,
            ping_interval: minute,
            ping_timeout: minute,
        };
        (socket, Https::new(ApiEndpoint::of_flags(&flags, minute).unwrap(), settings).await.unwrap())
    }

    async fn get(client: &Https, path: &str) -> Result<StatusCode, SendError> {
        let response = client.send(Request::get(path).body(Bytes::new()).unwrap()).await?;
        Ok(response.status())
    }

    #[tokio::test]
    async fn request_without_a_connection_is_not_sent() {
        let (_socket, client) = socket_and_client().await;

        assert!(matches!(get(&client, "/").await, Err(SendError::NotSent(_))));
    }

    #[tokio::test]
    async fn request_without_a_response_is_not_repeated() {
        let (socket, client) = socket_and_client().await;
        let listener = socket.listen(8).unwrap();
        let serve = async |response: &[u8]| {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut head = Vec::new();
            while !head.ends_with(b"\r\n\r\n") {
                head.push(stream.read_u8().await.unwrap());
            }
            stream.write_all(response).await.unwrap();
            String::from_utf8(head).unwrap()
        };

        let (first, _) = tokio::join!(get(&client, "/first"), serve(b""));
        assert!(matches!(first, Err(SendError::NoResponse(_))));

        let (second, received) =
            tokio::join!(get(&client, "/second"), serve(b"HTTP/1.1 204 No Content\r\n\r\n"));
        assert_eq!(second.unwrap(), StatusCode::NO_CONTENT);
        assert!(received.starts_with("GET /second"), "{received}");
    }
}
