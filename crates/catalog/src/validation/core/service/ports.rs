//! Service ports and node ports.

use crate::validation::core::endpoints::validate_protocol;
use pintle_meta::{Map, Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Names are unique, and required if there are several ports.
///
/// Upstream: core.validateServicePort
pub(super) fn validate_service_ports(ports: &FieldValue<'_>, errors: &mut ErrorList) {
    let mut seen = Lookup::new();
    for port in ports.items() {
        let name = port.get("name");
        if !name.text().is_empty() {
            errors.extend(name.each_invalid(names::dns1123_label(name.text())));
            if !seen.add(port.value().text_at(&["name"])) {
                errors.push(name.duplicate());
            }
        } else if ports.len() > 1 {
            errors.push(name.required(""));
        }

        validate_service_port(&port, errors);
    }
}

fn validate_service_port(port: &FieldValue<'_>, errors: &mut ErrorList) {
    let number = port.get("port");
    let target_port = port.get("targetPort");

    errors.extend(number.each_invalid(names::port_number(number.int())));
    validate_protocol(&port.get("protocol"), errors);

    let messages = match target_port.value().plain() {
        Value::String(name) => names::port_name(name),
        _ => names::port_number(target_port.int()),
    };
    errors.extend(target_port.each_invalid(messages));

    let app_protocol = port.get("appProtocol");
    if app_protocol.is_set() {
        errors.extend(app_protocol.each_invalid(names::qualified_name(app_protocol.text())));
    }
}

/// Node ports and service ports are unique with their protocol.
pub(super) fn validate_unique_ports(
    ports: &FieldValue<'_>,
    is_cluster_ip_type: bool,
    errors: &mut ErrorList,
) {
    let node_ports = || ports.items().filter(|port| port.get("nodePort").int() != 0);
    if is_cluster_ip_type {
        let detail = "may not be used when `type` is 'ClusterIP'";
        errors.extend(node_ports().map(|port| port.get("nodePort").forbidden(detail)));
    }

    let mut seen = Lookup::new();
    for port in node_ports() {
        if !seen.add(port_key(&port, "nodePort")) {
            errors.push(port.get("nodePort").duplicate());
        }
    }

    let mut seen = Lookup::new();
    for port in ports.items() {
        if !seen.add(port_key(&port, "port")) {
            let bad_value = ["protocol", "port"].map(|name| (name.into(), port.value()[name].clone()));
            let bad_value = Value::Map(bad_value.into_iter().collect::<Map>());
            errors.push(port.with_value(&bad_value).duplicate());
        }
    }
}

/// Port number and protocol.
fn port_key<'a>(port: &FieldValue<'a>, number: &str) -> (Option<i64>, &'a str) {
    (port.value().get(number).and_then(Value::as_int), port.value().text_at(&["protocol"]))
}
