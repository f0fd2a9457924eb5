//! Fan-out of changes to watchers of all objects and of single objects, and idle watchers.

use crate::args::{at_least_one, positive};
use crate::client::{Client, Pool};
use crate::encoding::Encoding;
use crate::failure::Failure;
use crate::frames::Stamp;
use crate::measure::{Measured, Meter, measure, used};
use crate::namespaces::make_namespaces;
use crate::objects::{Kind, TestObject};
use crate::pace::Pace;
use crate::progress::{bar, for_each};
use crate::requests::ensure;
use crate::watchers::{Tally, WatchTarget, open, read, read_slowly};
use clap::{Args, ValueEnum};
use futures_util::TryStreamExt;
use futures_util::stream::FuturesUnordered;
use hyper::body::Incoming;
use pintle_meta::Object;
use pintle_transport::ApiEndpoint;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

/// Number of watches that are opened in parallel.
const CONCURRENT_OPENS: usize = 64;
/// Number of connections that the writes share.
const WRITE_CONNECTIONS: usize = 4;
/// Most writes in flight. With more, flow control of a slow server would reject some.
pub(crate) const WRITES_MAX: usize = 64;
/// Timeout for the next delivery after the last write.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(20);
/// Time for memory usage to become stable.
const SETTLE: Duration = Duration::from_secs(3);

/// Selection of the single object that a watcher receives
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum By {
    /// Namespace that contains only this object
    #[default]
    Namespace,
    /// Field selector for the name
    Name,
    /// Field selector for the node name, as used by kubelets; the objects are Pods
    Node,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct Fanout {
    /// Number of watchers of all objects
    #[arg(long, default_value_t = 1000)]
    pub(crate) all_watchers: usize,
    /// Number of watchers of a single object, evenly distributed over the objects
    #[arg(long, default_value_t = 0)]
    pub(crate) narrow_watchers: usize,
    /// Selection of the single object
    #[arg(long, value_enum, default_value_t)]
    pub(crate) by: By,
    /// Number of connections that the watchers share
    #[arg(long, default_value_t = 12, value_parser = at_least_one())]
    pub(crate) connections: usize,
    /// Number of objects, which are updated in turn
    #[arg(long, default_value_t = 100, value_parser = at_least_one())]
    pub(crate) objects: usize,
    /// Number of updates per second
    #[arg(long, default_value_t = 100.0, value_parser = positive)]
    pub(crate) rate: f64,
    /// Duration of the test
    #[arg(long, default_value_t = 20.0, value_parser = positive)]
    pub(crate) seconds: f64,
    /// Padding of each object, in bytes
    #[arg(long, default_value_t = 900)]
    pub(crate) size: usize,
    /// Number of watchers of all objects that never read, each on its own connection
    #[arg(long, default_value_t = 0)]
    pub(crate) stuck: usize,
    /// Number of watchers of all objects that read slowly, each on its own connection
    #[arg(long, default_value_t = 0)]
    pub(crate) slow: usize,
    /// Number of bytes per second that slow watchers read
    #[arg(long, default_value_t = 1024)]
    pub(crate) slow_bytes: u64,
    /// Encoding of requests and responses
    #[arg(long, value_enum, default_value_t)]
    pub(crate) encoding: Encoding,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct Idle {
    /// Number of watchers
    #[arg(long, default_value_t = 10_000, value_parser = at_least_one())]
    pub(crate) watchers: usize,
    /// Number of connections that the watchers share
    #[arg(long, default_value_t = 112, value_parser = at_least_one())]
    pub(crate) connections: usize,
    /// Duration of the test
    #[arg(long, default_value_t = 20.0, value_parser = positive)]
    pub(crate) seconds: f64,
    /// Encoding of requests and responses
    #[arg(long, value_enum, default_value_t)]
    pub(crate) encoding: Encoding,
}

/// Open watches, and the objects that will change.
pub(crate) struct Watchers {
    objects: Vec<TestObject>,
    /// Number of changes of each object.
    sent: Vec<AtomicU64>,
    writers: Pool,
    meter: Arc<Meter>,
    tally: Arc<Tally>,
    targets: Vec<WatchTarget>,
    /// The resourceVersion before the first change.
    since: String,
    readers: JoinSet<()>,
    connections: Option<Pool>,
    /// Those of stuck and slow watchers.
    _narrow_connections: Vec<Client>,
    _unread: Vec<Incoming>,
}

/// Runs and measures a fan-out.
///
/// # Errors
/// If the server can't be reached, or rejects a request.
pub(crate) async fn run(args: &Fanout, endpoints: &[ApiEndpoint], pids: &[u32]) -> Result<Measured, Failure> {
    Watchers::open(args, endpoints).await?.deliver(args, pids).await
}

impl Fanout {
    pub(crate) fn writes(&self) -> u64 {
        (self.rate * self.seconds) as u64
    }

    /// Writes per second that were delivered. On a slow server, it is below the configured rate.
    pub(crate) fn reached_rate(&self, measured: &Measured) -> f64 {
        f64::min(self.rate, self.writes() as f64 / measured.seconds)
    }
}

impl Watchers {
    /// Creates the objects, and opens all watches. Watchers and writers are spread over the API servers.
    pub(crate) async fn open(args: &Fanout, endpoints: &[ApiEndpoint]) -> Result<Watchers, Failure> {
        let endpoint = &endpoints[0];
        let mut writer = Client::connect(endpoint).await?;
        let objects = objects(args, &mut writer).await?;
        let since = revision(&mut writer, objects[0].kind).await?;

        let everything =
            WatchTarget { path: format!("/api/v1/{}", objects[0].kind.plural()), objects: objects.len() };
        let mut targets = vec![everything.clone(); args.all_watchers];
        targets.extend(
            (0..args.narrow_watchers).map(|number| narrow(args.by, &objects[number % objects.len()])),
        );

        let mut readers = JoinSet::new();
        let mut narrow_connections = Vec::new();
        let mut unread = Vec::new();
        for number in 0..args.stuck + args.slow {
            let mut client = Client::narrow(endpoints, number).await?;
            let body = open(&mut client, &everything.path, &since, args.encoding).await?;
            if number < args.stuck {
                unread.push(body);
            } else {
                readers.spawn(read_slowly(body, args.slow_bytes));
            }
            narrow_connections.push(client);
        }

        let mut watchers = Watchers {
            sent: objects.iter().map(|_| AtomicU64::new(0)).collect(),
            writers: Pool::spread(endpoints, WRITE_CONNECTIONS.min(objects.len())).await?,
            objects,
            meter: Arc::new(Meter::new()),
            tally: Arc::default(),
            targets,
            since,
            readers,
            connections: None,
            _narrow_connections: narrow_connections,
            _unread: unread,
        };
        watchers.connect(args, endpoints).await?;
        Ok(watchers)
    }

    /// Opens the watches of the targets on new connections.
    async fn connect(&mut self, args: &Fanout, endpoints: &[ApiEndpoint]) -> Result<(), Failure> {
        let pool = self.connections.insert(Pool::spread(endpoints, args.connections).await?);

        let watches = open_all(pool, &self.targets, &self.since, args.encoding).await?;
        for (body, objects) in watches {
            let meter = Arc::clone(&self.meter);
            self.readers.spawn(read(body, args.encoding, objects, meter, Arc::clone(&self.tally)));
        }
        Ok(())
    }

    /// Moves watchers that have received nothing yet to other API servers. The objects change while no watch is open,
    /// so the next [`deliver`](Watchers::deliver) reports missed events unless each watch resumes where it was.
    pub(crate) async fn resume(&mut self, args: &Fanout, endpoints: &[ApiEndpoint]) -> Result<(), Failure> {
        self.readers.shutdown().await;
        // The old and the new connections together may exceed the limit of open files.
        self.connections = None;

        self.writers = Pool::spread(endpoints, WRITE_CONNECTIONS).await?;
        self.write_all(args).await?;
        self.connect(args, endpoints).await
    }

    /// Changes the objects, and measures the delivery of their events. Counts and latencies include earlier calls.
    pub(crate) async fn deliver(&self, args: &Fanout, pids: &[u32]) -> Result<Measured, Failure> {
        let Watchers { sent, meter, tally, .. } = self;
        let work = async {
            self.write_all(args).await?;
            drain(meter, tally, expected(args, sent)).await;
            Ok(())
        };
        let mut measured = measure(title(args), "deliveries", pids, meter, work).await?;

        let count = |of: &AtomicU64| of.load(Ordering::Relaxed);
        let expected = expected(args, sent);
        let distinct = measured.count().saturating_sub(count(&tally.repeated));
        for (number, message) in [
            (expected.saturating_sub(distinct), "missed events"),
            (count(&tally.repeated), "repeated events"),
            (count(&tally.ended), "watches that ended early"),
        ] {
            if number > 0 {
                measured.failures.insert(message.to_owned(), number);
            }
        }

        let written: u64 = sent.iter().map(count).sum();
        let rate = args.reached_rate(&measured);
        measured.facts.push(("writes", format!("{written}")));
        measured.facts.push(("writes per second", format!("{rate:.1}")));
        measured.facts.push(("expected deliveries", format!("{expected}")));
        measured.facts.push(("blocked and slow watchers", format!("{} and {}", args.stuck, args.slow)));
        Ok(measured)
    }

    /// Updates the objects in turn, at the configured rate. Each object has its own writer: with a few, the
    /// latency of the server would limit the rate.
    async fn write_all(&self, args: &Fanout) -> Result<(), Failure> {
        let bar = &bar(args.writes(), "changes");
        let in_flight = &Semaphore::new(WRITES_MAX);
        let started = Instant::now();

        let write_object = |index: usize| async move {
            let mut pace = Pace::default();
            for number in (index as u64..args.writes()).step_by(self.objects.len()) {
                let start = pace.wait(started + Duration::from_secs_f64(number as f64 / args.rate)).await;
                let _permit = in_flight.acquire().await.expect("the semaphore is never closed");
                self.update(index, args.encoding, start).await?;
                bar.inc(1);
            }
            Ok::<_, Failure>(())
        };
        let writers: FuturesUnordered<_> = (0..self.objects.len()).map(write_object).collect();
        writers.try_collect::<()>().await?;

        bar.finish_and_clear();
        Ok(())
    }

    /// The delay of the event counts from `start`.
    async fn update(&self, index: usize, encoding: Encoding, start: Instant) -> Result<(), Failure> {
        let object = &self.objects[index];
        let change = self.sent[index].load(Ordering::Relaxed) + 1;
        let small = |number: u64| u32::try_from(number).unwrap_or(u32::MAX);
        let sent = (start - self.meter.started).as_nanos() as u64;
        let stamp = Stamp { object: small(index as u64), change: small(change), sent };

        let call = encoding.update(object.path(), &object.document(&stamp.text()))?;
        self.writers.client(index).must(&call).await?;

        self.sent[index].store(change, Ordering::Relaxed);
        Ok(())
    }
}

fn title(args: &Fanout) -> String {
    format!(
        "watch: {} of all objects, {} by {} on {} connections, {} changes per second",
        args.all_watchers,
        args.narrow_watchers,
        format!("{:?}", args.by).to_lowercase(),
        args.connections,
        args.rate
    )
}

/// Creates the objects that will change.
async fn objects(args: &Fanout, client: &mut Client) -> Result<Vec<TestObject>, Failure> {
    let kind = if args.by == By::Node { Kind::Pod } else { Kind::Configmap };
    let namespace_count = if args.by == By::Namespace { args.objects } else { 1 };
    let namespaces = make_namespaces(client, namespace_count).await?;

    let run: u32 = rand::random();
    let object = |number: usize| TestObject {
        kind,
        namespace: namespaces[number % namespaces.len()].clone(),
        name: format!("w{run:x}-{number}"),
        node: if kind == Kind::Pod { format!("n{run:x}-{number}") } else { String::new() },
        size: args.size,
        stored: None,
    };
    let mut objects: Vec<TestObject> = (0..args.objects).map(object).collect();

    for object in &mut objects {
        ensure(client, object, Encoding::Json).await?;
    }
    Ok(objects)
}

fn narrow(by: By, object: &TestObject) -> WatchTarget {
    let plural = object.kind.plural();
    let path = match by {
        By::Namespace => object.collection(),
        By::Name => format!("{}?fieldSelector=metadata.name%3D{}", object.collection(), object.name),
        By::Node => format!("/api/v1/{plural}?fieldSelector=spec.nodeName%3D{}", object.node),
    };
    WatchTarget { path, objects: 1 }
}

/// Current resourceVersion.
pub(crate) async fn revision(client: &mut Client, kind: Kind) -> Result<String, Failure> {
    let path = format!("/api/v1/{}?limit=1", kind.plural());
    let list = client.fetch(&Encoding::Json.get(path)).await?;
    Ok(list.resource_version().to_owned())
}

async fn open_all(
    pool: &Pool,
    targets: &[WatchTarget],
    since: &str,
    encoding: Encoding,
) -> Result<Vec<(Incoming, usize)>, Failure> {
    let open_watch = async |number: usize| {
        let target = &targets[number];
        let body = open(&mut pool.client(number), &target.path, since, encoding).await?;
        Ok::<_, Failure>((body, target.objects))
    };
    for_each(targets.len(), CONCURRENT_OPENS, "watches opened", open_watch).await
}

/// Number of expected deliveries.
fn expected(args: &Fanout, sent: &[AtomicU64]) -> u64 {
    let narrow = |object: usize| {
        let even = args.narrow_watchers / sent.len();
        let rest = args.narrow_watchers % sent.len();
        even + usize::from(object < rest)
    };
    let watchers = |object: usize| (args.all_watchers + narrow(object)) as u64;

    sent.iter().enumerate().map(|(object, changes)| changes.load(Ordering::Relaxed) * watchers(object)).sum()
}

/// Waits until all events were delivered, or none has arrived for some time.
async fn drain(meter: &Meter, tally: &Tally, expected: u64) {
    let mut delivered = meter.count();
    let mut deadline = Instant::now() + DRAIN_TIMEOUT;

    while delivered < expected + tally.repeated.load(Ordering::Relaxed) && Instant::now() < deadline {
        sleep(Duration::from_millis(20)).await;
        if meter.count() > delivered {
            delivered = meter.count();
            deadline = Instant::now() + DRAIN_TIMEOUT;
        }
    }
}

/// Measures watchers without events.
///
/// # Errors
/// If the server can't be reached, or rejects a request.
pub(crate) async fn idle(args: &Idle, endpoint: &ApiEndpoint, pids: &[u32]) -> Result<Measured, Failure> {
    let meter = Meter::new();
    // The watches are still open when the final memory is measured.
    let mut watches = Vec::new();
    let mut idle_usage = None;

    let work = async {
        let pool = Pool::open(endpoint, args.connections).await?;
        let since = revision(&mut pool.client(0), Kind::Configmap).await?;
        let target = |number: usize| WatchTarget {
            path: format!("/api/v1/configmaps?fieldSelector=metadata.name%3Dnobody-{number}"),
            objects: 1,
        };
        let targets: Vec<WatchTarget> = (0..args.watchers).map(target).collect();
        watches = open_all(&pool, &targets, &since, args.encoding).await?;

        sleep(SETTLE).await;
        let before = used(pids)?;
        sleep(Duration::from_secs_f64(args.seconds)).await;
        idle_usage = before.zip(used(pids)?);
        Ok(())
    };
    let title = format!("{} idle watchers on {} connections", args.watchers, args.connections);
    let mut measured = measure(title, "deliveries", pids, &meter, work).await?;

    if let Some((before, after)) = idle_usage
        && let Some((empty, _, full)) = measured.resident
    {
        let cpu = after.cpu.saturating_sub(before.cpu).as_secs_f64() / args.seconds * 100.0;
        let each = full.saturating_sub(empty) as f64 / args.watchers as f64;
        measured.facts.push(("memory per watcher", format!("{:.1} KB", each / 1000.0)));
        measured.facts.push(("CPU while idle", format!("{cpu:.2} % of one core")));
    }
    Ok(measured)
}
