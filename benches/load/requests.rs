//! Concurrent clients that each send one request after the other.

use crate::args::{at_least_one, positive};
use crate::client::{Client, Pool};
use crate::encoding::Encoding;
use crate::failure::Failure;
use crate::frames::Stamp;
use crate::manifests::STAMP;
use crate::measure::{Measured, Meter, measure};
use crate::namespaces::make_namespaces;
use crate::objects::{self, Kind, TestObject};
use crate::progress::bar;
use clap::Args;
use futures_util::future::try_join_all;
use indicatif::ProgressBar;
use pintle_meta::Object;
use pintle_soak::Call;
use pintle_soak::media_type::MERGE_PATCH;
use pintle_transport::ApiEndpoint;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::Instant;

#[derive(Args, Clone, Debug)]
pub(crate) struct Requests {
    /// Kind of objects
    #[arg(long, value_enum, default_value_t)]
    pub(crate) kind: Kind,
    /// Padding of each object, in bytes
    #[arg(long, default_value_t = 700)]
    pub(crate) size: usize,
    /// Number of concurrent clients
    #[arg(long, default_value_t = 64, value_parser = at_least_one())]
    pub(crate) clients: usize,
    /// Number of connections that the clients share
    #[arg(long, default_value_t = 4, value_parser = at_least_one())]
    pub(crate) connections: usize,
    /// Number of requests, instead of --seconds
    #[arg(long)]
    pub(crate) count: Option<u64>,
    /// Duration of the test
    #[arg(long, default_value_t = 10.0, value_parser = positive)]
    pub(crate) seconds: f64,
    /// Number of namespaces
    #[arg(long, default_value_t = 10, value_parser = at_least_one())]
    pub(crate) namespaces: usize,
    /// Encoding of requests and responses
    #[arg(long, value_enum, default_value_t)]
    pub(crate) encoding: Encoding,
}

/// Operation that each client repeats.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verb {
    Create,
    Update,
    Patch,
    Get,
    Lease,
}

impl Verb {
    fn title(self, args: &Requests) -> String {
        let kind = if self == Verb::Lease { "lease" } else { args.kind.plural() };
        let encoding = if args.encoding == Encoding::Json { "JSON" } else { "protobuf" };
        let verb = match self {
            Verb::Create => "create",
            Verb::Update => "update",
            Verb::Patch => "patch",
            Verb::Get => "get",
            Verb::Lease => "renew",
        };
        format!("{verb} {kind}, {encoding}, {} clients on {} connections", args.clients, args.connections)
    }
}

/// Runs and measures one operation.
///
/// # Errors
/// If the server can't be reached, or rejects the initial objects.
pub(crate) async fn run(
    verb: Verb,
    args: &Requests,
    endpoint: &ApiEndpoint,
    pids: &[u32],
) -> Result<Measured, Failure> {
    let pool = Pool::open(endpoint, args.connections).await?;
    let namespaces = make_namespaces(&mut pool.client(0), args.namespaces).await?;

    let new_worker = |number: usize| Worker {
        client: pool.client(number),
        verb,
        encoding: args.encoding,
        object: TestObject {
            kind: args.kind,
            namespace: namespaces[number % namespaces.len()].clone(),
            name: format!("{:x}-{number}", std::process::id()),
            node: String::new(),
            size: args.size,
            stored: None,
        },
        turn: 0,
        resource_version: String::new(),
    };
    let mut workers: Vec<Worker> = (0..args.clients).map(new_worker).collect();
    if verb != Verb::Create {
        try_join_all(workers.iter_mut().map(Worker::prepare)).await?;
    }

    let meter = Meter::new();
    let limit = Limit::new(args);
    let work = async {
        try_join_all(workers.iter_mut().map(|worker| worker.work(&meter, &limit))).await?;
        limit.bar.finish_and_clear();
        Ok(())
    };
    measure(verb.title(args), "requests", pids, &meter, work).await
}

/// End of the test: after a number of requests if that is set, and otherwise after a duration.
struct Limit {
    taken: AtomicU64,
    count: Option<u64>,
    duration: Duration,
    started: Instant,
    bar: ProgressBar,
}

impl Limit {
    fn new(args: &Requests) -> Limit {
        let duration = Duration::from_secs_f64(args.seconds.clamp(0.1, 86400.0));
        let bar = match args.count {
            Some(count) => bar(count, "requests"),
            None => bar(duration.as_millis() as u64, "milliseconds"),
        };
        Limit { taken: AtomicU64::new(0), count: args.count, duration, started: Instant::now(), bar }
    }

    /// Number of the next request; `None` at the end.
    fn next(&self) -> Option<u64> {
        let number = self.taken.fetch_add(1, Ordering::Relaxed);
        let (position, end) = match self.count {
            Some(count) => (number, count),
            None => (self.started.elapsed().as_millis() as u64, self.duration.as_millis() as u64),
        };
        if position >= end {
            return None;
        }

        self.bar.set_position(position);
        Some(number)
    }
}

struct Worker {
    client: Client,
    verb: Verb,
    encoding: Encoding,
    object: TestObject,
    turn: u32,
    /// resourceVersion of the Lease, which updates require.
    resource_version: String,
}

impl Worker {
    /// Creates the object to update or read.
    async fn prepare(&mut self) -> Result<(), Failure> {
        if self.verb != Verb::Lease {
            return ensure(&mut self.client, &mut self.object, self.encoding).await;
        }

        let TestObject { namespace, name, .. } = &self.object;
        let leases = format!("/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases");
        let create = self.encoding.create(leases, &objects::lease(namespace, name, 0, ""))?;
        self.resource_version = self.client.fetch(&create).await?.resource_version().to_owned();
        Ok(())
    }

    async fn work(&mut self, meter: &Meter, limit: &Limit) -> Result<(), Failure> {
        while let Some(number) = limit.next() {
            self.turn += 1;
            let call = self.next_call(meter, number)?;

            let sent_at = Instant::now();
            let response = self.client.request(&call).await?;
            if !response.status.is_success() {
                meter.failed(response.status.to_string());
                continue;
            }
            meter.took(sent_at.elapsed(), response.body.len());

            if self.verb == Verb::Lease {
                self.resource_version = self.encoding.decode(&response.body)?.resource_version().to_owned();
            }
        }
        Ok(())
    }

    fn next_call(&self, meter: &Meter, number: u64) -> Result<Call, Failure> {
        let Worker { encoding, object, .. } = self;
        let stamp = Stamp { object: 0, change: self.turn, sent: meter.now() }.text();

        match self.verb {
            Verb::Create => {
                let new = TestObject { name: format!("{}-{number}", object.name), ..object.clone() };
                encoding.create(new.collection(), &new.document(&stamp))
            }
            Verb::Update => encoding.update(object.path(), &object.document(&stamp)),
            Verb::Patch => {
                let patch = r#"{"metadata":{"annotations":{"$key":"$stamp"}}}"#;
                let patch = patch.replace("$key", STAMP).replace("$stamp", &stamp);
                Ok(Call::patch(object.path(), MERGE_PATCH, patch).accept(encoding.media_type()))
            }
            Verb::Get => Ok(encoding.get(object.path())),
            Verb::Lease => {
                let TestObject { namespace, name, .. } = object;
                let lease = objects::lease(namespace, name, meter.now() / 1000, &self.resource_version);
                let path = format!("/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases/{name}");
                encoding.update(path, &lease)
            }
        }
    }
}

/// Creates an object unless it exists.
///
/// # Errors
/// If the server rejects a request.
pub(crate) async fn ensure(
    client: &mut Client,
    object: &mut TestObject,
    encoding: Encoding,
) -> Result<(), Failure> {
    let stamp = Stamp { object: 0, change: 0, sent: 0 }.text();
    client.ensure(&encoding.create(object.collection(), &object.document(&stamp))?).await?;

    object.set_stored(client.fetch(&encoding.get(object.path())).await?);
    Ok(())
}
