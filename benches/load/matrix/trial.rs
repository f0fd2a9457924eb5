//! Runs one cell on a server that has just started.

use super::cell::{Cell, NEW_LABEL, Verb};
use super::observer::{NEIGHBOUR, Observed, Observer, small_write};
use super::shape::NAME;
use crate::client::{Client, Pool, drain, successful_body};
use crate::control_plane::ControlPlane;
use crate::failure::Failure;
use crate::namespaces::create_user;
use crate::retry::retry;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use http::StatusCode;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use pintle_benches::usage;
use pintle_meta::Object;
use pintle_soak::Call;
use pintle_soak::media_type::MERGE_PATCH;
use pintle_transport::ApiEndpoint;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// Time in which the server has to serve the first request of a cell.
const FIRST_RESPONSE_TIMEOUT: Duration = Duration::from_secs(120);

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
    plane: &ControlPlane,
    duration: Duration,
) -> Result<Measurements, Failure> {
    let mut admin = Client::connect(&plane.admin_endpoint()?).await?;
    let user = authorized_user(plane, &mut admin, NAME).await?;
    let neighbour = authorized_user(plane, &mut admin, NEIGHBOUR).await?;
    let mut resource_version = cell.shape.store(&mut admin).await?;
    if cell.verb == Verb::Event {
        // A change of the CRD may have expired the revision of the object.
        let list = admin.fetch(&Call::get("/api/v1/namespaces?limit=1")).await?;
        resource_version = list.resource_version().to_owned();
    }
    let call = &cell.request(&resource_version);

    let pool = Pool::open(&user, cell.clients).await?;
    let requests = FuturesUnordered::new();
    for number in 0..cell.clients {
        let mut client = pool.client(number);
        let watch = if cell.verb == Verb::Event { Some(client.must_open(call).await?) } else { None };
        requests.push(async move {
            match watch {
                Some(watch) => first_event(watch).await,
                None => send(cell, client, call).await,
            }
        });
    }

    let pid = plane.apiserver_pid();
    let observer = Observer::start(pid, plane.admin_endpoint()?, neighbour).await?;
    let cpu_before = usage::cpu(pid)?;
    let (responses, ()) = tokio::try_join!(count(requests, duration), cause_event(cell, &mut admin))?;

    let cpu = usage::cpu(pid)?.saturating_sub(cpu_before);
    Ok(Measurements { responses, cpu, observed: observer.finish().await? })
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

async fn cause_event(cell: Cell, admin: &mut Client) -> Result<(), Failure> {
    if cell.verb != Verb::Event {
        return Ok(());
    }
    let object = format!("{}/{NAME}", cell.shape.collection("v1"));
    admin.discard(&Call::patch(object, MERGE_PATCH, NEW_LABEL)).await
}

async fn count(
    mut requests: FuturesUnordered<impl Future<Output = Result<Outcome, Failure>>>,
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
            Ok(Outcome::Rejected) | Err(Failure::Call(_)) => responses.rejected += 1,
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
    if cell.is_watch() {
        return first_event(body).await;
    }
    drain(body).await?;
    Ok(Outcome::Served)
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
