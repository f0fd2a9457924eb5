//! Benchmark of watch events. The writer waits until all watchers have received an event before it writes the next one.
//! Each delivery is an operation.

use crate::cluster::Cluster;
use crate::content::{PREFIX, key, prefix_end, value};
use crate::failure::Failure;
use crate::load::{Client, Measured, measure};
use pintle_wire::etcdserverpb::kv_client::KvClient;
use pintle_wire::etcdserverpb::watch_client::WatchClient;
use pintle_wire::etcdserverpb::watch_request::RequestUnion;
use pintle_wire::etcdserverpb::{PutRequest, WatchCreateRequest, WatchRequest, WatchResponse};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tonic::codegen::tokio_stream::wrappers::ReceiverStream;
use tonic::transport::Channel;
use tonic::{Request, Streaming};

/// Capacity of the channel of watch requests.
const REQUESTS: usize = 128;

/// One writer and `connections` × `streams` × `watches` watchers; measures deliveries.
pub(super) async fn fan_out(
    cluster: &Cluster,
    connections: usize,
    streams: usize,
    watches: usize,
    time: Duration,
) -> Result<Measured, Failure> {
    let channels = cluster.connect(connections).await?;
    let watchers = connections * streams * watches;
    let (delivered, deliveries) = mpsc::channel(watchers);

    let mut reading = JoinSet::new();
    for channel in &channels {
        for _ in 0..streams {
            reading.spawn(read(watch(channel.clone(), watches).await?, delivered.clone()));
        }
    }

    let writer = Writer { kv: KvClient::new(channels[0].clone()), number: 0, deliveries, watchers };
    let mut measured = measure(cluster, vec![writer], time).await?;
    measured.operations *= watchers as u64;
    Ok(measured)
}

/// Opens a stream, and waits until all its watches are created.
async fn watch(channel: Channel, watches: usize) -> Result<Watching, Failure> {
    let (requests, sent) = mpsc::channel(REQUESTS);
    for _ in 0..watches {
        let create = WatchCreateRequest {
            key: PREFIX.into(),
            range_end: prefix_end(),
            ..WatchCreateRequest::default()
        };
        let request = WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) };
        requests.send(request).await.map_err(|_| Failure::Server("a watch stream ended".to_owned()))?;
    }

    let mut client = WatchClient::new(channel);
    let mut responses = client.watch(Request::new(ReceiverStream::new(sent))).await?.into_inner();
    let mut created = 0;
    while created < watches {
        if next(&mut responses).await?.created {
            created += 1;
        }
    }
    Ok(Watching { responses, _requests: requests })
}

struct Watching {
    responses: Streaming<WatchResponse>,
    /// Keeps the stream open.
    _requests: mpsc::Sender<WatchRequest>,
}

async fn next(responses: &mut Streaming<WatchResponse>) -> Result<WatchResponse, Failure> {
    responses.message().await?.ok_or_else(|| Failure::Server("a watch stream ended".to_owned()))
}

/// Reports the number of events in each response.
async fn read(mut watching: Watching, delivered: mpsc::Sender<usize>) -> Result<(), Failure> {
    loop {
        let events = next(&mut watching.responses).await?.events.len();
        if events > 0 && delivered.send(events).await.is_err() {
            return Ok(());
        }
    }
}

struct Writer {
    kv: KvClient<Channel>,
    number: u64,
    deliveries: mpsc::Receiver<usize>,
    watchers: usize,
}

impl Client for Writer {
    async fn call(&mut self) -> Result<(), Failure> {
        self.number += 1;
        let request = PutRequest { key: key(self.number % 1000), value: value(), ..PutRequest::default() };
        self.kv.put(request).await?;

        let mut count = 0;
        while count < self.watchers {
            let events = self.deliveries.recv().await;
            count += events.ok_or_else(|| Failure::Server("all watch streams ended".to_owned()))?;
        }
        Ok(())
    }
}
