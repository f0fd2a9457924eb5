//! Pod.
//!
//! ```text
//! decode  --> defaults (resources: requests and limits)
//! create  --> pod-level resources, quality of service, label keys, scheduling gates
//! delete  --> grace period          table --> row
//! ```

mod app_armor;
mod label_keys;
mod narrow;
mod resources;
mod row;
mod status;

use crate::cells::{count_at, is_set};
use crate::feature_gates::{FeatureGates, Gate};
use crate::fields::{definition, items_mut, set, set_at};
use crate::strategy::pod_features::drop_disabled;
use crate::strategy::pod_template::{CONTAINER_INPUTS, VOLUME_INPUTS, default_spec, drop_outdated};
use pintle_meta::Value;
use pintle_schema::strategy::FieldDefault;
use pintle_schema::{FieldMask, Strategy, Struct, ValidationContext};
use std::sync::LazyLock;

const GRACE_PERIOD: [&str; 2] = ["spec", "terminationGracePeriodSeconds"];

/// core Pod.
#[derive(Debug, Default)]
pub(in crate::strategy) struct Pod {
    pub(in crate::strategy) gates: FeatureGates,
}

impl Strategy for Pod {
    fn set_defaults(&self, _version: &str, object: &mut Value) {
        set_pod_defaults(object, self.gates);
    }

    fn defaulting_inputs(&self) -> FieldMask {
        DEFAULTS_INPUTS
    }

    fn keeps_status_on_create(&self) -> bool {
        true
    }

    fn prepare_for_create(&self, object: &mut Value, ctx: &ValidationContext<'_>) {
        drop_disabled(object, None, &["spec"], ctx.gates);
        // Before the status, whose quality of service class follows from them.
        resources::default_pod_level_resources(object, ctx.gates);
        status::set_initial(object, ctx.gates);

        label_keys::apply_to_affinity(object);
        if ctx.gates.is_enabled(Gate::MatchLabelKeysInPodTopologySpreadSelectorMerge) {
            label_keys::apply_to_spread(object);
        }
        app_armor::apply(object);
    }

    fn warnings_before_prepare(&self, object: &Value) -> Vec<String> {
        app_armor::warnings(object)
    }

    fn prepare_for_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        resources::keep_unsent_pod_resources(object, old, ctx.gates);
        drop_disabled(object, Some(old), &["spec"], ctx.gates);
    }

    fn prepare_for_subresource_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        match ctx.subresource {
            "status" => {
                status::keep_unsent_fields(object, old, ctx.gates);
                status::drop_disabled(object, old, ctx.gates);
            }
            "ephemeralcontainers" => narrow::drop_non_ephemeral_container_updates(object, old),
            "resize" => {
                narrow::drop_non_resize_updates(object, old, ctx.gates);
                resources::keep_unsent_pod_resources(object, old, ctx.gates);
                resources::default_pod_level_resources(object, ctx.gates);
            }
            _ => {}
        }

        drop_disabled(object, Some(old), &["spec"], ctx.gates);
    }

    /// Only pods on a node need a grace period.
    fn grace_period(&self, object: &Value, requested: Option<i64>) -> Option<i64> {
        let is_scheduled = !object.text_at(&["spec", "nodeName"]).is_empty();
        let period = match requested {
            _ if !is_scheduled || is_finished(object) => 0,
            Some(requested) => requested,
            None => object.at(&GRACE_PERIOD).and_then(Value::as_int).unwrap_or_default(),
        };
        Some(if period < 0 { 1 } else { period })
    }

    fn selectable_field(&self, object: &Value, field: &str) -> Option<String> {
        match field {
            "spec.hostNetwork" => Some((object["spec"]["hostNetwork"] == Value::Bool(true)).to_string()),
            // Accepted in selectors, but it matches no pod.
            "status.podIPs" => Some(String::new()),
            _ => None,
        }
    }

    fn field_default(&self, field: &str) -> FieldDefault {
        match field {
            "spec.hostNetwork" | "status.nominatedNodeName" => FieldDefault::None,
            "spec.serviceAccountName" => FieldDefault::From("spec.serviceAccount"),
            "status.podIP" => FieldDefault::From("status.podIPs"),
            _ => FieldDefault::Unknown,
        }
    }

    fn table_cells(&self, object: &Value, now_unix_seconds: i64) -> Vec<Value> {
        row::cells(object, now_unix_seconds)
    }

    fn row_inputs(&self) -> Option<FieldMask> {
        Some(row::INPUTS)
    }

    fn row_conditions(&self, object: &Value) -> Vec<Value> {
        row::conditions(object)
    }
}

fn is_finished(pod: &Value) -> bool {
    matches!(pod.text_at(&["status", "phase"]), "Succeeded" | "Failed")
}

fn first_ip(pod: &Value) -> &str {
    pod.items_at(&["status", "podIPs"]).first().map_or("", |ip| ip.text_at(&["ip"]))
}

fn set_member(pod: &mut Value, path: &[&str], value: impl Into<Value>) {
    set_at(ty(), pod, path, value);
}

fn ty() -> &'static Struct {
    static POD: LazyLock<&Struct> = LazyLock::new(|| definition("io.k8s.api.core.v1.Pod"));
    &POD
}

/// Lists of containers that have ports and resources.
const CONTAINERS: [&str; 2] = ["containers", "initContainers"];

/// Fields that [`set_pod_defaults`] reads.
const DEFAULTS_INPUTS: FieldMask = FieldMask::At(&[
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

/// Sets the defaults of pods that pod templates do not have.
fn set_pod_defaults(pod: &mut Value, gates: FeatureGates) {
    drop_outdated(pod, &["metadata"]);
    default_spec(pod, &["spec"], gates);

    for list in CONTAINERS {
        resources::default_container_requests(pod, list);
    }
    // After those of the containers, because the defaults of the pod are their sum.
    resources::default_pod_resources_on_decode(pod, gates);

    // Before 1.37, upstream does this in each conversion of a pod, with the same effect.
    if count_at(pod, &GRACE_PERIOD) < 0 {
        set_member(pod, &GRACE_PERIOD, 1);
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
    use super::*;
    use crate::cells::tests::check_default;
    use crate::feature_gates::gates_of;
    use pintle_meta::value::parse;

    #[test]
    fn only_scheduled_pods_have_grace_period() {
        for (pod, requested, period) in [
            (r#"{"spec":{"terminationGracePeriodSeconds":30}}"#, None, 0),
            (r#"{"spec":{"nodeName":"n","terminationGracePeriodSeconds":30}}"#, None, 30),
            (r#"{"spec":{"nodeName":"n","terminationGracePeriodSeconds":30}}"#, Some(5), 5),
            (r#"{"spec":{"nodeName":"n","terminationGracePeriodSeconds":-3}}"#, None, 1),
            (r#"{"spec":{"nodeName":"n"}}"#, None, 0),
            (r#"{"spec":{"nodeName":"n"},"status":{"phase":"Failed"}}"#, Some(5), 0),
        ] {
            let object = parse(pod.as_bytes()).unwrap();
            assert_eq!(Pod::default().grace_period(&object, requested), Some(period), "{pod}");
        }
    }

    #[test]
    fn selects_fields_as_text() {
        let pod = parse(br#"{"spec":{"hostNetwork":true},"status":{"podIPs":[{"ip":"1.1.1.1"}]}}"#).unwrap();
        let text = |object: &Value, field: &str| Pod::default().selectable_field(object, field);
        assert_eq!(text(&pod, "spec.hostNetwork").as_deref(), Some("true"));
        assert_eq!(text(&Value::map(), "spec.hostNetwork").as_deref(), Some("false"));
        assert_eq!(text(&pod, "status.podIPs").as_deref(), Some(""));
        assert_eq!(text(&pod, "spec.nodeName"), None);

        // Selectors read this field from the Pod with its defaults, where it is the first of `podIPs`.
        let mut served = pod.clone();
        Pod::default().set_defaults("v1", &mut served);
        assert_eq!(text(&served, "status.podIP"), None);
        assert_eq!(served.text_at(&["status", "podIP"]), "1.1.1.1");
    }

    #[test]
    fn class_of_new_pod_follows_from_its_defaulted_resources() {
        let text = br#"{"spec":{"resources":{"requests":{"cpu":"1","memory":"1Gi"}},
            "containers":[{"resources":{"limits":{"cpu":"1","memory":"1Gi"}}}]},"status":{"qosClass":"BestEffort"}}"#;

        for (minor, class) in [(36, "BestEffort"), (37, "Guaranteed")] {
            let ctx = ValidationContext { gates: gates_of(minor), ..ValidationContext::default() };
            let mut pod = parse(text).unwrap();
            Pod { gates: ctx.gates }.prepare_for_create(&mut pod, &ctx);
            assert_eq!(pod.text_at(&["status", "qosClass"]), class, "as 1.{minor}");
        }
    }

    #[test]
    fn update_and_resize_keep_omitted_pod_resources() {
        let old = br#"{"metadata":{},"spec":{"resources":{"requests":{"cpu":"1"}}},"status":{}}"#;
        let old = parse(old).unwrap();
        let sent = parse(br#"{"metadata":{},"spec":{},"status":{}}"#).unwrap();

        for (minor, expected) in [(36, &sent), (37, &old)] {
            let ctx = ValidationContext { gates: gates_of(minor), ..ValidationContext::default() };
            let strategy = Pod { gates: ctx.gates };

            let mut updated = sent.clone();
            strategy.prepare_for_update(&mut updated, &old, &ctx);
            assert_eq!(updated["spec"], expected["spec"], "as 1.{minor}");

            let resize = ValidationContext { subresource: "resize", ..ctx };
            let mut resized = sent.clone();
            strategy.prepare_for_subresource_update(&mut resized, &old, &resize);
            assert_eq!(resized["spec"], expected["spec"], "as 1.{minor}");
        }
    }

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
            &Pod::default(),
            "v1",
            &[(
                r#"{"spec":{"terminationGracePeriodSeconds":-3,"enableServiceLinks":true}}"#,
                r#"{"spec":{"terminationGracePeriodSeconds":1,"enableServiceLinks":true}}"#,
            )],
        );
    }
}
