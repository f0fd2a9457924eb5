//! Node.

use crate::cells::{is_set, last_condition, non_empty_or, non_null_at};
use crate::feature_gates::Gate;
use crate::fields::{definition, set_at};
use crate::strategy::gated_fields::{GatedFields, drop_gated, gated};
use pintle_meta::{Object, Value};
use pintle_schema::strategy::FieldDefault;
use pintle_schema::{FieldMask, Strategy, Struct, ValidationContext};
use std::collections::BTreeSet;

const CAPACITY: [&str; 2] = ["status", "capacity"];
const ALLOCATABLE: [&str; 2] = ["status", "allocatable"];
const POD_CIDR: [&str; 2] = ["spec", "podCIDR"];
const POD_CIDRS: [&str; 2] = ["spec", "podCIDRs"];
const CONFIG_SOURCE: [&str; 2] = ["spec", "configSource"];
const CONFIG: [&str; 2] = ["status", "config"];

/// Upstream: registry/core/node.dropDisabledFields
const FIELDS: [GatedFields; 1] =
    [gated(Gate::InPlacePodVerticalScalingSchedulerPreemption, &["spec.podPreemptionPolicy"])];

/// kube-apiserver does not drop these on create.
///
/// Upstream: registry/core/node.nodeStatusStrategy.PrepareForUpdate
const STATUS_FIELDS: [GatedFields; 1] =
    [gated(Gate::KubeletInUserNamespace, &["status.nodeInfo.runningInUserNamespace"])];

/// Prefix of labels that are named after a role.
const ROLE_PREFIX: &str = "node-role.kubernetes.io/";
/// Label whose value is a role.
const ROLE: &str = "kubernetes.io/role";

/// core Node.
#[derive(Debug)]
pub(super) struct Node;

impl Strategy for Node {
    fn set_defaults(&self, _version: &str, object: &mut Value) {
        if !is_set(object, &ALLOCATABLE)
            && let Some(capacity) = non_null_at(object, &CAPACITY).cloned()
        {
            set_at(ty(), object, &ALLOCATABLE, capacity);
        }

        sync_pod_cidrs(object);
    }

    fn defaulting_inputs(&self) -> FieldMask {
        FieldMask::At(&[
            ("spec", FieldMask::At(&[("podCIDR", FieldMask::Whole), ("podCIDRs", FieldMask::Whole)])),
            ("status", FieldMask::At(&[("capacity", FieldMask::Whole), ("allocatable", FieldMask::Whole)])),
        ])
    }

    /// Kubelets create their nodes with a status.
    fn keeps_status_on_create(&self) -> bool {
        true
    }

    /// Dynamic kubelet configuration is removed: only old nodes keep its fields.
    fn prepare_for_create(&self, object: &mut Value, ctx: &ValidationContext<'_>) {
        drop_field(object, &CONFIG_SOURCE);
        drop_field(object, &CONFIG);
        drop_gated(&FIELDS, object, None, ctx.gates);

        // kube-apiserver does not drop these from an update of the status.
        if !ctx.gates.is_enabled(Gate::NodeDeclaredFeatures) {
            drop_field(object, &["status", "declaredFeatures"]);
        }
        if !ctx.gates.is_enabled(Gate::SupplementalGroupsPolicy) {
            drop_field(object, &["status", "features"]);
        }
    }

    fn prepare_for_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        drop_gated(&FIELDS, object, Some(old), ctx.gates);
        if !is_set(old, &CONFIG_SOURCE) {
            drop_field(object, &CONFIG_SOURCE);
        }
    }

    fn prepare_for_subresource_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        drop_gated(&STATUS_FIELDS, object, Some(old), ctx.gates);
        if !is_set(old, &CONFIG) {
            drop_field(object, &CONFIG);
        }
    }

    fn selectable_field(&self, object: &Value, field: &str) -> Option<String> {
        match field {
            "spec.unschedulable" => Some(is_unschedulable(object).to_string()),
            _ => None,
        }
    }

    fn field_default(&self, field: &str) -> FieldDefault {
        if field == "spec.unschedulable" { FieldDefault::None } else { FieldDefault::Unknown }
    }

    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        let info = |member: &str| non_empty_or(object, &["status", "nodeInfo", member], "<unknown>").into();
        vec![
            status(object).into(),
            roles(object).into(),
            address(object, "InternalIP").into(),
            address(object, "ExternalIP").into(),
            info("osImage"),
            kernel(object).into(),
            info("containerRuntimeVersion"),
        ]
    }
}

fn drop_field(object: &mut Value, path: &[&str]) {
    if is_set(object, path) {
        object.take_at(path);
    }
}

/// `podCIDR` is the first of `podCIDRs`, and has priority if they differ.
fn sync_pod_cidrs(object: &mut Value) {
    let first = object.items_at(&POD_CIDRS).first().and_then(Value::as_str);
    match (object.text_at(&POD_CIDR), first) {
        ("", None) => {}
        ("", Some(first)) => {
            let first = first.to_owned();
            set_at(ty(), object, &POD_CIDR, first);
        }
        (cidr, first) if first != Some(cidr) => {
            let cidrs: Value = [Value::from(cidr)].into_iter().collect();
            set_at(ty(), object, &POD_CIDRS, cidrs);
        }
        _ => {}
    }
}

fn is_unschedulable(node: &Value) -> bool {
    node["spec"]["unschedulable"] == Value::Bool(true)
}

fn status(node: &Value) -> String {
    let ready = match last_condition(node, "Ready").map(|condition| condition.text_at(&["status"])) {
        Some("True") => "Ready",
        Some(_) => "NotReady",
        None => "Unknown",
    };
    let scheduling = if is_unschedulable(node) { ",SchedulingDisabled" } else { "" };
    format!("{ready}{scheduling}")
}

fn roles(node: &Value) -> String {
    let labels = node.labels().into_iter().flat_map(|labels| labels.iter());
    let roles = labels.filter_map(|(key, value)| match key.strip_prefix(ROLE_PREFIX) {
        Some(role) => Some(role),
        None if key == ROLE => value.as_str(),
        None => None,
    });
    let roles: BTreeSet<&str> = roles.filter(|role| !role.is_empty()).collect();

    if roles.is_empty() { "<none>".to_owned() } else { Vec::from_iter(roles).join(",") }
}

/// Kernel version and architecture.
fn kernel(node: &Value) -> String {
    let version = non_empty_or(node, &["status", "nodeInfo", "kernelVersion"], "<unknown>");
    match node.text_at(&["status", "nodeInfo", "architecture"]) {
        "" => version.to_owned(),
        architecture => format!("{version} ({architecture})"),
    }
}

fn address<'a>(node: &'a Value, kind: &str) -> &'a str {
    let mut addresses = node.items_at(&["status", "addresses"]).iter();
    addresses
        .find(|address| address.text_at(&["type"]) == kind)
        .map_or("<none>", |address| address.text_at(&["address"]))
}

fn ty() -> &'static Struct {
    definition("io.k8s.api.core.v1.Node")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::{check, check_default};
    use crate::feature_gates::gates_of;
    use pintle_meta::value::parse;

    #[test]
    fn allocatable_defaults_to_capacity() {
        check_default(
            &Node,
            "v1",
            &[
                (
                    r#"{"spec":{"podCIDR":"10.0.0.0/24"},"status":{"capacity":{"cpu":"1"}}}"#,
                    r#"{"spec":{"podCIDR":"10.0.0.0/24","podCIDRs":["10.0.0.0/24"]},
                        "status":{"capacity":{"cpu":"1"},"allocatable":{"cpu":"1"}}}"#,
                ),
                (
                    r#"{"spec":{"podCIDR":"a","podCIDRs":["b","c"]},"status":{}}"#,
                    r#"{"spec":{"podCIDR":"a","podCIDRs":["a"]},"status":{}}"#,
                ),
                (
                    r#"{"spec":{"podCIDRs":["b","c"]},"status":{}}"#,
                    r#"{"spec":{"podCIDR":"b","podCIDRs":["b","c"]},"status":{}}"#,
                ),
            ],
        );
    }

    #[test]
    fn table_cells_match_kube_apiserver() {
        check(
            &Node,
            &[
                (r#"{}"#, r#"["Unknown","<none>","<none>","<none>","<unknown>","<unknown>","<unknown>"]"#),
                (
                    r#"{"metadata":{"labels":{"node-role.kubernetes.io/worker":"","kubernetes.io/role":"a","node-role.kubernetes.io/":""}},
                        "spec":{"unschedulable":true},"status":{"conditions":[{"type":"Ready","status":"Unknown"}],
                        "addresses":[{"type":"InternalIP","address":"10.0.0.1"}],
                        "nodeInfo":{"osImage":"o","kernelVersion":"k","architecture":"a","containerRuntimeVersion":"c"}}}"#,
                    r#"["NotReady,SchedulingDisabled","a,worker","10.0.0.1","<none>","o","k (a)","c"]"#,
                ),
                (
                    r#"{"status":{"conditions":[{"type":"Ready","status":"False"},{"type":"Ready","status":"True"}],
                        "nodeInfo":{"architecture":"a"}}}"#,
                    r#"["Ready","<none>","<none>","<none>","<unknown>","<unknown> (a)","<unknown>"]"#,
                ),
            ],
        );
    }

    #[test]
    fn selects_unschedulable_nodes() {
        assert_eq!(Node.selectable_field(&Value::map(), "spec.unschedulable").as_deref(), Some("false"));
    }

    #[test]
    fn user_namespace_field_needs_its_gate_unless_it_is_stored() {
        const FIELD: [&str; 3] = ["status", "nodeInfo", "runningInUserNamespace"];
        let sent = parse(br#"{"status":{"nodeInfo":{"runningInUserNamespace":false}}}"#).unwrap();

        for is_enabled in [true, false] {
            let gates = gates_of(37).with(Gate::KubeletInUserNamespace, is_enabled);
            let ctx = ValidationContext { gates, ..ValidationContext::default() };

            let mut added = sent.clone();
            Node.prepare_for_subresource_update(&mut added, &Value::map(), &ctx);
            assert_eq!(is_set(&added, &FIELD), is_enabled);

            let mut stored = sent.clone();
            Node.prepare_for_subresource_update(&mut stored, &sent, &ctx);
            assert_eq!(stored, sent);
        }
    }
}
