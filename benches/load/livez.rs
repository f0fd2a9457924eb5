//! Latency of `/livez` while the largest objects that the API accepts are written and listed.

use crate::args::Livez;
use crate::client::{Client, RequestOptions};
use crate::failure::Failure;
use crate::measure::{Measured, Meter, measure};
use crate::namespaces::make_namespaces;
use crate::progress::bar;
use crate::requests::short;
use bytes::Bytes;
use futures_util::future::try_join_all;
use pintle_meta::Value;
use pintle_meta::value::to_json;
use pintle_transport::ApiEndpoint;
use std::cell::Cell;
use std::time::Duration;
use tokio::time::{Instant, MissedTickBehavior, interval};

/// Interval of probes.
const PROBE_EVERY: Duration = Duration::from_millis(10);
/// Number of keys in the ConfigMap that is changed by JSON patches.
const MOVED_AMONG: usize = 40_000;
/// Maximum number of operations that kube-apiserver accepts in a JSON patch.
const OPERATIONS: usize = 10_000;

const APPLY: &str = "application/apply-patch+yaml";
const JSON: &str = "application/json";
const JSON_PATCH: &str = "application/json-patch+json";
const MERGE_PATCH: &str = "application/merge-patch+json";
const STRATEGIC_PATCH: &str = "application/strategic-merge-patch+json";
const TABLE: &str = "application/json;as=Table;v=v1;g=meta.k8s.io";

/// Client that repeats the same requests.
struct Work {
    name: &'static str,
    client: Client,
    path: String,
    /// Method, content type and body of each request.
    requests: Requests,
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
    let mut works = Vec::new();
    for name in ["apply", "merge patch", "strategic merge patch", "JSON patch"] {
        let object = format!("large-{}-{:x}", name.replace(' ', "-").to_lowercase(), std::process::id());
        let (prepared, requests) = requests(name, &object, args.keys);
        let path = format!("/api/v1/namespaces/{namespace}/configmaps/{object}");
        let mut work = Work {
            name,
            client: Client::connect(endpoint).await?,
            path,
            requests,
            count: 0,
            slowest: Duration::ZERO,
        };
        work.send("PATCH", APPLY, prepared).await?;
        works.push(work);
    }
    let lists = Work {
        name: "list as table",
        client: Client::connect(endpoint).await?,
        path: format!("/api/v1/namespaces/{namespace}/configmaps"),
        requests: vec![("GET", "", Bytes::new())],
        count: 0,
        slowest: Duration::ZERO,
    };
    works.push(lists);

    let meter = Meter::new();
    let over = Cell::new(false);
    let length = Duration::from_secs_f64(args.seconds);
    let load = async {
        let probes = async {
            let probed = probe(&mut prober, &meter, length).await;
            over.set(true);
            probed
        };
        let writes = try_join_all(works.iter_mut().map(|work| work.repeat(&over)));
        tokio::try_join!(probes, writes).map(|_| ())
    };
    let title = "GET /livez during requests with the largest objects".to_owned();
    let mut measured = measure(title, "probes", pids, &meter, load).await?;
    for work in &works {
        let slowest = work.slowest.as_secs_f64() * 1000.0;
        measured.facts.push((work.name, format!("{} requests, slowest {slowest:.0} ms", work.count)));
    }
    let allowed = Duration::from_millis(args.latency_max);
    let late = measured.latencies.max() > u64::try_from(allowed.as_micros()).unwrap_or(u64::MAX);
    if late {
        let words = format!("latency of /livez above {} ms (--latency-max)", args.latency_max);
        measured.failures.insert(words, 1);
    }
    Ok(measured)
}

async fn probe(client: &mut Client, meter: &Meter, length: Duration) -> Result<(), Failure> {
    let begun = Instant::now();
    let mut ticks = interval(PROBE_EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let bar = bar(u64::try_from(length.as_millis()).unwrap_or(u64::MAX), "milliseconds");
    while begun.elapsed() < length {
        ticks.tick().await;
        let sent_at = Instant::now();
        let response = client
            .request(&RequestOptions { method: "GET", path: "/livez", ..RequestOptions::default() })
            .await?;
        match response.status.is_success() {
            true => meter.took(sent_at.elapsed(), response.body.len()),
            false => meter.failed(format!("/livez: {}: {}", response.status, short(&response.body))),
        }
        bar.set_position(u64::try_from(begun.elapsed().as_millis()).unwrap_or(u64::MAX));
    }
    bar.finish_and_clear();
    Ok(())
}

impl Work {
    async fn repeat(&mut self, over: &Cell<bool>) -> Result<(), Failure> {
        for (method, content_type, body) in self.requests.clone().into_iter().cycle() {
            if over.get() {
                break;
            }
            let sent_at = Instant::now();
            self.send(method, content_type, body).await?;
            self.count += 1;
            self.slowest = self.slowest.max(sent_at.elapsed());
        }
        Ok(())
    }

    async fn send(&mut self, method: &str, content_type: &str, body: Bytes) -> Result<(), Failure> {
        let (path, accept) = match method {
            "GET" => (self.path.clone(), TABLE),
            "PATCH" if content_type == APPLY => (format!("{}?fieldManager=load&force=true", self.path), JSON),
            _ => (format!("{}?fieldManager=load", self.path), JSON),
        };
        let options =
            RequestOptions { method, path: &path, accept, content_type, body, ..RequestOptions::default() };
        self.client.must(&options).await.map(drop)
    }
}

type Requests = Vec<(&'static str, &'static str, Bytes)>;

/// Apply configuration that creates the object of a client, and the requests that the client repeats.
fn requests(name: &str, object: &str, keys: usize) -> (Bytes, Requests) {
    let empty = Value::from("");
    if name == "JSON patch" {
        let moves = |from, to| ("PATCH", JSON_PATCH, moves(from, to, keys.min(OPERATIONS)));
        return (config_map(object, keys.min(MOVED_AMONG), &empty), vec![moves("", "z"), moves("z", "")]);
    }
    let full = config_map(object, keys, &empty);
    let (content_type, dropped) = match name {
        "apply" => (APPLY, config_map(object, 1, &empty)),
        "merge patch" => (MERGE_PATCH, config_map(object, keys, &Value::Null)),
        _ => (STRATEGIC_PATCH, config_map(object, keys, &Value::Null)),
    };
    (full.clone(), vec![("PATCH", content_type, dropped), ("PATCH", content_type, full)])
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
