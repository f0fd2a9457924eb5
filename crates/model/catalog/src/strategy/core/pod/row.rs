//! Table row of a pod.

use super::first_ip;
use crate::cells::{condition, count_at, is_set, non_empty_or};
use pintle_meta::time::{Duration, Time, human_duration};
use pintle_meta::{Object, Value};
use pintle_schema::FieldMask::{self, At, Whole};

/// The fields that this file and the columns Name and Age read.
pub(super) const INPUTS: FieldMask = At(&[
    ("metadata", At(&[("name", Whole), ("creationTimestamp", Whole), ("deletionTimestamp", Whole)])),
    (
        "spec",
        At(&[
            ("containers", FieldMask::PRESENCE),
            ("initContainers", At(&[("name", Whole), ("restartPolicy", Whole)])),
            ("nodeName", Whole),
            ("readinessGates", Whole),
        ]),
    ),
    ("status", Whole),
]);

/// Row condition of a finished pod.
pub(super) fn conditions(pod: &Value) -> Vec<Value> {
    let phase = pod.text_at(&["status", "phase"]);
    let message = match phase {
        "Succeeded" => "The pod has completed successfully.",
        "Failed" => "The pod failed.",
        _ => return Vec::new(),
    };

    vec![Value::from([
        ("type", "Completed".into()),
        ("status", "True".into()),
        ("reason", phase.into()),
        ("message", message.into()),
    ])]
}

/// Ready, Status, Restarts, IP, Node, Nominated Node, Readiness Gates.
pub(super) fn cells(pod: &Value, now: i64) -> Vec<Value> {
    let summary = PodSummary::read(pod);
    let ip = match first_ip(pod) {
        "" => "<none>",
        ip => ip,
    };

    vec![
        format!("{}/{}", summary.ready, summary.containers).into(),
        summary.reason.clone().into(),
        summary.restarts(now).into(),
        ip.into(),
        non_empty_or(pod, &["spec", "nodeName"], "<none>").into(),
        non_empty_or(pod, &["status", "nominatedNodeName"], "<none>").into(),
        gates(pod).into(),
    ]
}

/// Summary of the container states.
struct PodSummary {
    ready: usize,
    containers: usize,
    reason: String,
    restarted: Restarts,
}

/// Number of restarts, and time of the last one.
#[derive(Clone, Copy, Default)]
struct Restarts {
    count: i64,
    last: Option<i64>,
}

impl Restarts {
    fn add(&mut self, container: &Value) {
        self.count += count_at(container, &["restartCount"]);
        let finished = container.text_at(&["lastState", "terminated", "finishedAt"]);
        self.last = self.last.max(Time::parse(finished).ok().map(Time::unix));
    }
}

impl PodSummary {
    fn read(pod: &Value) -> PodSummary {
        let init_containers = pod.items_at(&["spec", "initContainers"]);
        let mut summary = PodSummary {
            ready: 0,
            containers: pod.items_at(&["spec", "containers"]).len()
                + init_containers.iter().filter(|container| is_sidecar(container)).count(),
            reason: pod_reason(pod),
            restarted: Restarts::default(),
        };

        let (is_initializing, sidecar_restarts) = summary.read_init(pod, init_containers);
        let is_initialized = condition(pod, "Initialized").is_some_and(is_true);
        if !is_initializing || is_initialized {
            summary.restarted = sidecar_restarts;
            summary.read_containers(pod);
        }

        if pod.deletion_timestamp().is_some() {
            if pod.text_at(&["status", "reason"]) == "NodeLost" {
                summary.reason = "Unknown".to_owned();
            } else if !super::is_finished(pod) {
                summary.reason = "Terminating".to_owned();
            }
        }

        summary
    }

    /// Reads init containers up to the first one that is not done. Returns whether there is one, and the restarts of
    /// sidecars.
    fn read_init(&mut self, pod: &Value, init_containers: &[Value]) -> (bool, Restarts) {
        let mut sidecar_restarts = Restarts::default();
        for (index, container) in pod.items_at(&["status", "initContainerStatuses"]).iter().enumerate() {
            let name = container.text_at(&["name"]);
            // Of duplicate names the last one counts.
            let is_restartable =
                init_containers.iter().rfind(|spec| spec.text_at(&["name"]) == name).is_some_and(is_sidecar);
            self.restarted.add(container);
            if is_restartable {
                sidecar_restarts.add(container);
            }

            let terminated = container.at(&["state", "terminated"]).filter(|state| !state.is_null());
            if terminated.is_some_and(|state| count_at(state, &["exitCode"]) == 0) {
                continue;
            }
            if is_restartable && container["started"] == Value::Bool(true) {
                self.ready += usize::from(container["ready"] == Value::Bool(true));
                continue;
            }

            let waiting = container.text_at(&["state", "waiting", "reason"]);
            self.reason = match terminated {
                Some(state) => format!("Init:{}", termination_reason(state)),
                None if !waiting.is_empty() && waiting != "PodInitializing" => format!("Init:{waiting}"),
                None => format!("Init:{index}/{}", init_containers.len()),
            };
            return (true, sidecar_restarts);
        }
        (false, sidecar_restarts)
    }

    /// Reads containers from the last to the first, so that the reason of the first one is shown.
    fn read_containers(&mut self, pod: &Value) {
        let mut has_running = false;
        let mut error_reason = None;
        for container in pod.items_at(&["status", "containerStatuses"]).iter().rev() {
            self.restarted.add(container);
            let waiting = container.text_at(&["state", "waiting", "reason"]);
            if !waiting.is_empty() {
                self.reason = waiting.to_owned();
            } else if is_set(container, &["state", "terminated"]) {
                let terminated = &container["state"]["terminated"];
                self.reason = termination_reason(terminated);
                if count_at(terminated, &["exitCode"]) != 0 {
                    error_reason = Some(self.reason.clone());
                }
            } else if container["ready"] == Value::Bool(true) && is_set(container, &["state", "running"]) {
                has_running = true;
                self.ready += 1;
            }
        }

        // Running and failed containers have priority over completed ones.
        if self.reason == "Completed" {
            self.reason = match error_reason {
                _ if has_running && has_true_condition(pod, "Ready") => "Running".to_owned(),
                Some(error_reason) => error_reason,
                None if has_running => "NotReady".to_owned(),
                None => return,
            };
        }
    }

    fn restarts(&self, now: i64) -> String {
        let Restarts { count, last } = self.restarted;
        match last {
            Some(last) if count != 0 => {
                format!("{count} ({} ago)", human_duration(Duration::between(last, now)))
            }
            _ => count.to_string(),
        }
    }
}

/// Whether an init container is a sidecar.
fn is_sidecar(container: &Value) -> bool {
    container.text_at(&["restartPolicy"]) == "Always"
}

/// Reason of the pod, which those of its containers replace.
fn pod_reason(pod: &Value) -> String {
    let is_gated = |condition: &Value| {
        condition.text_at(&["type"]) == "PodScheduled" && condition.text_at(&["reason"]) == "SchedulingGated"
    };
    if pod.items_at(&["status", "conditions"]).iter().any(is_gated) {
        return "SchedulingGated".to_owned();
    }
    non_empty_or(pod, &["status", "reason"], pod.text_at(&["status", "phase"])).to_owned()
}

/// Reason, signal or exit code of a terminated container.
fn termination_reason(terminated: &Value) -> String {
    match (terminated.text_at(&["reason"]), count_at(terminated, &["signal"])) {
        ("", 0) => format!("ExitCode:{}", count_at(terminated, &["exitCode"])),
        ("", signal) => format!("Signal:{signal}"),
        (reason, _) => reason.to_owned(),
    }
}

/// Number of readiness gates that are true.
fn gates(pod: &Value) -> String {
    match pod.items_at(&["spec", "readinessGates"]) {
        [] => "<none>".to_owned(),
        gates => {
            let is_met =
                |gate: &&Value| condition(pod, gate.text_at(&["conditionType"])).is_some_and(is_true);
            format!("{}/{}", gates.iter().filter(is_met).count(), gates.len())
        }
    }
}

fn has_true_condition(pod: &Value, kind: &str) -> bool {
    let mut conditions = pod.items_at(&["status", "conditions"]).iter();
    conditions.any(|condition| condition.text_at(&["type"]) == kind && is_true(condition))
}

fn is_true(condition: &Value) -> bool {
    condition.text_at(&["status"]) == "True"
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;
    use pintle_testkit::json_text;

    fn check(pod: &str, expected: [&str; 3]) {
        let object = parse(pod.as_bytes()).unwrap();
        let actual = cells(&object, 1000);
        let actual: Vec<&str> = actual[..3].iter().filter_map(Value::as_str).collect();
        assert_eq!(actual, expected, "{pod}");
    }

    #[test]
    fn status_reflects_container_states() {
        let spec = r#""spec":{"containers":[{"name":"a"},{"name":"b"}]}"#;
        for (status, expected) in [
            (r#""phase":"Pending""#, ["0/2", "Pending", "0"]),
            (r#""phase":"Failed","reason":"Evicted""#, ["0/2", "Evicted", "0"]),
            (
                r#""phase":"Pending","conditions":[{"type":"PodScheduled","status":"False","reason":"SchedulingGated"}]"#,
                ["0/2", "SchedulingGated", "0"],
            ),
            (
                r#""phase":"Running","containerStatuses":[{"ready":true,"restartCount":2,"state":{"running":{}},
               "lastState":{"terminated":{"exitCode":1,"finishedAt":"1970-01-01T00:16:30Z"}}},{"state":{"waiting":{"reason":"CrashLoopBackOff"}}}]"#,
                ["1/2", "CrashLoopBackOff", "2 (10s ago)"],
            ),
            (
                r#""phase":"Failed","containerStatuses":[{"state":{"terminated":{"exitCode":3}}},{"state":{"terminated":{"exitCode":1,"signal":9}}}]"#,
                ["0/2", "ExitCode:3", "0"],
            ),
            (
                r#""phase":"Running","conditions":[{"type":"Ready","status":"True"}],
               "containerStatuses":[{"state":{"terminated":{"reason":"Completed","exitCode":0}}},{"ready":true,"state":{"running":{}}}]"#,
                ["1/2", "Running", "0"],
            ),
            (
                r#""phase":"Running",
               "containerStatuses":[{"state":{"terminated":{"reason":"Completed","exitCode":0}}},{"ready":true,"state":{"running":{}}}]"#,
                ["1/2", "NotReady", "0"],
            ),
            (
                r#""phase":"Failed","containerStatuses":[{"state":{"terminated":{"reason":"Completed","exitCode":0}}},
               {"state":{"terminated":{"reason":"Error","exitCode":1}}}]"#,
                ["0/2", "Error", "0"],
            ),
            (
                r#""phase":"Running","containerStatuses":[{"state":{"terminated":{"reason":"Completed","exitCode":0}}},
               {"ready":true,"state":{"running":{}}},{"state":{"terminated":{"exitCode":137,"signal":9}}}]"#,
                ["1/2", "Signal:9", "0"],
            ),
            (
                r#""phase":"Running","conditions":[{"type":"Ready","status":"True"}],
               "containerStatuses":[{"state":{"terminated":{"reason":"Completed","exitCode":0}}},
               {"ready":true,"state":{"running":{}}},{"state":{"terminated":{"reason":"Error","exitCode":1}}}]"#,
                ["1/2", "Running", "0"],
            ),
        ] {
            check(&json_text!({..spec, "status": {..status}}), expected);
        }
    }

    #[test]
    fn status_shows_progress_of_init_containers() {
        let spec = r#""spec":{"initContainers":[{"name":"x"},{"name":"s","restartPolicy":"Always"}],"containers":[{"name":"a"}]}"#;
        for (statuses, expected) in [
            (r#"[{"name":"x","state":{"running":{}}}]"#, ["0/2", "Init:0/2", "0"]),
            (
                r#"[{"name":"x","restartCount":4,"state":{"terminated":{"exitCode":1}}}]"#,
                ["0/2", "Init:ExitCode:1", "4"],
            ),
            (
                r#"[{"name":"x","state":{"terminated":{"exitCode":1,"reason":"Error"}}}]"#,
                ["0/2", "Init:Error", "0"],
            ),
            (
                r#"[{"name":"x","state":{"waiting":{"reason":"ErrImagePull"}}}]"#,
                ["0/2", "Init:ErrImagePull", "0"],
            ),
            (
                r#"[{"name":"x","restartCount":3,"state":{"terminated":{"exitCode":0}}},
                {"name":"s","restartCount":1,"started":true,"ready":true,"state":{"running":{}}}]"#,
                ["1/2", "Pending", "1"],
            ),
        ] {
            check(
                &json_text!({..spec, "status": {"phase": "Pending", "initContainerStatuses": statuses}}),
                expected,
            );
        }
    }

    #[test]
    fn deleted_pods_are_terminating_unless_finished() {
        for (status, reason) in [
            (r#"{"phase":"Running"}"#, "Terminating"),
            (r#"{"phase":"Running","reason":"NodeLost"}"#, "Unknown"),
            (r#"{"phase":"Succeeded"}"#, "Succeeded"),
        ] {
            let pod =
                json_text!({"metadata": {"deletionTimestamp": "1970-01-01T00:00:00Z"}, "status": status});
            check(&pod, ["0/0", reason, "0"]);
        }
    }

    #[test]
    fn wide_cells_show_ip_and_node() {
        let pod = parse(
            br#"{"spec":{"nodeName":"n","readinessGates":[{"conditionType":"g"},{"conditionType":"h"}]},
            "status":{"podIPs":[{"ip":"1.1.1.1"}],"conditions":[{"type":"g","status":"True"}]}}"#,
        )
        .unwrap();
        let actual: Value = cells(&pod, 0).split_off(3).into_iter().collect();
        assert_eq!(actual, parse(br#"["1.1.1.1","n","<none>","1/2"]"#).unwrap());
    }

    #[test]
    fn rows_of_finished_pods_have_condition() {
        let pod = parse(br#"{"status":{"phase":"Failed"}}"#).unwrap();
        assert_eq!(
            conditions(&pod),
            [parse(br#"{"type":"Completed","status":"True","reason":"Failed","message":"The pod failed."}"#)
                .unwrap()]
        );
        assert_eq!(conditions(&Value::map()), []);
    }
}
