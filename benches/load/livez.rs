//! Latency of `/livez` while the largest objects that the API accepts are written and listed.

use crate::args::positive;
use crate::client::Client;
use crate::failure::Failure;
use crate::measure::{Measured, Meter, measure};
use crate::namespaces::make_namespaces;
use crate::progress::bar;
use bytes::Bytes;
use clap::Args;
use clap::builder::RangedU64ValueParser;
use futures_util::future::try_join_all;
use pintle_meta::Value;
use pintle_meta::value::to_json;
use pintle_soak::Call;
use pintle_soak::media_type::{APPLY, JSON, JSON_PATCH, MERGE_PATCH, STRATEGIC_PATCH};
use pintle_transport::ApiEndpoint;
use std::cell::Cell;
use std::time::Duration;
use tokio::time::{Instant, MissedTickBehavior, interval};

const PROBE_INTERVAL: Duration = Duration::from_millis(10);
/// Number of keys in the ConfigMap that is changed by JSON patches.
const JSON_PATCH_KEYS: usize = 40_000;
/// Maximum number of operations that kube-apiserver accepts in a JSON patch.
const OPERATIONS: usize = 10_000;

const TABLE: &str = "application/json;as=Table;v=v1;g=meta.k8s.io";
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
}

/// Client that repeats the same requests in turn.
struct Worker {
    name: &'static str,
    client: Client,
    calls: Vec<Call>,
    count: u64,
    slowest: Duration,
}

/// Probes `/livez` during requests with large objects.
///
/// # Errors
/// If the server can't be reached, rejects an object, or a probe exceeds the maximum latency.
pub(crate) async fn run(args: &Livez, endpoint: &ApiEndpoint, pids: &[u32]) -> Result<Measured, Failure> {
    let mut prober = Client::connect(endpoint).await?;
    let namespace = make_namespaces(&mut prober, 1).await?.remove(0);
    let mut workers = create_workers(endpoint, &namespace, args.keys).await?;

    let meter = Meter::new();
    let is_over = Cell::new(false);
    let load = async {
        let probes = async {
            let probed = probe(&mut prober, &meter, Duration::from_secs_f64(args.seconds)).await;
            is_over.set(true);
            probed
        };
        let requests = try_join_all(workers.iter_mut().map(|worker| worker.repeat(&is_over)));
        tokio::try_join!(probes, requests).map(|_| ())
    };
    let title = "GET /livez during requests with the largest objects".to_owned();
    let mut measured = measure(title, "probes", pids, &meter, load).await?;

    for worker in &workers {
        let slowest = worker.slowest.as_secs_f64() * 1000.0;
        measured.facts.push((worker.name, format!("{} requests, slowest {slowest:.0} ms", worker.count)));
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
        Ok(Worker { name, client, calls, count: 0, slowest: Duration::ZERO })
    }

    async fn repeat(&mut self, is_over: &Cell<bool>) -> Result<(), Failure> {
        for call in self.calls.iter().cycle() {
            if is_over.get() {
                break;
            }

            let sent_at = Instant::now();
            self.client.must(call).await?;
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
