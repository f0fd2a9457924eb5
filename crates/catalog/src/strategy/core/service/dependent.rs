//! Fields that only some types of services have. A change of the type drops those that the client did not change too.

use super::allocation::has_node_ports;
use super::{ServiceType, is_externally_accessible, needs_health_check_node_port, ty};
use crate::cells::count_at;
use crate::fields::{items_mut, set_at};
use pintle_meta::Value;
use std::collections::HashSet;

/// Fields of services with a cluster IP. Fields in one group change together.
const ADDRESSES: [&[&str]; 3] = [&["clusterIP", "clusterIPs"], &["ipFamilies"], &["ipFamilyPolicy"]];

/// Drops the fields from an update of `old`.
pub(super) fn drop_type_dependent_fields(service: &mut Value, old: &Value) {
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

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    #[test]
    fn type_change_drops_unchanged_fields() {
        let old = r#"{"type":"LoadBalancer","clusterIP":"a","clusterIPs":["a"],"ipFamilies":["IPv4"],"ports":[{"port":1,"nodePort":3}],
            "externalTrafficPolicy":"Local","healthCheckNodePort":4,"allocateLoadBalancerNodePorts":true}"#;
        for (spec, expected) in [
            (
                r#"{"type":"ClusterIP","clusterIP":"a","clusterIPs":["a"],"ipFamilies":["IPv4"],"ports":[{"port":1,"nodePort":3}],
                    "externalTrafficPolicy":"Local","healthCheckNodePort":4,"allocateLoadBalancerNodePorts":true}"#,
                r#"{"type":"ClusterIP","clusterIP":"a","clusterIPs":["a"],"ipFamilies":["IPv4"],"ports":[{"port":1}]}"#,
            ),
            (
                r#"{"type":"ExternalName","clusterIP":"b","clusterIPs":["a"],"ipFamilies":["IPv4"],"ports":[{"port":1,"nodePort":9}],
                    "externalTrafficPolicy":"Cluster"}"#,
                r#"{"type":"ExternalName","clusterIP":"b","clusterIPs":["a"],"ports":[{"port":1,"nodePort":9}],
                    "externalTrafficPolicy":"Cluster"}"#,
            ),
        ] {
            let object = |spec: &str| {
                let status = parse(br#"{"loadBalancer":{"ingress":[{"ip":"1.1.1.1"}]}}"#).unwrap();
                Value::from([("spec", parse(spec.as_bytes()).unwrap()), ("status", status)])
            };
            let mut service = object(spec);

            drop_type_dependent_fields(&mut service, &object(old));
            assert_eq!(service["spec"], parse(expected.as_bytes()).unwrap());
            assert_eq!(service["status"], parse(br#"{"loadBalancer":{}}"#).unwrap());
        }
    }
}
