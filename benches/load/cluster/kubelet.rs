//! What a kubelet does without Pods: its watches, its Lease and the status of its Node.

use super::actor::Actor;
use super::layout::Layout;
use super::objectives::Scope;
use crate::args::Encoding::Protobuf;
use crate::call::Call;
use crate::failure::Failure;
use crate::manifests::{POD_CONFIG_MAP, status};
use crate::objects;
use pintle_meta::{Object, ObjectMut, Value};
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::{Instant, MissedTickBehavior, interval_at};

pub(super) const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
/// The defaults of a kubelet.
const LEASE_INTERVAL: Duration = Duration::from_secs(10);
const STATUS_INTERVAL: Duration = Duration::from_secs(300);

pub(super) struct Kubelet {
    pub(super) actor: Actor,
    /// Held while a Pod is replaced, so that no Pod is deleted before it has started.
    pub(super) replacing: Mutex<()>,
    node: String,
    /// resourceVersion of the new Lease.
    first_version: String,
}

pub(super) fn watches(layout: &Layout, node: usize) -> [String; 6] {
    let name = layout.node_name(node);
    [
        format!("/api/v1/pods?fieldSelector=spec.nodeName%3D{name}"),
        format!("/api/v1/nodes?fieldSelector=metadata.name%3D{name}"),
        format!("{}/configmaps?fieldSelector=metadata.name%3D{POD_CONFIG_MAP}", layout.namespace_path(node)),
        "/api/v1/services?fieldSelector=spec.clusterIP%21%3DNone".to_owned(),
        "/apis/storage.k8s.io/v1/csidrivers".to_owned(),
        "/apis/node.k8s.io/v1/runtimeclasses".to_owned(),
    ]
}

impl Kubelet {
    /// Creates the Lease.
    pub(super) async fn register(actor: Actor, node: String) -> Result<Kubelet, Failure> {
        let create = Call::create(LEASES.to_owned(), Protobuf, &lease(&node, 0, ""))?;
        let created = Protobuf.decode(&actor.send_unrecorded(&create).await?)?;

        let first_version = created.resource_version().to_owned();
        Ok(Kubelet { actor, replacing: Mutex::new(()), node, first_version })
    }

    /// `phase` is between 0 and 1, and spreads the kubelets over the intervals.
    pub(super) async fn report_regularly(&self, phase: f64) {
        let ticks = |period: Duration| {
            let mut ticks = interval_at(Instant::now() + period.mul_f64(phase), period);
            ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
            ticks
        };
        let mut renewals = ticks(LEASE_INTERVAL);
        let mut statuses = ticks(STATUS_INTERVAL);

        let mut version = self.first_version.clone();
        for turn in 1.. {
            let result = tokio::select! {
                _ = renewals.tick() => self.renew_lease(turn, &mut version).await,
                _ = statuses.tick() => self.report_status(turn).await,
            };
            self.actor.recorder.note(result);
        }
    }

    async fn renew_lease(&self, turn: usize, version: &mut String) -> Result<(), Failure> {
        let update =
            Call::update(format!("{LEASES}/{}", self.node), Protobuf, &lease(&self.node, turn, version))?;
        let response = self.actor.send("renew a Lease", Scope::Object, &update).await?;

        Protobuf.decode(&response)?.resource_version().clone_into(version);
        Ok(())
    }

    async fn report_status(&self, turn: usize) -> Result<(), Failure> {
        let patch = Call::patch(format!("/api/v1/nodes/{}/status", self.node), Protobuf, status::node(turn));
        self.actor.send("patch a Node's status", Scope::Object, &patch).await.map(drop)
    }
}

fn lease(node: &str, turn: usize, version: &str) -> Value {
    let mut lease = objects::lease("kube-node-lease", node, turn as u64, version);
    lease.set_meta("labels", objects::labels());
    lease
}
