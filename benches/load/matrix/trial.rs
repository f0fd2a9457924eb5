//! Runs one cell on a server that has just started.

use super::cell::{Cell, NEW_LABEL, Verb};
use super::observer::{NEIGHBOUR, Observed, Observer, small_write};
use super::sample::{NAME, Sample, namespace};
use super::shape::{Counts, Shape};
use crate::client::{Client, Pool, drain, successful_body};
use crate::control_plane::ControlPlane;
use crate::failure::Failure;
use crate::listing::InitialEvents;
use crate::namespaces::create_user;
use crate::progress::for_each;
use crate::retry::retry;
use crate::webhook::Webhook;
use futures_util::{Stream, StreamExt, stream};
use http::StatusCode;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use pintle_benches::usage;
use pintle_meta::Object;
use pintle_soak::Call;
use pintle_soak::media_type::MERGE_PATCH;
use pintle_transport::ApiEndpoint;
use std::net::Ipv4Addr;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// Time in which the server has to serve the first request of a cell.
const FIRST_RESPONSE_TIMEOUT: Duration = Duration::from_secs(120);
const WEBHOOK_DELAY: Duration = Duration::from_millis(5);
/// Number of requests in flight while a cell is prepared.
const CONCURRENT_WRITES: usize = 4;

#[derive(Debug, Default)]
pub(super) struct Measurements {
    pub(super) responses: Responses,
    /// CPU time of the server.
    pub(super) cpu: Duration,
    pub(super) observed: Observed,
}

/// The other requests were still waiting at the end.
#[derive(Debug, Default)]
pub(super) struct Responses {
    pub(super) served: usize,
    /// With 429, or by closing the connection. A server may protect itself in both ways.
    pub(super) rejected: usize,
}

enum Outcome {
    Served,
    Rejected,
}

/// The cell ends after `duration`, once a request has been served.
pub(super) async fn run(
    cell: Cell,
    counts: Counts,
    plane: &ControlPlane,
    duration: Duration,
) -> Result<Measurements, Failure> {
    let mut admin = Client::connect(&plane.admin_endpoint()?).await?;
    let neighbour = authorized_user(plane, &mut admin, NEIGHBOUR).await?;
    let samples = cell.shape.samples(counts);
    let pools = connect_users(cell, &samples, plane, &mut admin).await?;

    let webhook = match cell.shape {
        Shape::Webhook => Some(Webhook::start(Ipv4Addr::LOCALHOST.into(), &["h2"], WEBHOOK_DELAY).await?),
        _ => None,
    };
    let calls = store(cell, &samples, counts, webhook.as_ref(), &mut admin).await?;

    // A watch that waits for its event occupies its client.
    let request_count = if cell.verb == Verb::Event { cell.clients } else { cell.clients.max(samples.len()) };
    let mut requests = Vec::new();
    for (number, (sample, call)) in samples.iter().zip(&calls).cycle().take(request_count).enumerate() {
        let mut client = pools[sample.user].client(number / pools.len());
        let watch = if cell.verb == Verb::Event { Some(client.must_open(call).await?) } else { None };
        requests.push(async move {
            match watch {
                Some(watch) => first_event(watch).await,
                None => send(cell, client, call).await,
            }
        });
    }
    let outcomes = stream::iter(requests).buffer_unordered(cell.clients);

    let pid = plane.apiserver_pid();
    let observer = Observer::start(pid, plane.admin_endpoint()?, neighbour).await?;
    let cpu_before = usage::cpu(pid)?;
    let (responses, ()) =
        tokio::try_join!(count(outcomes, duration), cause_events(cell, &samples, &mut admin))?;

    let cpu = usage::cpu(pid)?.saturating_sub(cpu_before);
    Ok(Measurements { responses, cpu, observed: observer.finish().await? })
}

/// Creates the users of the samples, and opens the connections of each.
async fn connect_users(
    cell: Cell,
    samples: &[Sample],
    plane: &ControlPlane,
    admin: &mut Client,
) -> Result<Vec<Pool>, Failure> {
    let users = samples.last().map_or(0, |last| last.user + 1);
    let mut pools = Vec::new();
    for user in 0..users {
        let endpoint = authorized_user(plane, admin, &namespace(user)).await?;
        pools.push(Pool::open(&endpoint, cell.clients.div_ceil(users)).await?);
    }
    Ok(pools)
}

/// Stores the samples, and returns the request of the cell for each.
async fn store(
    cell: Cell,
    samples: &[Sample],
    counts: Counts,
    webhook: Option<&Webhook>,
    admin: &mut Client,
) -> Result<Vec<Call>, Failure> {
    let server = webhook.map(|webhook| &webhook.server);
    let store_sample = async |number: usize| samples[number].store(&mut admin.share(), server).await;
    let mut resource_versions = for_each(samples.len(), CONCURRENT_WRITES, "CRDs", store_sample).await?;

    if cell.shape == Shape::Webhook {
        let create = async |number| {
            admin.share().discard(&samples[0].create("v1", &format!("more-{number}"), "")).await
        };
        for_each(counts.objects - 1, CONCURRENT_WRITES, "objects", create).await?;
    }
    if cell.verb == Verb::Event {
        // A change of the CRD may have expired the revision of the object.
        let list = admin.fetch(&Call::get("/api/v1/namespaces?limit=1")).await?;
        resource_versions.fill(list.resource_version().to_owned());
    }

    let stored = samples.iter().zip(&resource_versions);
    Ok(stored.map(|(sample, resource_version)| cell.request(*sample, resource_version)).collect())
}

async fn authorized_user(
    plane: &ControlPlane,
    admin: &mut Client,
    namespace: &str,
) -> Result<ApiEndpoint, Failure> {
    let endpoint = plane.endpoint(Some(&create_user(admin, namespace).await?))?;
    let mut client = Client::connect(&endpoint).await?;
    retry(async || client.discard(&small_write(namespace)).await).await?;
    Ok(endpoint)
}

/// Changes each sample that is watched.
async fn cause_events(cell: Cell, samples: &[Sample], admin: &mut Client) -> Result<(), Failure> {
    if cell.verb != Verb::Event {
        return Ok(());
    }

    for sample in samples.iter().take(cell.clients) {
        let object = format!("{}/{NAME}", sample.collection("v1"));
        let patch = Call::patch(object, MERGE_PATCH, NEW_LABEL);
        // While the server sends the events of earlier samples, it may respond with 429.
        retry(async || admin.discard(&patch).await).await?;
    }
    Ok(())
}

async fn count(
    mut requests: impl Stream<Item = Result<Outcome, Failure>> + Unpin,
    duration: Duration,
) -> Result<Responses, Failure> {
    let started = Instant::now();
    let mut responses = Responses::default();
    loop {
        let limit = if responses.served == 0 { FIRST_RESPONSE_TIMEOUT } else { duration };
        let Ok(Some(outcome)) = timeout_at(started + limit, requests.next()).await else {
            return Ok(responses);
        };
        match outcome {
            Ok(Outcome::Served) => responses.served += 1,
            Ok(Outcome::Rejected) => responses.rejected += 1,
            Err(failure) if failure.is_lost_connection() => responses.rejected += 1,
            Err(failure) => return Err(failure),
        }
    }
}

async fn send(cell: Cell, mut client: Client, call: &Call) -> Result<Outcome, Failure> {
    let (status, body) = client.open(call.to_request()?).await?;
    if status == StatusCode::TOO_MANY_REQUESTS {
        return Ok(Outcome::Rejected);
    }

    let body = successful_body(call, status, body).await?;
    match cell.verb {
        Verb::StreamingList => initial_events(body).await,
        Verb::Watch => first_event(body).await,
        _ => drain(body).await.map(|_| Outcome::Served),
    }
}

/// A watch that has begun can only be rejected by its end, or by an `ERROR` event.
async fn initial_events(mut watch: Incoming) -> Result<Outcome, Failure> {
    match InitialEvents::read(&mut watch).await? {
        InitialEvents::Complete { .. } => Ok(Outcome::Served),
        InitialEvents::Aborted { tail } if tail.contains("ERROR") && !tail.contains("TooManyRequests") => {
            Err(Failure::Server(format!("the streaming list has failed: {tail}")))
        }
        InitialEvents::Aborted { .. } => Ok(Outcome::Rejected),
    }
}

/// The server has done the work for an event when its first bytes arrive. They have its type, also in protobuf.
async fn first_event(mut watch: Incoming) -> Result<Outcome, Failure> {
    let Some(frame) = watch.frame().await else { return Ok(Outcome::Rejected) };
    let bytes = frame?.into_data().unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    if text.contains("ERROR") {
        return Err(Failure::Server(format!("the watch has failed: {}", text.trim_end())));
    }
    Ok(Outcome::Served)
}
