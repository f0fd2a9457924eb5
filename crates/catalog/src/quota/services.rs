//! Usage of Services. Upstream: core.serviceEvaluator

use super::count;
use crate::amounts::ResourceList;
use pintle_meta::Value;

pub(super) const SERVICE_RESOURCE_NAMES: [&str; 2] = ["services.loadbalancers", "services.nodeports"];

pub(super) fn service_usage(service: &Value) -> ResourceList {
    let ty = service.text_at(&["spec", "type"]);
    let ports = service.items_at(&["spec", "ports"]);
    let node_ports = match ty {
        "LoadBalancer" if service["spec"]["allocateLoadBalancerNodePorts"].as_bool() == Some(false) => {
            ports.iter().filter(|port| port["nodePort"].as_int().is_some_and(|port| port != 0)).count()
        }
        "LoadBalancer" | "NodePort" => ports.len(),
        _ => 0,
    };

    let numbers = [i64::from(ty == "LoadBalancer"), i64::try_from(node_ports).unwrap_or(i64::MAX)];
    SERVICE_RESOURCE_NAMES
        .into_iter()
        .zip(numbers)
        .map(|(name, number)| (name.into(), count(number)))
        .collect()
}
