//! Concurrent clients that each send one request after the other.

use crate::args::{Encoding, Requests};
use crate::client::Client;
use crate::failure::Failure;
use crate::frames::Stamp;
use crate::measure::{Measured, Meter, measure};
use crate::namespaces::make_namespaces;
use crate::objects::{self, STAMP, TestObject};
use crate::pool::Pool;
use crate::progress::bar;
use futures_util::future::try_join_all;
use indicatif::ProgressBar;
use pintle_meta::Object;
use pintle_soak::Call;
use pintle_soak::media_type::MERGE_PATCH;
use pintle_transport::ApiEndpoint;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::Instant;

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
        let form = if args.encoding == Encoding::Json { "JSON" } else { "protobuf" };
        let verb = match self {
            Verb::Create => "create",
            Verb::Update => "update",
            Verb::Patch => "patch",
            Verb::Get => "get",
            Verb::Lease => "renew",
        };
        format!("{verb} {kind}, {form}, {} clients on {} connections", args.clients, args.connections)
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
    let run = format!("{:x}", std::process::id());
    let mut workers = Vec::new();
    for number in 0..args.clients.max(1) {
        let namespace = namespaces[number % namespaces.len()].clone();
        let object = TestObject {
            kind: args.kind,
            namespace,
            name: format!("{run}-{number}"),
            node: String::new(),
            size: args.size,
            made: None,
        };
        let encoding = args.encoding;
        workers.push(Worker {
            client: pool.client(number),
            verb,
            encoding,
            object,
            turn: 0,
            resource_version: String::new(),
        });
    }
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

/// End of the test.
struct Limit {
    taken: AtomicU64,
    count: Option<u64>,
    until: Instant,
    begun: Instant,
    bar: ProgressBar,
}

impl Limit {
    fn new(args: &Requests) -> Limit {
        let time = Duration::from_secs_f64(args.seconds.clamp(0.1, 86400.0));
        let begun = Instant::now();
        let length = args.count.unwrap_or(u64::try_from(time.as_millis()).unwrap_or(u64::MAX));
        let what = if args.count.is_some() { "requests" } else { "milliseconds" };
        Limit {
            taken: AtomicU64::new(0),
            count: args.count,
            until: begun + time,
            begun,
            bar: bar(length, what),
        }
    }

    /// Number of the next request; `None` at the end.
    fn next(&self) -> Option<u64> {
        let number = self.taken.fetch_add(1, Ordering::Relaxed);
        match self.count {
            Some(count) => self.bar.set_position(number.min(count)),
            None => {
                self.bar.set_position(u64::try_from(self.begun.elapsed().as_millis()).unwrap_or(u64::MAX))
            }
        }
        let goes_on = self.count.map_or_else(|| Instant::now() < self.until, |count| number < count);
        goes_on.then_some(number)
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
                meter.failed(response.summary());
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
                let patch = format!(r#"{{"metadata":{{"annotations":{{"{STAMP}":"{stamp}"}}}}}}"#);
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

    object.take(client.fetch(&encoding.get(object.path())).await?);
    Ok(())
}
