//! Service ports and node ports.

use crate::validation::core::endpoints::protocol;
use pintle_meta::{Map, Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Names are unique, and required if there are several ports.
///
/// Upstream: core.validateServicePort
pub(super) fn ports(ports: &FieldValue<'_>, errors: &mut ErrorList) {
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
        one(&port, errors);
    }
}

fn one(port: &FieldValue<'_>, errors: &mut ErrorList) {
    let number = port.get("port");
    let target = port.get("targetPort");
    errors.extend(number.each_invalid(names::port_number(number.int())));
    protocol(&port.get("protocol"), errors);
    let messages = match target.value().plain() {
        Value::String(name) => names::port_name(name),
        _ => names::port_number(target.int()),
    };
    errors.extend(target.each_invalid(messages));
    let application = port.get("appProtocol");
    if application.is_set() {
        errors.extend(application.each_invalid(names::qualified_name(application.text())));
    }
}

/// Node ports and service ports are unique with their protocol.
pub(super) fn unique(ports: &FieldValue<'_>, is_only_internal: bool, errors: &mut ErrorList) {
    let node_ports = || ports.items().filter(|port| port.get("nodePort").int() != 0);
    if is_only_internal {
        let detail = "may not be used when `type` is 'ClusterIP'";
        errors.extend(node_ports().map(|port| port.get("nodePort").forbidden(detail)));
    }
    let mut seen = Lookup::new();
    for port in node_ports() {
        if !seen.add(with_protocol(&port, "nodePort")) {
            errors.push(port.get("nodePort").duplicate());
        }
    }
    let mut seen = Lookup::new();
    for port in ports.items() {
        if !seen.add(with_protocol(&port, "port")) {
            let shown = ["protocol", "port"].map(|name| (name.into(), port.value()[name].clone()));
            let shown = Value::Map(shown.into_iter().collect::<Map>());
            errors.push(port.with_value(&shown).duplicate());
        }
    }
}

/// Port number and protocol.
fn with_protocol<'a>(port: &FieldValue<'a>, number: &str) -> (Option<i64>, &'a str) {
    (port.value().get(number).and_then(Value::as_int), port.value().text_at(&["protocol"]))
}
