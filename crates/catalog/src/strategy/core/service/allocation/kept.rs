//! Allocated fields that clients can omit, and pairs of fields that must agree.

use super::{CLUSTER_IP, CLUSTER_IPS, FAMILIES, HEALTH_CHECK, IpFamily, NONE, POLICY};
use super::{families, has_no_selector, ips, is_external_name};
use crate::cells::count_at;
use crate::fields::{definition, items_mut, set, set_at};
use crate::strategy::core::service::{ServiceType, needs_health_check_node_port, ty};
use pintle_meta::{Str, Value};
use std::collections::{HashMap, HashSet};

/// Keeps the cluster IPs and node ports of `old` that the client omits, so that it can send the same object again.
pub(super) fn patch_allocated_values(service: &mut Value, old: &Value) {
    if !is_external_name(old) && !is_external_name(service) {
        if service.text_at(&CLUSTER_IP).is_empty() {
            set_at(ty(), service, &CLUSTER_IP, old.text_at(&CLUSTER_IP));
        }
        if ips(service).is_empty() && !ips(old).is_empty() {
            set_at(ty(), service, &CLUSTER_IPS, old[CLUSTER_IPS[0]][CLUSTER_IPS[1]].clone());
        }
    }

    if needs_node_port(old) && needs_node_port(service) {
        keep_node_ports(service, old);
    }

    if needs_health_check_node_port(old)
        && needs_health_check_node_port(service)
        && count_at(service, &HEALTH_CHECK) == 0
    {
        set_at(ty(), service, &HEALTH_CHECK, count_at(old, &HEALTH_CHECK));
    }
}

/// Ports with the same name keep their node port, unless another port has it now.
fn keep_node_ports(service: &mut Value, old: &Value) {
    let node_port = |port: &Value| count_at(port, &["nodePort"]);
    let used: HashSet<i64> = service.items_at(&["spec", "ports"]).iter().map(node_port).collect();
    if !used.contains(&0) {
        return;
    }

    let old_node_ports =
        old.items_at(&["spec", "ports"]).iter().map(|port| (port.text_at(&["name"]), node_port(port)));
    let old_node_ports: HashMap<&str, i64> = old_node_ports.collect();

    let port_type = definition("io.k8s.api.core.v1.ServicePort");
    for port in items_mut(service, &["spec", "ports"]).iter_mut().filter(|port| node_port(port) == 0) {
        let old_node_port = old_node_ports.get(port.text_at(&["name"])).copied().unwrap_or_default();
        if !used.contains(&old_node_port) {
            set(port_type, port, "nodePort", old_node_port);
        }
    }
}

/// Makes `clusterIP` and `clusterIPs` equal if it is clear which one the client changed.
pub(super) fn normalize_cluster_ips(service: &mut Value, old: Option<&Value>) {
    let ip = Str::from(service.text_at(&CLUSTER_IP));
    let Some(old) = old else {
        if !ip.is_empty() && ips(service).is_empty() {
            set_only_ip(service, &ip);
        }
        return;
    };

    let old_ip = old.text_at(&CLUSTER_IP);
    if old_ip == ip {
        // Old clients do not know `clusterIPs`.
        if ips(service).is_empty() && !ips(old).is_empty() {
            set_at(ty(), service, &CLUSTER_IPS, old[CLUSTER_IPS[0]][CLUSTER_IPS[1]].clone());
        }
    } else if ips(old) == ips(service) {
        if ip.is_empty() {
            service.take_at(&CLUSTER_IPS);
        } else {
            set_only_ip(service, ip.as_str());
        }
    }
}

fn set_only_ip(service: &mut Value, ip: &str) {
    set_at(ty(), service, &CLUSTER_IPS, [Value::from(ip)].into_iter().collect::<Value>());
}

/// Adds `clusterIPs`, `ipFamilies` and `ipFamilyPolicy` to a Service that was stored before these existed. The family
/// of a headless one is that of the cluster, `primary`.
pub fn default_on_read_ip_families(service: &mut Value, primary: Option<IpFamily>) {
    normalize_cluster_ips(service, None);
    if is_external_name(service) || !families(service).is_empty() {
        return;
    }

    let (list, policy): (Vec<IpFamily>, _) = match (service.text_at(&CLUSTER_IP), primary) {
        (NONE, None) => return,
        (NONE, Some(primary)) if has_no_selector(service) => {
            (vec![primary, primary.other()], "RequireDualStack")
        }
        (NONE, Some(primary)) => (vec![primary], "SingleStack"),
        _ => {
            let list: Vec<IpFamily> =
                ips(service).iter().filter_map(Value::as_str).map(IpFamily::of_text).collect();
            let policy = if list.len() > 1 { "RequireDualStack" } else { "SingleStack" };
            (list, policy)
        }
    };
    if list.is_empty() {
        return;
    }

    let names: Value = list.into_iter().map(|family| Value::from(family.as_str())).collect();
    set_at(ty(), service, &FAMILIES, names);
    set_at(ty(), service, &POLICY, policy);
}

fn needs_node_port(service: &Value) -> bool {
    let allocates_node_ports =
        service.at(&["spec", "allocateLoadBalancerNodePorts"]).and_then(Value::as_bool);
    match ServiceType::of(service) {
        ServiceType::NodePort => true,
        ServiceType::LoadBalancer => allocates_node_ports.unwrap_or(true),
        ServiceType::ClusterIp | ServiceType::Other => false,
    }
}
