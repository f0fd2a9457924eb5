//! Client behind the load balancer that behaves like client-go: it reconnects, and repeats requests that no
//! server has processed or that got a Retry-After header.

use super::guarantees::Fault;
use super::history::{Item, Kind, ObservedEvent, State};
use http::Response;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use parking_lot::Mutex;
use pintle_meta::value::parse;
use pintle_meta::{Object, Value};
use pintle_testkit::eventually;
use pintle_tests::{Connection, JsonLines, Protocol, TOKEN, request, was_not_processed};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::sleep;

/// Delay before the next attempt.
const PAUSE: Duration = Duration::from_millis(20);
/// Maximum number of attempts for one request.
const ATTEMPTS: usize = 6000;

/// State that all clients of a run share.
#[derive(Debug)]
pub(crate) struct World {
    pub(crate) address: SocketAddr,
    pub(crate) certificate: PathBuf,
    /// Whether servers are only stopped gracefully, so that no request may fail.
    pub(crate) orderly: bool,
    /// Whether storage members restart. API servers of the first release don't wait for the election of a new
    /// leader, and requests may fail then.
    pub(crate) storage_restarts: AtomicBool,
    /// Newest revision of an acknowledged write.
    pub(crate) acknowledged: AtomicU64,
    pub(crate) faults: Mutex<Vec<Fault>>,
}

impl World {
    pub(crate) fn fault(&self, fault: Fault) {
        self.faults.lock().push(fault);
    }

    pub(crate) fn acknowledge(&self, revision: u64) {
        self.acknowledged.fetch_max(revision, Ordering::SeqCst);
    }
}

#[derive(Debug)]
pub(crate) struct Client {
    pub(crate) world: Arc<World>,
    connection: Option<Connection>,
}

/// The connection broke after the request was sent, or storage did; the server may have processed it.
#[derive(Debug)]
pub(crate) struct Unknown;

impl Client {
    pub(crate) fn new(world: &Arc<World>) -> Client {
        Client { world: Arc::clone(world), connection: None }
    }

    /// Sends a request until a server processes it, and returns the response.
    pub(crate) async fn open(
        &mut self,
        method: &str,
        path: &str,
        body: &str,
    ) -> Result<Response<Incoming>, Unknown> {
        let world = Arc::clone(&self.world);
        let content_type =
            if method == "PATCH" { "application/merge-patch+json" } else { "application/json" };
        let headers = [("authorization", TOKEN), ("content-type", content_type), ("accept", accept(path))];

        let storage_restarts = || world.storage_restarts.load(Ordering::SeqCst);
        let may_fail = storage_restarts();
        for _ in 0..ATTEMPTS {
            let Some(connection) = self.connected().await else {
                sleep(PAUSE).await;
                continue;
            };
            match connection.open(request(method, path, &headers, body.to_owned())).await {
                // The server is not ready yet.
                Ok(response) if response.headers().contains_key("retry-after") => {
                    self.connection = None;
                    sleep(PAUSE).await;
                }
                Ok(response) if response.status().is_server_error() && (may_fail || storage_restarts()) => {
                    sleep(PAUSE).await;
                    if method != "GET" {
                        return Err(Unknown);
                    }
                }
                Ok(response) => return Ok(response),
                Err(error) if was_not_processed(&error) => self.connection = None,
                Err(error) => {
                    self.broke(&format!("{method} {path}: {error:?}"));
                    return Err(Unknown);
                }
            }
        }
        panic!("{method} {path} got no response in {ATTEMPTS} attempts");
    }

    /// Sends a request; returns the status and the document of the response.
    pub(crate) async fn send(
        &mut self,
        method: &str,
        path: &str,
        body: &str,
    ) -> Result<(u16, Value), Unknown> {
        let response = self.open(method, path, body).await?;
        let status = response.status().as_u16();
        match response.into_body().collect().await {
            Ok(whole) => Ok((status, parse(&whole.to_bytes()).unwrap())),
            Err(error) => {
                self.broke(&format!("response to {method} {path}: {error:?}"));
                Err(Unknown)
            }
        }
    }

    /// Sends a GET until the response is complete.
    pub(crate) async fn read(&mut self, path: &str) -> (u16, Value) {
        loop {
            if let Ok(response) = self.send("GET", path, "").await {
                return response;
            }
        }
    }

    /// Starts a watch; returns the status and the lines of its stream.
    pub(crate) async fn lines(&mut self, path: &str) -> Result<(u16, JsonLines), Unknown> {
        let response = self.open("GET", path, "").await?;
        Ok((response.status().as_u16(), JsonLines::new(response)))
    }

    /// Waits until `/readyz` returns 200.
    pub(crate) async fn until_ready(&mut self) {
        eventually!(self.open("GET", "/readyz", "").await.is_ok_and(|response| response.status() == 200))
            .await;
    }

    /// Drops a broken connection, which is a fault when servers are only stopped gracefully.
    pub(crate) fn broke(&mut self, what: &str) {
        self.connection = None;
        if self.world.orderly {
            self.world.fault(format!("connection broken: {what}"));
        }
    }

    /// Closes the connection, so that the next request may reach another server.
    pub(crate) fn leave(&mut self) {
        self.connection = None;
    }

    async fn connected(&mut self) -> Option<&mut Connection> {
        if self.connection.is_none() {
            let address = self.world.address;
            let certificate = &self.world.certificate;
            self.connection = Connection::to(address, certificate, Protocol::H2).await.ok();
        }
        self.connection.as_mut()
    }
}

/// Query parameter that servers ignore; with it, `accept` requests only metadata.
pub(crate) const ONLY_METADATA: &str = "&onlyMetadata";

fn accept(path: &str) -> &'static str {
    match (path.contains(ONLY_METADATA), path.contains("watch=true")) {
        (false, _) => "application/json",
        (true, true) => "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1",
        (true, false) => "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1",
    }
}

pub(crate) fn key(object: &Value) -> String {
    format!("{}/{}", object.namespace(), object.name())
}

pub(crate) fn revision(object: &Value) -> u64 {
    let text = object.text_at(&["metadata", "resourceVersion"]);
    text.parse().unwrap_or_else(|_| panic!("a resource version of {text:?}"))
}

pub(crate) fn state(object: &Value) -> State {
    let text = |keys: &[&str]| object.text_at(keys).to_owned();
    State {
        serial: text(&["metadata", "annotations", "serial"]),
        color: text(&["metadata", "labels", "color"]),
        node: text(&["spec", "nodeName"]),
        phase: text(&["status", "phase"]),
    }
}

pub(crate) fn item(object: &Value) -> Item {
    Item { key: key(object), revision: revision(object), serial: state(object).serial }
}

pub(crate) fn observed(kind: Kind, object: &Value) -> ObservedEvent {
    let Item { key, revision, serial } = item(object);
    ObservedEvent { kind, revision, key, serial }
}
