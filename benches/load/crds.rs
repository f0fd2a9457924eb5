//! CustomResourceDefinitions: time until all are established, and memory of the server for unused CRDs.

use crate::args::Crds;
use crate::client::{Client, RequestOptions};
use crate::failure::Failure;
use crate::measure::{Measured, Meter, measure, used};
use crate::objects::{is_managed, labels};
use crate::pool::Pool;
use crate::progress::bar;
use crate::requests::short;
use bytes::Bytes;
use futures_util::future::try_join_all;
use pintle_meta::value::{parse, to_json};
use pintle_meta::{Map, Object, Value};
use pintle_transport::ApiEndpoint;
use std::cell::Cell;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const PATH: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const JSON: &str = "application/json";
/// API group of all CRDs of this program.
const GROUP: &str = "load.example.com";
/// Interval between two polls of a CRD that is not established yet.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Time limit for a CRD to be established.
const ESTABLISHED_MAX: Duration = Duration::from_secs(60);
/// Time after which the memory of unused CRDs is measured: allocators keep free memory for a while.
const IDLE: Duration = Duration::from_secs(15);

/// Creates CRDs, and waits until each is established.
///
/// # Errors
/// If the server can't be reached, or a CRD is not established in time.
pub(crate) async fn run(args: &Crds, endpoint: &ApiEndpoint, pids: &[u32]) -> Result<Measured, Failure> {
    let pool = Pool::open(endpoint, args.clients).await?;
    let meter = Meter::new();
    let next = Cell::new(0);
    let bar = bar(args.count as u64, "CRDs");
    let before = used(pids)?;
    let work = async {
        try_join_all((0..args.clients).map(|number| {
            let mut client = pool.client(number);
            let meter = &meter;
            let next = &next;
            let bar = &bar;
            async move {
                while next.get() < args.count {
                    let number = next.replace(next.get() + 1);
                    create(&mut client, number, args.size, meter).await?;
                    bar.inc(1);
                }
                Ok::<_, Failure>(())
            }
        }))
        .await?;
        bar.finish_and_clear();
        Ok(())
    };
    let title = format!("create {} CRDs of {} bytes, {} clients", args.count, args.size, args.clients);
    let mut measured = measure(title, "CRDs", pids, &meter, work).await?;
    if let Some(before) = before {
        sleep(IDLE).await;
        let after = used(pids)?.map_or(0, |used| used.resident);
        let each = after.saturating_sub(before.resident) as f64 / 1e3 / args.count as f64;
        measured.facts.push(("memory per CRD", format!("{each:.1} KB after {} s", IDLE.as_secs())));
    }
    Ok(measured)
}

async fn create(client: &mut Client, number: usize, size: usize, meter: &Meter) -> Result<(), Failure> {
    let sent_at = Instant::now();
    let crd = crd(number, size);
    let body = Bytes::from(to_json(&crd));
    let options = RequestOptions {
        method: "POST",
        path: PATH,
        accept: JSON,
        content_type: JSON,
        body,
        ..RequestOptions::default()
    };
    let response = client.request(&options).await?;
    if !response.status.is_success() {
        meter.failed(format!("{}: {}", response.status, short(&response.body)));
        return Ok(());
    }
    let path = format!("{PATH}/{}", crd.name());
    let options = RequestOptions { method: "GET", path: &path, accept: JSON, ..RequestOptions::default() };
    while sent_at.elapsed() < ESTABLISHED_MAX {
        let found = client.must(&options).await?;
        if is_established(&found)? {
            meter.took(sent_at.elapsed(), response.body.len());
            return Ok(());
        }
        sleep(POLL_INTERVAL).await;
    }
    Err(Failure::Server(format!("{} was not established in time", crd.name())))
}

fn is_established(crd: &[u8]) -> Result<bool, Failure> {
    let crd = parse(crd).map_err(|error| Failure::Server(error.to_string()))?;
    let conditions = crd["status"]["conditions"].as_list().into_iter().flat_map(|list| list.iter());
    let mut established = conditions.filter(|condition| condition.text_at(&["type"]) == "Established");
    Ok(established.any(|condition| condition.text_at(&["status"]) == "True"))
}

/// CRD of about this size in JSON, with the fields and descriptions that generated ones usually have.
fn crd(number: usize, size: usize) -> Value {
    let plural = format!("things{number}");
    let kind = format!("Thing{number}");
    let mut properties = Map::new();
    let mut length = 1_000;
    while length < size {
        let section = section(properties.len());
        length += to_json(&section).len() + 15;
        properties.insert(format!("section{}", properties.len()), section);
    }
    let spec = Value::from([("type", "object".into()), ("properties", Value::Map(properties))]);
    let status =
        Value::from([("type", "object".into()), ("x-kubernetes-preserve-unknown-fields", true.into())]);
    let members = Value::from([("spec", spec), ("status", status)]);
    let schema = Value::from([("type", "object".into()), ("properties", members)]);
    let version = Value::from([
        ("name", "v1".into()),
        ("served", true.into()),
        ("storage", true.into()),
        ("schema", Value::from([("openAPIV3Schema", schema)])),
        ("subresources", Value::from([("status", Value::map())])),
    ]);
    let names = Value::from([("plural", plural.as_str().into()), ("kind", kind.as_str().into())]);
    let spec = Value::from([
        ("group", GROUP.into()),
        ("scope", "Namespaced".into()),
        ("names", names),
        ("versions", [version].into_iter().collect()),
    ]);
    let metadata = Value::from([("name", format!("{plural}.{GROUP}").into()), ("labels", labels())]);
    Value::from([
        ("apiVersion", "apiextensions.k8s.io/v1".into()),
        ("kind", "CustomResourceDefinition".into()),
        ("metadata", metadata),
        ("spec", spec),
    ])
}

/// Schema of a part of the specification.
fn section(number: usize) -> Value {
    let described = |mut schema: Value, text: &str| {
        let text = format!(
            "{text} of section {number}. It can be changed at any time, and has no effect on running workloads."
        );
        if let Value::Map(members) = &mut schema {
            members.insert("description", text);
        }
        schema
    };
    let text = || described(Value::from([("type", "string".into()), ("maxLength", 253.into())]), "Name");
    let count = described(
        Value::from([
            ("type", "integer".into()),
            ("format", "int32".into()),
            ("minimum", 0.into()),
            ("default", 1.into()),
        ]),
        "Number of replicas",
    );
    let port =
        described(Value::from([("x-kubernetes-int-or-string", true.into())]), "Name or number of the port");
    let selector = described(
        Value::from([
            ("type", "object".into()),
            ("additionalProperties", Value::from([("type", "string".into())])),
        ]),
        "Labels",
    );
    let item = Value::from([("name", text()), ("port", port)]);
    let rule = Value::from([
        ("rule", "!has(self.port) || self.name != ''".into()),
        ("message", "name is required".into()),
    ]);
    let item = Value::from([
        ("type", "object".into()),
        ("required", [Value::from("name")].into_iter().collect()),
        ("properties", item),
        ("x-kubernetes-validations", [rule].into_iter().collect()),
    ]);
    let items = described(
        Value::from([("type", "array".into()), ("maxItems", 20.into()), ("items", item)]),
        "Endpoints",
    );
    let members =
        Value::from([("name", text()), ("replicas", count), ("selector", selector), ("endpoints", items)]);
    described(Value::from([("type", "object".into()), ("properties", members)]), "Settings")
}

/// Deletes all CRDs of this program.
///
/// # Errors
/// If the server rejects a request.
pub(crate) async fn clean(client: &mut Client) -> Result<(), Failure> {
    let accept = "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io";
    let options = RequestOptions { method: "GET", path: PATH, accept, ..RequestOptions::default() };
    let list = parse(&client.must(&options).await?).map_err(|error| Failure::Server(error.to_string()))?;
    let all = list["items"].as_list().into_iter().flat_map(|items| items.iter());
    for crd in all.filter(|item| is_managed(item)) {
        let path = format!("{PATH}/{}", crd.name());
        let options =
            RequestOptions { method: "DELETE", path: &path, accept: JSON, ..RequestOptions::default() };
        client.must(&options).await?;
    }
    Ok(())
}
