//! Latency of `/livez` while the largest objects that the API accepts are written and listed, or while small
//! requests compute for long.

use crate::args::positive;
use crate::client::Client;
use crate::expensive::{Expense, Generator, TABLE};
use crate::failure::Failure;
use crate::measure::{Measured, Meter, measure};
use crate::namespaces::make_namespaces;
use crate::progress::bar;
use bytes::Bytes;
use clap::Args;
use clap::builder::RangedU64ValueParser;
use futures_util::future::try_join_all;
use http::StatusCode;
use pintle_meta::Value;
use pintle_meta::value::to_json;
use pintle_soak::Call;
use pintle_soak::media_type::{APPLY, JSON, JSON_PATCH, MERGE_PATCH, STRATEGIC_PATCH};
use pintle_transport::ApiEndpoint;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, MissedTickBehavior, interval};

const PROBE_INTERVAL: Duration = Duration::from_millis(10);
/// Number of keys in the ConfigMap that is changed by JSON patches.
const JSON_PATCH_KEYS: usize = 40_000;
/// Maximum number of operations that kube-apiserver accepts in a JSON patch.
const OPERATIONS: usize = 10_000;

/// Name in the report, and content type. Each has a client and a ConfigMap of its own.
const PATCHES: [(&str, &str); 4] = [
    ("apply", APPLY),
    ("merge patch", MERGE_PATCH),
    ("strategic merge patch", STRATEGIC_PATCH),
    ("JSON patch", JSON_PATCH),
];

#[derive(Args, Clone, Debug)]
pub(crate) struct Livez {
    /// Duration of the test
    #[arg(long, default_value_t = 20.0, value_parser = positive)]
    pub(crate) seconds: f64,
    /// Maximum latency of a probe, in milliseconds
    #[arg(long, default_value_t = 100, value_name = "MILLISECONDS")]
    pub(crate) latency_max: u64,
    /// Number of keys per ConfigMap; with the default, it fits with its managed fields into etcd's request limit of 1.5
    /// MiB
    #[arg(long, default_value_t = 70_000, value_parser = RangedU64ValueParser::<usize>::new().range(1..=1_000_000))]
    pub(crate) keys: usize,
    /// Send small requests with these expenses, in place of those with the largest objects
    #[arg(long, value_delimiter = ',', value_name = "EXPENSES")]
    pub(crate) expensive: Vec<Expense>,
    /// Number of clients that send expensive requests
    #[arg(long, default_value_t = 16, requires = "expensive")]
    pub(crate) clients: usize,
    /// Seed of the expensive requests
    #[arg(long, default_value_t = 1, requires = "expensive")]
    pub(crate) seed: u64,
}

/// Client that repeats the same requests in turn.
struct Worker {
    name: &'static str,
    client: Client,
    calls: Vec<Call>,
    /// Statuses of errors that it expects.
    tolerated: &'static [StatusCode],
    count: u64,
    slowest: Duration,
}

/// Probes `/livez` during requests with large objects, or during expensive ones.
///
/// # Errors
/// If the server can't be reached, rejects an object, or a probe exceeds the maximum latency.
pub(crate) async fn run(args: &Livez, endpoint: &ApiEndpoint, pids: &[u32]) -> Result<Measured, Failure> {
    let mut prober = Client::connect(endpoint).await?;
    let namespace = make_namespaces(&mut prober, 1).await?.remove(0);
    let (mut workers, title) = if args.expensive.is_empty() {
        (create_workers(endpoint, &namespace, args.keys).await?, "requests with the largest objects")
    } else {
        (create_expensive_workers(args, endpoint, &namespace).await?, "expensive requests")
    };

    let meter = Meter::new();
    let load = async {
        tokio::select! {
            probed = probe(&mut prober, &meter, Duration::from_secs_f64(args.seconds)) => probed,
            failed = try_join_all(workers.iter_mut().map(Worker::repeat)) => failed.map(drop),
        }
    };
    let mut measured = measure(format!("GET /livez during {title}"), "probes", pids, &meter, load).await?;

    let mut totals = BTreeMap::<_, (u64, Duration)>::new();
    for worker in &workers {
        let (count, slowest) = totals.entry(worker.name).or_default();
        *count += worker.count;
        *slowest = worker.slowest.max(*slowest);
    }
    for (name, (count, slowest)) in totals {
        measured.facts.push((name, format!("{count} requests, slowest {} ms", slowest.as_millis())));
    }

    if Duration::from_micros(measured.latencies.max()) > Duration::from_millis(args.latency_max) {
        let message = format!("latency of /livez above {} ms (--latency-max)", args.latency_max);
        measured.failures.insert(message, 1);
    }
    Ok(measured)
}

/// Connects the workers, and creates their ConfigMaps.
async fn create_workers(
    endpoint: &ApiEndpoint,
    namespace: &str,
    keys: usize,
) -> Result<Vec<Worker>, Failure> {
    let config_maps = format!("/api/v1/namespaces/{namespace}/configmaps");
    let mut workers = Vec::new();

    for (name, content_type) in PATCHES {
        let object = format!("large-{}-{:x}", name.replace(' ', "-").to_lowercase(), std::process::id());
        let path = format!("{config_maps}/{object}");
        let (config, bodies) = bodies(content_type, &object, keys);

        let calls = bodies.map(|body| patch(&path, content_type, body));
        let mut worker = Worker::connect(endpoint, name, calls.into()).await?;
        worker.client.must(&patch(&path, APPLY, config)).await?;
        workers.push(worker);
    }

    let list = Call::get(config_maps).accept(TABLE);
    workers.push(Worker::connect(endpoint, "list as table", vec![list]).await?);
    Ok(workers)
}

/// Connects the clients with expensive requests, and one whose small writes they must not stop.
async fn create_expensive_workers(
    args: &Livez,
    endpoint: &ApiEndpoint,
    namespace: &str,
) -> Result<Vec<Worker>, Failure> {
    let config_maps = format!("/api/v1/namespaces/{namespace}/configmaps?dryRun=All");
    let create = Call::create(config_maps, r#"{"metadata":{"name":"small"}}"#);
    let mut small = Worker::connect(endpoint, "small writes", vec![create]).await?;
    let mut generator = Generator::set_up(&mut small.client, namespace, args.seed).await?;

    let mut workers = vec![small];
    for expense in args.expensive.iter().cycle().take(args.clients) {
        let worker = Worker::connect(endpoint, expense.name(), vec![generator.request(*expense)]).await?;
        workers.push(Worker { tolerated: &[StatusCode::UNPROCESSABLE_ENTITY], ..worker });
    }
    Ok(workers)
}

async fn probe(client: &mut Client, meter: &Meter, duration: Duration) -> Result<(), Failure> {
    let livez = Call::get("/livez");
    let mut ticks = interval(PROBE_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let bar = bar(duration.as_millis() as u64, "milliseconds");

    let started = Instant::now();
    while started.elapsed() < duration {
        ticks.tick().await;

        let sent_at = Instant::now();
        let response = client.request(&livez).await?;
        if response.status.is_success() {
            meter.took(sent_at.elapsed(), response.body.len());
        } else {
            meter.failed(format!("/livez: {}", response.summary()));
        }
        bar.set_position(started.elapsed().as_millis() as u64);
    }
    bar.finish_and_clear();
    Ok(())
}

impl Worker {
    async fn connect(
        endpoint: &ApiEndpoint,
        name: &'static str,
        calls: Vec<Call>,
    ) -> Result<Worker, Failure> {
        let client = Client::connect(endpoint).await?;
        Ok(Worker { name, client, calls, tolerated: &[], count: 0, slowest: Duration::ZERO })
    }

    /// Ends only with an error.
    async fn repeat(&mut self) -> Result<(), Failure> {
        for call in self.calls.iter().cycle() {
            let sent_at = Instant::now();
            self.client.tolerate(self.tolerated, call).await?;
            self.count += 1;
            self.slowest = self.slowest.max(sent_at.elapsed());
        }
        Ok(())
    }
}

fn patch(path: &str, content_type: &'static str, body: Bytes) -> Call {
    let force = if content_type == APPLY { "&force=true" } else { "" };
    Call::patch(format!("{path}?fieldManager=load{force}"), content_type, body).accept(JSON)
}

/// The apply configuration that creates a ConfigMap, and two patches of which the second undoes the first.
fn bodies(content_type: &str, name: &str, keys: usize) -> (Bytes, [Bytes; 2]) {
    let empty = Value::from("");
    if content_type == JSON_PATCH {
        let config = config_map(name, keys.min(JSON_PATCH_KEYS), &empty);
        let moved = keys.min(OPERATIONS);
        return (config, [moves("", "z", moved), moves("z", "", moved)]);
    }

    // An apply removes the keys that it omits, and the other patches those that are null.
    let removal = if content_type == APPLY {
        config_map(name, 1, &empty)
    } else {
        config_map(name, keys, &Value::Null)
    };
    let config = config_map(name, keys, &empty);
    (config.clone(), [removal, config])
}

/// ConfigMap with this number of keys, each of four characters.
fn config_map(name: &str, keys: usize, value: &Value) -> Bytes {
    let data = Value::Map((0..keys).map(|number| (key(number).as_str().into(), value.clone())).collect());
    let metadata = Value::from([("name", name.into())]);
    let document = Value::from([
        ("apiVersion", "v1".into()),
        ("kind", "ConfigMap".into()),
        ("metadata", metadata),
        ("data", data),
    ]);
    Bytes::from(to_json(&document))
}

/// JSON patch that replaces the prefix of keys.
fn moves(from: &str, to: &str, keys: usize) -> Bytes {
    let operation = |number| {
        let from = format!("/data/{from}{}", key(number));
        let path = format!("/data/{to}{}", key(number));
        Value::from([("op", "move".into()), ("from", from.into()), ("path", path.into())])
    };
    Bytes::from(to_json(&(0..keys).map(operation).collect()))
}

/// Number in base 36 with four digits.
fn key(number: usize) -> String {
    let digit = |power: usize| char::from(b"0123456789abcdefghijklmnopqrstuvwxyz"[number / power % 36]);
    [46_656, 1_296, 36, 1].into_iter().map(digit).collect()
}
