//! `pintle-load requests`: concurrent clients that each send one request after the other, at once or on a schedule.

use crate::args::{at_least_one, rate, seconds};
use crate::client::{Client, Pool};
use crate::encoding::Encoding;
use crate::failure::Failure;
use crate::frames::Stamp;
use crate::manifests::STAMP;
use crate::measure::{Measured, Meter, Percentiles, ServerProcess, measure_until_aborted};
use crate::namespaces::make_namespaces;
use crate::objects::{self, Kind, TestObject};
use crate::pace::Pace;
use crate::report::Details;
use crate::schedule::Schedule;
use clap::Args;
use futures_util::future::try_join_all;
use pintle_meta::Object;
use pintle_soak::Call;
use pintle_soak::media_type::MERGE_PATCH;
use pintle_transport::ApiEndpoint;
use serde::Serialize;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::sleep;

/// Without a server, a client that sends at once would keep a core busy with its failures.
const UNREACHABLE_PAUSE: Duration = Duration::from_millis(100);

#[derive(Args, Clone, Debug)]
pub(crate) struct Requests {
    /// Kind of objects
    #[arg(long, value_enum, default_value_t)]
    pub(crate) kind: Kind,
    /// Padding of each object, in bytes
    #[arg(long, default_value_t = 700)]
    pub(crate) size: usize,
    /// Number of requests per second, whose latency counts from the time at which each is due. Default: as many as the
    /// server takes
    #[arg(long, value_parser = rate)]
    pub(crate) rate: Option<f64>,
    /// Number of concurrent clients
    #[arg(long, default_value_t = 64, value_parser = at_least_one())]
    pub(crate) clients: usize,
    /// Number of connections that the clients share
    #[arg(long, default_value_t = 4, value_parser = at_least_one())]
    pub(crate) connections: usize,
    /// Number of requests, instead of --seconds. For list, the number of objects that it creates first
    #[arg(long)]
    pub(crate) count: Option<u64>,
    /// Duration of the test
    #[arg(long, default_value_t = 10.0, value_parser = seconds)]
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
        let rate = args.rate.map(|rate| format!(", {rate} per second")).unwrap_or_default();
        format!(
            "{verb} {kind}, {encoding}, {} clients on {} connections{rate}",
            args.clients, args.connections
        )
    }
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct RequestDetails {
    /// From the time at which a request was sent, and so without the requests that a stall has held back.
    response_milliseconds: Percentiles,
}

/// Runs and measures one operation.
pub(crate) async fn run(
    verb: Verb,
    args: &Requests,
    endpoints: &[ApiEndpoint],
    processes: &[ServerProcess],
) -> Result<Measured, Failure> {
    let pool = Pool::spread(endpoints, args.connections).await?;
    let namespaces = make_namespaces(&mut pool.client(0), args.namespaces).await?;

    let new_worker = |number: usize| Worker {
        client: pool.client(number),
        verb,
        encoding: args.encoding,
        object: TestObject {
            kind: args.kind,
            namespace: namespaces[number % namespaces.len()].clone(),
            name: format!("client-{number}"),
            node: String::new(),
            size: args.size,
            stored: None,
        },
        turn: 0,
        resource_version: None,
    };
    let mut workers: Vec<Worker> = (0..args.clients).map(new_worker).collect();
    if verb != Verb::Create {
        try_join_all(workers.iter_mut().map(Worker::prepare)).await?;
    }

    let meter = Arc::new(Meter::new());
    let schedule = Arc::new(match args.count {
        Some(count) => Schedule::of(count, args.rate),
        None => Schedule::lasting(args.seconds, args.rate),
    });
    let work = async {
        let start = |worker: Worker| worker.work(Arc::clone(&meter), Arc::clone(&schedule));
        let mut tasks: JoinSet<_> = workers.into_iter().map(start).collect();
        while let Some(finished) = tasks.join_next().await {
            finished.map_err(io::Error::other)??;
        }
        schedule.wait_for_end().await;
        Ok(())
    };
    let mut measured = measure_until_aborted(verb.title(args), "requests", processes, &meter, work).await;
    schedule.bar.finish_and_clear();

    if args.rate.is_none() {
        let response_milliseconds = measured.latencies.percentiles();
        measured.latencies = measured.latencies.without_coordinated_omission();
        measured.facts.push(("responses alone, ms", response_milliseconds.to_string()));
        measured.details = Some(Details::Requests(RequestDetails { response_milliseconds }));
        measured.limit = Some(measured.find_limit());
    }
    Ok(measured)
}

struct Worker {
    client: Client,
    verb: Verb,
    encoding: Encoding,
    object: TestObject,
    turn: u32,
    /// resourceVersion of the Lease, which updates require. After a failure it is unknown.
    resource_version: Option<String>,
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
        self.resource_version = Some(self.client.fetch(&create).await?.resource_version().to_owned());
        Ok(())
    }

    async fn work(mut self, meter: Arc<Meter>, schedule: Arc<Schedule>) -> Result<(), Failure> {
        let mut pace = Pace::default();
        while let Some((number, start)) = schedule.next(&mut pace, &meter).await {
            self.turn += 1;
            let bytes = match self.verb {
                Verb::Lease => self.renew(&meter).await,
                _ => {
                    let call = self.next_call(&meter, number)?;
                    self.client.must(&call).await.map(|body| body.len())
                }
            };

            let is_unreachable = matches!(bytes, Err(Failure::Unreachable { .. }));
            meter.record(start, bytes);
            if is_unreachable && schedule.rate.is_none() {
                sleep(UNREACHABLE_PAUSE).await;
            }
        }
        Ok(())
    }

    /// A failed update may have been stored, so the next renewal gets the Lease first, as a kubelet does.
    async fn renew(&mut self, meter: &Meter) -> Result<usize, Failure> {
        let TestObject { namespace, name, .. } = &self.object;
        let path = format!("/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases/{name}");
        let version = match self.resource_version.take() {
            Some(version) => version,
            None => self.client.fetch(&self.encoding.get(&path)).await?.resource_version().to_owned(),
        };

        let lease = objects::lease(namespace, name, meter.now() / 1000, &version);
        let body = self.client.must(&self.encoding.update(path, &lease)?).await?;
        self.resource_version = Some(self.encoding.decode(&body)?.resource_version().to_owned());
        Ok(body.len())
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
            Verb::Lease => unreachable!("a renewal may need two requests"),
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
