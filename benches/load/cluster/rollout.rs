//! Deployments that the real controller manager and scheduler roll out. The simulated kubelets start and stop their Pods at once.

use super::metadata::{split_event, version_of_event};
use super::objectives::Scope;
use super::{Cluster, ClusterArgs};
use crate::control_plane::ControlPlane;
use crate::encoding::Encoding::Protobuf;
use crate::failure::Failure;
use crate::frames::Frames;
use crate::manifests::status::{self, Container};
use crate::manifests::{self, manifest, set};
use crate::progress::{for_each, wait_for_count};
use http_body_util::BodyExt;
use pintle_launcher::Process;
use pintle_meta::{Object, Value};
use std::collections::HashMap;
use std::path::{Path, absolute};
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

const REPLICAS: usize = 10;
const CONCURRENT_CREATES: usize = 8;
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// Time in which no Deployment is completed, after which the others count as stuck.
const STALL_MAX: Duration = Duration::from_secs(300);
/// A server that ends each watch at once must not keep this program busy.
const RESUME_PAUSE: Duration = Duration::from_millis(10);
const BOUND_PODS: &str = "/api/v1/pods?fieldSelector=spec.nodeName%21%3D&watch=true";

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
        let mut follower = PodFollower::new(cluster);
        pod_watch.spawn(async move {
            let result = follower.run().await;
            follower.cluster.recorder.note(result);
        });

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
struct PodFollower {
    cluster: Arc<Cluster>,
    nodes_by_name: HashMap<String, usize>,
    last_actions_by_uid: HashMap<String, Action>,
    requests: JoinSet<()>,
    /// The resourceVersion of the last event.
    version: String,
}

impl PodFollower {
    fn new(cluster: &Arc<Cluster>) -> PodFollower {
        let layout = &cluster.layout;
        PodFollower {
            cluster: Arc::clone(cluster),
            nodes_by_name: (0..layout.nodes).map(|node| (layout.node_name(node), node)).collect(),
            last_actions_by_uid: HashMap::new(),
            requests: JoinSet::new(),
            version: "0".to_owned(),
        }
    }

    async fn run(&mut self) -> Result<(), Failure> {
        // kube-apiserver ends a watch that falls behind a burst of changes, and expects the client to resume it.
        loop {
            self.read_one_watch().await?;
            sleep(RESUME_PAUSE).await;
        }
    }

    async fn read_one_watch(&mut self) -> Result<(), Failure> {
        let watch = Protobuf.get(format!("{BOUND_PODS}&resourceVersion={}", self.version));
        let mut body = self.cluster.operator.open(&watch).await?;
        let mut frames = Frames::new(Protobuf);

        while let Some(frame) = body.frame().await {
            let data = frame?.into_data().unwrap_or_default();
            for pod in changed_pods(&mut frames, &data, &mut self.version)? {
                self.tell_kubelet(pod);
            }
            while let Some(finished) = self.requests.try_join_next() {
                finished.map_err(std::io::Error::other)?;
            }
        }
        Ok(())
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

/// The Pods that the events in `data` add or modify. Sets `version` to that of the last event.
fn changed_pods(frames: &mut Frames, data: &[u8], version: &mut String) -> Result<Vec<Value>, Failure> {
    let mut pods = Vec::new();
    frames.push(data, |event| {
        match version_of_event(event) {
            Some(latest) => latest.clone_into(version),
            None => pods.push(Err(Failure::Server("the watch of Pods has sent an error event".to_owned()))),
        }
        if let Some((b"ADDED" | b"MODIFIED", pod)) = split_event(event) {
            pods.push(Protobuf.decode(pod));
        }
    });
    pods.into_iter().collect()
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
