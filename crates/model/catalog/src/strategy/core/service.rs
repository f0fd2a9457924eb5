//! Service.

pub mod allocation;

#[cfg(test)]
mod tests;

use crate::cells::{count_at, is_set, joined, load_balancer_addresses};
use crate::fields::{definition, items_mut, set, set_at};
use allocation::has_node_ports;
use pintle_meta::Value;
use pintle_schema::{FieldMask, Strategy, Struct, ValidationContext};
use std::collections::HashSet;

const AFFINITY: [&str; 2] = ["spec", "sessionAffinityConfig"];
const AFFINITY_TIMEOUT: [&str; 4] = ["spec", "sessionAffinityConfig", "clientIP", "timeoutSeconds"];
const EXTERNAL_POLICY: [&str; 2] = ["spec", "externalTrafficPolicy"];
const INTERNAL_POLICY: [&str; 2] = ["spec", "internalTrafficPolicy"];
const ALLOCATES_PORTS: [&str; 2] = ["spec", "allocateLoadBalancerNodePorts"];
const INGRESS: [&str; 3] = ["status", "loadBalancer", "ingress"];

/// Default timeout of session affinity.
const AFFINITY_SECONDS: i64 = 10_800;

/// core Service.
#[derive(Debug)]
pub(super) struct Service;

impl Strategy for Service {
    fn set_defaults(&self, _version: &str, object: &mut Value) {
        default_affinity(object);
        default_target_ports(object);
        default_policies(object);
        default_ip_modes(object);
    }

    fn allocates_addresses(&self) -> bool {
        true
    }

    fn defaulting_inputs(&self) -> FieldMask {
        FieldMask::At(&[("spec", FieldMask::Whole), ("status", FieldMask::Whole)])
    }

    fn prepare_for_update(&self, object: &mut Value, old: &Value, _ctx: &ValidationContext<'_>) {
        drop_type_dependent_fields(object, old);
    }

    /// The status is stored as it is sent.
    fn prepare_for_subresource_update(
        &self,
        _object: &mut Value,
        _old: &Value,
        _ctx: &ValidationContext<'_>,
    ) {
    }

    fn default_on_read(&self, object: &mut Value) {
        allocation::default_on_read_ip_families(object, None);
    }

    /// An ExternalName Service keeps its internal traffic policy, which applies again after a change of the type.
    fn hide_fields(&self, object: &mut Value) {
        if object.text_at(&["spec", "type"]) == "ExternalName" && is_set(object, &INTERNAL_POLICY) {
            object.take_at(&INTERNAL_POLICY);
        }
    }

    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        let internal =
            object.items_at(&["spec", "clusterIPs"]).first().and_then(Value::as_str).unwrap_or("<none>");
        vec![internal.into(), external_ips(object).into(), ports(object).into()]
    }
}

fn default_affinity(object: &mut Value) {
    match object.text_at(&["spec", "sessionAffinity"]) {
        "None" => {
            object.take_at(&AFFINITY);
        }
        "ClientIP" if !is_set(object, &AFFINITY_TIMEOUT) => {
            set_at(ty(), object, &AFFINITY_TIMEOUT, AFFINITY_SECONDS);
        }
        _ => {}
    }
}

/// The target port defaults to the port.
fn default_target_ports(object: &mut Value) {
    let lacks_target_port = |port: &Value| port.get("targetPort").is_none_or(Value::is_empty);
    if !object.items_at(&["spec", "ports"]).iter().any(lacks_target_port) {
        return;
    }

    let ty = definition("io.k8s.api.core.v1.ServicePort");
    for port in items_mut(object, &["spec", "ports"]).iter_mut().filter(|port| lacks_target_port(port)) {
        let number = count_at(port, &["port"]);
        set(ty, port, "targetPort", number);
    }
}

fn default_policies(object: &mut Value) {
    let kind = ServiceType::of(object);
    if is_externally_accessible(object) && object.text_at(&EXTERNAL_POLICY).is_empty() {
        set_at(ty(), object, &EXTERNAL_POLICY, "Cluster");
    }
    if kind != ServiceType::Other && !is_set(object, &INTERNAL_POLICY) {
        set_at(ty(), object, &INTERNAL_POLICY, "Cluster");
    }
    if kind == ServiceType::LoadBalancer && !is_set(object, &ALLOCATES_PORTS) {
        set_at(ty(), object, &ALLOCATES_PORTS, true);
    }
}

/// Whether the service can be reached from outside the cluster.
fn is_externally_accessible(service: &Value) -> bool {
    match ServiceType::of(service) {
        ServiceType::LoadBalancer | ServiceType::NodePort => true,
        ServiceType::ClusterIp => !service.items_at(&["spec", "externalIPs"]).is_empty(),
        ServiceType::Other => false,
    }
}

/// Whether the service has a health check node port.
fn needs_health_check_node_port(service: &Value) -> bool {
    ServiceType::of(service) == ServiceType::LoadBalancer && service.text_at(&EXTERNAL_POLICY) == "Local"
}

/// The mode of load balancer addresses defaults to VIP.
fn default_ip_modes(object: &mut Value) {
    let lacks_ip_mode =
        |ingress: &Value| !ingress.text_at(&["ip"]).is_empty() && !is_set(ingress, &["ipMode"]);
    if ServiceType::of(object) != ServiceType::LoadBalancer
        || !object.items_at(&INGRESS).iter().any(lacks_ip_mode)
    {
        return;
    }

    let ty = definition("io.k8s.api.core.v1.LoadBalancerIngress");
    for ingress in items_mut(object, &INGRESS).iter_mut().filter(|ingress| lacks_ip_mode(ingress)) {
        set(ty, ingress, "ipMode", "VIP");
    }
}

/// Type of a service.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ServiceType {
    ClusterIp,
    NodePort,
    LoadBalancer,
    /// ExternalName, or an unknown type that validation rejects.
    Other,
}

impl ServiceType {
    fn of(service: &Value) -> ServiceType {
        match service.text_at(&["spec", "type"]) {
            "ClusterIP" => ServiceType::ClusterIp,
            "NodePort" => ServiceType::NodePort,
            "LoadBalancer" => ServiceType::LoadBalancer,
            _ => ServiceType::Other,
        }
    }
}

/// Table cell with external addresses.
fn external_ips(service: &Value) -> String {
    let ips = joined(service.items_at(&["spec", "externalIPs"]), ",");
    match ServiceType::of(service) {
        ServiceType::ClusterIp | ServiceType::NodePort if ips.is_empty() => "<none>".to_owned(),
        ServiceType::ClusterIp | ServiceType::NodePort => ips,
        ServiceType::LoadBalancer => {
            let balancers = load_balancer_addresses(service.items_at(&INGRESS));
            match (balancers.is_empty(), ips.is_empty()) {
                (true, true) => "<pending>".to_owned(),
                (true, false) => ips,
                (false, true) => balancers,
                (false, false) => format!("{balancers},{ips}"),
            }
        }
        ServiceType::Other => match service.text_at(&["spec", "type"]) {
            "ExternalName" => service.text_at(&["spec", "externalName"]).to_owned(),
            _ => "<unknown>".to_owned(),
        },
    }
}

/// `port[:nodePort]/protocol,...`
fn ports(service: &Value) -> String {
    let port = |port: &Value| {
        let number = count_at(port, &["port"]);
        let protocol = port.text_at(&["protocol"]);
        match count_at(port, &["nodePort"]) {
            node_port if node_port > 0 => format!("{number}:{node_port}/{protocol}"),
            _ => format!("{number}/{protocol}"),
        }
    };

    match service.items_at(&["spec", "ports"]) {
        [] => "<none>".to_owned(),
        ports => ports.iter().map(port).collect::<Vec<_>>().join(","),
    }
}

fn ty() -> &'static Struct {
    definition("io.k8s.api.core.v1.Service")
}

/// Fields of services with a cluster IP. Fields in one group change together.
const ADDRESSES: [&[&str]; 3] = [&["clusterIP", "clusterIPs"], &["ipFamilies"], &["ipFamilyPolicy"]];

/// Drops from an update of `old` the fields that only some types of services have. A change of the type drops those
/// that the client did not change too.
fn drop_type_dependent_fields(service: &mut Value, old: &Value) {
    let no_longer = |holds: fn(&Value) -> bool, service: &Value| holds(old) && !holds(service);

    if no_longer(needs_cluster_ip, service) {
        for members in ADDRESSES {
            drop_if_unchanged(service, old, members);
        }
    }

    if no_longer(has_node_ports, service) && !adds_node_port(service, old) {
        for port in items_mut(service, &["spec", "ports"]) {
            port.take_at(&["nodePort"]);
        }
    }

    if no_longer(needs_health_check_node_port, service) {
        drop_if_unchanged(service, old, &["healthCheckNodePort"]);
    }

    if no_longer(is_load_balancer, service) {
        drop_if_unchanged(service, old, &["allocateLoadBalancerNodePorts"]);
        drop_if_unchanged(service, old, &["loadBalancerClass"]);
    }

    if no_longer(is_externally_accessible, service) {
        drop_if_unchanged(service, old, &["externalTrafficPolicy"]);
    }

    if !is_load_balancer(service) && !service["status"]["loadBalancer"].is_empty() {
        set_at(ty(), service, &["status", "loadBalancer"], Value::map());
    }
}

/// Drops fields of the spec if all of them are unchanged.
fn drop_if_unchanged(service: &mut Value, old: &Value, members: &[&str]) {
    if members.iter().all(|member| service["spec"][*member] == old["spec"][*member]) {
        for member in members {
            service.take_at(&["spec", member]);
        }
    }
}

fn needs_cluster_ip(service: &Value) -> bool {
    service.text_at(&["spec", "type"]) != "ExternalName"
}

fn is_load_balancer(service: &Value) -> bool {
    ServiceType::of(service) == ServiceType::LoadBalancer
}

fn adds_node_port(service: &Value, old: &Value) -> bool {
    let ports = |service: &Value| -> HashSet<i64> {
        let ports = service.items_at(&["spec", "ports"]).iter().map(|port| count_at(port, &["nodePort"]));
        ports.filter(|port| *port != 0).collect()
    };
    !ports(service).is_subset(&ports(old))
}
