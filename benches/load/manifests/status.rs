//! The strategic merge patches with which kubelets report the status of Pods and Nodes.

use crate::objects::STAMP;
use pintle_meta::time::Time;

/// 2026-01-01, in seconds since 1970.
const EPOCH: i64 = 1_767_225_600;
const POD_CONDITIONS: [&str; 4] = ["Initialized", "Ready", "ContainersReady", "PodScheduled"];
const NODE_CONDITIONS: [&str; 4] = ["MemoryPressure", "DiskPressure", "PIDPressure", "Ready"];

/// State of the container of a Pod.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Container {
    Waiting,
    Ready,
    Terminated,
}

/// Patch of a Pod's status, at `second` after a fixed time. A `stamp` lets watchers recognize its event.
pub(crate) fn pod(uid: &str, container: Container, second: usize, stamp: Option<&str>) -> String {
    let time = time(second);
    let ready = container == Container::Ready;
    let (phase, state) = match container {
        Container::Waiting => ("Pending", r#""waiting":{"reason":"ContainerCreating"}"#.to_owned()),
        Container::Ready => ("Running", format!(r#""running":{{"startedAt":"{time}"}}"#)),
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
        "phase":"{phase}","hostIP":"192.0.2.1","podIP":"198.51.100.1","containerStatuses":[{{"name":"web",
        "containerID":"containerd://{second:064x}","image":"registry.example.com/team/web:1.27.3",
        "imageID":"registry.example.com/team/web@sha256:0a1b2c3d","ready":{ready},"restartCount":0,"state":{{{state}}}}}]}}}}"#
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

fn element_order(conditions: &[&str; 4]) -> String {
    let keys = conditions.map(|name| format!(r#"{{"type":"{name}"}}"#));
    format!(r#""$setElementOrder/conditions":[{}]"#, keys.join(","))
}

fn time(second: usize) -> Time {
    Time::from_unix(EPOCH + second as i64)
}
