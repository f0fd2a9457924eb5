//! The machine of all clients, and their HTTP/2 connections to API servers on simulated sockets.

use super::api_server::{ApiServer, Port};
use super::machine::Machine;
use super::settings::TOKEN;
use super::valve::Valve;
use crate::network::{Address, CLIENTS};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt, StreamExt, TryStreamExt};
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{HeaderValue, Method, Request, Response};
use http_body_util::{BodyExt, Full};
use hyper::client::conn::http2::{Builder, SendRequest};
use hyper_util::rt::{TokioExecutor, TokioIo};
use pintle_guarantees::{Body, Connection, Options, SendError, Workload};
use serde_json::Value;
use std::future::pending;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::Mutex;
use tokio::task::JoinHandle;
use tokio::time::timeout;

/// Flow control window of a stream: so small that a slow client soon blocks the server.
const STREAM_WINDOW: u32 = 16 << 10;
/// Timeout of [`ServerConnection::call`].
const CALL_TIMEOUT: Duration = Duration::from_secs(2);

/// Connects to one API server, and again when the connection has ended.
#[derive(Debug)]
pub(super) struct ServerConnection {
    port: Port,
    /// The events of its watches pass through it.
    watches: Valve,
    sender: Mutex<Option<SendRequest<Full<Bytes>>>>,
}

impl ServerConnection {
    pub(super) fn new(port: Port, watches: Valve) -> ServerConnection {
        ServerConnection { port, watches, sender: Mutex::default() }
    }

    /// Sends a request that is not part of the workload. Returns the body of a 2xx response, or else what has
    /// happened.
    pub(super) async fn call(&self, method: Method, target: &str, body: &Value) -> Result<Value, String> {
        let request = Request::builder().method(method).uri(target).header(CONTENT_TYPE, "application/json");
        let body = if body.is_null() { Bytes::new() } else { body.to_string().into() };
        let request = request.body(body).map_err(|error| error.to_string())?;

        let exchange = async {
            let response = self.exchange(request).await.map_err(|error| error.to_string())?;
            let status = response.status();
            let chunks: Vec<Bytes> =
                response.into_body().try_collect().await.map_err(|error| error.to_string())?;
            let body = chunks.concat();
            if !status.is_success() {
                return Err(format!("{status}: {}", String::from_utf8_lossy(&body).trim_end()));
            }
            serde_json::from_slice(&body).map_err(|error| error.to_string())
        };
        timeout(CALL_TIMEOUT, exchange).await.map_err(|_| "timed out".to_owned())?
    }

    /// Whether the server passes `/readyz`.
    pub(super) async fn is_ready(&self) -> bool {
        let request = Request::get("/readyz").body(Bytes::new()).expect("the path is valid");

        let Ok(Ok(response)) = timeout(CALL_TIMEOUT, self.exchange(request)).await else { return false };
        response.status().is_success()
    }

    async fn exchange(&self, request: Request<Bytes>) -> Result<Response<Body>, SendError> {
        let is_watch = request.uri().query().is_some_and(|query| query.contains("watch="));
        let request = complete(request).map_err(|error| SendError::NotSent(error.to_string()))?;
        let mut sender = self.sender().await.map_err(|error| SendError::NotSent(error.to_string()))?;

        let response = sender.try_send_request(request).await.map_err(|mut failed| {
            let is_returned = failed.take_message().is_some();
            let reason = failed.into_error().to_string();
            if is_returned { SendError::NotSent(reason) } else { SendError::NoResponse(reason) }
        })?;

        Ok(response.map(|body| {
            let chunks = body.into_data_stream().map_err(io::Error::other);
            if is_watch { self.watches.pass(chunks) } else { chunks.boxed() }
        }))
    }

    async fn sender(&self) -> io::Result<SendRequest<Full<Bytes>>> {
        let mut current = self.sender.lock().await;
        if let Some(sender) = current.as_ref().filter(|sender| !sender.is_closed()) {
            return Ok(sender.clone());
        }

        let socket = self.port.connect().ok_or(io::ErrorKind::ConnectionRefused)?;
        let mut builder = Builder::new(TokioExecutor::new());
        builder.initial_stream_window_size(STREAM_WINDOW);
        let (sender, driver) = builder.handshake(TokioIo::new(socket)).await.map_err(io::Error::other)?;
        // It ends with the connection, or with the machine of the clients.
        Handle::current().spawn(driver);

        Ok(current.insert(sender).clone())
    }
}

impl Connection for ServerConnection {
    fn send(&self, request: Request<Bytes>) -> BoxFuture<'_, Result<Response<Body>, SendError>> {
        self.exchange(request).boxed()
    }
}

/// Adds the host and the credentials.
fn complete(mut request: Request<Bytes>) -> Result<Request<Full<Bytes>>, http::Error> {
    *request.uri_mut() = format!("https://kubernetes{}", request.uri()).parse()?;
    request.headers_mut().insert(AUTHORIZATION, HeaderValue::try_from(format!("Bearer {TOKEN}"))?);
    Ok(request.map(Full::new))
}

/// The machine of all clients.
pub(super) struct Clients {
    /// One for each API server.
    pub(super) connections: Vec<Arc<ServerConnection>>,
    /// For each API server, the valve of the watches on it.
    pub(super) watches: Vec<Valve>,
    machine: Machine,
}

impl Clients {
    pub(super) fn new(servers: &[ApiServer]) -> Clients {
        let watches: Vec<Valve> = servers.iter().map(|_| Valve::default()).collect();
        let connect = |(server, valve): (&ApiServer, &Valve)| {
            Arc::new(ServerConnection::new(server.port.clone(), valve.clone()))
        };
        let connections = servers.iter().zip(&watches).map(connect).collect();

        Clients { connections, watches, machine: Machine::new(CLIENTS, 0) }
    }

    pub(super) fn start_workload(&self, options: Options) -> Workload {
        let connections =
            self.connections.iter().map(|connection| Arc::clone(connection) as Arc<dyn Connection>).collect();
        let _entered = self.machine.handle().enter();
        Workload::start(connections, options)
    }

    /// Runs a client, until the end of the run at the latest.
    pub(super) fn spawn<T: Send + 'static>(
        &self,
        client: impl Future<Output = T> + Send + 'static,
    ) -> JoinHandle<T> {
        self.machine.handle().spawn(client)
    }

    pub(super) fn step(&mut self, now: u64, receivers: &[Address]) {
        if self.machine.is_due(now, receivers) {
            self.machine.run(now, 0, pending::<()>());
        }
    }
}
