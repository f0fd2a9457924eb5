//! Cluster IPs and node ports of Services. This module only computes what to allocate and release: the state of the
//! allocator and random numbers are parameters.

mod families;
mod node_port_range;
mod ports;

#[cfg(test)]
mod tests;

pub use families::IpFamily;
pub use node_port_range::{NodePortError, NodePortRange};
pub use ports::{NodePortAllocation, allocate_node_ports, allocated_node_ports, has_node_ports};

use crate::cells::count_at;
use crate::feature_gates::FeatureGates;
use crate::fields::{definition, items_mut, set, set_at};
use crate::strategy::core::service::{ServiceType, needs_health_check_node_port, ty};
use pintle_meta::net::parse_ip;
use pintle_meta::{FieldError, Str, Value};
use std::collections::{HashMap, HashSet};
use std::net::IpAddr;

const CLUSTER_IP: [&str; 2] = ["spec", "clusterIP"];
const CLUSTER_IPS: [&str; 2] = ["spec", "clusterIPs"];
const FAMILIES: [&str; 2] = ["spec", "ipFamilies"];
const POLICY: [&str; 2] = ["spec", "ipFamilyPolicy"];
const HEALTH_CHECK: [&str; 2] = ["spec", "healthCheckNodePort"];

/// `clusterIP` of a headless service.
const NONE: &str = "None";

/// Why a Service cannot get its addresses or ports.
#[derive(Clone, Debug, PartialEq)]
pub enum AllocationError {
    /// Invalid request.
    Invalid(Vec<FieldError>),
    /// No free address or port.
    Internal(String),
    /// Error without a status reason in kube-apiserver.
    Unclassified(String),
}

/// Sets the allocated fields that the client omits: values of `old` are kept, `clusterIP` and `clusterIPs` agree, and
/// IP families and their policy follow from the families of the cluster, primary first.
///
/// # Errors
/// Fields that contradict each other or the cluster.
pub fn default_allocated(
    service: &mut Value,
    old: Option<&Value>,
    cluster: &[IpFamily],
    gates: FeatureGates,
) -> Result<(), Vec<FieldError>> {
    if let Some(old) = old {
        patch_allocated_values(service, old);
    }
    normalize_cluster_ips(service, old);
    families::init_ip_family_fields(service, old, cluster, gates)
}

fn type_of(service: &Value) -> &str {
    service.text_at(&["spec", "type"])
}

/// Whether the service is an alias of an external name, and so has no cluster IP.
fn is_external_name(service: &Value) -> bool {
    type_of(service) == "ExternalName"
}

fn ips(service: &Value) -> &[Value] {
    service.items_at(&CLUSTER_IPS)
}

fn families(service: &Value) -> &[Value] {
    service.items_at(&FAMILIES)
}

fn is_headless(service: &Value) -> bool {
    ips(service).first().is_some_and(|first| first.as_str() == Some(NONE))
}

/// Whether the endpoints are managed by the user.
fn has_no_selector(service: &Value) -> bool {
    service.at(&["spec", "selector"]).is_none_or(Value::is_empty)
}

/// Whether an update leaves a PreferDualStack service unchanged. The families of the cluster may have changed, but do
/// not affect it then.
fn is_unchanged_prefer_dual_stack(service: &Value, old: &Value) -> bool {
    let is_prefer_dual_stack = |policy: &str| policy == "PreferDualStack";
    let old_policy = old.text_at(&POLICY);
    type_of(old) == type_of(service)
        && matches!(type_of(service), "ClusterIP" | "NodePort" | "LoadBalancer")
        && is_prefer_dual_stack(service.text_at(&POLICY))
        && (old_policy.is_empty() || is_prefer_dual_stack(old_policy))
        && ips(old) == ips(service)
        && families(old) == families(service)
}

/// Cluster IPs to allocate and to release.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterIpChange {
    /// Allocated before the write.
    pub requested: Vec<ClusterIpRequest>,
    /// Released after the write.
    pub released: Vec<IpAddr>,
}

/// Cluster IP to allocate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterIpRequest {
    /// Index in `clusterIPs`.
    pub index: usize,
    /// IP family.
    pub family: IpFamily,
    /// Requested address; `None` for any.
    pub address: Option<IpAddr>,
}

/// Cluster IPs that a create or an update of `old` allocates and releases.
pub fn cluster_ip_change(service: &Value, old: Option<&Value>) -> ClusterIpChange {
    let Some(old) = old else { return allocations(service, 0) };
    if is_unchanged_prefer_dual_stack(service, old) {
        return ClusterIpChange::default();
    }

    if is_external_name(old) {
        return allocations(service, 0);
    }
    if is_headless(old) {
        return ClusterIpChange::default();
    }
    if is_external_name(service) {
        return ClusterIpChange { released: allocated_cluster_ips(old), ..ClusterIpChange::default() };
    }

    // An update between single-stack and dual-stack changes only the secondary address.
    match (families(old).len(), families(service).len()) {
        (1, 2) => allocations(service, 1),
        (2, 1) => ClusterIpChange {
            released: allocated_cluster_ips(old).into_iter().skip(1).collect(),
            ..ClusterIpChange::default()
        },
        _ => ClusterIpChange::default(),
    }
}

/// One address of each IP family, from the index `from` on.
fn allocations(service: &Value, from: usize) -> ClusterIpChange {
    if is_external_name(service) || is_headless(service) {
        return ClusterIpChange::default();
    }

    let parse_family = |family: &Value| family.as_str().and_then(IpFamily::parse);
    let families = families(service).iter().filter_map(parse_family).enumerate().skip(from);
    let request = |(index, family)| ClusterIpRequest {
        index,
        family,
        address: ips(service).get(index).and_then(address_of),
    };
    ClusterIpChange { requested: families.map(request).collect(), released: Vec::new() }
}

/// Cluster IPs of a Service.
pub fn allocated_cluster_ips(service: &Value) -> Vec<IpAddr> {
    if is_external_name(service) || is_headless(service) {
        return Vec::new();
    }
    ips(service).iter().filter_map(address_of).collect()
}

/// An IPv4-mapped address, which is valid without `StrictIPCIDRValidation`, is allocated as IPv4.
fn address_of(cluster_ip: &Value) -> Option<IpAddr> {
    parse_ip(cluster_ip.as_str()?).map(|address| address.to_canonical())
}

/// Sets the cluster IP at this index. Those before it are set already. A requested address keeps its spelling.
pub fn set_cluster_ip(service: &mut Value, index: usize, address: IpAddr) {
    let requested = ips(service).get(index).filter(|requested| address_of(requested) == Some(address));
    let text = requested.cloned().unwrap_or_else(|| address.to_string().into());

    let mut cluster_ips = ips(service).to_vec();
    cluster_ips.truncate(index);
    cluster_ips.push(text.clone());
    cluster_ips.extend(ips(service).iter().skip(index + 1).cloned());

    set_at(ty(), service, &CLUSTER_IPS, cluster_ips.into_iter().collect::<Value>());
    if index == 0 {
        set_at(ty(), service, &CLUSTER_IP, text);
    }
}

/// Keeps the cluster IPs and node ports of `old` that the client omits, so that it can send the same object again.
fn patch_allocated_values(service: &mut Value, old: &Value) {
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
fn normalize_cluster_ips(service: &mut Value, old: Option<&Value>) {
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
