//! Connections to API servers, with the credentials of a kubeconfig. A request is never sent twice.

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{StreamExt, TryStreamExt};
use http::header::USER_AGENT;
use http::{HeaderMap, HeaderValue, Request, Response, StatusCode};
use http_body_util::{BodyExt, Full};
use hyper_util::client::legacy::{self, Client};
use hyper_util::rt::{TokioExecutor, TokioTimer};
use pintle_guarantees::{Body, Connection, SendError};
use pintle_transport::{ApiEndpoint, Dialer, EndpointError, KubeconfigChoice, innermost_error};
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// Shortest result of [`connect_timeout`].
const CONNECT_TIMEOUT_MIN: Duration = Duration::from_secs(4);
/// Silence after which an HTTP/2 connection is checked.
const PING_INTERVAL: Duration = Duration::from_secs(1);

/// Time for a new connection, for new credentials, and for the check of a silent connection. It is shorter than
/// the timeout of a request, so that the request is known not to be sent.
pub(crate) fn connect_timeout(request_timeout: Duration) -> Duration {
    (request_timeout / 5 * 4).max(CONNECT_TIMEOUT_MIN)
}

/// Connection to the server of the kubeconfig's current context, or to `server` (a URL) in its place. It
/// connects on demand.
pub(crate) async fn connection(
    kubeconfig: &Path,
    server: Option<&str>,
) -> Result<Arc<dyn Connection>, Box<dyn std::error::Error + Send + Sync>> {
    let choice = KubeconfigChoice { path: Some(kubeconfig.to_owned()), context: None };
    let mut endpoint = ApiEndpoint::load(&choice, CONNECT_TIMEOUT_MIN)?;
    if let Some(url) = server {
        endpoint = endpoint.with_server(url)?;
    }
    Ok(Arc::new(Https::new(endpoint, CONNECT_TIMEOUT_MIN).await?))
}

/// Client of one API server. It uses HTTP/2 if the server offers it.
#[derive(Debug)]
pub(crate) struct Https {
    endpoint: ApiEndpoint,
    connect_timeout: Duration,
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
    pub(crate) async fn new(
        endpoint: ApiEndpoint,
        connect_timeout: Duration,
    ) -> Result<Https, EndpointError> {
        endpoint.credentials().await?;

        Ok(Https { endpoint, connect_timeout, pool: Default::default(), authentication: Default::default() })
    }

    async fn exchange(&self, mut request: Request<Bytes>) -> Result<Response<Body>, SendError> {
        let credentials = self.credentials().await.map_err(SendError::NotSent)?;
        let prepared = self.endpoint.prepare(&mut request, &credentials);
        prepared.map_err(|error| SendError::NotSent(error.to_string()))?;
        request.headers_mut().insert(USER_AGENT, HeaderValue::from_static("pintle-chaos"));

        let tls_generation = self.endpoint.tls_generation().await;
        let response = self.start(request, tls_generation).await.map_err(|error| classify(&error))?;

        // The request has reached no handler, and the next one may succeed with new credentials.
        if response.status() == StatusCode::UNAUTHORIZED {
            self.endpoint.rejected(&credentials).await;
            return Err(SendError::NotSent("the server rejected the credentials (401)".to_owned()));
        }

        Ok(response.map(|body| {
            body.into_data_stream().map_err(|error| io::Error::other(innermost_error(&error))).boxed()
        }))
    }

    async fn credentials(&self) -> Result<HeaderMap, String> {
        let get = async {
            let mut running = self.authentication.lock().await;
            if running.is_empty() {
                let endpoint = self.endpoint.clone();
                running.spawn(async move { endpoint.credentials().await });
            }
            running.join_next().await.expect("the set has a task")
        };

        match timeout(self.connect_timeout, get).await {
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
        Client::builder(TokioExecutor::new())
            .retry_canceled_requests(false)
            .timer(TokioTimer::new())
            .pool_timer(TokioTimer::new())
            .http2_keep_alive_interval(PING_INTERVAL)
            .http2_keep_alive_timeout(self.connect_timeout)
            .http2_keep_alive_while_idle(true)
            .build(self.endpoint.dialer())
    }
}

impl Connection for Https {
    fn send(&self, request: Request<Bytes>) -> BoxFuture<'_, Result<Response<Body>, SendError>> {
        Box::pin(self.exchange(request))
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

        let connect_timeout = Duration::from_secs(60);
        let endpoint = ApiEndpoint::of_flags(&flags, connect_timeout).unwrap();
        (socket, Https::new(endpoint, connect_timeout).await.unwrap())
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
