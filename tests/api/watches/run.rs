//! One run: the workload of `pintle-guarantees` while each API server is replaced, then its checks.
//!
//! The connection of the workload to the load balancer behaves like client-go: it reconnects, and repeats a request
//! that no server has processed or that got a Retry-After header.
//!
//! It also holds back each request but watches until the test allows it. So a run is the same amount of work on a
//! fast and on a slow machine.

use super::fleet::{APISERVERS, Fleet, Loss};
use crate::fixtures::json_text;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{StreamExt, TryStreamExt, stream};
use http::{Request, Response};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use parking_lot::Mutex;
use pintle_catalog::catalog;
use pintle_guarantees::{
    Body, Call, Moment, Options, Recording, Scenario, SendError, StorageHistory, StoredChange, Summary,
    Violation, WatchEnd, Workload, check, check_against_storage,
};
use pintle_meta::GroupVersion;
use pintle_schema::protobuf::Envelope;
use pintle_storage::etcd::Etcd;
use pintle_storage::{Event, KeyRange, Revision, Storage, WatchRequest, WatchUpdate};
use pintle_testkit::eventually;
use pintle_tests::{Connection, Protocol, TOKEN, is_long_run, pintle, request, was_not_processed};
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::sleep;

/// Maximum number of violations to print; the first ones are the most useful.
const VIOLATIONS_PRINTED: usize = 5;
/// Number of revisions that compactions keep.
const REVISIONS_KEPT: u64 = 10;
/// Time limit for one request and for the end of the workload. Only a hang reaches it.
const TIMEOUT: Duration = Duration::from_secs(900);

/// Delay before the next attempt.
const RETRY_PAUSE: Duration = Duration::from_millis(20);
/// Interval between two looks at the permits. It is far shorter than the time for half a batch of requests.
const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// One of this many requests closes its connection, so that the clients also reach new servers.
const RECONNECT_ONE_IN: u32 = 10;

/// What happens during a run.
#[derive(Debug)]
pub(super) struct Faults {
    /// How each API server ends.
    pub(super) losses: [Loss; APISERVERS],
    pub(super) compacts: bool,
    /// Program of the previous release, which three storage members and all API servers run at first.
    pub(super) upgrades_from: Option<PathBuf>,
}

/// Runs the workload and checks its recording. Returns the servers, which still run.
pub(super) async fn run(faults: &Faults) -> Fleet {
    let seed = pintle_skip::seed();
    println!("PINTLE_SEED={seed} {faults:?}");
    let mut random = StdRng::seed_from_u64(seed);

    // There is one batch of requests at the start, and one before and one after each replacement.
    let requests = variable("PINTLE_WATCH_OPERATIONS").unwrap_or(if is_long_run() { 3_000 } else { 600 });
    let batch = requests as usize / (1 + 2 * APISERVERS);

    let mut fleet = match &faults.upgrades_from {
        Some(program) => Fleet::start(program, 3).await,
        None => Fleet::start(pintle(), 1).await,
    };
    let connection = Arc::new(BalancedConnection::new(fleet.balancer.address(), fleet.certificate(), seed));
    let mut workload = Workload::start(vec![connection.clone()], options(seed));
    connection.allow(batch).await;

    let mut storage_restarts = None;
    if faults.upgrades_from.is_some() {
        let begun = workload.history().now();
        for index in 0..3 {
            connection.allow(batch).await;
            fleet.upgrade_member(index).await;
        }
        storage_restarts = Some(begun..workload.history().now());
    }

    let storage = fleet.plan.storage();
    let mut stored = StorageHistory { revision: Revision::FIRST.get(), ..StorageHistory::default() };
    for (index, loss) in faults.losses.into_iter().enumerate() {
        connection.allow(batch).await;
        fleet.replace(index, loss, random.random(), random.random()).await;

        connection.allow(batch).await;
        if faults.compacts {
            read_changes(&storage, &mut stored).await;
            // A compaction that overtakes a watch cache rightly ends all its watches, also those of later revisions.
            fleet.wait_for_caches(stored.revision).await;
            stored.compacted = stored.revision - REVISIONS_KEPT;
            storage.compact(Revision::new(stored.compacted)).await.unwrap();
        }
    }

    connection.until_bookmark().await;
    // `finish` first tells the clients to stop, so they send only their last requests.
    let ((recording, errors), ()) = tokio::join!(biased; workload.finish(), async { connection.allow_all() });
    read_changes(&storage, &mut stored).await;

    let mut violations = check_against_storage(&recording, &stored);
    violations.extend(check(&recording));
    assert_no_violations(&recording, &violations);
    assert!(errors.is_empty(), "{errors:?}");
    assert_served(&recording, faults, storage_restarts);
    fleet
}

fn variable(name: &str) -> Option<u64> {
    std::env::var(name).ok().map(|text| text.parse().unwrap())
}

fn options(seed: u64) -> Options {
    Options {
        scenarios: vec![Scenario::Objects, Scenario::Pods],
        has_all_selectors: true,
        pause: Duration::from_millis(20),
        request_timeout: TIMEOUT,
        settle_timeout: TIMEOUT,
        ..Options::new(seed, "watched".to_owned())
    }
}

/// Adds the changes up to the current revision, from a watch on storage that bypasses the API servers.
async fn read_changes(storage: &Etcd, stored: &mut StorageHistory) {
    let newest = storage.revision().await.unwrap().get();
    let request = WatchRequest::new(KeyRange::all()).from(Revision::new(stored.revision + 1));
    let mut updates = storage.watch(request).await.unwrap();

    while stored.revision < newest {
        let update = updates.next().await.unwrap().unwrap();
        stored.revision = stored.revision.max(update.revision().get());
        if let WatchUpdate::Events(events) = update {
            stored.changes.extend(events.iter().filter_map(stored_change));
        }
    }
}

/// `None` unless the event is of a ConfigMap or a Pod.
fn stored_change(event: &Event) -> Option<StoredChange> {
    let segments: Vec<&str> = str::from_utf8(event.key()).unwrap().split('/').collect();
    let ["", "registry", resource @ ("configmaps" | "pods"), _namespace, name] = segments[..] else {
        return None;
    };

    let object = match event {
        Event::Put { kv, .. } => Some(decode(kv.bytes().unwrap())),
        Event::Delete { .. } => None,
    };
    let revision = event.revision().get();
    Some(StoredChange { revision, resource: resource.to_owned(), name: name.to_owned(), object })
}

fn decode(bytes: &[u8]) -> serde_json::Value {
    let envelope = Envelope::read(bytes).unwrap();
    let kind = GroupVersion::parse(&envelope.api_version).unwrap().with_kind(&envelope.kind);
    let document = envelope.document(catalog().kind(&kind).unwrap()).unwrap();

    serde_json::from_str(&json_text(&document)).unwrap()
}

fn assert_no_violations(recording: &Recording, violations: &[Violation]) {
    let first: Vec<String> =
        violations.iter().take(VIOLATIONS_PRINTED).map(|violation| violation.render(recording)).collect();
    assert!(violations.is_empty(), "{} violations:\n{}", violations.len(), first.join("\n"));

    let summary = Summary::of(recording);
    println!("{summary}");
    assert_eq!(summary.unchecked(), []);
    assert!(recording.watches.iter().any(|watch| watch.end != WatchEnd::Closed), "no watch was interrupted");
}

/// The guarantees allow any request to fail. Here only a kill may break a connection, and only the restart of a
/// storage member may cause a 5xx.
fn assert_served(recording: &Recording, faults: &Faults, storage_restarts: Option<Range<Moment>>) {
    let has_kills = faults.losses.contains(&Loss::Killed);
    let overlaps_restarts = |call: &Call| {
        storage_restarts.as_ref().is_some_and(|span| call.begun < span.end && span.start < call.ended)
    };

    for call in &recording.calls {
        let is_list_or_watch = call.parameter("limit").is_some() || call.parameter("watch").is_some();
        let is_expected = match call.code() {
            None => has_kills,
            Some(200 | 201) => true,
            // The workload provokes these with its requests for single objects.
            Some(404 | 409 | 422) => !is_list_or_watch,
            Some(410) => faults.compacts,
            Some(500..) => overlaps_restarts(call),
            Some(_) => false,
        };
        assert!(is_expected, "{call}: {}", call.response());
    }

    for watch in &recording.watches {
        let is_broken = matches!(watch.end, WatchEnd::Failed(_));
        assert!(has_kills || !is_broken, "{}: {:?}", recording.calls[watch.call.0], watch.end);
    }
}

#[derive(Debug)]
struct BalancedConnection {
    address: SocketAddr,
    certificate: PathBuf,
    /// Connections without a request. They take turns, so that consecutive requests reach different servers.
    idle: Mutex<VecDeque<Connection>>,
    /// One permit for each request that may still be sent. Once it is closed, all requests may.
    allowed: Semaphore,
    /// Whether a watch got a bookmark other than the end of its initial events.
    has_bookmark: Arc<AtomicBool>,
    /// Decides after which requests a connection is closed.
    random: Mutex<StdRng>,
}

impl BalancedConnection {
    fn new(address: SocketAddr, certificate: PathBuf, seed: u64) -> BalancedConnection {
        BalancedConnection {
            address,
            certificate,
            idle: Mutex::default(),
            allowed: Semaphore::new(0),
            has_bookmark: Arc::default(),
            random: Mutex::new(StdRng::seed_from_u64(seed)),
        }
    }

    /// Allows this many more requests, and waits until half of them are sent. The others are then in flight during
    /// the next step of the test.
    async fn allow(&self, requests: usize) {
        self.allowed.add_permits(requests);
        eventually!(every = POLL_INTERVAL, self.allowed.available_permits() <= requests / 2).await;
    }

    /// Allows any number of requests, which the clients need to read the final state.
    fn allow_all(&self) {
        self.allowed.close();
    }

    async fn until_bookmark(&self) {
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

        let reconnects = self.random.lock().random_ratio(1, RECONNECT_ONE_IN);
        if !reconnects {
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
        let target = original.uri().to_string();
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
