//! The client of all commands: one HTTP/2 connection, which moves to the next API server when its own fails, as behind a
//! load balancer. No request reaches a server twice, so that each attempt is measured. Each wait has a timeout.

use crate::encoding::Encoding;
use crate::failure::Failure;
use crate::progress::for_each;
use bytes::Bytes;
use http::{HeaderMap, Request, StatusCode};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use pintle_https::{Https, Protocol, Settings, Windows};
use pintle_meta::Value;
use pintle_soak::media_type::PROTOBUF;
use pintle_soak::{Call, SendError};
use pintle_transport::ApiEndpoint;
use std::slice;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Large enough for a list, and small enough that an unread stream soon blocks.
const WIDE: Windows = Windows { stream: 1 << 20, connection: 16 << 20 };
const NARROW: Windows = Windows { stream: 16 << 10, connection: 64 << 10 };
/// Number of handshakes in flight.
const CONCURRENT_CONNECTS: usize = 16;
/// Number of characters that an error shows of a response.
const SUMMARY_MAX: usize = 500;
/// client-go's number of retries after a 429, and the shortest wait that a server asks for.
const THROTTLED_RETRIES: usize = 10;
const RETRY_AFTER: Duration = Duration::from_secs(1);
/// For benchmarks that start their own servers, which may run under valgrind.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(600);

static TIMEOUT: OnceLock<Duration> = OnceLock::new();

/// Client on a connection, which may be shared.
#[derive(Debug)]
pub(crate) struct Client {
    connection: Arc<Connection>,
    /// Added to each request.
    headers: Arc<HeaderMap>,
    /// Index of the server of the last request.
    last_server: usize,
}

#[derive(Debug)]
struct Connection {
    /// Each connects at its first request.
    servers: Vec<Https>,
    /// Index of the server that gets the next request.
    current: AtomicUsize,
}

/// Response with its whole body.
#[derive(Debug)]
pub(crate) struct Response {
    pub(crate) status: StatusCode,
    pub(crate) body: Bytes,
}

/// Sets the [`request_timeout`] of this process, before its first request.
pub(crate) fn set_request_timeout(limit: Duration) {
    TIMEOUT.set(limit).expect("the timeout is set once, before it is read");
}

/// Longest wait for the head of a response, and again for its body.
pub(crate) fn request_timeout() -> Duration {
    *TIMEOUT.get_or_init(|| DEFAULT_TIMEOUT)
}

/// Reads a body within the [`request_timeout`].
pub(crate) async fn in_time<T>(read: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    timeout(request_timeout(), read).await.unwrap_or_else(|_| Err(Failure::Timeout(request_timeout())))
}

impl Client {
    /// Opens a connection to one server.
    pub(crate) async fn connect(endpoint: &ApiEndpoint) -> Result<Client, Failure> {
        Client::connect_to(slice::from_ref(endpoint), 0).await
    }

    /// Opens a connection to the server whose turn it is for this `number`.
    pub(crate) async fn connect_to(endpoints: &[ApiEndpoint], number: usize) -> Result<Client, Failure> {
        Client::with_windows(endpoints, number, WIDE).await
    }

    /// The same with small flow-control windows, which soon block the server if a response is not read.
    pub(crate) async fn narrow(endpoints: &[ApiEndpoint], number: usize) -> Result<Client, Failure> {
        Client::with_windows(endpoints, number, NARROW).await
    }

    async fn with_windows(
        endpoints: &[ApiEndpoint],
        number: usize,
        windows: Windows,
    ) -> Result<Client, Failure> {
        // With a timeout of a minute, the pings are those of client-go.
        let settings = Settings {
            user_agent: "pintle-load",
            protocol: Protocol::Http2(windows),
            credentials_timeout: request_timeout(),
            ping_interval: request_timeout() / 2,
            ping_timeout: request_timeout() / 4,
        };

        let mut servers = Vec::new();
        for endpoint in endpoints {
            if !endpoint.url().starts_with("https://") {
                return Err(Failure::Wrong(
                    "invalid URL of the server: expected https://HOST:PORT".to_owned(),
                ));
            }
            servers.push(Https::new(endpoint.clone(), settings).await?);
        }

        let last_server = number % servers.len();
        let connection = Arc::new(Connection { servers, current: AtomicUsize::new(last_server) });
        let mut client = Client { connection, headers: Arc::default(), last_server };

        // The handshake must not count as the latency of a measured request. Any status shows that it is done.
        client.request(&Call::get("/version")).await?;
        Ok(client)
    }

    /// Adds headers to each request, such as those of impersonation.
    pub(crate) fn with_headers(self, headers: impl Into<Arc<HeaderMap>>) -> Client {
        Client { headers: headers.into(), ..self }
    }

    /// Returns another client on the same connection.
    pub(crate) fn share(&self) -> Client {
        let connection = Arc::clone(&self.connection);
        let headers = Arc::clone(&self.headers);
        Client { connection, headers, last_server: self.last_server }
    }

    /// Host and port of the server of the last request.
    pub(crate) fn server(&self) -> &str {
        self.connection.servers[self.last_server].url().trim_start_matches("https://")
    }

    /// Sends a request that must succeed, and returns the body.
    pub(crate) async fn must(&mut self, call: &Call) -> Result<Bytes, Failure> {
        collect(self.must_open(call).await?).await
    }

    /// Sends a request that must succeed, and decodes the body.
    pub(crate) async fn fetch(&mut self, call: &Call) -> Result<Value, Failure> {
        let encoding = if call.accept == PROTOBUF { Encoding::Protobuf } else { Encoding::Json };
        encoding.decode(&self.must(call).await?)
    }

    /// Sends a request that must succeed, and reads the body without keeping it: a list may have a gigabyte.
    pub(crate) async fn discard(&mut self, call: &Call) -> Result<(), Failure> {
        drain(self.must_open(call).await?).await.map(drop)
    }

    /// Sends a request that must succeed, and returns the body as a stream.
    pub(crate) async fn must_open(&mut self, call: &Call) -> Result<Incoming, Failure> {
        let (status, body) = self.open(call.to_request()?).await?;
        successful_body(call, status, body).await
    }

    /// The same, but it waits and tries again after a 429, as client-go does.
    pub(crate) async fn open_despite_throttling(&mut self, call: &Call) -> Result<Incoming, Failure> {
        for _ in 0..THROTTLED_RETRIES {
            match self.must_open(call).await {
                Err(Failure::Rejected { status: StatusCode::TOO_MANY_REQUESTS, .. }) => {
                    sleep(RETRY_AFTER).await
                }
                result => return result,
            }
        }
        self.must_open(call).await
    }

    /// Sends a create that may find its object present.
    pub(crate) async fn ensure(&mut self, create: &Call) -> Result<(), Failure> {
        self.tolerate(&[StatusCode::CONFLICT], create).await
    }

    /// Sends a request that must succeed, or fail with one of these statuses.
    pub(crate) async fn tolerate(&mut self, statuses: &[StatusCode], call: &Call) -> Result<(), Failure> {
        match self.discard(call).await {
            Err(Failure::Rejected { status, .. }) if statuses.contains(&status) => Ok(()),
            result => result,
        }
    }

    /// Sends a request, and reads the response regardless of its status.
    pub(crate) async fn request(&mut self, call: &Call) -> Result<Response, Failure> {
        let (status, body) = self.open(call.to_request()?).await?;
        Ok(Response { status, body: collect(body).await? })
    }

    /// Sends a request, and returns the body as a stream regardless of the status.
    pub(crate) async fn open(
        &mut self,
        mut request: Request<Bytes>,
    ) -> Result<(StatusCode, Incoming), Failure> {
        for (name, value) in self.headers.iter() {
            request.headers_mut().append(name, value.clone());
        }

        // A request that no server has received can go to the next one.
        for _ in 1..self.connection.servers.len() {
            match self.send(request.clone()).await {
                Err(Failure::Unreachable { .. }) => {}
                result => return result,
            }
        }
        self.send(request).await
    }

    async fn send(&mut self, request: Request<Bytes>) -> Result<(StatusCode, Incoming), Failure> {
        self.last_server = self.connection.current.load(Ordering::Relaxed);
        let server = &self.connection.servers[self.last_server];

        let failure = match timeout(request_timeout(), server.request(request)).await {
            Ok(Ok(response)) => return Ok((response.status(), response.into_body())),
            Ok(Err(SendError::NotSent(why))) => {
                Failure::Unreachable { server: self.server().to_owned(), why }
            }
            Ok(Err(SendError::NoResponse(why))) => {
                Failure::NoResponse { server: self.server().to_owned(), why }
            }
            Err(_late) => Failure::Timeout(request_timeout()),
        };

        self.leave_server();
        Err(failure)
    }

    /// Moves the connection away from the server of the last request, unless another of its clients has done so.
    pub(crate) fn leave_server(&self) {
        let Connection { servers, current } = &*self.connection;
        let next = (self.last_server + 1) % servers.len();
        let _ = current.compare_exchange(self.last_server, next, Ordering::Relaxed, Ordering::Relaxed);
    }
}

/// Reads a whole body.
pub(crate) async fn collect(body: Incoming) -> Result<Bytes, Failure> {
    in_time(async { Ok(body.collect().await?.to_bytes()) }).await
}

/// Reads a body to its end, and keeps nothing of it. Returns its length.
pub(crate) async fn drain(mut body: Incoming) -> Result<usize, Failure> {
    in_time(async {
        let mut bytes = 0;
        while let Some(frame) = body.frame().await {
            bytes += frame?.data_ref().map_or(0, Bytes::len);
        }
        Ok(bytes)
    })
    .await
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

    let body = collect(body).await?;
    let encoding = if body.starts_with(b"k8s\0") { Encoding::Protobuf } else { Encoding::Json };
    // A proxy may respond with something else than a Status.
    let text = match encoding.decode(&body) {
        Ok(status) if !status.text_at(&["message"]).is_empty() => status.text_at(&["message"]).to_owned(),
        _ => String::from_utf8_lossy(&body).into_owned(),
    };

    let message = text.chars().filter(|char| !char.is_control()).take(SUMMARY_MAX).collect();
    Err(Failure::Rejected { method: call.method.clone(), path: call.path.clone(), status, message })
}

/// Open connections, evenly shared by the clients.
#[derive(Debug)]
pub(crate) struct Pool(Vec<Client>);

impl Pool {
    /// Opens the connections to one server.
    pub(crate) async fn open(endpoint: &ApiEndpoint, connections: usize) -> Result<Pool, Failure> {
        Pool::spread(slice::from_ref(endpoint), connections).await
    }

    /// Opens the connections to these servers in turn.
    pub(crate) async fn spread(endpoints: &[ApiEndpoint], connections: usize) -> Result<Pool, Failure> {
        let connect = async |number: usize| Client::connect_to(endpoints, number).await;
        Ok(Pool(for_each(connections.max(1), CONCURRENT_CONNECTS, "connections", connect).await?))
    }

    /// Client on the connection for this number.
    pub(crate) fn client(&self, number: usize) -> Client {
        self.0[number % self.0.len()].share()
    }
}
