//! Allocated fields that clients can omit, and pairs of fields that must agree.

use super::{CLUSTER_IP, CLUSTER_IPS, FAMILIES, HEALTH_CHECK, IpFamily, NONE, POLICY};
use super::{families, has_no_selector, ips, is_external_name};
use crate::cells::count_at;
use crate::fields::{definition, items_mut, set, set_at};
use crate::strategy::core::service::{ServiceType, ty};
use pintle_meta::{Str, Value};
use std::collections::{HashMap, HashSet};

/// Keeps the cluster IPs and node ports of `old` that the client omits, so that it can send the same object again.
pub(super) fn keep_allocated(service: &mut Value, old: &Value) {
    if !is_external_name(old) && !is_external_name(service) {
        if service.text_at(&CLUSTER_IP).is_empty() {
            set_at(ty(), service, &CLUSTER_IP, old.text_at(&CLUSTER_IP));
        }
        if ips(service).is_empty() && !ips(old).is_empty() {
            set_at(ty(), service, &CLUSTER_IPS, old[CLUSTER_IPS[0]][CLUSTER_IPS[1]].clone());
        }
    }
    if has_node_ports(old) && has_node_ports(service) {
        keep_node_ports(service, old);
    }
    let chosen = count_at(old, &HEALTH_CHECK);
    if has_health_check(old) && has_health_check(service) && count_at(service, &HEALTH_CHECK) == 0 {
        set_at(ty(), service, &HEALTH_CHECK, chosen);
    }
}

/// Ports with the same name keep their node port, unless another port has it now.
fn keep_node_ports(service: &mut Value, old: &Value) {
    let number = |port: &Value| count_at(port, &["nodePort"]);
    let used: HashSet<i64> = service.items_at(&["spec", "ports"]).iter().map(number).collect();
    if !used.contains(&0) {
        return;
    }
    let had = old.items_at(&["spec", "ports"]).iter().map(|port| (port.text_at(&["name"]), number(port)));
    let had: HashMap<&str, i64> = had.collect();
    let port_type = definition("io.k8s.api.core.v1.ServicePort");
    for port in items_mut(service, &["spec", "ports"]).iter_mut().filter(|port| number(port) == 0) {
        let before = had.get(port.text_at(&["name"])).copied().unwrap_or_default();
        if !used.contains(&before) {
            set(port_type, port, "nodePort", before);
        }
    }
}

/// Makes `clusterIP` and `clusterIPs` equal if it is clear which one the client changed.
pub(super) fn sync_cluster_ips(service: &mut Value, old: Option<&Value>) {
    let ip = Str::from(service.text_at(&CLUSTER_IP));
    let Some(old) = old else {
        if !ip.is_empty() && ips(service).is_empty() {
            set_only_ip(service, &ip);
        }
        return;
    };
    let before = old.text_at(&CLUSTER_IP);
    if before == ip {
        // Old clients do not know `clusterIPs`.
        if ips(service).is_empty() && !ips(old).is_empty() {
            set_at(ty(), service, &CLUSTER_IPS, old[CLUSTER_IPS[0]][CLUSTER_IPS[1]].clone());
        }
    } else if ips(old) == ips(service) {
        match ip.as_str() {
            "" => drop(service.take_at(&CLUSTER_IPS)),
            ip => set_only_ip(service, ip),
        }
    }
}

fn set_only_ip(service: &mut Value, ip: &str) {
    set_at(ty(), service, &CLUSTER_IPS, [Value::from(ip)].into_iter().collect::<Value>());
}

/// Adds `clusterIPs`, `ipFamilies` and `ipFamilyPolicy` to a Service that was stored before these existed. The family
/// of a headless one is that of the cluster, `primary`.
pub fn complete(service: &mut Value, primary: Option<IpFamily>) {
    sync_cluster_ips(service, None);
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
    set_at(
        ty(),
        service,
        &FAMILIES,
        list.into_iter().map(|family| family.as_str().into()).collect::<Value>(),
    );
    set_at(ty(), service, &POLICY, policy);
}

fn has_node_ports(service: &Value) -> bool {
    let wants = service.at(&["spec", "allocateLoadBalancerNodePorts"]).and_then(Value::as_bool);
    match ServiceType::of(service) {
        ServiceType::NodePort => true,
        ServiceType::LoadBalancer => wants.unwrap_or(true),
        ServiceType::ClusterIp | ServiceType::Other => false,
    }
}

/// Whether the service has a health check node port.
pub(super) fn has_health_check(service: &Value) -> bool {
    ServiceType::of(service) == ServiceType::LoadBalancer
        && service.text_at(&["spec", "externalTrafficPolicy"]) == "Local"
}
