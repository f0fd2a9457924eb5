//! The strategic merge patches with which kubelets report the status of Pods and Nodes, and that of a ReplicaSet.
//!
//! The patches are format strings, because one is built for each measured request, and `benches/instructions.txt` has
//! the cost of exactly these bytes.

use super::{EPOCH, STAMP};
use pintle_meta::Value;
use pintle_meta::time::Time;

const POD_CONDITIONS: [&str; 5] =
    ["PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady", "PodScheduled"];
const NODE_CONDITIONS: [&str; 4] = ["MemoryPressure", "DiskPressure", "PIDPressure", "Ready"];

/// The parts of a status that are the same for all Pods and states.
const POD_ADDRESSES: &str = r#""hostIP":"192.0.2.1","hostIPs":[{"ip":"192.0.2.1"}],
    "podIP":"198.51.100.1","podIPs":[{"ip":"198.51.100.1"}]"#;
const CONTAINER_DETAILS: &str = r#""name":"web","restartCount":0,"lastState":{},
    "image":"registry.example.com/team/web:1.27.3",
    "imageID":"registry.example.com/team/web@sha256:0a1b2c3d4e5f60718293a4b5c6d7e8f90a1b2c3d4e5f60718293a4b5c6d7e8f9",
    "allocatedResources":{"cpu":"100m","memory":"128Mi"},
    "resources":{"limits":{"memory":"256Mi"},"requests":{"cpu":"100m","memory":"128Mi"}},
    "user":{"linux":{"uid":0,"gid":0,"supplementalGroups":[0]}},
    "volumeMounts":[{"name":"config","mountPath":"/etc/web"},{"name":"kube-api-access-00000",
    "mountPath":"/var/run/secrets/kubernetes.io/serviceaccount","readOnly":true,"recursiveReadOnly":"Disabled"}]"#;

/// State of the container of a Pod.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Container {
    Waiting,
    /// Before its readiness probe has succeeded.
    Running,
    Ready,
    Terminated,
}

/// Patch of a Pod's status, at `second` after a fixed time. A `stamp` lets watchers recognize its event.
pub(crate) fn pod(uid: &str, container: Container, second: usize, stamp: Option<&str>) -> String {
    let time = time(second);
    let ready = container == Container::Ready;
    let started = ready || container == Container::Running;
    let (phase, state) = match container {
        Container::Waiting => ("Pending", r#""waiting":{"reason":"ContainerCreating"}"#.to_owned()),
        Container::Running | Container::Ready => {
            ("Running", format!(r#""running":{{"startedAt":"{time}"}}"#))
        }
        Container::Terminated => {
            ("Succeeded", r#""terminated":{"exitCode":0,"reason":"Completed"}"#.to_owned())
        }
    };

    let order = element_order(&POD_CONDITIONS);
    let conditions = POD_CONDITIONS.map(|name| {
        let status = if ready || !name.ends_with("Ready") { "True" } else { "False" };
        format!(r#"{{"type":"{name}","status":"{status}","lastTransitionTime":"{time}"}}"#)
    });
    let conditions = conditions.join(",");

    let annotations = match stamp {
        Some(stamp) => format!(r#","annotations":{{"{STAMP}":"{stamp}"}}"#),
        None => String::new(),
    };

    format!(
        r#"{{"metadata":{{"uid":"{uid}"{annotations}}},"status":{{{order},"conditions":[{conditions}],
        "phase":"{phase}","startTime":"{time}",{POD_ADDRESSES},"containerStatuses":[{{{CONTAINER_DETAILS},
        "containerID":"containerd://{second:064x}","ready":{ready},"started":{started},"state":{{{state}}}}}]}}}}"#
    )
}

/// Patch of a Node's status with new heartbeats.
pub(crate) fn node(second: usize) -> String {
    let time = time(second);
    let order = element_order(&NODE_CONDITIONS);
    let conditions =
        NODE_CONDITIONS.map(|name| format!(r#"{{"type":"{name}","lastHeartbeatTime":"{time}"}}"#));

    format!(r#"{{"status":{{{order},"conditions":[{}]}}}}"#, conditions.join(","))
}

pub(crate) fn replica_set(replicas: usize, ready: usize) -> Value {
    let counts = [
        ("replicas", replicas),
        ("fullyLabeledReplicas", replicas),
        ("readyReplicas", ready),
        ("availableReplicas", ready),
        ("observedGeneration", 1),
    ];
    Value::from(counts.map(|(field, count)| (field, Value::from(count as i64))))
}

fn element_order(conditions: &[&str]) -> String {
    let keys: Vec<String> = conditions.iter().map(|name| format!(r#"{{"type":"{name}"}}"#)).collect();
    format!(r#""$setElementOrder/conditions":[{}]"#, keys.join(","))
}

fn time(second: usize) -> Time {
    Time::from_unix(EPOCH + second as i64)
}
