//! Clients that a flood must not hurt. Like a controller, each waits for a response before its next request.
//!
//! They still share the cores with the flood and the server, and decrypting a list costs about as much as
//! sending it.

use super::fixtures::{LEASE, VICTIM, pod_path};
use super::tally::{Outcome, Tally};
use crate::client::Client;
use crate::encoding::Encoding::Json;
use crate::failure::Failure;
use http::StatusCode;
use pintle_meta::Object;
use pintle_soak::Call;
use pintle_soak::media_type::JSON;
use pintle_transport::ApiEndpoint;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Interval, MissedTickBehavior, interval, sleep};

/// Interval of renewals, and that of gets.
const REQUEST_INTERVAL: Duration = Duration::from_millis(10);
const PROBE_INTERVAL: Duration = Duration::from_millis(200);
/// Update of the Lease. It has a new holder, because servers don't store an update that changes nothing.
const RENEWAL: &str = r#"{"metadata":{"name":"leader","resourceVersion":"$version"},
            "spec":{"holderIdentity":"after-$version"}}"#;

/// Signal that lasts until the end of the phase.
#[derive(Clone)]
pub(super) struct Running(pub(super) watch::Receiver<()>);

impl Running {
    /// Waits for the next tick. Returns false when the phase is over.
    async fn next(&self, ticks: &mut Interval) -> bool {
        ticks.tick().await;
        self.0.has_changed().is_ok()
    }

    pub(super) async fn ended(mut self) {
        while self.0.changed().await.is_ok() {}
    }
}

/// Renews the Lease with updates, as leader election does.
pub(super) async fn renew_lease(
    endpoint: &ApiEndpoint,
    mut client: Client,
    tally: &Tally,
    running: &Running,
) -> Result<(), Failure> {
    let mut resource_version = None;
    let mut ticks = ticks(REQUEST_INTERVAL);

    while running.next(&mut ticks).await {
        let outcome = tally.record("Lease renewal", renew(&mut client, &mut resource_version)).await?;
        reconnect_after_failure(outcome, endpoint, &mut client).await;
    }
    Ok(())
}

pub(super) async fn get_pod(
    endpoint: &ApiEndpoint,
    mut client: Client,
    tally: &Tally,
    running: &Running,
) -> Result<(), Failure> {
    let get = Json.get(pod_path(VICTIM, 0));

    // Gets alternate with renewals.
    sleep(REQUEST_INTERVAL / 2).await;
    let mut ticks = ticks(REQUEST_INTERVAL);

    while running.next(&mut ticks).await {
        let request = async { Ok(client.request(&get).await?.status) };
        let outcome = tally.record("get of a Pod", request).await?;
        reconnect_after_failure(outcome, endpoint, &mut client).await;
    }
    Ok(())
}

/// Probes `/livez` as a kubelet does: without credentials, and on a new connection each time.
pub(super) async fn probe_livez(
    endpoint: &ApiEndpoint,
    tally: &Tally,
    running: &Running,
) -> Result<(), Failure> {
    let mut ticks = ticks(PROBE_INTERVAL);

    while running.next(&mut ticks).await {
        let probe = async {
            let mut client = Client::connect(endpoint).await?;
            Ok(client.request(&Json.get("/livez")).await?.status)
        };
        tally.record("/livez", probe).await?;
    }
    Ok(())
}

/// Replaces a connection that may be lost. If that fails, the next request fails too, and is counted.
async fn reconnect_after_failure(outcome: Outcome, endpoint: &ApiEndpoint, client: &mut Client) {
    if outcome == Outcome::Failed
        && let Ok(connected) = Client::connect(endpoint).await
    {
        *client = connected;
    }
}

/// Updates the Lease, after a get if its resourceVersion is unknown.
async fn renew(client: &mut Client, known_version: &mut Option<String>) -> Result<StatusCode, Failure> {
    let resource_version = match known_version.take() {
        Some(version) => version,
        None => {
            let response = client.request(&Json.get(LEASE)).await?;
            if !response.status.is_success() {
                return Ok(response.status);
            }
            resource_version_of(&response.body)?
        }
    };

    let lease = RENEWAL.replace("$version", &resource_version);
    let response = client.request(&Call::update(LEASE, &lease).accept(JSON)).await?;

    if response.status.is_success() {
        *known_version = Some(resource_version_of(&response.body)?);
    }
    Ok(response.status)
}

fn resource_version_of(object: &[u8]) -> Result<String, Failure> {
    Ok(Json.decode(object)?.resource_version().to_owned())
}

fn ticks(period: Duration) -> Interval {
    let mut ticks = interval(period);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    ticks
}
