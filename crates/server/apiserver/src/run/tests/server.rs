//! One server of a test, and the requests of its administrator. The test needs `flavor = "local"`, because the future
//! of a server is not `Send`.

use crate::{ShutdownSignals, run_without_port};
use bytes::Bytes;
use futures_util::FutureExt;
use h2::client::{ResponseFuture, SendRequest};
use http::Request;
use pintle_config::Config;
use pintle_handlers::RequestHandler;
use pintle_identity::ClientCertificate;
use pintle_meta::Value;
use pintle_meta::value::parse;
use pintle_storage::StorageClusters;
use pintle_telemetry::Exporter;
use pintle_testkit::eventually;
use pintle_transport::{ServeOptions, serve_connection};
use std::fmt::Display;
use std::rc::Rc;
use std::sync::Arc;
use tokio::io::{DuplexStream, duplex};
use tokio::sync::{Mutex, mpsc};
use tokio::task::{JoinSet, spawn_local};
use tokio_util::task::{AbortOnDropHandle, TaskTracker};

/// Token of a member of `system:masters`.
pub(super) const TOKEN: &str = "a-token-for-tests";
/// Bytes that a connection takes without a reader.
const SOCKET_BYTES: usize = 64 << 10;

/// Running server. Dropping it is like a SIGKILL: it removes nothing from storage.
pub(super) struct TestServer {
    stopping: ShutdownSignals,
    port: mpsc::Sender<(DuplexStream, ClientCertificate)>,
    running: AbortOnDropHandle<()>,
}

pub(super) struct Reply {
    pub(super) status: u16,
    pub(super) text: String,
}

impl TestServer {
    pub(super) fn spawn(config: Config, storage: impl Into<StorageClusters>) -> TestServer {
        let storage = storage.into();
        let stopping = ShutdownSignals::default();
        let (port, backlog) = mpsc::channel(1);

        let signals = stopping.clone();
        let running = spawn_local(async move {
            // It survives a restart.
            let backlog = Rc::new(Mutex::new(backlog));
            let serve = |options, handler| accept(Rc::clone(&backlog), options, handler).boxed_local();
            run_without_port(config, storage, Exporter::new([]), &serve, Box::new(|_| ()), signals)
                .await
                .unwrap();
        });
        TestServer { stopping, port, running: AbortOnDropHandle::new(running) }
    }

    /// Shuts the server down, and waits until it has stopped.
    pub(super) async fn stop(self) {
        self.stopping.announced.cancel();
        self.stopping.begun.cancel();
        self.running.await.unwrap();
    }

    /// Opens an HTTP/2 connection.
    pub(super) async fn connect(&self) -> SendRequest<Bytes> {
        self.connect_with(ClientCertificate::default()).await
    }

    /// Opens an HTTP/2 connection as if its TLS handshake had this certificate.
    pub(super) async fn connect_with(&self, certificate: ClientCertificate) -> SendRequest<Bytes> {
        let (client, server) = duplex(SOCKET_BYTES);
        self.port.send((server, certificate)).await.expect("the server runs");

        let (requests, connection) = h2::client::handshake(client).await.unwrap();
        TaskTracker::new().spawn(connection);
        requests.ready().await.unwrap()
    }

    /// Sends a request with a body in JSON on a new connection. That of a PATCH is a merge patch.
    pub(super) async fn send(&self, method: &str, path: &str, body: impl Display) -> Reply {
        let content_type =
            if method == "PATCH" { "application/merge-patch+json" } else { "application/json" };
        let head = head(method, path, TOKEN, content_type);

        let (response, mut upload) = self.connect().await.send_request(head, false).unwrap();
        upload.send_data(body.to_string().into(), true).unwrap();
        Reply::read(response).await
    }

    /// Sends a request that has to succeed, and returns the document of the response.
    pub(super) async fn ok(&self, method: &str, path: &str, body: impl Display) -> Value {
        let Reply { status, text } = self.send(method, path, body).await;
        assert!(status < 300, "{method} {path}: {status} {text}");
        parse(text.as_bytes()).unwrap()
    }

    /// Polls a path until it returns this status.
    pub(super) async fn until(&self, path: &str, status: u16) {
        eventually!(self.send("GET", path, "").await.status == status, "{path} does not return {status}")
            .await;
    }
}

impl Reply {
    pub(super) async fn read(response: ResponseFuture) -> Reply {
        let (head, mut body) = response.await.unwrap().into_parts();
        let mut bytes = Vec::new();
        while let Some(data) = body.data().await {
            let data = data.unwrap();
            body.flow_control().release_capacity(data.len()).unwrap();
            bytes.extend(data);
        }
        Reply { status: head.status.as_u16(), text: String::from_utf8(bytes).unwrap() }
    }
}

pub(super) fn head(method: &str, path: &str, token: &str, content_type: &str) -> Request<()> {
    let request = Request::builder().method(method).uri(format!("https://kubernetes{path}"));
    let request = request.header("authorization", format!("Bearer {token}"));
    request.header("content-type", content_type).body(()).unwrap()
}

/// Serves connections until the shutdown closes them.
async fn accept(
    backlog: Rc<Mutex<mpsc::Receiver<(DuplexStream, ClientCertificate)>>>,
    options: ServeOptions,
    handler: RequestHandler,
) {
    let mut backlog = backlog.lock().await;
    let mut connections = JoinSet::new();
    while let Some(Some((socket, certificate))) =
        options.phases.close.run_until_cancelled(backlog.recv()).await
    {
        let options = options.clone();
        let handler = handler.clone();
        connections.spawn(async move {
            serve_connection(
                &options,
                handler,
                socket,
                true,
                ([192, 0, 2, 200], 1).into(),
                Arc::new(certificate),
            )
            .await;
        });
    }
    connections.shutdown().await;
}
