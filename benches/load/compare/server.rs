//! A running server of the comparison, and the measurement of a row on it.

use super::args::{CompareArgs, Contender};
use super::counter::{CALLGRIND_WRAPPER, Cost, Counter};
use super::operation::{Access, Operation, Size};
use super::reads::LARGE_OBJECT;
use super::rows;
use super::worker::{Worker, object_name};
use crate::client::{Client, Pool};
use crate::cluster;
use crate::control_plane::{ControlPlane, Shape};
use crate::encoding::Encoding::Json;
use crate::failure::Failure;
use crate::fanout::{Fanout, Watchers};
use crate::manifests::{self, manifest};
use crate::measure::{Measured, Meter, ServerProcess, measure, used};
use crate::namespaces::{create_namespace, request_token};
use crate::retry::retry;
use futures_util::future::try_join_all;
use pintle_benches::usage;
use pintle_meta::Value;
use pintle_transport::ApiEndpoint;
use std::time::Duration;
use tokio::time::Instant;

/// For each API server.
const CONNECTIONS: usize = 4;
/// Namespace of the objects that are read.
const FILLED: &str = "filled";

pub(super) struct Server {
    pub(super) label: String,
    pub(super) shape: Option<Shape>,
    pub(super) plane: ControlPlane,
    /// The API servers, with the token of a service account.
    endpoints: Vec<ApiEndpoint>,
    pool: Pool,
    counter: Counter,
    /// Each measurement of writes has a new namespace.
    namespaces: usize,
    is_filled: bool,
}

/// One measurement of a row on one server.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sample {
    pub(super) cost: Cost,
    /// Percentiles of the latency of requests, or of the delay of events, in milliseconds.
    pub(super) p50: f64,
    pub(super) p99: f64,
    /// Requests per second; for events, their writes.
    pub(super) rate: f64,
    /// Number of node heartbeats that have waited for others.
    pub(super) held: f64,
    /// Latency of the first request, which is sent alone, in milliseconds.
    pub(super) first: f64,
}

/// Result of the kill of an API server.
#[derive(Clone, Copy, Debug)]
pub(super) struct Failover {
    /// Peak resident memory of that server or of another one, in MB.
    pub(super) peak_memory: f64,
    /// From the kill until each watcher has the event that it missed, and a new one.
    pub(super) seconds: f64,
}

impl Sample {
    fn new(cost: Cost, measured: &Measured) -> Sample {
        Sample {
            cost,
            p50: measured.latency(0.5),
            p99: measured.latency(0.99),
            rate: measured.count() as f64 / measured.seconds,
            held: 0.0,
            first: 0.0,
        }
    }
}

impl Server {
    pub(super) async fn start(contender: &Contender, args: &CompareArgs) -> Result<Server, Failure> {
        let mut deployment = contender.deployment(contender.shape, &[]);
        if args.instructions {
            CALLGRIND_WRAPPER.clone_into(&mut deployment.wrapper);
        }
        let plane = ControlPlane::start(&deployment).await?;

        let mut admin = Client::connect(&plane.admin_endpoint()?).await?;
        let crds = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
        admin.must(&Json.create(crds, &manifests::widget_crd())?).await?;
        let endpoint = plane.endpoint(Some(&create_user(&mut admin).await?))?;
        let endpoints = plane.all_endpoints(&endpoint)?;

        // This list succeeds once the binding and the CRD are in effect.
        let pool = Pool::spread(&endpoints, endpoints.len()).await?;
        let widgets = Json.get("/apis/load.example.com/v1/widgets");
        for number in 0..endpoints.len() {
            retry(async || pool.client(number).discard(&widgets).await).await?;
        }

        let counter = Counter::start(&plane, args).await?;
        Ok(Server {
            label: contender.label.clone(),
            shape: contender.shape,
            plane,
            endpoints,
            pool,
            counter,
            namespaces: 0,
            is_filled: false,
        })
    }

    pub(super) async fn stop(self) -> Result<(), Failure> {
        // The API server would wait for open connections.
        drop(self.pool);
        Ok(self.plane.stop().await?)
    }

    /// Resident memory of all processes, in MB.
    pub(super) fn resident(&self) -> Result<f64, Failure> {
        Ok(used(&self.plane.pids())?.unwrap_or_default().resident as f64 / 1e6)
    }

    /// The cost is that of an event for one watcher, with its share of the write.
    pub(super) async fn measure_events(&mut self, load: &Fanout) -> Result<Sample, Failure> {
        let watchers = Watchers::open(load, &self.endpoints).await?;

        let mut last = None;
        let batch = async || {
            last = Some(watchers.deliver(load, &[]).await?.flawless()?);
            Ok::<_, Failure>(())
        };
        let spent = self.counter.measure(&self.plane, Access::Write, batch).await?;

        let measured = last.expect("each measurement runs a batch");
        let deliveries = load.writes() as f64 * load.all_watchers as f64;
        Ok(Sample { rate: load.reached_rate(&measured), ..Sample::new(spent.per(deliveries), &measured) })
    }

    /// The cost is that of a request. Latencies and the rate are those of the last batch.
    pub(super) async fn measure_requests(
        &mut self,
        operation: Operation,
        rate: Option<u32>,
        args: &CompareArgs,
    ) -> Result<Sample, Failure> {
        // Connections that were idle during other rows may have been closed.
        self.pool = Pool::spread(&self.endpoints, CONNECTIONS * self.endpoints.len()).await?;
        let mut workers = self.workers(operation, args).await?;
        let each = operation.requests(rate, args.scale).div_ceil(workers.len());

        try_join_all(workers.iter_mut().map(Worker::prepare)).await?;
        let first = send(&mut workers[..1], 1, None).await?.latency(0.5);
        send(&mut workers, each.div_ceil(10), None).await?;

        let mut last = None;
        let batch = async || {
            last = Some(send(&mut workers, each, rate).await?);
            Ok::<_, Failure>(())
        };
        // At a fixed rate, reads take long enough without being repeated.
        let access = if rate.is_some() { Access::Write } else { operation.access };
        let spent = self.counter.measure(&self.plane, access, batch).await?;

        let measured = last.expect("each measurement runs a batch");
        Ok(Sample { first, ..Sample::new(spent.per(measured.count() as f64), &measured) })
    }

    /// The cost is all CPU time, divided by the requests for single objects.
    pub(super) async fn measure_cluster(&self, args: &CompareArgs) -> Result<Sample, Failure> {
        let endpoints = self.plane.all_endpoints(&self.plane.admin_endpoint()?)?;
        let measured =
            cluster::run(&args.cluster, &endpoints, &ServerProcess::identify_all(&self.plane.pids())?)
                .await?
                .flawless()?;
        if let Some((name, line)) = measured.facts.iter().find(|(name, _)| *name == cluster::RETRIED) {
            eprintln!("note: requests to {} that were {name}: {}", self.label, line.trim_start());
        }

        let spent = Cost::new(&measured.cpu_by_process, endpoints.len());
        Ok(Sample::new(spent.per(measured.count() as f64), &measured))
    }

    /// Opens all watches on the first API server, kills it, and resumes them on the others without a list.
    pub(super) async fn measure_failover(&mut self, args: &CompareArgs) -> Result<Failover, Failure> {
        let load = rows::failover(args);
        let mut watchers = Watchers::open(&load, &self.endpoints[..1]).await?;
        let mut peak = usage::memory(self.plane.apiserver_pid())?.peak;

        let killed_at = Instant::now();
        self.plane.kill_apiserver();
        self.endpoints.remove(0);
        watchers.resume(&load, &self.endpoints).await?;
        watchers.deliver(&load, &[]).await?.flawless()?;
        let seconds = killed_at.elapsed().as_secs_f64();

        for pid in &self.plane.pids()[..self.endpoints.len()] {
            peak = peak.max(usage::memory(*pid)?.peak);
        }
        Ok(Failover { peak_memory: peak as f64 / 1e6, seconds })
    }

    async fn workers(&mut self, operation: Operation, args: &CompareArgs) -> Result<Vec<Worker>, Failure> {
        let namespace = match operation.access {
            Access::Read => self.filled_namespace(args).await?,
            Access::Write => self.new_namespace().await?,
        };
        // With the same clients for more servers, each would share its syncs and wake-ups among fewer requests.
        let factor = self.shape.map_or(1, |shape| shape.apiservers * shape.storage_clusters);
        let clients = if operation.size == Size::Large { 1 } else { args.clients * factor };

        let worker = |number: usize| Worker {
            client: self.pool.client(number),
            endpoint: self.endpoints[number % self.endpoints.len()].clone(),
            operation,
            namespace: namespace.clone(),
            name: object_name(number),
            numbers: number * args.pods / clients..((number + 1) * args.pods).div_ceil(clients),
            turn: 0,
            object: Value::Null,
        };
        Ok((0..clients).map(worker).collect())
    }

    async fn new_namespace(&mut self) -> Result<String, Failure> {
        self.namespaces += 1;
        let name = format!("writes-{}", self.namespaces);

        create_namespace(&mut self.pool.client(0), &name).await?;
        Ok(name)
    }

    async fn filled_namespace(&mut self, args: &CompareArgs) -> Result<String, Failure> {
        if !self.is_filled {
            create_namespace(&mut self.pool.client(0), FILLED).await?;

            let config_maps = format!("/api/v1/namespaces/{FILLED}/configmaps");
            let large = Json.create(config_maps, &manifests::large_config_map(LARGE_OBJECT))?;
            self.pool.client(0).ensure(&large).await?;

            let create = async |number| {
                let name = object_name(number);
                let pods = format!("/api/v1/namespaces/{FILLED}/pods");
                let widgets = format!("/apis/load.example.com/v1/namespaces/{FILLED}/widgets");

                let mut client = self.pool.client(number);
                client.ensure(&Json.create(pods, &manifests::pod(&name))?).await?;
                client.ensure(&Json.create(widgets, &manifests::widget(&name, 3))?).await
            };
            crate::progress::for_each(args.pods, args.clients, "Pods", create).await?;
            self.is_filled = true;
        }
        Ok(FILLED.to_owned())
    }
}

/// Sends a number of `requests` from each worker. With a `rate` per second, the workers take turns.
async fn send(workers: &mut [Worker], requests: usize, rate: Option<u32>) -> Result<Measured, Failure> {
    let meter = Meter::new();
    let count = workers.len();
    let start = Instant::now();
    let schedule = |worker: usize| {
        move |request: usize| {
            let seconds = (request * count + worker) as f64 / f64::from(rate?);
            Some(start + Duration::from_secs_f64(seconds))
        }
    };

    let workers = workers.iter_mut().enumerate();
    let sends = workers.map(|(number, worker)| worker.send(requests, schedule(number), &meter));
    let work = async { try_join_all(sends).await.map(drop) };
    measure(String::new(), "requests", &[], &meter, work).await
}

/// Creates a service account that RBAC allows everything, and returns its token.
async fn create_user(admin: &mut Client) -> Result<String, Failure> {
    create_namespace(admin, "clients").await?;

    let binding = manifest(
        r#"{"metadata": {"name": "clients"},
            "roleRef": {"kind": "ClusterRole", "name": "cluster-admin"},
            "subjects": [{"kind": "ServiceAccount", "namespace": "clients", "name": "default"}]}"#,
    );
    let bindings = "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings";
    admin.must(&Json.create(bindings, &binding)?).await?;

    request_token(admin, "clients", "default").await
}
