//! What a kubelet does without Pods: its watches, its Lease and the status of its Node.

use super::actor::Actor;
use super::layout::Layout;
use super::watch::Target;
use crate::encoding::Encoding::Protobuf;
use crate::failure::Failure;
use crate::manifests::{self, POD_CONFIG_MAP, status};
use crate::metadata;
use crate::objects;
use pintle_meta::{ObjectMut, Value};
use pintle_soak::Call;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::{Instant, MissedTickBehavior, interval_at, sleep_until};

pub(crate) const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
pub(super) const GET_LEASE: &str = "get a Lease";
pub(super) const RENEW_LEASE: &str = "renew a Lease";
/// The defaults of a kubelet.
const LEASE_INTERVAL: Duration = Duration::from_secs(10);
const STATUS_INTERVAL: Duration = Duration::from_secs(300);
/// Admission mounts this ConfigMap into each Pod.
const ROOT_CA_CONFIG_MAP: &str = "kube-root-ca.crt";

pub(super) struct Kubelet {
    pub(super) actor: Arc<Actor>,
    /// Held while a Pod is replaced, so that no Pod is deleted before it has started.
    pub(super) replacing: Mutex<()>,
    node: String,
    first_lease: Value,
}

pub(super) fn watches(layout: &Layout, node: usize) -> Vec<Target> {
    let name = layout.node_name(node);
    let informers = [
        format!("/api/v1/pods?fieldSelector=spec.nodeName%3D{name}"),
        format!("/api/v1/nodes?fieldSelector=metadata.name%3D{name}"),
        "/api/v1/services?fieldSelector=spec.clusterIP%21%3DNone".to_owned(),
        "/apis/storage.k8s.io/v1/csidrivers".to_owned(),
        "/apis/node.k8s.io/v1/runtimeclasses".to_owned(),
    ];

    let mut targets = Vec::from(informers.map(Target::Informer));
    for replica_set in layout.replica_sets_of_node(node) {
        let config_maps = layout.path(replica_set, "configmaps");
        for name in [POD_CONFIG_MAP, ROOT_CA_CONFIG_MAP] {
            targets.push(Target::ConfigMap(format!("{config_maps}?fieldSelector=metadata.name%3D{name}")));
        }
    }
    targets
}

impl Kubelet {
    /// Creates the Lease, which its Node owns.
    pub(super) async fn register(actor: Arc<Actor>, node: String) -> Result<Kubelet, Failure> {
        let response = actor.send_unrecorded(&Protobuf.get(format!("/api/v1/nodes/{node}"))).await?;
        let owner = Value::from([
            ("apiVersion", "v1".into()),
            ("kind", "Node".into()),
            ("name", node.as_str().into()),
            ("uid", metadata::uid(&response)?.into()),
        ]);

        let mut lease = objects::lease("kube-node-lease", &node, 0, "");
        lease.set_meta("labels", objects::labels());
        lease.set_meta("ownerReferences", Value::from_iter([owner]));

        let create = Protobuf.create(LEASES, &lease)?;
        let first_lease = Protobuf.decode(&actor.send_unrecorded(&create).await?)?;
        Ok(Kubelet { actor, replacing: Mutex::new(()), node, first_lease })
    }

    /// Reports until `end`. `phase` is between 0 and 1, and spreads the kubelets over the intervals. Those are `slowdown` times
    /// as long as the defaults.
    pub(super) async fn report_regularly(&self, phase: f64, slowdown: u32, end: Instant) {
        let ticks = |period: Duration| {
            let mut ticks = interval_at(Instant::now() + period.mul_f64(phase), period);
            ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
            ticks
        };
        let mut renewals = ticks(LEASE_INTERVAL * slowdown);
        let mut statuses = ticks(STATUS_INTERVAL * slowdown);

        let mut latest = Some(self.first_lease.clone());
        for turn in 1.. {
            let result = tokio::select! {
                () = sleep_until(end) => return,
                _ = renewals.tick() => self.renew_lease(turn, &mut latest).await,
                _ = statuses.tick() => self.report_status(turn).await,
            };
            self.actor.recorder.note(result);
        }
    }

    /// A failed update may have been stored, so it leaves no `latest`, and the next renewal gets the Lease first.
    async fn renew_lease(&self, turn: usize, latest: &mut Option<Value>) -> Result<(), Failure> {
        let path = format!("{LEASES}/{}", self.node);
        let lease = match latest.take() {
            Some(lease) => lease,
            None => self.fetch(GET_LEASE, &Protobuf.get(&path)).await?,
        };

        let update = Protobuf.update(path, &manifests::renewed(lease, turn))?;
        *latest = Some(self.fetch(RENEW_LEASE, &update).await?);
        Ok(())
    }

    async fn fetch(&self, name: &'static str, call: &Call) -> Result<Value, Failure> {
        Protobuf.decode(&self.actor.send(name, call).await?)
    }

    async fn report_status(&self, turn: usize) -> Result<(), Failure> {
        let patch = Protobuf.patch(format!("/api/v1/nodes/{}/status", self.node), status::node(turn));
        self.actor.send("patch a Node's status", &patch).await.map(drop)
    }
}
