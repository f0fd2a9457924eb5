//! A running server of the comparison, and the measurement of a row on it.

use super::CompareArgs;
use super::args::Contender;
use super::callgrind;
use super::counter::{Access, Counter};
use super::rows::Operation;
use super::worker::{Worker, pod_name};
use crate::args::Encoding::Json;
use crate::args::Fanout;
use crate::client::Client;
use crate::control_plane::{ControlPlane, Deployment};
use crate::failure::Failure;
use crate::fanout;
use crate::manifests::{self, manifest};
use crate::measure::{Measured, used};
use crate::namespaces::{create_namespace, request_token};
use crate::pool::Pool;
use crate::retry::retry;
use futures_util::future::try_join_all;
use pintle_meta::Value;
use pintle_transport::ApiEndpoint;

const CONNECTIONS: usize = 4;
/// Namespace of the Pods that are read.
const FILLED: &str = "filled";

pub(super) struct Server {
    pub(super) plane: ControlPlane,
    /// With the token of a service account.
    endpoint: ApiEndpoint,
    pool: Pool,
    counter: Counter,
    /// Each measurement of writes has a new namespace.
    namespaces: usize,
    is_filled: bool,
}

impl Server {
    pub(super) async fn start(contender: &Contender, args: &CompareArgs) -> Result<Server, Failure> {
        let deployment = Deployment {
            apiserver: contender.apiserver.clone(),
            storage: contender.storage.clone(),
            wrapper: if args.instructions { callgrind::WRAPPER.to_owned() } else { String::new() },
            flags: vec![
                "--audit-policy-file=audit-policy.yaml".to_owned(),
                "--audit-log-path=audit.log".to_owned(),
            ],
        };
        let plane = ControlPlane::start(&deployment).await?;

        let mut admin = Client::connect(&plane.admin_endpoint()?).await?;
        let crds = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
        admin.must(&Json.create(crds, &manifests::widget_crd())?).await?;
        let endpoint = plane.endpoint(Some(&create_user(&mut admin).await?))?;

        // This list succeeds once the binding and the CRD are in effect.
        let pool = Pool::open(&endpoint, CONNECTIONS).await?;
        let widgets = Json.get("/apis/load.example.com/v1/widgets");
        retry(async || pool.client(0).discard(&widgets).await).await?;

        let counter = Counter::start(&plane, args).await?;
        Ok(Server { plane, endpoint, pool, counter, namespaces: 0, is_filled: false })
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

    /// Returns the cost of an event for one watcher, with its share of the write.
    pub(super) async fn measure_events(&mut self, load: &Fanout) -> Result<(f64, Measured), Failure> {
        let watchers = fanout::Watchers::open(load, &self.endpoint).await?;

        let mut last = None;
        let batch = async || {
            let measured = watchers.deliver(load, &[]).await?;
            if let Some((reason, count)) = measured.failures.first_key_value() {
                return Err(Failure::Wrong(format!("{count} {reason}")));
            }
            last = Some(measured);
            Ok(())
        };
        let spent = self.counter.measure(&self.plane, Access::Write, batch).await?;

        let deliveries = load.writes() as f64 * load.all_watchers as f64;
        Ok((spent / deliveries, last.expect("each measurement runs a batch")))
    }

    /// Returns the cost of a request.
    pub(super) async fn measure_requests(
        &mut self,
        operation: Operation,
        args: &CompareArgs,
    ) -> Result<f64, Failure> {
        // Connections that were idle during other rows may have been closed.
        self.pool = Pool::open(&self.endpoint, CONNECTIONS).await?;
        let mut workers = self.workers(operation, args).await?;
        let each = ((operation.requests() as f64 * args.scale) as usize).div_ceil(workers.len()).max(1);

        try_join_all(workers.iter_mut().map(Worker::prepare)).await?;
        send(&mut workers, each.div_ceil(10)).await?;

        let batch = async || send(&mut workers, each).await;
        let spent = self.counter.measure(&self.plane, operation.access(), batch).await?;
        Ok(spent / (each * workers.len()) as f64)
    }

    async fn workers(&mut self, operation: Operation, args: &CompareArgs) -> Result<Vec<Worker>, Failure> {
        let namespace = match operation.access() {
            Access::Read => self.filled_namespace(args).await?,
            Access::Write => self.new_namespace().await?,
        };
        let clients = if matches!(operation, Operation::List(_)) { 1 } else { args.clients };

        let worker = |number: usize| Worker {
            client: self.pool.client(number),
            operation,
            namespace: namespace.clone(),
            name: pod_name(number),
            pod_numbers: number * args.pods / clients..((number + 1) * args.pods).div_ceil(clients),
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

            let create = async |number| {
                let pod = manifests::pod(&pod_name(number));
                let call = Json.create(format!("/api/v1/namespaces/{FILLED}/pods"), &pod)?;
                self.pool.client(number).ensure(&call).await
            };
            crate::progress::for_each(args.pods, args.clients, "Pods", create).await?;
            self.is_filled = true;
        }
        Ok(FILLED.to_owned())
    }
}

async fn send(workers: &mut [Worker], requests: usize) -> Result<(), Failure> {
    try_join_all(workers.iter_mut().map(|worker| worker.send(requests))).await.map(drop)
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
