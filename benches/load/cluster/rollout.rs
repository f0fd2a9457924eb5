//! Deployments that the real controller manager and scheduler roll out. The simulated kubelets start and stop their Pods at once.

use super::actor::Actor;
use super::objectives::Scope;
use super::watch::{self, Handler, Target};
use super::{Cluster, ClusterArgs};
use crate::control_plane::ControlPlane;
use crate::encoding::Encoding::Protobuf;
use crate::failure::Failure;
use crate::manifests::status::{self, Container};
use crate::manifests::{self, manifest, set};
use crate::metadata::split_event;
use crate::progress::{for_each, wait_for_count};
use pintle_launcher::Process;
use pintle_meta::{Object, Value};
use std::collections::HashMap;
use std::path::{Path, absolute};
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

const REPLICAS: usize = 10;
const CONCURRENT_CREATES: usize = 8;
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// Time in which no Deployment is completed, after which the others count as stuck.
const STALL_MAX: Duration = Duration::from_secs(300);
const BOUND_PODS: &str = "/api/v1/pods?fieldSelector=spec.nodeName%21%3D";

/// With the default rate limits, the first Pods would take many minutes.
const COMMON_FLAGS: &[&str] =
    &["--kubeconfig=kubeconfig", "--secure-port=0", "--kube-api-qps=100", "--kube-api-burst=100"];
const COMPONENTS: [(&str, &[&str]); 2] = [
    ("kube-scheduler", &[]),
    // The kubelets send no heartbeats while the first Pods start. The default directory of plugins is in /usr.
    (
        "kube-controller-manager",
        &["--node-monitor-grace-period=1h", "--flex-volume-plugin-dir=volume-plugins"],
    ),
];

pub(super) struct Rollouts {
    cluster: Arc<Cluster>,
    deployments: usize,
    components: Vec<Process>,
    _pod_watch: JoinSet<()>,
}

/// What a kubelet does with a Pod.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Action {
    Start,
    Stop,
}

impl Rollouts {
    /// Starts the programs in `directory`, creates the Deployments, and waits until their Pods are ready.
    pub(super) async fn start(
        cluster: &Arc<Cluster>,
        args: &ClusterArgs,
        plane: &ControlPlane,
        directory: &Path,
    ) -> Result<Rollouts, Failure> {
        let mut components = Vec::new();
        for (name, flags) in COMPONENTS {
            let mut command = Command::new(absolute(directory)?.join(name));
            command.args(COMMON_FLAGS).args(flags);
            components.push(plane.spawn(name, command)?);
        }

        let mut pod_watch = JoinSet::new();
        let operator = Arc::clone(&cluster.operator);
        let pods = Target::Informer(BOUND_PODS.to_owned());
        pod_watch.spawn(watch::start(operator, pods, "0".to_owned(), Kubelets::new(cluster)).await?);

        let deployments = (args.nodes * args.pods_per_node).div_ceil(REPLICAS);
        let mut rollouts =
            Rollouts { cluster: Arc::clone(cluster), deployments, components, _pod_watch: pod_watch };
        let create = async |number| {
            let create = Protobuf.create(rollouts.collection_of(number), &deployment(number))?;
            cluster.operator.send_unrecorded(&create).await.map(drop)
        };
        for_each(deployments, CONCURRENT_CREATES, "Deployments", create).await?;

        rollouts.wait_until_complete().await?;
        Ok(rollouts)
    }

    /// Restarts one Deployment after the other on schedule, and then waits for the last ones.
    pub(super) async fn work(&mut self, pod_rate: f64, seconds: u32) -> Result<(), Failure> {
        let start = Instant::now();
        let rate = pod_rate / REPLICAS as f64;
        for turn in 0..(rate * f64::from(seconds)).ceil() as usize {
            sleep_until(start + Duration::from_secs_f64(turn as f64 / rate)).await;

            let number = turn % self.deployments;
            let path = format!("{}/{}", self.collection_of(number), name_of(number));
            let patch = format!(
                r#"{{"spec":{{"template":{{"metadata":{{"annotations":{{"restart":"{turn}"}}}}}}}}}}"#
            );
            self.cluster.operator.send("restart a Deployment", &Protobuf.patch(path, patch)).await?;
        }

        let end = start + Duration::from_secs(seconds.into());
        sleep_until(end).await;
        self.wait_until_complete().await?;
        // It has the longest objective, so that a control plane that has fallen behind misses it.
        self.cluster.recorder.record("complete the last rollouts", Scope::List, end.elapsed(), 0);
        Ok(())
    }

    async fn wait_until_complete(&mut self) -> Result<(), Failure> {
        let list = Protobuf.get("/apis/apps/v1/deployments");
        let total = self.deployments as u64;
        let count = async || {
            self.components.iter_mut().try_for_each(Process::check_running)?;
            self.cluster.recorder.check()?;

            let all = Protobuf.decode(&self.cluster.operator.send_unrecorded(&list).await?)?;
            Ok(all.items_at(&["items"]).iter().filter(|deployment| is_complete(deployment)).count() as u64)
        };
        wait_for_count(total, "rollouts", POLL_INTERVAL, STALL_MAX, count).await
    }

    fn collection_of(&self, deployment: usize) -> String {
        let namespaces = &self.cluster.layout.namespaces;
        format!("/apis/apps/v1/namespaces/{}/deployments", namespaces[deployment % namespaces.len()])
    }
}

fn name_of(deployment: usize) -> String {
    format!("web-{deployment}")
}

fn deployment(number: usize) -> Value {
    let mut deployment = manifests::deployment(&name_of(number), REPLICAS);
    let labels = Value::from([("app", name_of(number).into())]);
    set(&mut deployment, &["spec", "selector", "matchLabels"], labels.clone());
    set(&mut deployment, &["spec", "template", "metadata", "labels"], labels);
    set(&mut deployment, &["spec", "template", "spec", "schedulerName"], "default-scheduler");
    set(
        &mut deployment,
        &["spec", "template", "spec", "tolerations"],
        manifest(r#"[{"operator":"Exists"}]"#),
    );
    deployment
}

fn is_complete(deployment: &Value) -> bool {
    let status = &deployment["status"];
    let counts = ["replicas", "updatedReplicas", "availableReplicas"];
    status["observedGeneration"] == deployment["metadata"]["generation"]
        && counts.into_iter().all(|count| status[count] == deployment["spec"]["replicas"])
}

/// Lets the kubelet of each Pod start it once, and stop it once.
struct Kubelets {
    cluster: Arc<Cluster>,
    nodes_by_name: HashMap<String, usize>,
    last_actions_by_uid: HashMap<String, Action>,
    requests: JoinSet<()>,
}

impl Handler for Kubelets {
    fn event(&mut self, actor: &Actor, event: &[u8]) {
        if let Some((b"ADDED" | b"MODIFIED", pod)) = split_event(event) {
            actor.recorder.note(Protobuf.decode(pod).map(|pod| self.tell_kubelet(pod)));
        }
        // A finished task keeps its memory until it is joined.
        while let Some(finished) = self.requests.try_join_next() {
            actor.recorder.note(finished.map_err(|panic| std::io::Error::other(panic).into()));
        }
    }

    fn list(&mut self, actor: &Actor, list: &[u8]) {
        let tell_all =
            |list: Value| list.items_at(&["items"]).iter().for_each(|pod| self.tell_kubelet(pod.clone()));
        actor.recorder.note(Protobuf.decode(list).map(tell_all));
    }
}

impl Kubelets {
    fn new(cluster: &Arc<Cluster>) -> Kubelets {
        let layout = &cluster.layout;
        Kubelets {
            cluster: Arc::clone(cluster),
            nodes_by_name: (0..layout.nodes).map(|node| (layout.node_name(node), node)).collect(),
            last_actions_by_uid: HashMap::new(),
            requests: JoinSet::new(),
        }
    }

    fn tell_kubelet(&mut self, pod: Value) {
        let action = if pod.deletion_timestamp().is_some() { Action::Stop } else { Action::Start };
        let last_action = self.last_actions_by_uid.insert(pod.uid().to_owned(), action);
        if last_action == Some(action) {
            return;
        }

        let Some(&node) = self.nodes_by_name.get(pod.text_at(&["spec", "nodeName"])) else { return };
        let cluster = Arc::clone(&self.cluster);
        self.requests.spawn(async move { cluster.recorder.note(act(&cluster, node, &pod, action).await) });
    }
}

async fn act(cluster: &Cluster, node: usize, pod: &Value, action: Action) -> Result<(), Failure> {
    let path = format!("/api/v1/namespaces/{}/pods/{}", pod.namespace(), pod.name());
    let (name, call) = match action {
        Action::Start => {
            let patch = status::pod(pod.uid(), Container::Ready, 0, None);
            ("patch a Pod's status", Protobuf.patch(format!("{path}/status"), patch))
        }
        Action::Stop => ("delete a Pod", Protobuf.delete(format!("{path}?gracePeriodSeconds=0"))),
    };

    let kubelet = &cluster.kubelets[node];
    let _in_order = kubelet.replacing.lock().await;
    kubelet.actor.send(name, &call).await.map(drop)
}
