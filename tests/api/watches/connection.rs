//! The connection of the workload to the load balancer. It behaves like client-go: it reconnects, and repeats a
//! request that no server has processed or that got a Retry-After header.
//!
//! It also holds back each request but watches until the test allows it. So a run is the same amount of work on a
//! fast and on a slow machine.

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{StreamExt, TryStreamExt, stream};
use http::{Request, Response};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use parking_lot::Mutex;
use pintle_guarantees::{Body, SendError};
use pintle_testkit::eventually;
use pintle_tests::{Connection, Protocol, TOKEN, request, was_not_processed};
use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::sleep;

/// Delay before the next attempt.
const RETRY_PAUSE: Duration = Duration::from_millis(20);
/// Interval between two looks at the permits. It is far shorter than the time for half a batch of requests.
const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// One of this many requests closes its connection, so that the clients also reach new servers.
const RECONNECT_ONE_IN: u32 = 10;

#[derive(Debug)]
pub(super) struct BalancedConnection {
    address: SocketAddr,
    certificate: PathBuf,
    /// Connections without a request. They take turns, so that consecutive requests reach different servers.
    idle: Mutex<VecDeque<Connection>>,
    /// One permit for each request that may still be sent. Once it is closed, all requests may.
    allowed: Semaphore,
    /// Whether lists keep their `limit`. Without one they come in a single page.
    pub(super) has_pages: AtomicBool,
    /// Whether a watch got a bookmark other than the end of its initial events.
    has_bookmark: Arc<AtomicBool>,
}

impl BalancedConnection {
    pub(super) fn new(address: SocketAddr, certificate: PathBuf) -> BalancedConnection {
        BalancedConnection {
            address,
            certificate,
            idle: Mutex::default(),
            allowed: Semaphore::new(0),
            has_pages: AtomicBool::new(true),
            has_bookmark: Arc::default(),
        }
    }

    /// Allows this many more requests, and waits until half of them are sent. The others are then in flight during
    /// the next step of the test.
    pub(super) async fn allow(&self, requests: usize) {
        self.allowed.add_permits(requests);
        eventually!(every = POLL_INTERVAL, self.allowed.available_permits() <= requests / 2).await;
    }

    /// Allows any number of requests, which the clients need to read the final state.
    pub(super) fn allow_all(&self) {
        self.allowed.close();
    }

    pub(super) async fn until_bookmark(&self) {
        eventually!(self.has_bookmark.load(Ordering::SeqCst), "no watch gets a bookmark").await;
    }

    async fn exchange(&self, request: Request<Bytes>) -> Result<Response<Body>, SendError> {
        let no_response = |error: hyper::Error| SendError::NoResponse(format!("{error:?}"));

        // Each watch has a new connection, so that it resumes on any server.
        if request.uri().query().is_some_and(|query| query.contains("watch=true")) {
            let (connection, response) = self.open(None, &request).await.map_err(no_response)?;
            return Ok(response.map(|body| self.events(connection, body)));
        }

        if let Ok(permit) = self.allowed.acquire().await {
            permit.forget();
        }
        let idle = self.idle.lock().pop_front();
        let (connection, response) = self.open(idle, &request).await.map_err(no_response)?;
        let (head, body) = response.into_parts();
        let body = body.collect().await.map_err(no_response)?.to_bytes();

        if !rand::random_ratio(1, RECONNECT_ONE_IN) {
            self.idle.lock().push_back(connection);
        }
        Ok(Response::from_parts(head, stream::iter([Ok(body)]).boxed()))
    }

    /// Sends a request until a server processes it, first on the `idle` connection and then on new ones.
    async fn open(
        &self,
        mut idle: Option<Connection>,
        original: &Request<Bytes>,
    ) -> hyper::Result<(Connection, Response<Incoming>)> {
        let mut target = original.uri().to_string();
        if !self.has_pages.load(Ordering::SeqCst) {
            target = target.replace("limit=", "ignored=");
        }

        loop {
            let mut attempt = request(
                original.method().as_str(),
                &target,
                &[("authorization", TOKEN)],
                original.body().clone(),
            );
            attempt.headers_mut().extend(original.headers().clone());

            let connection = match idle.take() {
                Some(connection) => Ok(connection),
                None => Connection::to(self.address, &self.certificate, Protocol::H2).await,
            };
            // The load balancer may have chosen a server that is just stopping.
            if let Ok(mut connection) = connection {
                match connection.open(attempt).await {
                    // The server is not ready yet.
                    Ok(response) if response.headers().contains_key("retry-after") => {}
                    Ok(response) => return Ok((connection, response)),
                    Err(error) if was_not_processed(&error) => {}
                    Err(error) => return Err(error),
                }
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    /// The body of a watch, which keeps its connection open.
    fn events(&self, connection: Connection, body: Incoming) -> Body {
        let has_bookmark = Arc::clone(&self.has_bookmark);
        let inspect = move |piece: &Bytes| {
            let _open = &connection;
            let text = String::from_utf8_lossy(piece);
            if text.contains("BOOKMARK") && !text.contains("initial-events-end") {
                has_bookmark.store(true, Ordering::SeqCst);
            }
        };

        body.into_data_stream().inspect_ok(inspect).map_err(io::Error::other).boxed()
    }
}

impl pintle_guarantees::Connection for BalancedConnection {
    fn send(&self, request: Request<Bytes>) -> BoxFuture<'_, Result<Response<Body>, SendError>> {
        Box::pin(self.exchange(request))
    }
}
