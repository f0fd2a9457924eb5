//! CustomResourceDefinitions: time until all are established, and memory of the server for unused CRDs.

use crate::args::at_least_one;
use crate::client::{Client, Pool};
use crate::encoding::Encoding::Json;
use crate::failure::Failure;
use crate::manifests::{manifest, set};
use crate::measure::{Measured, Meter, measure, used};
use crate::objects::{is_managed, labels};
use crate::progress::bar;
use clap::Args;
use futures_util::future::try_join_all;
use indicatif::ProgressBar;
use pintle_meta::value::to_json;
use pintle_meta::{Map, Object, Value};
use pintle_soak::Call;
use pintle_transport::ApiEndpoint;
use std::cell::Cell;
use std::time::Duration;
use tokio::time::{Instant, sleep};

pub(crate) const PATH: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
/// API group of all CRDs of this program.
pub(crate) const GROUP: &str = "load.example.com";
/// Interval between two polls of a CRD that is not established yet.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Time limit for a CRD to be established.
const ESTABLISHED_TIMEOUT: Duration = Duration::from_secs(60);
/// Time after which the memory of unused CRDs is measured: allocators keep free memory for a while.
const IDLE: Duration = Duration::from_secs(15);

#[derive(Args, Clone, Debug)]
pub(crate) struct Crds {
    /// Number of CRDs
    #[arg(long, default_value_t = 1000, value_parser = at_least_one())]
    pub(crate) count: usize,
    /// Size of each CRD in JSON, in bytes
    #[arg(long, default_value_t = 50_000)]
    pub(crate) size: usize,
    /// Number of concurrent clients, each on its own connection
    #[arg(long, default_value_t = 4, value_parser = at_least_one())]
    pub(crate) clients: usize,
}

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
        let start_client = |number| create_all(pool.client(number), args, &next, &meter, &bar);
        try_join_all((0..args.clients).map(start_client)).await?;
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

/// One client, which creates the `next` CRD until all exist.
async fn create_all(
    mut client: Client,
    args: &Crds,
    next: &Cell<usize>,
    meter: &Meter,
    bar: &ProgressBar,
) -> Result<(), Failure> {
    while next.get() < args.count {
        let number = next.replace(next.get() + 1);
        create(&mut client, number, args.size, meter).await?;
        bar.inc(1);
    }
    Ok(())
}

async fn create(client: &mut Client, number: usize, size: usize, meter: &Meter) -> Result<(), Failure> {
    let sent_at = Instant::now();
    let crd = crd(number, size);
    let response = client.request(&Json.create(PATH, &crd)?).await?;
    if !response.status.is_success() {
        meter.failed(response.summary());
        return Ok(());
    }

    let get = Json.get(format!("{PATH}/{}", crd.name()));
    while sent_at.elapsed() < ESTABLISHED_TIMEOUT {
        if is_established(&client.fetch(&get).await?) {
            meter.took(sent_at.elapsed(), response.body.len());
            return Ok(());
        }
        sleep(POLL_INTERVAL).await;
    }
    Err(Failure::Server(format!("{} was not established in time", crd.name())))
}

fn is_established(crd: &Value) -> bool {
    crd.items_at(&["status", "conditions"]).iter().any(|condition| {
        condition.text_at(&["type"]) == "Established" && condition.text_at(&["status"]) == "True"
    })
}

/// CRD of about this size in JSON, with the fields and descriptions that generated ones usually have.
fn crd(number: usize, size: usize) -> Value {
    let mut sections = Map::new();
    let mut length = 1_000;
    while length < size {
        let section = section(sections.len());
        length += to_json(&section).len() + 15;
        sections.insert(format!("section{}", sections.len()), section);
    }

    let mut version = manifest(
        r#"{"name": "v1", "served": true, "storage": true,
            "schema": {"openAPIV3Schema": {"type": "object", "properties": {
                "spec": {"type": "object"},
                "status": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}}}},
            "subresources": {"status": {}}}"#,
    );
    set(&mut version, &["schema", "openAPIV3Schema", "properties", "spec", "properties"], sections);

    let mut crd =
        manifest(r#"{"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition"}"#);
    set(&mut crd, &["metadata", "name"], format!("things{number}.{GROUP}"));
    set(&mut crd, &["metadata", "labels"], labels());
    set(&mut crd, &["spec", "group"], GROUP);
    set(&mut crd, &["spec", "scope"], "Namespaced");
    set(&mut crd, &["spec", "names", "plural"], format!("things{number}"));
    set(&mut crd, &["spec", "names", "kind"], format!("Thing{number}"));
    set(&mut crd, &["spec", "versions"], Value::from_iter([version]));
    crd
}

/// Schema of a part of the specification.
fn section(number: usize) -> Value {
    let text =
        format!("section {number}. It can be changed at any time, and has no effect on running workloads.");
    manifest(&include_str!("manifests/crd-section.json").replace("$section", &text))
}

/// Deletes all CRDs of this program.
///
/// # Errors
/// If the server rejects a request.
pub(crate) async fn clean(client: &mut Client) -> Result<(), Failure> {
    let only_metadata = "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io";
    let list = client.fetch(&Call::get(PATH).accept(only_metadata)).await?;

    for crd in list.items_at(&["items"]).iter().filter(|crd| is_managed(crd)) {
        client.must(&Json.delete(format!("{PATH}/{}", crd.name()))).await?;
    }
    Ok(())
}
