//! Clients of a flood. They share the processors with the server, so they never decode or keep a response.

use super::args::Flood;
use super::fixtures::{FLOOD, Fixtures, PodConfig, create_config_map, pod_path};
use super::tally::{Outcome, Tally};
use crate::client::Client;
use crate::encoding::Encoding::Json;
use crate::failure::Failure;
use bytes::Bytes;
use http::StatusCode;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use memchr::memmem::Finder;
use pintle_soak::Call;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::sleep;

/// Below the 100 streams per connection that kube-apiserver allows.
const CLIENTS_PER_CONNECTION: usize = 50;
/// Pause after a request that was not served. The flood ignores `Retry-After`.
const RETRY_DELAY: Duration = Duration::from_millis(100);
/// Time after which an unread response is dropped for a new one.
const UNREAD_TIME: Duration = Duration::from_secs(5);

const LIST: &str = "/api/v1/namespaces/flood/pods";
const WATCH: &str = "/api/v1/namespaces/flood/pods?watch=true&resourceVersion=0";

/// One of the concurrent clients.
struct Flooder {
    flood: Flood,
    fixtures: Fixtures,
    client: Client,
    pod: PodConfig,
    /// Response that is held open without being read.
    unread: Option<Incoming>,
}

/// Floods until the future is dropped.
///
/// # Errors
/// If the first connections fail, or the server finds a request invalid.
pub(super) async fn run(
    flood: Flood,
    clients: usize,
    fixtures: &Fixtures,
    tally: &Arc<Tally>,
) -> Result<(), Failure> {
    let mut connections = Vec::new();
    for _ in 0..clients.div_ceil(CLIENTS_PER_CONNECTION) {
        connections.push(connect(flood, fixtures).await?);
    }

    let mut flooders = JoinSet::new();
    for number in 0..clients {
        let flooder = Flooder {
            flood,
            fixtures: fixtures.clone(),
            client: connections[number / CLIENTS_PER_CONNECTION].share(),
            pod: PodConfig::new(FLOOD, number % fixtures.pods),
            unread: None,
        };
        flooders.spawn(flooder.repeat(Arc::clone(tally)));
    }

    while let Some(ended) = flooders.join_next().await {
        ended.expect("clients don't panic")?;
    }
    Ok(())
}

impl Flooder {
    async fn repeat(mut self, tally: Arc<Tally>) -> Result<(), Failure> {
        let name = self.flood.to_string();
        loop {
            let outcome = tally.record(&name, self.request(&tally)).await?;

            if outcome != Outcome::Served {
                sleep(RETRY_DELAY).await;
            } else if self.unread.is_some() {
                sleep(UNREAD_TIME).await;
            }
            self.unread = None;

            // The connection may be lost. If it can't be replaced, the next request fails too.
            if outcome == Outcome::Failed
                && self.flood != Flood::Connections
                && let Ok(client) = connect(self.flood, &self.fixtures).await
            {
                self.client = client;
            }
        }
    }

    async fn request(&mut self, tally: &Tally) -> Result<StatusCode, Failure> {
        match self.flood {
            Flood::Lists => discard(&mut self.client, &Json.get(LIST), tally).await,
            Flood::Applies => discard(&mut self.client, &self.pod.apply(), tally).await,
            Flood::Webhook => discard(&mut self.client, &create_config_map(), tally).await,
            Flood::Watches => read_initial_events(&mut self.client, self.fixtures.pods, tally).await,
            Flood::Unread => {
                let (status, body) = self.client.open(Json.get(LIST).to_request()?).await?;
                self.unread = Some(body);
                Ok(status)
            }
            Flood::Connections => {
                let mut client = Client::connect(&self.fixtures.flooder).await?;
                discard(&mut client, &Json.get(pod_path(FLOOD, 0)), tally).await
            }
        }
    }
}

async fn connect(flood: Flood, fixtures: &Fixtures) -> Result<Client, Failure> {
    // With small flow-control windows, unread responses stay in the server.
    if flood == Flood::Unread {
        return Client::narrow(&fixtures.flooder).await;
    }
    Client::connect(&fixtures.flooder).await
}

async fn discard(client: &mut Client, call: &Call, tally: &Tally) -> Result<StatusCode, Failure> {
    let (status, mut body) = client.open(call.to_request()?).await?;
    while let Some(frame) = body.frame().await {
        tally.add_bytes(frame?.data_ref().map_or(0, Bytes::len));
    }
    Ok(status)
}

async fn read_initial_events(client: &mut Client, pods: usize, tally: &Tally) -> Result<StatusCode, Failure> {
    let (status, mut body) = client.open(Json.get(WATCH).to_request()?).await?;
    if !status.is_success() {
        return Ok(status);
    }

    // Each event is a line. Unlike `memchr_iter`, a finder runs optimized code in a debug build, too.
    let newline = Finder::new("\n");
    let mut events = 0;
    while events < pods {
        let Some(frame) = body.frame().await else {
            return Err(Failure::Server("the watch ended before its last initial event".to_owned()));
        };
        if let Some(data) = frame?.data_ref() {
            tally.add_bytes(data.len());
            events += newline.find_iter(data).count();
        }
    }
    Ok(status)
}
