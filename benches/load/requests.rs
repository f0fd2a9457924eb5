//! Concurrent clients that each send one request after the other.

use crate::args::{Encoding, Kind, Lists, Requests};
use crate::call::Call;
use crate::client::{Client, RequestOptions};
use crate::cluster;
use crate::crds;
use crate::failure::Failure;
use crate::frames::Stamp;
use crate::measure::{Measured, Meter, measure};
use crate::namespaces::{list_namespaces, make_namespaces};
use crate::objects::{self, MANAGED_BY, PROGRAM, STAMP, TestObject, is_managed};
use crate::pool::Pool;
use crate::progress::bar;
use bytes::Bytes;
use futures_util::future::try_join_all;
use indicatif::ProgressBar;
use pintle_meta::Object;
use pintle_soak::ADMISSION_COLLECTIONS;
use pintle_transport::ApiEndpoint;
use std::sync::Arc;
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
        let create = Call::create(leases, self.encoding, &objects::lease(namespace, name, 0, ""))?;
        self.resource_version = create.fetch(&mut self.client).await?.resource_version().to_owned();
        Ok(())
    }

    async fn work(&mut self, meter: &Meter, limit: &Limit) -> Result<(), Failure> {
        while let Some(number) = limit.next() {
            self.turn += 1;
            let (method, path, content_type, body) = self.next(meter, number)?;
            let options = RequestOptions {
                method,
                path: &path,
                accept: self.encoding.media_type(),
                content_type,
                body,
                ..RequestOptions::default()
            };
            let sent_at = Instant::now();
            let response = self.client.request(&options).await?;
            if response.status.is_success() {
                meter.took(sent_at.elapsed(), response.body.len());
            } else {
                meter.failed(format!("{}: {}", response.status, short(&response.body)));
            }
            if self.verb == Verb::Lease && response.status.is_success() {
                self.resource_version = self.encoding.decode(&response.body)?.resource_version().to_owned();
            }
        }
        Ok(())
    }

    fn next(
        &mut self,
        meter: &Meter,
        number: u64,
    ) -> Result<(&'static str, String, &'static str, Bytes), Failure> {
        let stamp = Stamp { object: 0, change: self.turn, sent: meter.now() }.text();
        let media_type = self.encoding.media_type();
        Ok(match self.verb {
            Verb::Create => {
                let object =
                    TestObject { name: format!("{}-{number}", self.object.name), ..self.object.clone() };
                ("POST", object.collection(), media_type, self.encoding.encode(&object.document(&stamp))?)
            }
            Verb::Update => {
                ("PUT", self.object.path(), media_type, self.encoding.encode(&self.object.document(&stamp))?)
            }
            Verb::Patch => {
                let patch = format!("{{\"metadata\":{{\"annotations\":{{\"{STAMP}\":\"{stamp}\"}}}}}}");
                ("PATCH", self.object.path(), "application/merge-patch+json", patch.into())
            }
            Verb::Get => ("GET", self.object.path(), "", Bytes::new()),
            Verb::Lease => {
                let namespace = &self.object.namespace;
                let name = &self.object.name;
                let micros = meter.now() / 1000;
                let lease = objects::lease(namespace, name, micros, &self.resource_version);
                let path = format!("/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases/{name}");
                ("PUT", path, media_type, self.encoding.encode(&lease)?)
            }
        })
    }
}

/// First characters of an error response.
pub(crate) fn short(body: &[u8]) -> String {
    String::from_utf8_lossy(body).chars().filter(|char| !char.is_control()).take(200).collect()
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
    Call::create(object.collection(), encoding, &object.document(&stamp))?.ensure(client).await?;

    object.take(Call::get(object.path(), encoding).fetch(client).await?);
    Ok(())
}

/// Lists all objects repeatedly.
///
/// # Errors
/// If the server can't be reached.
pub(crate) async fn lists(args: &Lists, endpoint: &ApiEndpoint, pids: &[u32]) -> Result<Measured, Failure> {
    let objects = &args.objects;
    let pool = Pool::open(endpoint, objects.connections).await?;
    let meter = Arc::new(Meter::new());
    let bar = bar(args.rounds, "lists");
    let taken = AtomicU64::new(0);
    let work = async {
        let workers = (0..objects.clients.max(1)).map(|number| {
            let mut client = pool.client(number);
            let meter = &meter;
            let taken = &taken;
            let bar = &bar;
            async move {
                while taken.fetch_add(1, Ordering::Relaxed) < args.rounds {
                    let sent_at = Instant::now();
                    match list(&mut client, args).await? {
                        Ok(bytes) => meter.took(sent_at.elapsed(), bytes),
                        Err(message) => meter.failed(message),
                    }
                    bar.inc(1);
                }
                Ok::<_, Failure>(())
            }
        });
        try_join_all(workers).await?;
        bar.finish_and_clear();
        Ok(())
    };
    let form = objects.encoding.media_type();
    let gzip = if args.gzip { ", gzip" } else { "" };
    let title = format!("list {}, {form}{gzip}, {} clients", objects.kind.plural(), objects.clients);
    measure(title, "lists", pids, &meter, work).await
}

/// Lists all pages. Returns the size of the response, or the error of the server.
async fn list(client: &mut Client, args: &Lists) -> Result<Result<usize, String>, Failure> {
    let encoding = args.objects.encoding;
    let mut token = String::new();
    let mut bytes = 0;
    loop {
        let mut path = format!("/api/v1/{}?limit={}", args.objects.kind.plural(), args.limit);
        if token.is_empty() {
            path.push_str(&format!("&resourceVersion={}", args.resource_version));
        } else {
            path.push_str(&format!("&continue={token}"));
        }
        let options = RequestOptions {
            method: "GET",
            path: &path,
            accept: encoding.media_type(),
            gzip: args.gzip,
            ..RequestOptions::default()
        };
        let response = client.request(&options).await?;
        if !response.status.is_success() {
            return Ok(Err(format!("{}: {}", response.status, short(&response.body))));
        }
        bytes += response.body.len();
        if args.limit == 0 {
            return Ok(Ok(bytes));
        }
        if args.gzip {
            return Err(Failure::Server("--gzip can not be combined with --limit".to_owned()));
        }
        let list = encoding.decode(&response.body)?;
        list.text_at(&["metadata", "continue"]).clone_into(&mut token);
        if token.is_empty() {
            return Ok(Ok(bytes));
        }
    }
}

/// Deletes everything that this program has created.
///
/// # Errors
/// If the server rejects a request.
pub(crate) async fn clean(endpoint: &ApiEndpoint) -> Result<u64, Failure> {
    let mut client = Client::connect(endpoint).await?;
    crds::clean(&mut client).await?;
    for collection in ADMISSION_COLLECTIONS.into_iter().chain(["/api/v1/nodes", cluster::LEASES]) {
        delete_managed(&mut client, collection).await?;
    }

    let accept = Encoding::Json.media_type();
    let mut namespaces = list_namespaces(&mut client).await?;
    namespaces.retain(is_managed);

    let bar = bar(namespaces.len() as u64, "namespaces");
    for name in namespaces.iter().map(Object::name) {
        for collection in [
            format!("/api/v1/namespaces/{name}/{}?gracePeriodSeconds=0", Kind::Pod.plural()),
            format!("/api/v1/namespaces/{name}/{}", Kind::Configmap.plural()),
            format!("/apis/coordination.k8s.io/v1/namespaces/{name}/leases"),
            format!("/api/v1/namespaces/{name}"),
        ] {
            let options =
                RequestOptions { method: "DELETE", path: &collection, accept, ..RequestOptions::default() };
            let response = client.request(&options).await?;
            // The namespace may be terminating already.
            if !response.status.is_success() && !matches!(response.status.as_u16(), 404 | 409) {
                return Err(Failure::Server(format!("DELETE {collection}: {}", short(&response.body))));
            }
        }
        bar.inc(1);
    }
    bar.finish_and_clear();
    Ok(namespaces.len() as u64)
}

/// Deletes the objects of this program in a collection. There are none if the server lacks the collection, or the
/// user may not delete it.
async fn delete_managed(client: &mut Client, collection: &str) -> Result<(), Failure> {
    let call = Call::delete(format!("{collection}?labelSelector={MANAGED_BY}%3D{PROGRAM}"), Encoding::Json);
    let response = client.request(&call.options()).await?;

    if !response.status.is_success() && !matches!(response.status.as_u16(), 403 | 404) {
        return Err(Failure::Server(format!("DELETE {collection}: {}", short(&response.body))));
    }
    Ok(())
}
