//! Defaults of pods that pod templates do not have.

use super::{GRACE_PERIOD, first_ip, resources, set_member};
use crate::cells::{count_at, is_set};
use crate::feature_gates::FeatureGates;
use crate::fields::{definition, items_mut, set};
use crate::strategy::pod_template::{CONTAINER_INPUTS, VOLUME_INPUTS, default_spec, drop_outdated};
use pintle_meta::{KubernetesVersion, Value};
use pintle_schema::FieldMask;

/// Lists of containers that have ports and resources.
const CONTAINERS: [&str; 2] = ["containers", "initContainers"];

/// Fields that [`set_pod_defaults`] reads.
pub(super) const DEFAULTS_INPUTS: FieldMask = FieldMask::At(&[
    ("metadata", FieldMask::At(&[("annotations", FieldMask::Whole)])),
    (
        "spec",
        FieldMask::At(&[
            ("volumes", VOLUME_INPUTS),
            ("containers", POD_CONTAINER_INPUTS),
            ("initContainers", POD_CONTAINER_INPUTS),
            ("ephemeralContainers", CONTAINER_INPUTS),
            ("serviceAccountName", FieldMask::Whole),
            ("serviceAccount", FieldMask::Whole),
            ("enableServiceLinks", FieldMask::Whole),
            ("hostNetwork", FieldMask::Whole),
            ("terminationGracePeriodSeconds", FieldMask::Whole),
            ("resources", FieldMask::NAMES),
        ]),
    ),
    ("status", FieldMask::At(&[("podIP", FieldMask::Whole), ("podIPs", FieldMask::Whole)])),
]);
/// Fields of a container that [`set_pod_defaults`] reads.
const POD_CONTAINER_INPUTS: FieldMask = FieldMask::At(&[
    ("imagePullPolicy", FieldMask::Whole),
    ("ports", FieldMask::Whole),
    ("resources", FieldMask::NAMES),
    ("restartPolicy", FieldMask::Whole),
]);

/// Sets the defaults.
pub(super) fn set_pod_defaults(pod: &mut Value, gates: FeatureGates) {
    drop_outdated(pod, &["metadata"]);
    default_spec(pod, &["spec"], gates);

    for list in CONTAINERS {
        resources::default_container_requests(pod, list);
    }
    // After those of the containers, because the defaults of the pod are their sum.
    resources::default_pod_resources_on_decode(pod, gates);

    if gates.version() >= KubernetesVersion::new(37) {
        correct_negative_grace_period(pod);
    }
    if !is_set(pod, &["spec", "enableServiceLinks"]) {
        set_member(pod, &["spec", "enableServiceLinks"], true);
    }
    if pod["spec"]["hostNetwork"] == Value::Bool(true) {
        for list in CONTAINERS {
            default_host_network_ports(pod, list);
        }
    }

    sync_pod_ips(pod);
}

/// A negative grace period becomes one second.
pub(super) fn correct_negative_grace_period(pod: &mut Value) {
    if count_at(pod, &GRACE_PERIOD) < 0 {
        set_member(pod, &GRACE_PERIOD, 1);
    }
}

/// With `hostNetwork` the host port defaults to the container port.
fn default_host_network_ports(pod: &mut Value, list: &str) {
    let lacks_host_port =
        |port: &Value| port.get("hostPort").is_none_or(Value::is_empty) && !port["containerPort"].is_empty();
    let needs_default = |container: &Value| container.items_at(&["ports"]).iter().any(lacks_host_port);
    if !pod.items_at(&["spec", list]).iter().any(needs_default) {
        return;
    }

    let ty = definition("io.k8s.api.core.v1.ContainerPort");
    for container in items_mut(pod, &["spec", list]) {
        for port in items_mut(container, &["ports"]).iter_mut().filter(|port| lacks_host_port(port)) {
            let container_port = port["containerPort"].clone();
            set(ty, port, "hostPort", container_port);
        }
    }
}

/// `podIP` is the first of `podIPs`, and has priority if they differ: old kubelets set it only.
fn sync_pod_ips(pod: &mut Value) {
    const IP: [&str; 2] = ["status", "podIP"];
    let ip = pod.text_at(&IP);
    let first = first_ip(pod);
    if ip == first {
        return;
    }

    if ip.is_empty() {
        let first = first.to_owned();
        set_member(pod, &IP, first);
    } else {
        let ips: Value = [Value::from([("ip", Value::from(ip))])].into_iter().collect();
        set_member(pod, &["status", "podIPs"], ips);
    }
}

#[cfg(test)]
mod tests {
    use super::super::Pod;
    use crate::cells::tests::check_default;
    use crate::feature_gates::gates_of;

    #[test]
    fn pods_get_defaults_that_templates_do_not() {
        check_default(
            &Pod::default(),
            "v1",
            &[
                (r#"{"spec":{}}"#, r#"{"spec":{"enableServiceLinks":true}}"#),
                (
                    r#"{"spec":{"enableServiceLinks":false,"hostNetwork":true,"containers":[{"imagePullPolicy":"Always",
                        "ports":[{"containerPort":80},{"containerPort":81,"hostPort":82}]}]}}"#,
                    r#"{"spec":{"enableServiceLinks":false,"hostNetwork":true,"containers":[{"imagePullPolicy":"Always",
                        "ports":[{"hostPort":80,"containerPort":80},{"containerPort":81,"hostPort":82}]}]}}"#,
                ),
                (
                    r#"{"spec":{"enableServiceLinks":true},"status":{"podIP":"a","podIPs":[{"ip":"b"}]}}"#,
                    r#"{"spec":{"enableServiceLinks":true},"status":{"podIP":"a","podIPs":[{"ip":"a"}]}}"#,
                ),
                (
                    r#"{"spec":{"enableServiceLinks":true},"status":{"podIPs":[{"ip":"b"}]}}"#,
                    r#"{"spec":{"enableServiceLinks":true},"status":{"podIP":"b","podIPs":[{"ip":"b"}]}}"#,
                ),
            ],
        );
    }

    #[test]
    fn negative_grace_period_defaults_to_one_second() {
        check_default(
            &Pod { gates: gates_of(37) },
            "v1",
            &[(
                r#"{"spec":{"terminationGracePeriodSeconds":-3,"enableServiceLinks":true}}"#,
                r#"{"spec":{"terminationGracePeriodSeconds":1,"enableServiceLinks":true}}"#,
            )],
        );
    }
}
